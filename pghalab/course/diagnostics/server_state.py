"""Find out what a PostgreSQL server is doing, and read the still relevant part of its logs and of Patroni's.

An error counts only if it is from the program's latest start, and no success has followed it.
"""

from __future__ import annotations

import re
import shlex
from itertools import dropwhile
from typing import Final

from pghalab.cluster.config_load import parse_log_time
from pghalab.course.checks.probe import ClusterProbe, Process
from pghalab.course.checks.program_logs import PATRONI_STARTED, find_server_logs, list_logs
from pghalab.course.diagnostics.base import UNKNOWN, find_process_user, is_patroni_server, read_logs, result_or_unknown
from pghalab.lab.types import Node

MAX_FIRST_LOOP_SECONDS: Final = 30
SERVER_STARTED: Final = "starting PostgreSQL"
LOG_OPENED: Final = "Future log output will appear"
_SERVER_SUCCESS: Final = re.compile(
    f'{SERVER_STARTED}|started streaming WAL from primary|is ready to accept connections|"primary_conninfo" changed'
)
_PATRONI_SUCCESS: Final = re.compile(
    f"{PATRONI_STARTED}|INFO: no action|INFO: postmaster pid=|{LOG_OPENED}|{_SERVER_SUCCESS.pattern}"
)
"""Without `logging_collector`, Patroni's output has the whole log of the server."""
_ACTIVITIES_BY_STATE: Final = {
    "starting": "starting",
    "restarting": "restarting",
    "stopping": "stopping",
    "initializing new cluster": "being created",
}


async def is_server_running(probe: ClusterProbe, node: Node) -> bool:
    """Return whether the server that Patroni manages has a process."""
    return any(map(is_patroni_server, await probe.processes(node)))


def is_recently_started(probe: ClusterProbe, process: Process) -> bool:
    """Return whether a process is so young that Patroni may not have completed an HA loop since it started."""
    return process.age < probe.lab.speed.stretch_timeout(MAX_FIRST_LOOP_SECONDS)


async def find_data_operation(probe: ClusterProbe, node: Node) -> str | None:
    """Return the operation that is preparing the data directory, such as a rewind or a base backup; else None.

    While such an operation is running, the files and logs in the directory are not evidence of anything.
    """
    processes = await probe.processes(node)
    if any(is_patroni_server(process) and "--single" not in process.line for process in processes):
        return None
    return next(filter(None, map(_describe_work, processes)), None)


def _describe_work(process: Process) -> str:
    words = process.line.split()
    if process.name == "initdb":
        return "being created"
    if process.name == "pg_rewind":
        return "rewinding"
    if process.name == "pg_basebackup":
        return "copying the data of another server"
    if process.name == "pgbackrest" and "restore" in words:
        return "copying its data from a backup"
    if process.name == "postgres" and "--single" in words:
        return "recovering from a crash"
    return ""


async def find_activity(probe: ClusterProbe, node: Node) -> str | None:
    """Return what Patroni is doing with a server that is not running normally, such as `rewinding`."""
    if not await find_process_user(probe, node, "patroni"):
        return None
    if work := await find_data_operation(probe, node):
        return work
    status = await result_or_unknown(probe.patroni(node))
    return None if status is UNKNOWN else _ACTIVITIES_BY_STATE.get(str(status.get("state")))


async def find_patroni_log(probe: ClusterProbe, node: Node) -> str:
    """Return the file to which Patroni logs, quoted for the shell."""
    return shlex.quote((await list_logs(probe, node, "patroni"))[0])


async def find_patroni_output(probe: ClusterProbe, node: Node) -> str:
    """Return the file with Patroni's stderr, quoted for the shell.

    It has the messages of pg_basebackup, and those of PostgreSQL until that opens its own log.
    """
    logs = await list_logs(probe, node, "patroni")
    return shlex.quote(next(path for path in logs if not path.endswith("/patroni.log")))


async def read_server_tail(probe: ClusterProbe, node: Node) -> str:
    """Return the last lines of PostgreSQL's logs."""
    return await read_logs(probe, node, await find_server_logs(probe, node), lines=200)


async def read_server_log(probe: ClusterProbe, node: Node) -> str:
    """Return the end of PostgreSQL's log, after its last start or success; empty during a rewind or restore."""
    if await find_data_operation(probe, node):
        return ""
    log = _SERVER_SUCCESS.split(await read_server_tail(probe, node))[-1]
    return log if await is_server_running(probe, node) else await keep_since_patroni_start(probe, node, log)


async def read_patroni_log(probe: ClusterProbe, node: Node) -> str:
    """Return the end of Patroni's log and output, after the last start or success; empty during a rewind or restore."""
    if await find_data_operation(probe, node):
        return ""
    paths = (await find_patroni_output(probe, node), await find_patroni_log(probe, node))
    logs = [await read_logs(probe, node, path) for path in paths]
    return "\n".join(_PATRONI_SUCCESS.split(log)[-1] for log in logs)


async def keep_since_patroni_start(probe: ClusterProbe, node: Node, log: str) -> str:
    """Return the lines of `log` that were written since Patroni last started on the node."""
    _, line = await probe.command(
        node, f"grep -aF '{PATRONI_STARTED}' {await find_patroni_log(probe, node)} | tail -n 1"
    )
    return keep_since(log, parse_log_time(line))


def keep_since(log: str, moment: float | None) -> str:
    """Return the log's lines from the Unix time `moment` on; all lines if it is None or they have no timestamps."""
    lines = log.splitlines()
    if moment is None or not any(map(parse_log_time, lines)):
        return log
    return "\n".join(dropwhile(lambda line: (parse_log_time(line) or 0) < moment, lines))
