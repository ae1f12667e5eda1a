"""Runs on a node: adds invoices to the cluster and prices to the partner, and notes each confirmed invoice.

An invoice has its own number, because a new leader can use the id of a lost row again.
"""

import sys
import time
from pathlib import Path

import psycopg

LIMITS = "connect_timeout=3 keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=5000"


def note(name, text):
    with Path(name).open("a") as notes:
        print(text, file=notes)


def main(cluster_address, partner_address):
    partner = psycopg.connect(partner_address, autocommit=True)
    cluster = None
    while True:
        time.sleep(0.25)
        number = time.time_ns()
        partner.execute("insert into prices values (%s)", [number])
        try:
            cluster = cluster or psycopg.connect(f"{cluster_address} {LIMITS}", autocommit=True)
            cluster.execute("insert into invoices (number) values (%s)", [number])
        except psycopg.IntegrityError as error:
            note("rejected", error)
        except psycopg.Error as error:
            print(error, file=sys.stderr)
            cluster = None
        else:
            note("confirmed", number)


if __name__ == "__main__":
    main(*sys.argv[1:])
