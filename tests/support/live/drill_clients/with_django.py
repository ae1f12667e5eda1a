"""Stores five orders a second, and treats its connection as Django does between two requests."""

import itertools
import time

import dj_database_url
from django import db
from django.conf import settings

settings.configure(DATABASES={"default": dj_database_url.config(conn_max_age=600, conn_health_checks=True)})
for number in itertools.count(time.time_ns()):
    db.close_old_connections()
    try:
        with db.connection.cursor() as cursor:
            cursor.execute("insert into orders values (%s)", [number])
        print(f"{time.time():.3f} stored {number}", flush=True)
    except db.Error as error:
        print(f"{time.time():.3f} {error}", flush=True)
    time.sleep(0.2)
