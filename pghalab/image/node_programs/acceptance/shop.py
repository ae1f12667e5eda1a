"""The shop of the acceptance test: a `writer` that logs in with a role of its own."""

from __future__ import annotations

import time
from typing import Final

import psycopg

from .. import writer
from ..ledger import Row, find_file, find_lost, read_rows
from ..servers import Connection, conninfo, read_password
from .cluster import COMMAND_SECONDS, run
from .result import Unknown, Unmet

ROLE: Final = "shop"
"""The name of the role, and of its database."""
WRITER: Final = "writer"
"""The map shows the writer of this name as the shop."""
_NO_TABLE: Final = "writer: no server accepts writes: "


def connect(server: str) -> Connection:
    target = conninfo(server, role=ROLE)
    return psycopg.connect(
        target, autocommit=True, target_session_attrs="any", password=read_password(), connect_timeout=COMMAND_SECONDS
    )


def describe_error(error: psycopg.Error) -> str:
    """Return the part of libpq's first line that follows the address."""
    line = str(error).strip().partition("\n")[0]
    return " ".join(line.rpartition(" failed: ")[2].removeprefix("FATAL:").split())


def require_login(server: str) -> None:
    """Raise Unmet if a server refuses the shop."""
    try:
        connect(server).close()
    except psycopg.errors.ConnectionTimeout:
        raise Unknown(f"{server} did not answer the shop's login in time") from None
    except psycopg.Error as error:
        raise Unmet(f"{server}: “{describe_error(error)}”") from None


def open_shop() -> None:
    """Start selling, and wait for the first order; raises Unmet or Unknown."""
    began = time.time()
    result = run(["bash", "-c", f"PGPASSWORD=$(cat) exec writer start --role {ROLE}"], read_password())
    if find_file(WRITER, "rows").exists() and read_rows(WRITER, began):
        return
    if result is None:
        raise Unknown("the shop's program has not reported an order in time")
    error = result.stderr.partition("\n")[0]
    if not error.startswith(_NO_TABLE) or "timeout expired" in error:
        raise Unknown(f"the shop's program has not started: “{error}”")
    raise Unmet(f"the shop cannot create its table: “{error.removeprefix(_NO_TABLE)}”")


def close_shop() -> None:
    writer.stop(WRITER)


def read_orders(since: float = 0.0) -> list[Row]:
    """Return the confirmed orders; raises Unknown if the shop has ended, because they would look like an outage."""
    if not writer.read_pid(WRITER):
        raise Unknown("the shop's program has ended")
    return read_rows(WRITER, since)


def count_lost_orders(server: str, since: float) -> int:
    """Return how many orders a server lacks that were confirmed after the time `since`; raises Unknown."""
    orders = read_orders(since)
    try:
        with connect(server) as connection:
            return len(find_lost(connection, WRITER, orders))
    except psycopg.Error as error:
        raise Unknown(f"the orders on {server} cannot be counted: “{describe_error(error)}”") from None
