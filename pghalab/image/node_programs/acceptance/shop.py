"""The shop of the acceptance test: a `writer` that logs in with a role of its own."""

from __future__ import annotations

import os
import subprocess
from typing import Final

import psycopg

from .. import writer
from ..ledger import Row, find_lost, read_rows
from ..servers import Connection, conninfo, read_password
from .cluster import COMMAND_SECONDS
from .result import Unknown, Unmet

ROLE: Final = "shop"
"""The name of the role, and of its database."""
WRITER: Final = "writer"
"""The map shows the writer of this name as the shop."""


def connect(server: str) -> Connection:
    target = conninfo(server, role=ROLE)
    return psycopg.connect(target, autocommit=True, target_session_attrs="any", password=read_password())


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
    """Start selling, and wait for the first order; raises Unmet."""
    command = ["writer", "start", "--role", ROLE]
    environment = os.environ | {"PGPASSWORD": read_password()}
    try:
        result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=COMMAND_SECONDS)
    except subprocess.TimeoutExpired:
        raise Unmet(f"no server has confirmed an order within {COMMAND_SECONDS} s") from None
    if result.returncode:
        error = result.stderr.partition("\n")[0].removeprefix("writer: no server accepts writes: ")
        raise Unmet(f"the shop cannot create its table: “{error}”")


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
