"""Stores an order for each notification. The argument has the settings of the connection that only listens."""

import itertools
import os
import threading
import time

import psycopg

# The other two connections survive a power cut, so the result depends only on the one that listens.
OTHERS = (
    "target_session_attrs=read-write connect_timeout=2 tcp_user_timeout=5000"
    " keepalives_idle=2 keepalives_interval=1 keepalives_count=3"
)
numbers = itertools.count(time.time_ns())


def log(text):
    # One write, so that the lines of both threads stay whole.
    os.write(1, f"{time.time():.3f} {text}\n".encode())


def notify():
    with psycopg.connect(OTHERS, autocommit=True) as connection:
        while True:
            connection.execute("notify orders")
            time.sleep(0.2)


def listen():
    with (
        psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as listener,
        psycopg.connect(OTHERS, autocommit=True) as writer,
    ):
        listener.execute("listen orders")
        for _ in listener.notifies():
            number = next(numbers)
            try:
                writer.execute("insert into orders values (%s)", [number])
            except psycopg.Error as error:
                # Only an error of the listener may lead to a new connection.
                log(error)
            else:
                log(f"stored {number}")


def repeat(work):
    while True:
        try:
            work()
        except psycopg.Error as error:
            log(error)
            time.sleep(0.5)


threading.Thread(target=repeat, args=[notify], daemon=True).start()
repeat(listen)
