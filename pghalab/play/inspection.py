"""Detect which failures of the "What if?" sandbox a node has now, even if the user changed it in a shell."""

from __future__ import annotations

from typing import Final

from pghalab.failures import Failure
from pghalab.lab.types import Lab
from pghalab.play.nodes import list_servers, run_command

INSPECT: Final = "iptables -w -S OUTPUT && ps -eo state=,comm="
_POWER_CUT_RULE: Final = "! --sport 22 -j DROP"
_RULES: Final[dict[Failure, str]] = {"cut-etcd": "--dport 2379 -j DROP", "cut-replicas": "--sport 5432 -j DROP"}


async def fetch_failures(lab: Lab, name: str) -> list[Failure]:
    """Return the failures that a node's firewall and processes show; raises LabError."""
    node = lab.nodes[name]
    output = await run_command(node, INSPECT, success="-P OUTPUT")
    if _POWER_CUT_RULE in output:
        return ["power-cut"]
    failures = [failure for failure, rule in _RULES.items() if rule in output]
    rows = [line.partition(" ") for line in output.splitlines()]
    alive = {program for state, _, program in rows if state != "Z"}
    frozen = {program for state, _, program in rows if state == "T"}
    if "etcd" not in alive:
        failures.append("stop-etcd")
    if node in list_servers(lab) and "patroni" not in alive:
        failures.append("kill-patroni" if "postgres" in alive else "crash")
    if frozen & {"patroni", "postgres"}:
        failures.append("freeze")
    return failures
