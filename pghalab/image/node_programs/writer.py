"""Writes numbered rows to the cluster, and measures how long no server accepts them and which rows are lost.

The writer appends each row to a local file after the server has confirmed the commit. `writer report` compares that
file with the table.

In a night, the program `shop` starts a writer as root. Other users can only read its files.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from itertools import pairwise
from threading import Lock, Thread
from typing import Any

import psycopg

from .ledger import (
    FINGERPRINT,
    LONG_GAP_SECONDS,
    Figures,
    Gap,
    Row,
    find_file,
    find_gaps,
    find_longest,
    find_lost,
    is_shop,
    read_resumes,
    read_rows,
    save_figures,
)
from .servers import Connection, conninfo, read_nodes

STRIP_SECONDS = 60
"""The seconds of history in `Status.strip`."""
MAX_RUN_SECONDS = 3600
"""Seconds after which a forgotten writer ends."""
MAX_PAUSE_SECONDS = 0.2
"""The longest retry delay. After a failure, the writer waits as long as the attempt took, so a busy machine recovers.
"""
STOP_SIGNALS = {signal.SIGTERM: 3, signal.SIGKILL: 15}
"""The signals that stop a writer, in order, with the seconds to wait after each.

A writer whose server does not answer cannot finish its row, so it needs SIGKILL.
"""
RECOUNT_SECONDS = 2
"""Seconds between recounts of the shop's lost orders while there are any, as the user may be restoring them."""
RESUMES = "WRITER_RESUMES" in os.environ
"""Whether a snapshot restore has started this writer. It then keeps its record, so earlier lost rows still count."""
TABLE = """
create table if not exists writes (
    writer text, id bigint, at timestamptz default clock_timestamp(), server inet default inet_server_addr(),
    primary key (writer, id)
)"""


@dataclass
class Status:
    """The writer's live status, which is saved to a file twice a second for pghalab's console."""

    started: float
    rate: int
    confirmed: int = 0
    server: str = ""
    last: float = 0.0
    """When the last row was confirmed."""
    error: str = ""
    """Why the last row was not confirmed."""
    longest: Gap = field(default_factory=Gap)
    lost: int | None = None
    """Confirmed rows that the server did not have at the last reconnect."""
    strip: dict[int, int] = field(default_factory=dict)
    """Confirmed rows by second."""


@contextmanager
def limit_time(seconds: int) -> Iterator[None]:
    """Interrupt a query with an error after some seconds; with 0, never.

    No setting of libpq or the server can do that for a frozen server, whose kernel still answers.
    """

    def interrupt(*_: object) -> None:
        raise psycopg.OperationalError(f"no answer within {seconds} s")

    signal.signal(signal.SIGALRM, interrupt)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)


class Writer:
    """Writes rows until it is stopped."""

    def __init__(self, name: str, target: str, rate: int, deadline: int = 0) -> None:
        self.name = name
        self.deadline = deadline
        """The timeout of a query in seconds; 0 to wait forever."""
        self.target = target
        self.status = Status(time.time(), rate)
        self.ended = False
        """Set by a signal handler. An Event would take a lock there, which the interrupted code may hold."""
        self.lock = Lock()
        self.servers = {address: node for node, address in read_nodes().items()}
        self.is_shop = is_shop(name)
        self.rows = read_rows(name) if RESUMES else []
        self.counted = 0.0
        """When the lost rows were counted."""

    def request_end(self, *_: object) -> None:
        """Let `run` return after the current row."""
        self.ended = True

    def run(self) -> None:
        """Write rows; a second thread saves the status, since a row may wait for long."""
        signal.signal(signal.SIGTERM, self.request_end)
        find_file(self.name, "rows").parent.mkdir(exist_ok=True)
        saver = Thread(target=self.save_status, daemon=True)
        saver.start()
        connection = None
        number = self.rows[-1].number if self.rows else 0
        self.status.confirmed = len(self.rows)
        due = time.time()
        with find_file(self.name, "rows").open("a" if RESUMES else "w", buffering=1) as notes:
            while not self.ended and (self.is_shop or time.time() < self.status.started + MAX_RUN_SECONDS):
                began = time.monotonic()
                try:
                    if connection is None:
                        connection = psycopg.connect(self.target, autocommit=True)
                        with limit_time(self.deadline):
                            self.count_lost(connection)
                    elif self.is_shop and self.status.lost and time.time() > self.counted + RECOUNT_SECONDS:
                        self.count_lost(connection)
                    number += 1
                    with limit_time(self.deadline):
                        server, fingerprint = self.insert(connection, number)
                    row = Row(number, round(time.time(), 3), server, fingerprint)
                    notes.write(f"{number} {row.at:.3f} {server} {fingerprint}".rstrip() + "\n")
                    self.confirm(row)
                except psycopg.Error as error:
                    lines = str(error).strip().splitlines()
                    with self.lock:
                        self.status.error = lines[0][:200] if lines else ""
                    if connection is not None:
                        connection.close()
                    connection = None
                    time.sleep(min(time.monotonic() - began, MAX_PAUSE_SECONDS))
                # Without a pause, a refused connection would be retried thousands of times a second. After an outage,
                # the writer continues at its rate.
                due = max(due + 1 / self.status.rate, time.time())
                time.sleep(max(0.0, due - time.time()))

    def insert(self, connection: Connection, number: int) -> tuple[str, str]:
        """Insert a row, and return its server and, for an order of the shop, a hash that exposes a forged copy.

        Behind a pooler, the server can change during a connection.
        """
        fingerprint = FINGERPRINT if self.is_shop else "''"
        query = f"insert into writes (writer, id) values (%s, %s) returning host(inet_server_addr()), {fingerprint}"
        row = connection.execute(query, (self.name, number)).fetchone()
        if not row or (self.is_shop and not row[1]):
            raise psycopg.DataError("the server did not store the order with its time")
        address = str(row[0])
        return self.servers.get(address, address), str(row[1])

    def count_lost(self, connection: Connection) -> None:
        """Count the confirmed rows that this server does not have."""
        self.counted = time.time()
        if self.rows:
            self.status.lost = len(find_lost(connection, self.name, self.rows))

    def confirm(self, row: Row) -> None:
        """Count a confirmed row."""
        self.rows.append(row)
        with self.lock:
            status = self.status
            # The row before the first one of this run is from before a restore.
            if status.last:
                status.longest = find_longest([status.longest, *find_gaps(self.rows[-2:])]) or status.longest
            status.confirmed = len(self.rows)
            status.server = row.server
            status.last = row.at
            status.error = ""
            status.strip[int(row.at)] = status.strip.get(int(row.at), 0) + 1

    def save_status(self) -> None:
        path = find_file(self.name, "json")
        while True:
            time.sleep(0.5)
            with self.lock:
                oldest = int(time.time()) - STRIP_SECONDS
                self.status.strip = {at: rows for at, rows in self.status.strip.items() if at >= oldest}
                text = json.dumps(asdict(self.status))
            path.with_suffix(".new").write_text(text)
            path.with_suffix(".new").replace(path)


def parse_positive(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError("must be a whole number above 0")
    return int(text)


def read_pid(name: str) -> int:
    """Return the PID of a running writer, or 0."""
    result = subprocess.run(["pgrep", "-f", f"writer run --name {name} "], capture_output=True, text=True, check=False)
    return int(result.stdout.split()[0]) if result.stdout else 0


def stop(name: str) -> bool:
    """End a running writer and wait until it has ended."""
    pid = read_pid(name)
    if not pid:
        return False
    for number, seconds in STOP_SIGNALS.items():
        with suppress(ProcessLookupError):
            os.kill(pid, number)
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if read_pid(name) != pid:
                return True
            time.sleep(0.05)
    raise SystemExit(f"writer: process {pid} does not end; to see its state, run: ps -l {pid}")


def reset_rows(arguments: argparse.Namespace) -> None:
    """Remove the rows of an earlier writer of this name."""
    for suffix in ("rows", "resumed"):
        find_file(arguments.name, suffix).unlink(missing_ok=True)
    target = conninfo(arguments.host, arguments.port, arguments.role)
    try:
        with psycopg.connect(target, autocommit=True) as connection:
            connection.execute(TABLE)
            connection.execute("delete from writes where writer = %s", (arguments.name,))
    except psycopg.Error as error:
        raise SystemExit(f"writer: no server accepts writes: {str(error).strip()}") from None


def start(arguments: argparse.Namespace) -> str:
    """Start a writer in the background, and wait for its first row."""
    stop(arguments.name)
    rows = find_file(arguments.name, "rows")
    rows.parent.mkdir(exist_ok=True)
    rows.with_suffix(".json").unlink(missing_ok=True)
    if RESUMES:
        with rows.with_suffix(".resumed").open("a") as moments:
            moments.write(f"{time.time():.3f}\n")
    else:
        reset_rows(arguments)
    command = [sys.argv[0], "run", "--name", arguments.name]
    command += ["--rate", str(arguments.rate), "--port", str(arguments.port)]
    if arguments.host:
        command += ["--host", arguments.host]
    if arguments.role:
        command += ["--role", arguments.role]
    if arguments.deadline:
        command += ["--deadline", str(arguments.deadline)]
    log = find_file(arguments.name, "log")
    with log.open("w") as output:
        writer = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )
    while not read_pid(arguments.name) or not rows.exists() or not rows.stat().st_size:
        if writer.poll() is not None:
            raise SystemExit(f"writer: stopped at once; see {log}")
        time.sleep(0.05)
    return f"writing {arguments.rate} rows a second"


def format_clock(at: float) -> str:
    return f"{time.strftime('%H:%M:%S', time.localtime(at))}.{int(at * 10 % 10)}"


def format_ranges(numbers: list[int]) -> str:
    """Return a list of numbers as a text with ranges, such as `3, 10 to 12`."""
    ranges: list[list[int]] = []
    for number in numbers:
        if ranges and number == ranges[-1][1] + 1:
            ranges[-1][1] = number
        else:
            ranges.append([number, number])
    shown = [str(first) if first == last else f"{first} to {last}" for first, last in ranges[:5]]
    if len(ranges) > len(shown):
        shown.append("…")
    return ", ".join(shown)


def wait_for_status(name: str, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    """Wait until the status of a running writer meets a condition, and return it."""
    path = find_file(name, "json")
    while read_pid(name):
        # The first status is saved half a second after the start.
        status: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {}
        if status and condition(status):
            return status
        time.sleep(0.2)
    raise SystemExit("writer: not running; run: writer start")


def wait_for_rows(name: str) -> None:
    """Wait until the writer has a row confirmed after this call. An earlier row may date from just before a crash."""
    began = time.time()
    wait_for_status(name, lambda status: status["last"] > began)


def wait_for_outage(name: str) -> str:
    """Wait until no server accepts rows, and return a text with the seconds for which rows were still accepted."""
    began = time.time()
    # A writer that only changes its server gets an error, too, but has its next row at once.
    status = wait_for_status(name, lambda status: status["error"] and time.time() - status["last"] > 1)
    return f"rows were accepted for {max(0.0, status['last'] - began):.1f} s"


def describe_gap(gap: Gap, *, is_longest: bool) -> str:
    """Return the line of the report for a gap."""
    servers = f"{gap.old_server} to {gap.new_server}"
    if not gap.is_measured:
        return f"not measured    the gap around a restore, {servers}"
    if is_longest:
        label = "longest gap"
    elif gap.old_server != gap.new_server:
        label = "change of leader"
    else:
        label = "gap"
    return f"{label:15} {gap.seconds:.1f} s, {format_clock(gap.begin)} to {format_clock(gap.end)}, {servers}"


def describe_gaps(rows: Sequence[Row], resumes: Sequence[float] = ()) -> list[tuple[str, Figures]]:
    """Return a report line for the longest gap, for each other outage, and for each gap with a snapshot restore.

    A gap is the time between two confirmed rows. It is an outage if it lasts at least `LONG_GAP_SECONDS` or the server
    has changed. `resumes` has the times at which the nodes were restored from a snapshot.

    Each line comes with the measured numbers that pghalab reads from it; only the longest gap has any.
    """
    gaps = find_gaps(rows, resumes)
    longest = find_longest(gaps)
    lines: list[tuple[str, Figures]] = []
    for gap in gaps:
        if gap is longest:
            lines.append((describe_gap(gap, is_longest=True), {"outage": round(gap.seconds, 1)}))
        elif gap.is_outage or not gap.is_measured:
            lines.append((describe_gap(gap, is_longest=False), {}))
    return lines


def report(arguments: argparse.Namespace) -> str:
    """Return the confirmed rows, the lost ones, each change of leader and the long gaps."""
    if arguments.wait:
        wait_for_rows(arguments.name)
    rows = read_rows(arguments.name, arguments.since)
    if not rows:
        raise SystemExit("writer: no row was confirmed since then")
    try:
        with psycopg.connect(conninfo(arguments.host), autocommit=True) as connection:
            lost = find_lost(connection, arguments.name, rows)
    except psycopg.Error as error:
        raise SystemExit(f"writer: no server accepts writes, so the rows cannot be compared: {error}") from None
    lost_ranges = f" ({format_ranges(lost)})" if lost else ""
    lines: list[tuple[str, Figures]] = [
        (f"confirmed rows  {len(rows)}", {}),
        (f"lost rows       {len(lost)}{lost_ranges}", {"lost": len(lost)}),
        *describe_gaps(rows, read_resumes(arguments.name)),
    ]
    save_figures(dict(lines))
    return "\n".join(line for line, _ in lines)


def find_interruptions(rows: Sequence[Row], now: float) -> list[Gap]:
    """Return the gaps between confirmed rows that are outages, or in which an insert failed.

    An outage is a gap of at least `LONG_GAP_SECONDS`, or one in which the server changed. An ongoing gap has an empty
    `new_server`.
    """
    interruptions = []
    for (old, new), gap in zip(pairwise(rows), find_gaps(rows), strict=True):
        if gap.is_outage or new.number != old.number + 1:
            interruptions.append(gap)
    last = rows[-1]
    if now - last.at >= LONG_GAP_SECONDS:
        interruptions.append(Gap(now - last.at, last.at, now, last.server))
    return interruptions


def measure(name: str, since: float, host: str) -> Figures:
    """Return the interruptions after the time `since`, and how many rows confirmed since then the server `host` lacks.

    If `host` is empty, the number of lost rows is None.
    """
    if not read_pid(name):
        raise SystemExit("writer: not running; run: writer start")
    now = time.time()
    rows = read_rows(name)
    if not rows:
        raise SystemExit("writer: no row was confirmed yet")
    lost = None
    if host:
        try:
            with psycopg.connect(conninfo(host), autocommit=True) as connection:
                lost = len(find_lost(connection, name, [row for row in rows if row.at >= since]))
        except psycopg.Error as error:
            raise SystemExit(f"writer: cannot count the rows on {host}: {error}") from None
    gaps = [asdict(gap) for gap in find_interruptions(rows, now) if gap.end > since]
    return {"gaps": gaps, "lost": lost, "last_row": rows[-1].number, "now": now}


def main() -> None:
    parser = argparse.ArgumentParser(prog="writer", description="Write numbered rows and measure what is lost.")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, text in (
        ("start", "write rows in the background"),
        ("run", "write rows in the foreground"),
        ("stop", "stop writing"),
        ("outage", "wait until no server accepts rows"),
        ("report", "show gaps and lost rows"),
        ("measure", "print the recent outages and lost rows as JSON"),
    ):
        command = commands.add_parser(name, help=text, description=text)
        command.add_argument("--name", default="writer", help="several writers need different names")
        if name in ("start", "run", "report"):
            command.add_argument("--host", default="", help="servers to try, separated by commas")
        if name in ("start", "run"):
            command.add_argument("--rate", type=parse_positive, default=20, help="rows a second (default: 20)")
            command.add_argument("--port", type=int, default=5432)
            command.add_argument("--role", default="", help="log in as this role, to the database of the same name")
            command.add_argument("--deadline", type=parse_positive, default=0, help="seconds to wait for an answer")
        if name == "measure":
            command.add_argument("since", type=float, help="seconds since 1970, as `date +%%s` prints")
            command.add_argument("--host", default="", help="the server on which lost rows are counted")
        if name == "report":
            command.add_argument("--wait", action="store_true", help="wait until rows are confirmed again")
            command.add_argument("--since", type=float, default=0.0, help="seconds since 1970, as `date +%%s` prints")
    arguments = parser.parse_args()
    if arguments.name in ("writer", "shop") and is_shop("shop"):
        arguments.name = "shop"
        if arguments.command in ("start", "run", "stop") and os.geteuid():
            raise SystemExit(
                "writer: this is the shop, which you cannot start or stop. It sells whenever a server accepts writes.\n"
                "To see its orders, run: writer report"
            )
    if arguments.command == "start":
        print(start(arguments))
    elif arguments.command == "run":
        target = conninfo(arguments.host, arguments.port, arguments.role)
        Writer(arguments.name, target, arguments.rate, arguments.deadline).run()
    elif arguments.command == "stop":
        print("stopped" if stop(arguments.name) else "no writer runs")
    elif arguments.command == "outage":
        print(wait_for_outage(arguments.name))
    elif arguments.command == "measure":
        print(json.dumps(measure(arguments.name, arguments.since, arguments.host)))
    else:
        print(report(arguments))
