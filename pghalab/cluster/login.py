"""Test a PostgreSQL login by running psql on another node.

An SSH tunnel would not do: it ends in a Unix socket, on which libpq does not use TLS.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from pghalab.cluster import postgres
from pghalab.cluster.server_role import SHOP_ROLE
from pghalab.lab.types import LabError, Node

CONNECT_TIMEOUT_SECONDS: Final = 4
COMMAND_TIMEOUT_SECONDS: Final = 10.0
TIMED_OUT: Final = "timeout expired"
"""The error of libpq at its `connect_timeout`."""
_NO_CONNECTION: Final = 2
"""An exit status of psql."""
_PREAMBLE: Final = re.compile(r"^psql: error: (?:connection to server (?:at|on socket) .*? failed: )?")


@dataclass(frozen=True, slots=True)
class LoginTarget:
    """Where and as whom to log in."""

    host: str
    """An address, or the directory of the Unix socket."""
    user: str
    port: int = postgres.PORT
    database: str = "postgres"
    replicates: bool = False
    sends_password: bool = True
    """If False, the client disconnects when pg_hba.conf has admitted it and a password is requested.

    The server does not log that.
    """
    password: str = field(default="", repr=False)
    """By default, the one in the node's .pgpass."""
    options: tuple[str, ...] = ()
    """More parameters for libpq, such as `sslmode=require`."""


@dataclass(frozen=True, slots=True)
class LoginResult:
    """The result of one attempt to log in."""

    result: Literal["admitted", "rejected", "unreachable", "unknown"]
    """`rejected` means that the server answered and refused the login."""
    message: str = ""


def build_application_login(server: str, role: str) -> LoginTarget:
    """Return the login of the application; `role` is a server's `ServerRole.application_role`."""
    if role == SHOP_ROLE:
        # The learner sets this password, so only pg_hba.conf is tested.
        return LoginTarget(server, role, database=role, sends_password=False)
    return LoginTarget(server, role)


def list_clients(nodes: Mapping[str, Node], data_nodes: int, server: str) -> list[Node]:
    """Return the nodes from which to test logins to `server`.

    The first `data_nodes` nodes are the database servers. The result has one reachable node that is not among them, as
    the application's host, and then another database server for comparison.
    """
    ordered = list(nodes.values())
    clients = []
    for group in (ordered[data_nodes:], ordered[:data_nodes]):
        reachable = [node for node in group if node.name != server and node.link == "up"]
        if reachable:
            clients.append(reachable[0])
    return clients if len(ordered) > 1 else ordered


def build_command(target: LoginTarget, connect_timeout: float = CONNECT_TIMEOUT_SECONDS) -> str:
    """Return the psql command whose output `parse_result` reads. It runs no SQL, and reads the password from stdin."""
    options = ["application_name=pghalab", "target_session_attrs=any", f"connect_timeout={connect_timeout:g}"]
    options.append("replication=true" if target.replicates else f"dbname={target.database}")
    options += target.options
    if not target.sends_password:
        options.append("passfile=/nonexistent")
    words = ["psql", "-Xw", "-h", target.host, "-p", str(target.port), "-U", target.user, "-d", " ".join(options)]
    return f"PGPASSWORD=$(cat) runuser -u postgres -- {shlex.join(words)} -c '\\echo admitted' 2>&1"


def parse_result(target: LoginTarget, exit_status: int, output: str) -> LoginResult:
    """Return the result of a login, from the exit status and output of the command of `build_command`."""
    lines = output.splitlines()
    if exit_status == 0 and "admitted" in lines:
        return LoginResult("admitted")
    errors = [_PREAMBLE.sub("", line) for line in lines if _PREAMBLE.match(line)]
    if exit_status != _NO_CONNECTION or not errors:
        return LoginResult("unknown")
    message = errors[0]
    # The monitor polls these two states separately, and so notices at once when they end.
    if postgres.NOT_READY_TEXT in message or postgres.is_out_of_connections(message):
        return LoginResult("unknown")
    if "no password supplied" in message:
        return (
            LoginResult("rejected", "the client has no password") if target.sends_password else LoginResult("admitted")
        )
    if message.startswith("FATAL:"):
        return LoginResult("rejected", message.removeprefix("FATAL:").strip())
    return LoginResult("unreachable", message)


async def attempt(client: Node, target: LoginTarget) -> LoginResult:
    """Try to log in from the node `client`, and return the result."""
    password = target.password if target.sends_password else ""
    connect_timeout = client.speed.stretch_timeout(CONNECT_TIMEOUT_SECONDS)
    command = build_command(target, connect_timeout)
    try:
        output = await client.run(command, timeout=COMMAND_TIMEOUT_SECONDS, stdin=password)
    except LabError as error:
        return LoginResult("unknown", error.what)
    answer = parse_result(target, output.exit_status, output.stdout)
    if TIMED_OUT in answer.message and await is_timeout_inconclusive(client, connect_timeout):
        return LoginResult("unknown", answer.message)
    return answer


async def is_timeout_inconclusive(client: Node, connect_timeout: float) -> bool:
    """Return whether a login may have timed out only because the machine is slow.

    That is the case if `connect_timeout` was the default, not one extended for a slow machine, and the machine is now
    measured as slow.
    """
    return connect_timeout == CONNECT_TIMEOUT_SECONDS and await client.speed.is_slow()
