"""The nodes of the lab, and connections to their PostgreSQL."""

from __future__ import annotations

import os
import shlex
from pathlib import Path
from typing import Any

import psycopg

NODES = Path("/etc/pghalab/node.env")
PASSFILE = "/var/lib/postgresql/.pgpass"

Connection = psycopg.Connection[tuple[Any, ...]]


def read_nodes() -> dict[str, str]:
    """Return the nodes' addresses by name."""
    for line in NODES.read_text().splitlines():
        if line.startswith("NODELIST="):
            entries = shlex.split(line)[0].removeprefix("NODELIST=").split()
            return dict(entry.split(":") for entry in entries)
    raise SystemExit(f"{NODES} has no NODELIST")


def list_servers() -> list[str]:
    """Return the nodes that run PostgreSQL, which are the first three."""
    return list(read_nodes())[:3]


def conninfo(hosts: str = "", port: int = 5432) -> str:
    """Return a libpq connection string that selects the writable server among `hosts`, by default among all servers."""
    # root has neither a role nor a password of its own.
    login = "" if os.geteuid() else f" user=postgres passfile={PASSFILE}"
    return (
        f"host={hosts or ','.join(list_servers())} port={port} dbname=postgres target_session_attrs=read-write"
        f" connect_timeout=2{login} keepalives_idle=2 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=5000"
        " application_name=writer"
    )


def fetch_row(connection: Connection, query: str) -> tuple[Any, ...]:
    """Return the row of a query that always has one."""
    (row,) = connection.execute(query).fetchall()
    return row
