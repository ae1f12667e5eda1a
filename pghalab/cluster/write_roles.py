"""Poll the PostgreSQL servers, and track which of them accept writes."""

from __future__ import annotations

import asyncio
import logging
import time
from dataclasses import dataclass
from typing import Final

from pghalab.cluster import postgres
from pghalab.cluster.http import NoAnswer, NodeUnreachable, PortClosed, ServiceNotRunning
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.replication import ReplicationTracker
from pghalab.cluster.server_role import ServerRole
from pghalab.lab.types import Lab, LabError

log = logging.getLogger(__name__)

FIRST_PAUSE_SECONDS: Final = 1.0
MAX_PAUSE_SECONDS: Final = 15.0
"""The bounds of the exponential backoff after a refused login, as each refusal adds a line to the server's log."""
PROBE_EVERY: Final = 10.0
"""Seconds between two test connections to a primary. An existing connection keeps working if the postmaster hangs."""
WAL_POLL_SECONDS: Final = 0.25
FRESH_SECONDS: Final = 10.0
"""How long the role that Patroni reports for its PostgreSQL stays valid if pghalab cannot log in there itself."""


@dataclass(frozen=True, slots=True)
class RoleAnswer:
    """Whether a server accepts writes; times are `time.monotonic`."""

    writes: bool
    since: float
    """When the server first reported this value of `writes`, since the value last changed."""
    asked: float
    """When the newest request was sent."""


class RoleAnswers:
    """Stores whether each server accepts writes, and detects stale answers that would look like a split brain."""

    def __init__(self) -> None:
        self._answers: dict[str, RoleAnswer] = {}

    def record(self, node: str, writes: bool, asked: float, answered: float) -> None:
        """Store whether a server accepts writes, unless a newer answer is stored."""
        old = self._answers.get(node)
        if old is not None and asked < old.asked:
            return
        since = old.since if old is not None and old.writes == writes else answered
        self._answers[node] = RoleAnswer(writes, since, asked)

    def forget(self, node: str) -> None:
        """Drop a server's answer."""
        self._answers.pop(node, None)

    def is_fresh(self, node: str) -> bool:
        """Whether a server's answer is less than `FRESH_SECONDS` old."""
        return node in self._answers and time.monotonic() - self._answers[node].asked < FRESH_SECONDS

    def find_outdated(self) -> list[str]:
        """Return the servers that reported to accept writes before another server began to.

        They must be asked again: in a switchover the old leader's last answer is older than the new leader's first one.
        """
        writing = {node: answer for node, answer in self._answers.items() if answer.writes}
        return [
            node
            for node, answer in writing.items()
            if any(other.since > answer.asked for name, other in writing.items() if name != node)
        ]

    def writes(self, node: str) -> bool | None:
        """Whether the server accepts writes; None if unknown."""
        answer = self._answers.get(node)
        if answer is None or (answer.writes and node in self.find_outdated()):
            return None
        return answer.writes


class WriteRoleTracker:
    """Polls whether each PostgreSQL server is a primary or a replica, without flooding the server's log."""

    def __init__(self, lab: Lab, services: ServiceTracker) -> None:
        self._lab = lab
        self._services = services
        self._next_login: dict[str, float] = {}
        self._pauses: dict[str, float] = {}
        self.answers = RoleAnswers()
        self.replication = ReplicationTracker(lab.nodes)
        self.system_ids: dict[str, str] = {}
        """The last known database system identifier of each server."""
        self._roles: dict[str, ServerRole] = {}
        """The last role of each server that answers."""
        self._full: set[str] = set()
        """Servers that refused the last login because all connections are in use."""
        self._next_probe: dict[str, float] = {}
        self._timeout_spans: dict[str, tuple[float, float]] = {}
        """The start and end of each server's current run of timeouts. An answer from its Patroni does not end it."""
        self._patroni_answers: dict[str, float] = {}
        """When each node's Patroni last reported the role."""

    async def poll(self, name: str, *, timeout: float = postgres.ROLE_TIMEOUT_SECONDS) -> bool:
        """Ask one server; return whether to ask it again soon."""
        node = self._lab.nodes[name]
        asked = time.monotonic()
        try:
            is_due = self.answers.writes(name) and asked >= self._next_probe.get(name, 0.0)
            if is_due or self._services.state("postgres", name) != "running" or asked < self._next_login.get(name, 0.0):
                # Cheaper than a login, and not logged by the server.
                probe_timeout = max(timeout, postgres.PROBE_TIMEOUT_SECONDS)
                await postgres.probe(node, timeout=probe_timeout)
                self._next_probe[name] = asked + PROBE_EVERY
            if asked < self._next_login.get(name, 0.0):
                self._services.mark_answered("postgres", name)
                return True
            role = await postgres.fetch_role(self._lab, name, timeout=timeout)
        except postgres.LoginRefused as error:
            self._delay_login(name, error)
            return True
        except LabError as error:
            if isinstance(error, ServiceNotRunning) and await self._serves_only_its_node(name):
                self._services.mark_answered("postgres", name)
                self.forget(name)
                return True
            failure = await self._services.verify_refusal("postgres", name, error)
            failure = await self._services.verify_server_timeout(name, failure)
            self._record_failure(name, failure, asked)
            return self._services.is_data_node(name) and not isinstance(error, (NoAnswer, NodeUnreachable))
        self._pauses.pop(name, None)
        self._services.mark_answered("postgres", name)
        self.system_ids[name] = role.system_id
        self._roles[name] = role
        self.replication.record(name, role.source, role.receivers, role.position, asked)
        self._forget_refusals(name)
        self.answers.record(name, role.writes, asked, time.monotonic())
        return True

    async def _serves_only_its_node(self, name: str) -> bool:
        """Return whether a server outside the cluster, such as a restored copy, is working without a TCP port."""
        state = self._services.state
        if state("patroni", name) != "none" or state("postgres", name) not in ("starting", "running"):
            return False
        return await postgres.accepts_on_socket(self._lab.nodes[name])

    async def answers_locally(self, name: str) -> bool:
        """Return whether a server answers a new connection from its own node in time."""
        try:
            await postgres.probe(self._lab.nodes[name])
        except LabError:
            return False
        return True

    async def wait_for_wal(self) -> None:
        """Poll each replica that is behind its upstream server, until it has received more WAL or counts as stalled.

        A replica counts as stalled once its LSN has not advanced for `STALLED_AFTER_SECONDS`.
        """

        async def wait(name: str, position: int) -> None:
            while await self.poll(name, timeout=postgres.TIMEOUT_SECONDS):
                if self.replication.find_lagging().get(name) != position:
                    return
                await asyncio.sleep(WAL_POLL_SECONDS)

        await asyncio.gather(*(wait(name, position) for name, position in self.replication.find_lagging().items()))

    def get_role(self, name: str) -> ServerRole | None:
        """Return the last answer of a server; None if it does not answer, or refuses pghalab."""
        return self._roles.get(name)

    def find_application_role(self, name: str) -> str | None:
        """Return the application's role on a server; empty if it has none, None if that is unknown.

        If the server refuses pghalab, the answer is that of another server with the same data.
        """
        if name in self._roles:
            return self._roles[name].application_role
        copies = (role for role in self._roles.values() if role.system_id == self.system_ids.get(name))
        return next((role.application_role for role in copies), None)

    def find_unanswered(self) -> list[str]:
        """Return the servers that seem to be running, but for which there is no query result.

        A server seems to be running if its role is known, as from Patroni, or if its queries time out. Servers whose
        next login is delayed are left out.
        """
        return [
            name
            for name in self._lab.nodes
            if (self.answers.writes(name) is not None or name in self._timeout_spans)
            and name not in {*self._roles, *self._next_login}
        ]

    def describe_refusal(self, name: str) -> str:
        """Return the text for an alert if new local connections to this server keep timing out; otherwise empty."""
        since, until = self._timeout_spans.get(name, (0.0, 0.0))
        return "new connections get no answer" if until - since >= postgres.TIMEOUT_SECONDS else ""

    def get_login_state(self, name: str) -> object:
        """Return a cache key for the results of test logins to a server.

        The key changes with a promotion or demotion, a reload, a restart or a changed database role. It is None unless
        the server answers and has a free connection.
        """
        writes = self.answers.writes(name)
        if writes is None or self.is_full(name):
            return None
        role = self.get_role(name)
        return (
            (writes,) if role is None else (writes, role.access_version, role.read_only_default, role.application_role)
        )

    def is_full(self, name: str) -> bool:
        """Whether all connections for clients are in use."""
        answer = self._roles.get(name)
        return name in self._full or (answer is not None and answer.full)

    def has_writer(self) -> bool:
        """Whether the sample workload program `writer` is connected to any server."""
        return any(role.writer for role in self._roles.values())

    def update_from_patroni(self, name: str, writes: bool, system_id: str, asked: float) -> None:
        """Store the role that a node's Patroni has just read from its PostgreSQL."""
        self._services.mark_answered("postgres", name)
        since, until = self._timeout_spans.get(name, (0.0, 0.0))
        # If Patroni was silent too, the whole machine was frozen, and the timeouts prove nothing about the present.
        if (
            until - since >= postgres.TIMEOUT_SECONDS
            and until - self._patroni_answers.get(name, since) >= postgres.TIMEOUT_SECONDS
        ):
            del self._timeout_spans[name]
        self._patroni_answers[name] = time.monotonic()
        self.answers.record(name, writes, asked, time.monotonic())
        self.system_ids[name] = system_id

    def forget(self, name: str) -> None:
        """Drop the state of a server whose node has stopped."""
        self.answers.forget(name)
        self._forget_role(name)
        self._forget_refusals(name)

    def _forget_role(self, name: str) -> None:
        self.replication.forget(name)
        self._roles.pop(name, None)

    def _forget_refusals(self, name: str) -> None:
        self._full.discard(name)
        self._timeout_spans.pop(name, None)

    def _delay_login(self, name: str, error: LabError) -> None:
        """Delay the next login: the server is starting, or its pg_hba.conf or the password is wrong."""
        pause = min(MAX_PAUSE_SECONDS, 2 * self._pauses.get(name, FIRST_PAUSE_SECONDS / 2))
        self._pauses[name] = pause
        log.debug("%s: %s; the next login in %g s", name, error.what, pause)
        self._next_login[name] = time.monotonic() + pause
        self._services.mark_answered("postgres", name)
        self._forget_role(name)
        self._forget_refusals(name)
        # A server that refuses pghalab may accept the writes of others.
        if postgres.NOT_READY_TEXT in error.what or not self.answers.is_fresh(name):
            self.answers.forget(name)
        if postgres.is_out_of_connections(error.what):
            self._full.add(name)

    def _record_failure(self, name: str, error: LabError, asked: float) -> None:
        self._next_login.pop(name, None)
        self._pauses.pop(name, None)
        self._next_probe.pop(name, None)
        since, _ = self._timeout_spans.pop(name, (asked, asked))
        if self._services.mark_failed("postgres", name, error):
            self.forget(name)
        if isinstance(error, NoAnswer) and not isinstance(error, PortClosed):
            self._timeout_spans[name] = since, time.monotonic()
