"""Stores five orders a second, and survives all failures of the drill.

pghalab drill -- python orders_with_deadline.py
"""

import itertools
import socket
import threading
import time
from contextlib import contextmanager

import psycopg


@contextmanager
def deadline(connection, seconds):
    """Cut the connection if the block takes too long. A cancel request would wait for the same silent server."""
    with socket.socket(fileno=socket.dup(connection.fileno())) as wire:
        timer = threading.Timer(seconds, wire.shutdown, [socket.SHUT_RDWR])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


numbers = itertools.count(time.time_ns())
while True:
    try:
        # Without connect_timeout, the next attempt would wait for the silent server, which is first in the list.
        with psycopg.connect(target_session_attrs="read-write", connect_timeout=2, autocommit=True) as connection:
            with deadline(connection, 10):
                connection.execute("create table if not exists orders (id bigint primary key)")
            for number in numbers:
                with deadline(connection, 10):
                    connection.execute("insert into orders values (%s)", [number])
                print(f"{time.time():.3f} stored {number}", flush=True)
                time.sleep(0.2)
    except psycopg.Error as error:
        # An order whose commit got no answer may be stored or not. Look it up before you repeat it.
        print(f"{time.time():.3f} {error}", flush=True)
        time.sleep(0.5)
