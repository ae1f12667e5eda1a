"""The nodes of the lab, and connections to their services."""

from __future__ import annotations

import json
import os
import shlex
import socket
import subprocess
import time
from collections.abc import Callable
from functools import cache
from http.client import HTTPException
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener

import psycopg

NODES = Path("/etc/pghalab/node.env")
PASSFILE = "/var/lib/postgresql/.pgpass"
HTTP_SECONDS = 3
POLL_SECONDS = 0.3

Connection = psycopg.Connection[tuple[Any, ...]]


@cache
def read_password() -> str:
    """Return the password with which the lab was created. Only bash can read all of its own quoting."""
    script = f'. {NODES} && printf %s "$PGHALAB_PASSWORD"'
    return subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True).stdout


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


def conninfo(hosts: str = "", port: int = 5432, role: str = "") -> str:
    """Return a libpq connection string that selects the writable server among `hosts`, by default among all servers.

    A `role` logs in to the database of the same name.
    """
    if role:
        login = f"dbname={role} user={role}"
    elif os.geteuid():
        login = "dbname=postgres"
    else:
        # root has neither a role nor a password of its own.
        login = f"dbname=postgres user=postgres passfile={PASSFILE}"
    return (
        f"host={hosts or ','.join(list_servers())} port={port} {login} target_session_attrs=read-write"
        " connect_timeout=2 keepalives_idle=2 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=5000"
        " application_name=writer"
    )


def fetch_row(connection: Connection, query: str) -> tuple[Any, ...]:
    """Return the row of a query that always has one."""
    (row,) = connection.execute(query).fetchall()
    return row


def answers(node: str, port: int) -> bool:
    """Return whether a node accepts a TCP connection."""
    try:
        socket.create_connection((node, port), timeout=0.5).close()
    except OSError:
        return False
    return True


def fetch_json(url: str, request: dict[str, str] | None = None) -> dict[str, Any]:
    """Return the answer to a GET, or to a POST of `request`; empty if there is none, or if the request has failed."""
    body = None if request is None else json.dumps(request).encode()
    try:
        with build_opener(ProxyHandler({})).open(url, body, timeout=HTTP_SECONDS) as response:
            answer = json.load(response)
    except (OSError, HTTPException, ValueError):
        return {}
    return answer if isinstance(answer, dict) else {}


def read_patroni(server: str) -> dict[str, Any]:
    """Return the status of a server's Patroni; empty if it does not answer."""
    return fetch_json(f"http://{server}:8008/patroni")


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    """Return whether a condition is met within some seconds."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True
