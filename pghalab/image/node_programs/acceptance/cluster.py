"""Observe and control the learner's cluster from the shop's node, within the time limit of the test."""

from __future__ import annotations

import base64
import json
import shlex
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from .. import discovery
from ..discovery import Login, NodeServices
from ..power_off import LEADER_KEY
from ..servers import POLL_SECONDS, fetch_json, list_servers, read_nodes, read_password, read_patroni
from .result import Unknown
from .speed import METER, SLOW_TIMEOUT_FACTOR

T = TypeVar("T")

MAX_MEASURING_SECONDS: Final = 255
"""The rest of the test's five minutes is for one last command, and for reviving the nodes."""
COMMAND_SECONDS: Final = 15
PSQL_OPTIONS: Final = "-Atq -v ON_ERROR_STOP=1 -d postgres"


@dataclass(frozen=True)
class EtcdMember:
    """A running member of etcd that has a leader."""

    node: str
    is_leader: bool


def in_parallel(function: Callable[[str], T], nodes: Iterable[str]) -> dict[str, T]:
    """Return the result of a function for each node."""
    names = list(nodes)
    with ThreadPoolExecutor() as pool:
        return dict(zip(names, pool.map(function, names), strict=True))


def run(command: Sequence[str], stdin: str = "") -> subprocess.CompletedProcess[str] | None:
    """Run a program of the test; None if it has timed out."""
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, errors="replace") as process:
        unsent: str | None = stdin
        for _ in range(SLOW_TIMEOUT_FACTOR):
            try:
                output, errors = process.communicate(unsent, timeout=COMMAND_SECONDS)
                return subprocess.CompletedProcess(command, process.returncode, output, errors)
            except subprocess.TimeoutExpired:
                unsent = None
            if not METER.is_slow:
                break
        process.kill()
    return None


def run_on(node: str, command: str, stdin: str = "") -> str:
    """Run a command as postgres on a node, and return its output; raises Unknown if it fails."""
    result = run(["ssh", "-o", "BatchMode=yes", node, command], stdin)
    if result is None:
        raise Unknown(f"{node} did not answer in time")
    if result.returncode:
        error = result.stderr.strip().partition("\n")[0] or f"a command exited with status {result.returncode}"
        raise Unknown(f"{node}: “{error}”")
    return result.stdout


def find_services(node: str) -> NodeServices:
    """Return the addresses, logs and logins of a node's services; raises Unknown."""
    try:
        return discovery.parse_services(run_on(node, discovery.COMMAND))
    except ValueError as error:
        raise Unknown(f"{node}: {error}") from None


def find_login(server: str) -> Login:
    """Return a login as the superuser that a server accepts on its own node; raises Unknown with the first error."""
    errors = []
    for login in find_services(server).list_logins(read_password()):
        try:
            run_on(server, f"{login.psql_command} {PSQL_OPTIONS} -c ''", login.password)
        except Unknown as error:
            errors.append(error)
        else:
            return login
    raise errors[0]


def query(server: str, sql: str) -> str:
    """Return the result of a query as the superuser; raises Unknown."""
    login = find_login(server)
    return run_on(server, f"{login.psql_command} {PSQL_OPTIONS} -c {shlex.quote(sql)}", login.password).strip()


def list_etcd_members() -> list[EtcdMember]:
    """Return the members of etcd that are working."""
    statuses = in_parallel(lambda node: fetch_json(f"http://{node}:2379/v3/maintenance/status", {}), read_nodes())
    return [
        EtcdMember(node, status["leader"] == status["header"]["member_id"])
        for node, status in statuses.items()
        if status.get("leader")
    ]


def count_etcd_voters(member: EtcdMember) -> int:
    """Return the number of voting members in etcd's own list; raises Unknown."""
    listing = fetch_json(f"http://{member.node}:2379/v3/cluster/member/list", {})
    if not listing:
        raise Unknown(f"etcd on {member.node} does not list its members")
    return sum(not entry.get("isLearner") for entry in listing["members"])


def read_leader_key() -> str | None:
    """Return the holder of Patroni's leader key; empty if it has none, None if no member of etcd can read it."""
    request = {"key": base64.b64encode(LEADER_KEY.encode()).decode()}
    for member in list_etcd_members():
        if answer := fetch_json(f"http://{member.node}:2379/v3/kv/range", request):
            return "".join(base64.b64decode(key["value"]).decode() for key in answer.get("kvs", ()))
    return None


def read_statuses() -> dict[str, dict[str, Any]]:
    """Return the status of each server's Patroni; empty for one that does not answer."""
    return in_parallel(read_patroni, list_servers())


def find_leader() -> str:
    """Return the one server that is a primary and holds the leader key; empty if there is none."""
    primaries = [server for server, status in read_statuses().items() if status.get("role") == "primary"]
    return primaries[0] if len(primaries) == 1 and read_leader_key() == primaries[0] else ""


def list_missing_replicas(leader: str) -> list[str]:
    """Return the servers that are not streaming on the leader's timeline."""
    statuses = read_statuses()
    timeline = statuses.pop(leader).get("timeline")
    return [server for server, status in statuses.items() if not _is_streaming(server, status, timeline)]


def _is_streaming(server: str, status: Mapping[str, Any], timeline: int | None) -> bool:
    if status.get("replication_state") != "streaming":
        return False
    if status.get("timeline") is not None:
        return bool(status["timeline"] == timeline)
    # Patroni reads a replica's timeline with a replication login to it, which pg_hba.conf need not allow.
    try:
        return query(server, "select received_tli from pg_stat_wal_receiver where status = 'streaming'") == str(
            timeline
        )
    except Unknown:
        return False


def read_config(leader: str) -> dict[str, Any]:
    """Return Patroni's dynamic configuration; empty if it does not answer."""
    return fetch_json(f"http://{leader}:8008/config")


def read_timer(leader: str, name: str, default: int) -> int:
    """Return a timer of Patroni's dynamic configuration in seconds; raises Unknown."""
    config = read_config(leader)
    try:
        return int(config.get(name, default))
    except (TypeError, ValueError):
        raise Unknown(f"Patroni's {name} is {json.dumps(config[name])}, which is not a number") from None


def revive(node: str, units: Sequence[str]) -> None:
    """Let a node's packets pass again, and start its services from their files, as after a boot; raises Unknown."""
    starts = (f"sudo systemctl start {unit} > /dev/null < /dev/null" for unit in units)
    run_on(node, " && ".join(["sudo firewall-rules remove", *starts]))


class Clock:
    """Counts the seconds of the test, and ends every wait at its limit."""

    def __init__(self) -> None:
        self._began = time.monotonic()

    @property
    def seconds(self) -> float:
        return time.monotonic() - self._began

    def announce(self, event: str) -> None:
        print(f"{self.seconds:3.0f} s  {event}", flush=True)

    @property
    def seconds_left(self) -> float:
        return MAX_MEASURING_SECONDS * (SLOW_TIMEOUT_FACTOR if METER.was_ever_slow else 1) - self.seconds

    def require_time(self, seconds: float) -> None:
        """Raise Unknown unless so many seconds are left."""
        if seconds > self.seconds_left:
            raise Unknown("not measured, because the test's time is too short")

    def wait_until(self, condition: Callable[[], object], seconds: float) -> bool:
        """Return whether a condition is met within some seconds; raises Unknown if the test's time ends first."""
        deadline = self.seconds + seconds
        while not condition():
            if self.seconds >= deadline:
                return False
            if self.seconds_left <= 0:
                raise Unknown("not measured to its end, because the test's time was over")
            time.sleep(POLL_SECONDS)
        return True

    def wait_patiently(self, condition: Callable[[], object], seconds: float) -> bool:
        """Wait like `wait_until`, but longer on a slow machine."""
        if self.wait_until(condition, seconds):
            return True
        return METER.is_slow and self.wait_until(condition, METER.stretch(seconds) - seconds)
