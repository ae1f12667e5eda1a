"""Prints this server's commits while it is the primary, for `pghalab drill`.

Run it as root, because the simulated power cut kills all processes of the user postgres. It prints these lines:

    beat TIME TIMELINE LSN              a heartbeat commit of this program has succeeded; five are tried each second
    commit TIME TIMELINE LSN CHANGE...  the WAL has a commit that changed rows in the database with the given OID
    fork TIME TIMELINE LSN              this server's timeline history leaves the earlier TIMELINE at this LSN

TIME is in seconds since 1970, and LSN is a whole number. CHANGE is the relfilenode of a table and an operation, such
as `16390:insert`.
"""

from __future__ import annotations

import calendar
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from threading import Thread

import psycopg

from .paths import PG_BIN, PGDATA
from .servers import PASSFILE, Connection, fetch_row

WAL = Path(f"{PGDATA}/pg_wal")
WALDUMP = f"{PG_BIN}/pg_waldump"
BEAT_EVERY = 0.2
READ_EVERY = 0.5
READ_AFTER_DEMOTION_SECONDS = 2.0
"""Seconds for which the WAL is still read after the server has become a replica."""
FIRST_USER_OID = 16384
"""Lower OIDs belong to system catalogs, which are ignored because autovacuum also commits changes to them."""
POSITION = "select substr(pg_walfile_name(lsn), 1, 8), lsn::text from pg_current_wal_lsn() lsn"
# A commit waits for a synchronous replica only if it has written WAL.
BEAT = "select pg_logical_emit_message(true, 'beat', '')::text"
RECORD = re.compile(r"rmgr: (\w+) .*? tx: +(\d+), lsn: (\w+/\w+), prev \S+ desc: (\w+)(.*)")
OPERATIONS_BY_ACTION = {
    "INSERT": "insert",
    "MULTI_INSERT": "insert",
    "UPDATE": "update",
    "HOT_UPDATE": "update",
    "DELETE": "delete",
}
TIME = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(\.\d+)")


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def print_event(kind: str, at: float, timeline: int, lsn: int, *changes: str) -> None:
    line = " ".join([kind, f"{at:.3f}", str(timeline), str(lsn), *changes])
    # One call, so that the lines of both threads stay whole.
    os.write(1, f"{line}\n".encode())


class WalReader:
    """Finds the commits of one database in one timeline."""

    def __init__(self, database: int, timeline: int, start: int) -> None:
        self.timeline = timeline
        self.start = start
        self.last = -1
        """The LSN of the last record that was read."""
        self.relation = re.compile(rf" rel \d+/{database}/(\d+) ")
        self.writing: dict[str, set[str]] = {}
        """The changes of each open transaction. A commit record does not name its database."""

    def read(self) -> None:
        """Print the commits since the last call."""
        start = max(self.start, self.last)
        command = [WALDUMP, "-p", str(WAL), "-t", str(self.timeline), "-s", f"{start >> 32:X}/{start & 0xFFFFFFFF:X}"]
        # It reports the end of the WAL as an error.
        with subprocess.Popen(
            command, env={"TZ": "UTC"}, errors="replace", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        ) as dump:
            assert dump.stdout is not None
            for at, lsn, changes in self.find_commits(dump.stdout):
                print_event("commit", at, self.timeline, lsn, *changes)

    def find_commits(self, lines: Iterable[str]) -> Iterator[tuple[float, int, list[str]]]:
        """Yield the time, LSN and changes of each commit in the output of pg_waldump."""
        for record in filter(None, map(RECORD.match, lines)):
            manager, transaction, position, action, details = record.groups()
            lsn = parse_lsn(position)
            if lsn <= self.last:
                continue
            self.last = lsn
            if manager in ("Heap", "Heap2") and action in OPERATIONS_BY_ACTION:
                relation = self.relation.search(details)
                if relation and int(relation[1]) >= FIRST_USER_OID:
                    self.writing.setdefault(transaction, set()).add(f"{relation[1]}:{OPERATIONS_BY_ACTION[action]}")
            elif manager == "Transaction" and action.startswith(("COMMIT", "ABORT")):
                ended = {transaction}
                for prepared, subtransactions in re.findall(r"^ (\d+): |; subxacts:([ \d]+)", details):
                    ended.update(prepared.split(), subtransactions.split())
                changes: set[str] = set()
                for number in ended:
                    changes.update(self.writing.pop(number, ()))
                if changes and action.startswith("COMMIT") and (at := TIME.search(details)):
                    seconds = calendar.timegm(time.strptime(at[1], "%Y-%m-%d %H:%M:%S"))
                    yield seconds + float(at[2]), lsn, sorted(changes)


class Watcher:
    """Commits heartbeats, and reads the WAL in a second thread, because a heartbeat blocks on a frozen server."""

    def __init__(self, database: int) -> None:
        self.database = database
        self.reader: WalReader | None = None
        self.replica_since: float | None = None
        self.was_seen = False
        """The server has answered before, so a new timeline has begun during this run."""

    def read_wal(self) -> None:
        while True:
            if self.reader and (
                self.replica_since is None or time.monotonic() < self.replica_since + READ_AFTER_DEMOTION_SECONDS
            ):
                self.reader.read()
            time.sleep(READ_EVERY)

    def beat(self, connection: Connection) -> None:
        """Commit one heartbeat and print it, if the server is a primary."""
        is_new = not self.was_seen
        self.was_seen = True
        if fetch_row(connection, "select pg_is_in_recovery()")[0]:
            if self.replica_since is None:
                self.replica_since = time.monotonic()
            return
        name, position = fetch_row(connection, POSITION)
        timeline = int(name, 16)
        self.replica_since = None
        if self.reader is None or self.reader.timeline != timeline:
            start = parse_lsn(position) if is_new else self.print_forks(name)
            self.reader = WalReader(self.database, timeline, start)
        (position,) = fetch_row(connection, BEAT)
        print_event("beat", time.time(), timeline, parse_lsn(position))

    def print_forks(self, timeline: str) -> int:
        """Print the LSN at which each earlier timeline ended, and return the start LSN of `timeline` (in hex)."""
        forks = re.findall(r"^(\d+)\s+(\w+/\w+)", (WAL / f"{timeline}.history").read_text(), re.MULTILINE)
        for earlier, position in forks:
            print_event("fork", time.time(), int(earlier), parse_lsn(position))
        return parse_lsn(forks[-1][1])

    def run(self) -> None:
        """Run until the thread that reads the WAL fails: silence would look like an outage."""
        reading = Thread(target=self.read_wal, daemon=True)
        reading.start()
        target = f"host=127.0.0.1 user=postgres passfile={PASSFILE} application_name=watch-commits"
        while reading.is_alive():
            try:
                with psycopg.connect(target, autocommit=True) as connection:
                    while reading.is_alive():
                        self.beat(connection)
                        time.sleep(BEAT_EVERY)
            except psycopg.OperationalError:
                time.sleep(BEAT_EVERY)
        sys.exit(1)


def main() -> None:
    if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
        sys.exit("usage: watch-commits DATABASE_OID")
    Watcher(int(sys.argv[1])).run()
