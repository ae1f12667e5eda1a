"""Stores five orders a second on one connection. DATABASE_URL has the settings."""

import itertools
import os
import time

import psycopg

numbers = itertools.count(time.time_ns())
while True:
    try:
        with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as connection:
            for number in numbers:
                connection.execute("insert into orders values (%s)", [number])
                print(f"{time.time():.3f} stored {number}", flush=True)
                time.sleep(0.2)
    except psycopg.Error as error:
        print(f"{time.time():.3f} {error}", flush=True)
        time.sleep(0.5)
