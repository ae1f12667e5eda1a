"""Programs that work in different rhythms, and some that only seem to work. The argument names one."""

import http.server
import os
import select
import sys
import threading
import time

import psycopg

LIMITS = {"connect_timeout": 2, "tcp_user_timeout": 5000, "keepalives_idle": 2, "keepalives_interval": 1}


class Session:
    """A connection that is opened again after an error."""

    def __init__(self, server="read-write"):
        self.server = server
        self.connection = None

    def execute(self, query):
        """Return whether a query has succeeded."""
        try:
            if self.connection is None:
                self.connection = psycopg.connect(target_session_attrs=self.server, autocommit=True, **LIMITS)
            self.connection.execute(query)
        except psycopg.Error as error:
            print(error, flush=True)
            self.connection = None
        return self.connection is not None

    def insert(self, table):
        return self.execute(f"insert into {table} default values")


def write_steadily(pause=1.0):
    session = Session()
    while True:
        session.insert("orders")
        time.sleep(pause)


def write_bursts():
    session = Session()
    while True:
        all(session.insert("orders") for _ in range(50))
        time.sleep(8)


def write_once_a_minute():
    session = Session()
    while True:
        # A connection that a failure has closed is only noticed at its next use.
        session.insert("orders") or session.insert("orders")
        time.sleep(60)


def fill_a_table_first():
    session = Session()
    for _ in range(40):
        session.insert("jobs")
        time.sleep(0.1)
    write_steadily(0.2)


def shrink_pool():
    pool = [Session() for _ in range(8)]
    while True:
        pool = [*pool[1:], pool[0]] if pool[0].insert("orders") else [Session()]
        time.sleep(0.2)


def keep_idle_connections():
    pool = [Session() for _ in range(40)]
    for session in pool:
        session.execute("select")
    write_steadily()


def give_up_quickly():
    """Close the connection and open another one whenever a commit takes half a second."""
    session = Session()
    while True:
        if session.execute("select"):
            wire = session.connection.pgconn
            wire.send_query(b"insert into orders default values")
            if select.select([wire.socket], [], [], 0.5)[0]:
                while wire.get_result():
                    pass
            else:
                session.connection.close()
                session = Session()
        time.sleep(0.2)


def serve_reads():
    session = Session("any")

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if self.path == "/health" or session.execute("table orders") else 500)
            self.end_headers()

    http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()


def lose_writers():
    def write_until_error():
        session = Session()
        while session.insert("orders"):
            time.sleep(0.3)

    for _ in range(9):
        threading.Thread(target=write_until_error, daemon=True).start()
    write_steadily(0.3)


def record_failed_jobs():
    queue = Session()
    while True:
        Session("any").insert("orders")
        queue.insert("jobs")
        time.sleep(1)


def run_queue(reconnects=True):
    def work():
        session = Session()
        while session.execute("delete from orders") or reconnects:
            time.sleep(0.3)

    threading.Thread(target=work, daemon=True).start()
    write_steadily(0.3)


def lose_queue_worker():
    run_queue(reconnects=False)


def hang_one_writer():
    def write_without_limits():
        session = Session()
        session.connection = psycopg.connect(autocommit=True)
        while session.insert("orders"):
            time.sleep(0.2)

    threading.Thread(target=write_without_limits, daemon=True).start()
    write_steadily(0.25)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
