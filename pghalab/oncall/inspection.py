"""Find what the player of a night has left broken.

Every night needs one leader and streaming replicas, and a night's file can add checks under `still_broken`.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import aclosing
from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.health.replicas import trace_replication_chain
from pghalab.cluster.models import ClusterState
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.patroni import get_role, get_state
from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.running.runner import Runner
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.types import LabError, Node
from pghalab.oncall.attempt import NightAttempt
from pghalab.text import join_words

MAX_RECOVERY_SECONDS = 60.0
"""The timeout for the recovery of a server whose Patroni is running."""
ANSWERS_WITHIN_SECONDS = 15.0
"""Seconds for which a query is retried if the server does not answer."""
CHECK_EVERY = 1.0
POWER_OFF_RULE = "OUTPUT ! -p tcp ! -o lo -j DROP"
"""`power-off` leaves this firewall rule on a dead node."""


@dataclass(frozen=True, slots=True)
class _Server:
    """The state of a database server."""

    state: Literal["leads", "streams", "waits", "stopped", "unknown"]
    """`waits`: Patroni is running, but the server is neither the leader nor streaming. `stopped`: no Patroni."""
    reason: str = ""


@dataclass(frozen=True, slots=True)
class _Fault:
    """A remaining problem, or a check without an answer, as a sentence for the debrief."""

    text: str
    is_known: bool = True
    may_recover: bool = True
    """Patroni may still repair it."""


_LEADER = ""
"""The key of a missing leader among the faults of the servers."""


class Inspection:
    """Fills `still_broken` and `unchecked` of an attempt.

    The servers are queried at bedtime, because the ending may kill them. Those that survive the ending can still
    recover.
    """

    def __init__(self, runner: Runner, attempt: NightAttempt) -> None:
        self._runner = runner
        self._attempt = attempt
        self._living = list(runner.lab.nodes.values())[: runner.course.definition.data_nodes]
        """The servers that the night has not killed."""
        self._servers: dict[str, _Server] = {}
        self._faults_by_server: dict[str, _Fault] = {}
        self._faults_of_dead: list[_Fault] = []

    async def note_alert(self) -> None:
        """Exclude the servers that are already powered off or unreachable at the alert."""
        are_dead = await asyncio.gather(*map(_is_dead, self._living))
        self._living = [node for node, is_dead in zip(self._living, are_dead, strict=True) if not is_dead]

    async def note_bedtime(self) -> None:
        """Check whether one server is the leader and all others are streaming."""
        self._servers = await self._ask_servers()
        self._faults_by_server = _find_faults(self._servers)

    async def note_ending(self) -> None:
        """Leave out the servers that the ending has killed, but keep their faults from bedtime."""
        after = await self._ask_servers()
        ran = [name for name, server in self._servers.items() if server.state != "stopped"]
        dead = [name for name in ran if after[name].state == "stopped"]
        self._living = [node for node in self._living if node.name not in dead]
        at_bedtime = _find_faults(self._servers, is_past=True)
        self._faults_of_dead = [at_bedtime[name] for name in dead if name in at_bedtime]
        self._faults_by_server = {name: fault for name, fault in self._faults_by_server.items() if name not in dead}

    async def finish(self, patience: float) -> None:
        """Wait up to `patience` seconds for the faults from bedtime to clear, then fill in the attempt.

        The attempt gets the remaining faults, and those that the night's `still_broken` checks find.
        """
        deadline = time.monotonic() + patience
        while self._faults_by_server:
            began = time.monotonic()
            faults = _find_faults(await self._ask_servers())
            self._faults_by_server = {name: faults[name] for name in self._faults_by_server if name in faults}
            if time.monotonic() >= deadline or not any(fault.may_recover for fault in self._faults_by_server.values()):
                break
            await sleep_after_attempt(began, CHECK_EVERY)
        own_faults = await self._run_still_broken_checks()
        for fault in dict.fromkeys([*self._faults_of_dead, *self._faults_by_server.values(), *own_faults]):
            if fault.is_known:
                self._attempt.still_broken.append(fault.text)
            else:
                self._attempt.unchecked.append(fault.text)

    async def _ask_servers(self) -> dict[str, _Server]:
        deadline = time.monotonic() + ANSWERS_WITHIN_SECONDS
        while True:
            began = time.monotonic()
            async with aclosing(self._runner.evaluator.new_probe()) as probe:
                answers = await asyncio.gather(*(_ask_server(probe, node) for node in self._living))
            servers = {node.name: server for node, server in zip(self._living, answers, strict=True)}
            servers |= await self._check_upstream_chains(servers)
            if time.monotonic() >= deadline or all(server.state != "unknown" for server in servers.values()):
                return servers
            await sleep_after_attempt(began, CHECK_EVERY)

    async def _check_upstream_chains(self, servers: dict[str, _Server]) -> dict[str, _Server]:
        """Return a corrected state for each streaming replica whose upstream chain is not known to reach the leader."""
        leaders = [name for name, server in servers.items() if server.state == "leads"]
        replicas = [name for name, server in servers.items() if server.state == "streams"]
        if len(leaders) != 1 or not replicas:
            return {}
        cluster = await read_replication(self._runner, list(servers))
        corrected = {}
        for name in replicas:
            answer, reason = trace_replication_chain(cluster, name, leaders[0])
            if answer != "yes":
                corrected[name] = _Server("waits" if answer == "no" else "unknown", reason)
        return corrected

    async def _run_still_broken_checks(self) -> list[_Fault]:
        """Return a fault for each `still_broken` check of the night that detects its problem or gets no answer."""
        findings = self._attempt.night.lesson.still_broken
        faults = []
        groups = await self._runner.evaluator.wait_for_checks([finding.check for finding in findings])
        for finding, results in zip(findings, groups, strict=True):
            verdicts = {result.verdict: result for result in results}
            if "fails" in verdicts:
                continue
            if unknown := verdicts.get("unknown"):
                faults.append(_Fault(f"{unknown.check}: {unknown.actual}", is_known=False))
            else:
                faults.append(_Fault(self._runner.names.adapt_text(finding.text)))
        return faults


async def read_replication(runner: Runner, names: list[str]) -> ClusterState:
    """Return the cluster as these servers report it."""
    expected = ClusterState(data_nodes=runner.course.definition.data_nodes)
    return await Monitor(runner.lab, cluster=expected).poll_replication(names)


async def _is_dead(node: Node) -> bool:
    try:
        return "dead" in (await node.run(f"iptables -C {POWER_OFF_RULE} && echo dead")).stdout
    except LabError:
        # The player cannot repair a node that the night has put out of reach.
        return True


async def _ask_server(probe: ClusterProbe, node: Node) -> _Server:
    runs = False
    try:
        runs = any(process.name == "patroni" for process in await probe.processes(node))
        if not runs:
            return _Server("stopped", "Patroni is not running")
        status = await probe.patroni(node)
    except LabError as error:
        state: Literal["waits", "stopped"] = "waits" if runs else "stopped"
        return _Server(state if is_conclusive(error) else "unknown", error.what.rstrip("."))
    role = get_role(status)
    activity = get_state(status)
    if (role, activity) == ("leader", "running"):
        return _Server("leads")
    return _Server("streams") if activity == "streaming" else _Server("waits", f"Patroni reports `{activity}`")


def _find_faults(servers: dict[str, _Server], *, is_past: bool = False) -> dict[str, _Fault]:
    """Return the faults by server. `is_past` uses the past tense, for servers that have died since bedtime."""
    faults = {}
    leaders = [name for name, server in servers.items() if server.state == "leads"]
    if not leaders and any(server.state == "unknown" for server in servers.values()):
        faults[_LEADER] = _Fault("whether the cluster has a leader: not every server answers", is_known=False)
    elif not leaders:
        faults[_LEADER] = _Fault("The cluster has no leader.", may_recover=False)
    for name, server in servers.items():
        if server.state == "unknown":
            faults[name] = _Fault(f"whether {name} is streaming: {server.reason}", is_known=False)
        elif server.state == "leads" and len(leaders) > 1:
            verb = "were leaders when you went to bed" if is_past else "are leaders at the same time"
            faults[name] = _Fault(f"{join_words(leaders)} {verb}.")
        elif server.state in ("waits", "stopped"):
            text = "was not streaming when you went to bed" if is_past else f"is not streaming: {server.reason}"
            faults[name] = _Fault(f"{name} {text}.", may_recover=server.state == "waits")
    return faults
