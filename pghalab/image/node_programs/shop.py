"""Runs the shop of a night, and computes the lost rows and the downtime.

Only root controls the shop's `writer` process. The alert is the moment at which the player is paged, and from which the
downtime counts. A copy is the data on one server.

The shop's directory has the writer's files, the time of the alert, the row hashes of the tables from `shop record`, and
the records of `power-off`. `shop record` saves the rows that a table has before the incident, so that their loss can be
detected.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import shutil
import subprocess
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, TypedDict

import psycopg
from psycopg import sql

from . import writer
from .ledger import (
    SHOP,
    Figures,
    Gap,
    Row,
    find_gaps,
    find_lost,
    is_shop,
    read_resumes,
    read_rows,
    save_figures,
)
from .servers import Connection, conninfo, list_servers

WRITER = "/usr/local/bin/writer"
OPENS_WITHIN_SECONDS = 120
"""How long `shop open` retries until a server accepts writes. This is enough for a failover."""
SELLS_WITHIN_SECONDS = 8
"""How long `shop count` waits for a new order. A new connection takes two seconds for each dead server."""
SETTINGS = "-c statement_timeout=20s -c timezone=UTC -c datestyle=ISO"
"""Session settings. Rows are hashed as text, which must not depend on a server's settings."""
COPIES = "The copies when the alert came:"

Span = tuple[float, float]


@dataclass
class Copy:
    """The numbers of orders and of other recorded rows that one server lacks."""

    orders: int
    tables: dict[str, int]
    """The number of missing rows in each recorded table whose rows do not count as orders."""


class Table(TypedDict):
    """A table's columns and row hashes at the time of `shop record`."""

    columns: list[str]
    rows: list[str]
    """The MD5 hash of each row."""
    has_orders: bool


def connect(hosts: str, role: str) -> Connection:
    target = conninfo(hosts)
    return psycopg.connect(target, autocommit=True, target_session_attrs=role, options=SETTINGS)


def open_shop() -> str:
    """Start the shop with an empty record of orders. Recorded tables stay."""
    writer.stop("shop")
    SHOP.mkdir(mode=0o755, exist_ok=True)
    for name in ("copies", "power-off"):
        (SHOP / name).unlink(missing_ok=True)
    (SHOP / "alert").write_text(f"{time.time()}\n")
    deadline = time.monotonic() + OPENS_WITHIN_SECONDS
    while True:
        start = subprocess.run([WRITER, "start", "--name", "shop"], capture_output=True, text=True)
        if start.returncode == 0:
            return "The shop is open."
        if time.monotonic() > deadline:
            raise SystemExit(f"shop: cannot open: {start.stderr.strip()}")
        time.sleep(1)


def close_shop() -> str:
    writer.stop("shop")
    if SHOP.exists():
        shutil.rmtree(SHOP)
    return "The shop is closed, and its record is deleted."


def fetch_fingerprints(connection: Connection, table: str, columns: Sequence[str]) -> list[str]:
    query = sql.SQL("select md5(row({})::text) from {}").format(
        sql.SQL(", ").join(map(sql.Identifier, columns)), sql.Identifier(*table.split("."))
    )
    return [fingerprint for (fingerprint,) in connection.execute(query)]


def read_tables() -> dict[str, Table]:
    path = SHOP / "tables"
    tables: dict[str, Table] = json.loads(path.read_text()) if path.exists() else {}
    return tables


def record_table(table: str, *, has_orders: bool) -> str:
    """Save the hashes of a table's current rows on the leader, so that missing rows can be counted later.

    With `has_orders`, its missing rows count as lost orders.
    """
    try:
        with connect(",".join(list_servers()), "read-write") as connection:
            query = sql.SQL("select * from {} limit 0").format(sql.Identifier(*table.split(".")))
            columns = [column.name for column in connection.execute(query).description or ()]
            rows = fetch_fingerprints(connection, table, columns)
    except psycopg.Error as error:
        raise SystemExit(f"shop: cannot read {table} on the leader: {str(error).strip()}") from None
    SHOP.mkdir(mode=0o755, exist_ok=True)
    tables = read_tables() | {table: Table(columns=columns, rows=rows, has_orders=has_orders)}
    (SHOP / "tables").write_text(json.dumps(tables))
    return f"Recorded {len(rows)} rows of {table}."


def compare(server: str, orders: Sequence[Row], tables: dict[str, Table]) -> Copy | None:
    """Count the orders and recorded rows that a server lacks; None if it cannot be queried."""
    gone = (psycopg.errors.UndefinedTable, psycopg.errors.UndefinedColumn)
    copy = Copy(len(orders), {})
    try:
        with connect(server, "any") as connection:
            with suppress(*gone):
                copy.orders = len(find_lost(connection, "shop", orders))
            for name, table in tables.items():
                missing = Counter(table["rows"])
                with suppress(*gone):
                    missing -= Counter(fetch_fingerprints(connection, name, table["columns"]))
                if table["has_orders"]:
                    copy.orders += missing.total()
                else:
                    copy.tables[name] = missing.total()
    except psycopg.Error:
        return None
    return copy


def compare_all(orders: Sequence[Row]) -> dict[str, Copy | None]:
    servers = list_servers()
    tables = read_tables()
    with ThreadPoolExecutor() as pool:
        copies = pool.map(lambda server: compare(server, orders, tables), servers)
        return dict(zip(servers, copies, strict=True))


def describe_copies(copies: dict[str, Copy | None]) -> list[str]:
    def describe(copy: Copy | None) -> str:
        if copy is None:
            return "no answer"
        if copy.orders == 0:
            return "every order"
        if copy.orders == 1:
            return "lacks 1 order"
        return f"lacks {copy.orders} orders"

    return [f"  {server}: {describe(copy)}" for server, copy in copies.items()]


def raise_alert() -> str:
    """Record how many orders each server lacks, and the time of the alert. Later downtime counts against the player."""
    copies = compare_all(read_rows("shop"))
    (SHOP / "copies").write_text("\n".join(describe_copies(copies)))
    # Only root may read the file, because it would reveal the cause to the player.
    (SHOP / "copies").chmod(0o600)
    (SHOP / "alert").write_text(f"{time.time()}\n")
    return "The phone rings."


def wait_for_order(seconds: float) -> str:
    """Return the server that confirms an order within this time; empty if none does."""
    began = time.time()
    deadline = time.monotonic() + seconds
    while not (rows := read_rows("shop", began)) and time.monotonic() < deadline:
        time.sleep(0.25)
    return rows[-1].server if rows else ""


def read_power_cuts() -> list[dict[str, Any]]:
    """Return the final record of each run of `power-off`."""
    path = SHOP / "power-off"
    if not path.exists():
        return []
    notes = map(json.loads, path.read_text().splitlines())
    return list({note["began"]: note for note in notes}.values())


def find_outages(orders: Sequence[Row], now: float) -> list[Gap]:
    """Return the outages of the shop. An ongoing outage has an empty `new_server`."""
    *ended, current = find_gaps([*orders, orders[-1]._replace(at=now)], read_resumes("shop"))
    outages = [gap for gap in ended if gap.is_outage]
    if current.is_outage:
        outages.append(replace(current, new_server=""))
    return outages


def split_outage(outage: Gap, alert: float, failovers: Sequence[Span]) -> Figures:
    """Return an outage's seconds before the alert, after it, and within the time spans of the `failovers`.

    The result also has its start and end relative to the alert, and the server that ended it. The seconds are rounded
    only here, so that the exercise's timeline and its result agree.
    """

    def overlap(start: float, stop: float) -> int:
        return round(max(0.0, min(outage.end, stop) - max(outage.begin, start)))

    seconds = overlap(alert, math.inf)
    return {
        "begin": outage.begin - alert,
        "end": outage.end - alert,
        "before": overlap(0.0, alert),
        "seconds": seconds,
        "failover": min(seconds, sum(overlap(max(start, alert), stop) for start, stop in failovers)),
        "server": outage.new_server,
    }


def describe_seconds(before: int, failover: int) -> list[str]:
    parts = [(before, "before the alert"), (failover, "that any failover needs")]
    texts = [f"{seconds} s {cause}" for seconds, cause in parts if seconds]
    return [f"Not counted against you: {', and '.join(texts)}."] if texts else []


def count(*, with_copies: bool) -> str:
    """Return the exercise's result as text. It begins with `0 orders lost` only if the player has succeeded.

    With `with_copies`, it also lists the orders that each server lacked at the time of the alert.
    """
    cuts = read_power_cuts()
    if problem := next((cut["problem"] for cut in cuts if cut["problem"]), ""):
        raise SystemExit(f"No result, because the power failure did not test the cluster: {problem}.")
    if not writer.read_pid("shop"):
        raise SystemExit(f"No result, because the shop's program has ended. See {SHOP}/shop.log.")
    seller = wait_for_order(SELLS_WITHIN_SECONDS)
    orders = read_rows("shop")
    tables = read_tables()
    alert = float((SHOP / "alert").read_text())
    failovers = [(cut["began"], cut["ended"]) for cut in cuts]
    outages = [split_outage(outage, alert, failovers) for outage in find_outages(orders, time.time())]
    before = sum(outage["before"] for outage in outages)
    after = sum(outage["seconds"] for outage in outages)
    failover = sum(outage["failover"] for outage in outages)
    seconds = f"{after - failover} s without the shop"
    not_counted = describe_seconds(before, failover)
    if seller:
        best = compare(seller, orders, tables)
        if best is None:
            raise SystemExit(f"No result, because the orders on {seller} cannot be read.")
        lost = best.orders
        lines = [f"{lost} orders lost, {seconds}", *not_counted]
    else:
        copies = compare_all(orders)
        best = min(filter(None, copies.values()), key=lambda copy: copy.orders, default=None)
        total = len(orders) + sum(len(table["rows"]) for table in tables.values() if table["has_orders"])
        lost = best.orders if best else total
        lines = [f"The shop is closed: {lost} orders missing, {seconds}", *not_counted]
        is_complete = best is not None and not best.orders
        title = "A complete copy is left:" if is_complete else "No server that answers has a complete copy:"
        lines += ["", title, *describe_copies(copies)]
    if best:
        for name, missing in best.tables.items():
            total = len(tables[name]["rows"])
            state = f"{missing} of {total} rows are missing" if missing else "no row is missing"
            lines += ["", f"Table {name}: {state}."]
    if with_copies and (SHOP / "copies").exists():
        at_alert = (SHOP / "copies").read_text()
        if at_alert in "\n".join(lines):
            lines += ["", "The copies were the same when the alert came."]
        else:
            lines += ["", COPIES, at_alert]
    save_figures({lines[0]: {"lost": lost, "outage": after - failover, "outages": outages}})
    return "\n".join(lines)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="shop", description="Run the shop of a night, and count what it loses.")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("open", help="start to sell 20 orders a second")
    record = commands.add_parser("record", help="remember the rows of another table")
    record.add_argument("table")
    record.add_argument("--orders", action="store_true", help="count its missing rows as lost orders")
    commands.add_parser("alert", help="count the seconds against the player from now on")
    wait = commands.add_parser("wait", help="wait for an order, or fail")
    wait.add_argument("seconds", type=float, nargs="?", default=15.0, help="the longest wait (default: 15)")
    result = commands.add_parser("count", help="print the lost orders and seconds")
    result.add_argument("--copies", action="store_true", help="also print each server's orders at `shop alert`")
    commands.add_parser("close", help="stop the shop and delete its record")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    if os.geteuid():
        raise SystemExit("shop: only root controls the shop. To see its orders, run: writer report")
    if arguments.command in ("alert", "wait", "count") and not is_shop("shop"):
        raise SystemExit("shop: not open on this node; run: shop open")
    if arguments.command == "open":
        print(open_shop())
    elif arguments.command == "record":
        print(record_table(arguments.table, has_orders=arguments.orders))
    elif arguments.command == "alert":
        print(raise_alert())
    elif arguments.command == "wait":
        seller = wait_for_order(arguments.seconds)
        print(f"The shop sells, on {seller}." if seller else f"No order gets through in {arguments.seconds:g} s.")
        raise SystemExit(0 if seller else 1)
    elif arguments.command == "count":
        print(count(with_copies=arguments.copies))
    else:
        print(close_shop())
