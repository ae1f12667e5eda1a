"""Observe and control the learner's cluster from the shop's node, within the time limit of the test."""

from __future__ import annotations

import base64
import json
import shlex
import subprocess
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from ..power_off import LEADER_KEY
from ..servers import fetch_json, list_servers, read_nodes, read_password, read_patroni, wait_until
from .result import Unknown

T = TypeVar("T")

MAX_MEASURING_SECONDS: Final = 255
"""The rest of the test's five minutes is for one last command, and for reviving the nodes."""
COMMAND_SECONDS: Final = 15
PSQL: Final = "PGPASSWORD=$(cat) psql -XAtqw -v ON_ERROR_STOP=1 -h localhost -U postgres -d postgres"
"""The login with which pghalab watches a server. It reads the password from stdin."""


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


def run_on(node: str, command: str, stdin: str = "") -> str:
    """Run a command as postgres on a node, and return its output; raises Unknown if it fails."""
    ssh = ["ssh", "-o", "BatchMode=yes", node, command]
    try:
        result = subprocess.run(
            ssh, input=stdin, capture_output=True, text=True, errors="replace", timeout=COMMAND_SECONDS
        )
    except subprocess.TimeoutExpired:
        raise Unknown(f"{node} did not answer within {COMMAND_SECONDS} s") from None
    if result.returncode:
        error = result.stderr.strip().partition("\n")[0] or f"a command exited with status {result.returncode}"
        raise Unknown(f"{node}: “{error}”")
    return result.stdout


def query(server: str, sql: str) -> str:
    """Return the result of a query as the superuser; raises Unknown."""
    return run_on(server, f"{PSQL} -c {shlex.quote(sql)}", read_password()).strip()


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
    return [
        server
        for server, status in statuses.items()
        if (status.get("replication_state"), status.get("timeline")) != ("streaming", timeline)
    ]


def read_timer(leader: str, name: str, default: int) -> int:
    """Return a timer of Patroni's dynamic configuration in seconds; raises Unknown."""
    config = fetch_json(f"http://{leader}:8008/config")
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

    def require_time(self, seconds: float) -> None:
        """Raise Unknown unless so many seconds are left."""
        if self.seconds + seconds > MAX_MEASURING_SECONDS:
            raise Unknown("not measured, because the test's five minutes are too short")

    def wait_until(self, condition: Callable[[], object], seconds: float) -> bool:
        """Return whether a condition is met within some seconds; raises Unknown if the test's time ends first."""
        left = MAX_MEASURING_SECONDS - self.seconds
        if wait_until(condition, min(seconds, left)):
            return True
        if left < seconds:
            raise Unknown("not measured to its end, because the test's five minutes were over")
        return False
