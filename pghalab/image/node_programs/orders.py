"""Tests whether the learner's client ~/orders.py keeps inserting orders after the leader loses power."""

from __future__ import annotations

import argparse
import fcntl
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import psycopg

from .background import build_detached_environment
from .ledger import (
    Row,
    find_gaps,
)
from .power_off import find_leaders
from .servers import conninfo, list_servers

HOME = Path("/var/lib/postgresql")
CLIENT = HOME / "orders.py"
LOG = HOME / "orders.log"
VERDICT = HOME / "orders.verdict"
LOCK = HOME / "orders.lock"
COPIES = r"^\S*python\S* .*orders\.py"
"""Matches the command line of the client, but not that of an editor."""
STARTS_WITHIN_SECONDS = 30
RECOVERS_WITHIN_SECONDS = 20
"""The timeout for the client to insert a row again, once a new leader accepts writes."""
TABLE = "create table web_orders (id bigint generated always as identity, at timestamptz default now())"
TIMES = "select array_agg(extract(epoch from at)::float8 order by at) from web_orders"


class NoVerdict(Exception):
    """The test can neither pass nor fail, for example because the cluster is not healthy."""


def query(statement: str) -> Any:
    """Run a statement on the leader, and return its first value."""
    with psycopg.connect(conninfo(), application_name="orders") as connection:
        cursor = connection.execute(statement)
        return cursor.fetchall()[0][0] if cursor.description else None


def find_clients() -> list[int]:
    """Return the Unix session ID of each running instance of the client."""
    pids = subprocess.run(["pgrep", "-d,", "-f", COPIES], capture_output=True, text=True).stdout.strip()
    if not pids:
        return []
    sessions = subprocess.run(["ps", "-o", "sid=", "-p", pids], capture_output=True, text=True).stdout
    return sorted({int(session) for session in sessions.split()})


def wait_for_order(client: int, seconds: float) -> bool:
    """Return whether the client with this session ID inserts another order within `seconds`."""
    before = query("select count(*) from web_orders")
    deadline = time.monotonic() + seconds
    while query("select count(*) from web_orders") == before:
        if time.monotonic() > deadline or client not in find_clients():
            return False
        time.sleep(0.5)
    return True


def measure_outage() -> float:
    """Return the longest time between two stored orders."""
    return max(gap.seconds for gap in find_gaps([Row(0, at, "") for at in query(TIMES)]))


def read_log() -> str:
    return "\n".join(LOG.read_text(errors="replace").splitlines()[-5:])


def stop() -> None:
    subprocess.run(["pkill", "-9", "-f", COPIES])


def start() -> int:
    """Start the client with an empty table, and return its Unix session ID once it is inserting orders."""
    if not CLIENT.exists():
        raise NoVerdict(f"{CLIENT} is missing. Write it on this node, as in the first step of the lesson.")
    stop()
    servers = list_servers()
    leaders = find_leaders(servers)
    query(f"drop table if exists web_orders; {TABLE}")
    # With the leader first, a client must also get past the dead server when it connects again.
    environment = build_detached_environment() | {"PGHOST": ",".join(dict.fromkeys([*leaders, *servers]))}
    with LOG.open("w") as log:
        client = subprocess.Popen(
            [sys.executable, str(CLIENT)],
            cwd=HOME,
            env=environment,
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )
    if not wait_for_order(client.pid, STARTS_WITHIN_SECONDS):
        stop()
        raise NoVerdict(f"orders.py stores no orders on a healthy cluster. Its log ends with:\n{read_log()}")
    print(f"orders.py stores orders on {leaders[0]}.", flush=True)
    return client.pid


def cut(client: int) -> bool:
    """Cut the leader's power, and return whether the client inserts orders on the new leader without a restart."""
    if subprocess.run(["power-off", "--keep-ssh"]).returncode:
        raise NoVerdict("the failover did not work. Run `heal`, and try again.")
    print(f"The cluster is back. orders.py has {RECOVERS_WITHIN_SECONDS} seconds to follow.", flush=True)
    has_recovered = wait_for_order(client, RECOVERS_WITHIN_SECONDS)
    clients = find_clients()
    if set(clients) - {client}:
        raise NoVerdict("orders.py was started again during the test. It must recover by itself.")
    if not clients:
        print(f"Failed: orders.py has ended. Its log ends with:\n{read_log()}", flush=True)
    elif not has_recovered:
        print("Failed: orders.py still runs, but has stored no order.", flush=True)
    else:
        print(f"Passed: orders.py stores orders again, after {measure_outage():.1f} s.", flush=True)
    return has_recovered and bool(clients)


def heal() -> None:
    if subprocess.run(["heal"], stdout=subprocess.DEVNULL).returncode:
        raise NoVerdict("the cluster is not healthy.")


def test() -> bool:
    """Start the client, cut the leader's power, and save and return whether the client recovered.

    Before and after the test, the node's `heal` command makes the cluster healthy again.
    """
    VERDICT.unlink(missing_ok=True)
    heal()
    client = start()
    try:
        has_passed = cut(client)
        VERDICT.write_text("passed\n" if has_passed else "failed\n")
    finally:
        stop()
        print("Turning the old leader on again.", flush=True)
        heal()
    return has_passed


def run(action: str) -> bool:
    """Run the subcommand `start`, `cut`, `test` or `stop`; return False only if `test` fails. Raises NoVerdict."""
    if action == "stop":
        stop()
        return True
    with LOCK.open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise NoVerdict("another test is running. Wait until it ends.") from None
        if action == "test":
            return test()
        if action == "start":
            start()
        elif clients := find_clients():
            cut(clients[0])
        else:
            raise NoVerdict("orders.py is not running. Run `orders start`.")
    return True


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="orders",
        description="Run ~/orders.py, and cut the leader's power under it. `test` does start, cut, stop and heal.",
        epilog="Exit status: 1 if the client fails the test, 2 if there is no verdict.",
    )
    parser.add_argument("action", choices=["start", "cut", "stop", "test"])
    action = parser.parse_args().action
    if os.geteuid() == 0:
        parser.error("run it as postgres")
    try:
        return 0 if run(action) else 1
    except NoVerdict as error:
        print(f"orders: {error}", file=sys.stderr)
    except psycopg.Error as error:
        print(f"orders: a query on the leader failed: {error}\nRun `heal`, and try again.", file=sys.stderr)
    except KeyboardInterrupt:
        print("orders: interrupted. If a server is still off, run `heal`.", file=sys.stderr)
    return 2
