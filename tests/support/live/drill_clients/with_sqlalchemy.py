"""Stores five orders a second through a pool that tests each connection before its use."""

import itertools
import os
import time

import sqlalchemy

engine = sqlalchemy.create_engine(os.environ["DATABASE_URL"], pool_pre_ping=True)
for number in itertools.count(time.time_ns()):
    try:
        with engine.begin() as connection:
            connection.execute(sqlalchemy.text("insert into orders values (:number)"), {"number": number})
        print(f"{time.time():.3f} stored {number}", flush=True)
    except sqlalchemy.exc.DBAPIError as error:
        print(f"{time.time():.3f} {error.orig}", flush=True)
    time.sleep(0.2)
