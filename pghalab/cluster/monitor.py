"""Monitor a lab, and publish readings and events. Errors are reported in the readings."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final, Literal

from pghalab.cluster import etcd, events, postgres
from pghalab.cluster.connectivity import VALID_SECONDS, ConnectivityProbe
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH, DataDirProbe
from pghalab.cluster.disks import DiskProbe
from pghalab.cluster.etcd import CONFIRM_AFTER_SECONDS, EtcdMemberReader, PrefixWatch
from pghalab.cluster.firewall import FirewallProbe
from pghalab.cluster.health import assess_cluster, judge_health
from pghalab.cluster.health.etcd import describe_lost_quorum
from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.models import (
    MAX_KEPT_EVENTS,
    ClusterEvent,
    ClusterState,
    Etcd,
    NodeHealth,
    Nodes,
    Patroni,
    Publish,
    Reading,
    Service,
    Source,
)
from pghalab.cluster.patroni import PREFIX, PatroniDcsReader
from pghalab.cluster.peer_connectivity import PeerConnectivityProbe
from pghalab.cluster.polling import FIRST_RETRY_SECONDS, NodePoller, ServiceName, ServiceTracker
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.log_watch import LogWatch
from pghalab.cluster.story.narrator import Narrator
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.cluster.writers import WriterWatch, fetch_writers, find_writer_node
from pghalab.lab.polling import Backoff
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Container, Lab, LabError, LinkChanged, Node
from pghalab.redact import Secrets

log = logging.getLogger(__name__)

POSTGRES_EVERY: Final = 3.0
PATRONI_EVERY: Final = 3.0
ETCD_EVERY: Final = 3.0
DATA_EVERY: Final = 30.0
CONFIG_EVERY: Final = 60.0
CONTAINERS_EVERY: Final = 15.0
"""Seconds between two polls of each source. The lab reports changes of its containers itself."""
IDLE_FACTOR: Final = 2.5
"""While nothing happens, the nodes are polled at longer intervals. The panes mark a reading as stale after 10 s."""
CONTAINERS_RETRY_SECONDS: Final = 3.0
"""Seconds between two polls of the containers while that fails."""
CONTAINERS_TIMEOUT_SECONDS: Final = 6.0
"""Seconds to wait for the container engine."""
RESTART_AFTER_SECONDS: Final = 5.0
REFRESH_AGE_SECONDS: Final = 5.0
"""Seconds after which an unchanged reading is published again, to show its age."""
FIRST_READING_TIMEOUT_SECONDS: Final = 8.0
"""The most seconds for which the first readings wait for each other. A part of them would look like an outage."""
LEASE_TICK_SECONDS: Final = 1.0
"""Seconds between two readings while the leader key runs out."""


class Monitor:
    """Polls nodes, etcd, Patroni and PostgreSQL, and calls `publish` in the event loop with every change."""

    def __init__(
        self,
        lab: Lab,
        publish: Publish = lambda *_: None,
        cluster: ClusterState | None = None,
        is_user_active: Callable[[], bool] = lambda: True,
    ) -> None:
        """`cluster` is the last known state, which is kept until there is new data. It has the `data_nodes`.

        While the user is not active and the cluster does not change, the monitor polls less often.
        """
        self._lab = lab
        self._backoff = Backoff(lab.speed, IDLE_FACTOR, is_user_active)
        self._publish = publish
        self._cluster = cluster or ClusterState()
        self._data_nodes = self._cluster.data_nodes
        self._paused = False
        self._containers_due = asyncio.Event()
        self._nodes_replaced = asyncio.Event()
        self._tasks: set[asyncio.Task[None]] = set()
        self._first_readings: dict[Source, Reading[Any]] | None = {}
        """The readings that are held back until every source has answered once; None afterwards."""
        self._counts_down = False
        self._reset()

    def _reset(self) -> None:
        """Reset the state for the lab's current nodes."""
        self._nodes = dict(self._lab.nodes)
        self._names = tuple(self._nodes)
        self._nodes_replaced.clear()
        self._containers: dict[str, Container] = {}
        self._containers_error: str | None = None
        self._containers_at = (time.monotonic(), time.time())
        self._were_up: set[str] = set()
        self._services = ServiceTracker(self._nodes, self._data_nodes)
        self._configs = MemberConfigReader(self._nodes)
        self._roles = WriteRoleTracker(self._lab, self._services, self._configs.listeners)
        self._etcd = EtcdMemberReader(self._nodes, self._services)
        self._data_dirs = DataDirProbe(self._nodes, self._services)
        self._firewall = FirewallProbe(self._nodes)
        self._disks = DiskProbe(self._nodes)
        self._patroni = PatroniDcsReader(self._nodes, self._services, self._roles)
        self._access = ConnectivityProbe(self._lab, self._data_nodes, self._roles, self._patroni, self._configs)
        self._member_access = PeerConnectivityProbe(self._nodes, self._roles, self._patroni, self._configs, self._etcd)
        self._changes = events.ChangeDetector(self._publish_event)
        self._writes: dict[str, bool | None] = {}
        self._cut_off: frozenset[str] = frozenset()
        """The nodes that get no WAL, or that other nodes do not reach."""
        self._published_at: dict[Source, float] = {}
        create_poller = partial(NodePoller, self._names, get_factor=self._backoff.get_factor)
        self._etcd_poller = create_poller(self._poll_etcd, self._etcd_polled, ETCD_EVERY)
        self._patroni_poller = create_poller(self._poll_patroni, self._patroni_polled, PATRONI_EVERY)
        self._postgres_poller = create_poller(self._poll_postgres, self._postgres_polled, POSTGRES_EVERY)
        self._data_poller = create_poller(self._poll_machine, self._nodes_changed, DATA_EVERY)
        self._config_poller = create_poller(self._poll_config, self._config_polled, CONFIG_EVERY)
        self._access_poller = create_poller(self._poll_access, self._access_polled, VALID_SECONDS)
        self._key_watch = PrefixWatch(
            self._nodes, PREFIX, self._keys_received, self._keys_lost, self._etcd.is_in_own_cluster
        )
        self._writers = WriterWatch(
            find_writer_node(self._nodes, self._data_nodes), partial(self._publish_reading, "writes")
        )
        self._logs = {name: LogWatch(node, self._line_logged) for name, node in self._nodes.items()}
        self._narrators: dict[str, Narrator] = {}
        self.pause(self._paused)

    async def run(self) -> None:
        """Monitor until cancelled; if the lab's nodes are replaced, start again from an empty state."""
        unsubscribe = self._lab.subscribe(self._lab_changed)
        timeout = asyncio.get_running_loop().call_later(FIRST_READING_TIMEOUT_SECONDS, self._publish_first_readings)
        try:
            while True:
                loops = (
                    self._follow_containers,
                    *(poller.run for poller in self._pollers),
                    self._key_watch.run,
                    self._writers.run,
                    *(watch.run for watch in self._logs.values()),
                )
                tasks = [asyncio.create_task(_run_forever(loop)) for loop in loops]
                try:
                    await self._nodes_replaced.wait()
                finally:
                    await self._stop(tasks)
                self._writers.forget()
                self._reset()
        finally:
            timeout.cancel()
            unsubscribe()

    async def _stop(self, tasks: list[asyncio.Task[None]]) -> None:
        for task in (*tasks, *self._tasks):
            task.cancel()
        await asyncio.gather(*tasks, *self._tasks, return_exceptions=True)
        for node in self._nodes.values():
            await postgres.close_connection(node)

    def refresh(self, node: str | None = None) -> None:
        """Poll a node now, or every node."""
        if node is not None and node not in self._nodes:
            return
        names = () if node is None else (node,)
        self._backoff.reset()
        self._containers_due.set()
        for poller in self._pollers:
            poller.refresh(*names)
        self._key_watch.retry_now()

    def report_process(self, node: str, service: ServiceName, *, runs: bool = True, age: float = 0.0) -> None:
        """Note that a service's process was found on a node, or is missing there, and poll the node now.

        The process is `age` seconds old.
        """
        if node not in self._nodes:
            return
        if self._services.report_process(service, node, runs=runs, age=age):
            self._nodes_changed()
            self.refresh(node)

    def pause(self, paused: bool) -> None:
        """Pause or continue polling; Patroni's keys in etcd are still watched."""
        self._paused = paused
        for poller in self._pollers:
            poller.pause(paused)
        if not paused:
            self._containers_due.set()

    @property
    def _service_pollers(self) -> tuple[NodePoller, ...]:
        return self._etcd_poller, self._patroni_poller, self._postgres_poller

    @property
    def _pollers(self) -> tuple[NodePoller, ...]:
        return *self._service_pollers, self._data_poller, self._config_poller, self._access_poller

    async def poll_once(self) -> ClusterState:
        """Poll everything once."""
        try:
            polls = asyncio.gather(self._update_containers(), *(poller.poll_once() for poller in self._service_pollers))
            writes, _ = await asyncio.gather(fetch_writers(self._nodes, self._data_nodes), polls)
            await self._repeat_failed_polls()
            await self._read_keys()
            self._forget_stopped_nodes()
            await self._poll_members()
            # On a busy machine, a sign of health may only have come late.
            if self._patroni.leader is not None and judge_health(self._read_state()) == "unknown":
                await self._poll_members()
        finally:
            await self._stop([])
        return replace(self._read_state(), writes=writes)

    async def _poll_members(self) -> None:
        """Ask the questions that depend on Patroni's keys."""
        await self._config_poller.poll_once()
        await self._repeat_server_polls()
        await asyncio.gather(self._access_poller.poll_once(), self._roles.wait_for_wal())
        await self._patroni.update_lease()
        await self._data_poller.poll_once()

    async def poll_replication(self, names: Collection[str]) -> ClusterState:
        """Ask only these servers, for their sources and whether WAL arrives."""
        try:
            await asyncio.gather(self._update_containers(), *map(self._configs.poll, names))
            await asyncio.gather(*(self._roles.poll(name, timeout=postgres.TIMEOUT_SECONDS) for name in names))
            await self._roles.wait_for_wal()
        finally:
            await self._stop([])
        return self._read_state()

    def _read_state(self) -> ClusterState:
        """Return the state with the latest answers, whether or not they are published."""
        return replace(
            self._cluster, nodes=self._nodes_reading(), etcd=self._etcd_reading(), patroni=self._patroni_reading()
        )

    async def _repeat_failed_polls(self) -> None:
        """Repeat the single failures of etcd and Patroni."""
        pollers: dict[ServiceName, NodePoller] = {"etcd": self._etcd_poller, "patroni": self._patroni_poller}
        for service, poller in pollers.items():
            failed = [name for name in self._names if self._services.failures(service, name) == 1]
            unknown = [name for name in failed if self._services.state(service, name) == "unknown"]
            if unknown:
                await poller.poll_once(*unknown)

    async def _repeat_server_polls(self) -> None:
        """Ask the servers again that have not answered, or whose answers are too old to be compared."""
        servers = {*self._roles.answers.find_outdated(), *self._roles.find_unanswered()}
        servers.update(filter(self._may_listen_elsewhere, self._names))
        servers.difference_update(self._stopped_nodes())
        # With more patience, because a slow primary must not count as an outage.
        await asyncio.gather(*(self._roles.poll(name, timeout=postgres.TIMEOUT_SECONDS) for name in servers))

    async def _read_keys(self) -> None:
        self._etcd.reading()  # determines which cluster is the own one
        answering = [
            name
            for name in self._names
            if self._services.state("etcd", name) == "running" and self._etcd.serves_keys(name)
        ]
        if not answering:
            self._patroni.mark_lost(LabError("etcd does not answer, or has no leader"))
        for name in answering:
            try:
                self._patroni.update_keys(await etcd.get_prefix(self._nodes[name], PREFIX))
                return
            except LabError as error:
                self._patroni.mark_lost(error)

    # Containers and connections

    async def _follow_containers(self) -> None:
        while True:
            self._containers_due.clear()
            if not self._paused:
                await self._update_containers()
                self._nodes_changed()
            try:
                async with asyncio.timeout(CONTAINERS_RETRY_SECONDS if self._containers_error else CONTAINERS_EVERY):
                    await self._containers_due.wait()
            except TimeoutError:
                continue

    async def _update_containers(self) -> None:
        deadline = Deadline(CONTAINERS_TIMEOUT_SECONDS, self._lab.speed)
        try:
            async with deadline.enforce():
                self._containers = {container.name: container for container in await self._lab.containers()}
        except TimeoutError:
            self._containers_error = f"The container engine does not answer {deadline.describe()}."
        except LabError as error:
            self._containers_error = str(error)
        else:
            self._containers_error = None
            self._containers_at = (time.monotonic(), time.time())

    def _lab_changed(self, change: LinkChanged | Container) -> None:
        if isinstance(change, LinkChanged):
            if change.node not in self._nodes:
                return
            for poller in self._pollers:
                poller.refresh(change.node)
            self._writers.check_now()
        else:
            self._containers[change.name] = change
            # A list that is on its way may be older than this change.
            self._containers_due.set()
        self._nodes_changed()
        if isinstance(change, Container):
            self._etcd_changed()
            self._patroni_changed()

    def _stopped_nodes(self) -> list[str]:
        """Return the nodes whose container is known to be stopped or paused."""
        stopped = {name for name, container in self._containers.items() if container.state != "running"}
        return [name for name in self._names if name in stopped]

    def _forget_stopped_nodes(self) -> None:
        """Drop the last answers of nodes that are stopped or paused."""
        for name in self._stopped_nodes():
            self._roles.forget(name)
            self._patroni.forget(name)
            self._firewall.forget(name)

    def _nodes_changed(self) -> None:
        if list(self._lab.nodes.values()) != list(self._nodes.values()):
            self._nodes_replaced.set()
            return
        self._forget_stopped_nodes()
        outdated = self._roles.answers.find_outdated()
        if outdated:
            self._postgres_poller.refresh(*outdated)
        reading = self._nodes_reading()
        if reading.value is not None and not reading.error:
            self._were_up.update(row.name for row in reading.value if (row.ssh, row.container) == ("up", "running"))
            # Skip nodes whose container or connection was not checked yet.
            current_rows = [row for row in reading.value if row.name in self._containers]
            checked = [row for row in current_rows if row.name in self._were_up or row.container != "running"]
            self._changes.update("nodes", events.node_facts(checked))
            if (
                self._were_up
                and all(row.container == "absent" for row in current_rows)
                and len(current_rows) == len(self._names)
            ):
                # The next nodes form another cluster, which must not be compared with this one.
                self._nodes_replaced.set()
        if reading.value is not None and not outdated:
            self._changes.update("writes", events.writer_facts(reading.value))
        self._publish_reading("nodes", reading)

    def _nodes_reading(self) -> Nodes:
        reached = any(node.link == "up" for node in self._nodes.values())
        if not self._containers.keys() >= self._nodes.keys() and not (self._containers_error and reached):
            # A container that was never listed is unknown, not absent.
            return Reading(None, self._containers_error, time.monotonic())
        rows = tuple(map(self._node_health, self._nodes.values()))
        if self._containers_error:
            return Reading(rows, self._containers_error, *self._containers_at)
        return Reading(rows, None, time.monotonic())

    def _node_health(self, node: Node) -> NodeHealth:
        """Return a node's health. If its container is stopped, the state of its services is unknown."""
        name = node.name
        state = self._services.state
        roles = self._roles
        role = roles.get_role(name)
        container = self._containers.get(name)
        runs = container is None or container.state == "running"
        state_when_down: Service = "unknown" if self._services.is_data_node(name) else "none"
        assumed_state: Literal["running", "unknown"] = "running" if node.link == "up" else "unknown"
        return NodeHealth(
            name=name,
            container=container.state if container else assumed_state,
            address=container.address if container else node.address,
            ssh=node.link,
            etcd=state("etcd", name) if runs else "unknown",
            patroni=self._get_server_state("patroni", name) if runs else state_when_down,
            postgres=self._get_server_state("postgres", name) if runs else state_when_down,
            writes=roles.answers.writes(name) if runs else None,
            system_id=roles.system_ids.get(name, ""),
            member=self._data_dirs.has_path(ETCD_MEMBER_DIR, name) if runs else None,
            managed=self._data_dirs.has_path(PATRONI_MARKER_PATH, name) if runs else None,
            sync_wait=roles.sync_wait(name) if runs else "",
            full=roles.is_full(name) if runs else False,
            archive_problem=roles.archive_problem(name) if runs else "",
            own_address=node.address,
            firewall=self._firewall.rule(name),
            read_only_default=runs and roles.has_read_only_default(name),
            source=roles.replication.source(name),
            stalled=name in roles.replication.stalled,
            receivers=roles.replication.receivers(name),
            refusal=self._describe_refusal(name) if runs and self._is_primary(name) else "",
            other_scope=self._data_dirs.get_other_scope(name),
            client_access=self._access.clients.get(name),
            api_access=self._access.api.get(name),
            replication_access=self._access.replication.get(name),
            has_unloaded_edit=self._patroni.answers(name) and self._configs.get(name).has_unloaded_edit,
            has_pre_promote=self._configs.get(name).has_pre_promote or self._patroni.has_server_setting("pre_promote"),
            replay_hold="" if role is None else role.replay_hold,
            patroni_logins=self._member_access.get_logins(name),
            rewind_logins=self._member_access.get_rewind(name),
            etcd_access=self._member_access.get_etcd(name) if runs else None,
        )

    def _get_server_state(self, service: ServiceName, name: str) -> Service:
        """Return the state of Patroni or PostgreSQL. A database on the disk shows that they have run there."""
        state = self._services.state(service, name)
        return "stopped" if state == "none" and self._data_dirs.get_other_scope(name) else state

    def _is_primary(self, name: str) -> bool:
        """Whether a node has a primary of the lab's cluster. Elsewhere, lessons run servers without clients."""
        is_own = name in self._names[: self._data_nodes] or self._patroni.get_member(name) is not None
        return is_own and bool(self._roles.answers.writes(name))

    def _describe_refusal(self, name: str) -> str:
        if disk := self._disks.full.get(name):
            return f"the disk {disk} is full"
        access = self._access.clients.get(name)
        if access is not None and access.state == "closed":
            return access.reason
        return self._roles.describe_refusal(name)

    # PostgreSQL

    async def _poll_postgres(self, name: str) -> bool:
        asked_at = time.time()
        before = self._roles.get_login_state(name)
        succeeded = await self._roles.poll(name)
        if succeeded and self._roles.answers.writes(name) and name in self._narrators:
            self._narrators[name].confirm_promotion(asked_at)
        # Patroni takes the leader key before PostgreSQL accepts writes.
        if self._patroni.leader == name and self._roles.answers.writes(name) is False:
            asyncio.get_running_loop().call_later(FIRST_RETRY_SECONDS, self._postgres_poller.refresh, name)
        # After a reload, Patroni may have other passwords.
        if self._may_listen_elsewhere(name) or self._roles.get_login_state(name) != before:
            self._config_poller.refresh(name)
        return succeeded

    def _may_listen_elsewhere(self, name: str) -> bool:
        return self._services.state("postgres", name) == "stopped" and self._patroni.reaches_server(name)

    def _postgres_polled(self) -> None:
        self._nodes_changed()
        if self._roles.has_writer():
            self._writers.check_now()
        self._refresh_access()
        self._check_firewalls()
        writes = {name: self._roles.answers.writes(name) for name in self._names}
        if writes != self._writes:
            self._writes = writes
            # A server can fail before any poll has seen a new writer's connection.
            self._writers.check_now()
            # The disk of a new primary was not checked yet.
            if primaries := list(filter(self._is_primary, self._names)):
                self._data_poller.refresh(*primaries)
            self._patroni_changed()

    # The members as other nodes reach them

    async def _poll_config(self, name: str) -> bool:
        if self._patroni.get_member(name) is None or name in self._stopped_nodes():
            return True
        if self._nodes[name].link != "up":
            return False
        has_answered = await self._configs.poll(name)
        # A server that rejects pghalab, too, does not show the reload that repairs Patroni's login.
        logins = self._member_access.get_logins(name)
        return has_answered and (logins is None or logins.state != "closed")

    async def _poll_access(self, name: str) -> bool:
        """Try the connections of a node. Return True, because the probes know when the next attempt is due."""
        await asyncio.gather(self._access.poll(name), self._member_access.poll(name))
        return True

    def _refresh_access(self) -> None:
        # Each attempt starts psql or curl on a node. The poller's own interval is enough to confirm a success.
        if self._backoff.is_idle() and judge_health(self._cluster) == "healthy":
            return
        if due := [name for name in self._names if self._access.is_due(name) or self._member_access.is_due(name)]:
            self._access_poller.refresh(*due)

    def _config_polled(self) -> None:
        self._nodes_changed()
        self._refresh_access()
        view = self._cluster.etcd.value
        if view is not None and view.configured != self._list_configured_etcd():
            self._etcd_poller.refresh()

    def _access_polled(self) -> None:
        self._nodes_changed()
        self._check_firewalls()

    def _check_firewalls(self) -> None:
        """Check the firewalls when a connection between nodes fails or returns."""
        cut_off = self._find_cut_off()
        if cut_off != self._cut_off:
            self._cut_off = cut_off
            self._data_poller.refresh()

    def _find_cut_off(self) -> frozenset[str]:
        return self._roles.replication.stalled.union(filter(self._access.has_failed, self._names))

    # etcd

    def _list_configured_etcd(self) -> tuple[str, ...]:
        return self._configs.list_etcd_nodes(filter(self._patroni.get_member, self._names))

    def _etcd_reading(self) -> Etcd:
        reading = self._etcd.reading()
        if reading.value is None:
            return reading
        return replace(reading, value=replace(reading.value, configured=self._list_configured_etcd()))

    async def _poll_etcd(self, name: str) -> bool:
        before = self._services.state("etcd", name)
        succeeded = await self._etcd.poll(name)
        if before != "running" and self._services.state("etcd", name) == "running":
            self._key_watch.retry_now()
        self._poll_soon_if_starting("etcd", name, self._etcd_poller)
        return succeeded

    def _etcd_polled(self) -> None:
        if not self._etcd.is_stable():
            # Members often change together: poll all of them again before publishing any change.
            asyncio.get_running_loop().call_later(CONFIRM_AFTER_SECONDS, self._etcd_poller.refresh)
            return
        self._etcd_changed()
        self._nodes_changed()

    def _etcd_changed(self) -> None:
        if self._etcd.awaits_first_answers():
            return
        reading = self._etcd_reading()
        if reading.value is not None and reading.error is None:
            reachable = self._services.known_nodes("etcd", self._stopped_nodes())
            self._changes.update("etcd", events.etcd_facts(reading.value, reachable))
        self._publish_reading("etcd", reading)

    # Patroni and its keys in etcd

    async def _poll_patroni(self, name: str) -> bool:
        before = self._services.state("patroni", name)
        succeeded = await self._patroni.poll(name)
        if succeeded:
            self._logs[name].follow()
        if name not in self._names[: self._data_nodes] and self._services.state("patroni", name) != before:
            # The keys of another cluster are not watched, so nothing else reports that its data may have changed.
            self._data_poller.refresh(*self._names[self._data_nodes :])
        self._poll_soon_if_starting("patroni", name, self._patroni_poller)
        return succeeded

    def _patroni_polled(self) -> None:
        if self._patroni.is_leader_silent() and not self._counts_down:
            self._counts_down = True
            self._spawn(self._count_down_lease())
        self._patroni_changed()
        self._nodes_changed()

    def _patroni_changed(self) -> None:
        reading = self._patroni_reading()
        if reading.value is not None and self._patroni.dcs is not None and self._patroni.error is None:
            servers = {name: self._services.state("postgres", name) for name in self._names}
            self._changes.update("patroni", events.patroni_facts(reading.value, servers))
        self._publish_reading("patroni", reading)

    async def _count_down_lease(self) -> None:
        try:
            while self._patroni.is_leader_silent() and not self._paused:
                await self._patroni.update_lease()
                self._patroni_changed()
                await asyncio.sleep(LEASE_TICK_SECONDS)
        finally:
            self._counts_down = False

    def _patroni_reading(self) -> Patroni:
        error = self._patroni.error
        view = self._etcd.reading().value
        running = any(self._services.state("etcd", name) == "running" for name in self._names)
        if not self._patroni.has_data and not (running and view is not None and view.members):
            # Before etcd runs, there is nothing that could have failed.
            return Reading(None, None, time.monotonic())
        return self._patroni.reading(None if error is None else self._describe_key_error(error))

    def _describe_key_error(self, error: LabError) -> str:
        if all(self._services.state("etcd", name) == "stopped" for name in self._names):
            return "etcd is not running on any node"
        view = self._etcd.reading().value
        if view is not None and view.leaderless and view.members and not view.unsure:
            return describe_lost_quorum(view)
        return f"cannot read Patroni's keys in etcd: {error.what}"

    def _keys_received(self, keys: Mapping[str, str]) -> None:
        earlier_members = set(filter(self._patroni.get_member, self._names))
        old, new = self._patroni.update_keys(keys)
        if old is not None:
            for event in events.detect_config_changes(old.config, new.config, time.time()):
                self._publish_event(event)
        self._changes.update("leader", events.leader_facts(new.leader))
        self._publish_reading("patroni", self._patroni_reading())
        if joined := [name for name in self._names if self._patroni.get_member(name) and name not in earlier_members]:
            self._config_poller.refresh(*joined)
        if old is None or old.leader_and_states != new.leader_and_states:
            self._patroni_poller.refresh()
            self._postgres_poller.refresh()
            # The key of a stopped member expires. Its data shows that it still belongs to the cluster.
            self._data_poller.refresh()

    def _keys_lost(self, error: LabError) -> None:
        self._patroni.mark_lost(error)
        self._etcd_poller.refresh()
        self._publish_reading("patroni", self._patroni_reading())

    def _line_logged(self, line: LogLine) -> None:
        if line.node not in self._narrators:
            self._narrators[line.node] = Narrator(Secrets([self._lab.password]), self._decision_found)
        self._narrators[line.node].read(line, self._cluster)
        self._patroni.without_etcd = {name for name, narrator in self._narrators.items() if narrator.has_lost_etcd}

    def _decision_found(self, event: ClusterEvent) -> None:
        self._publish_event(event)
        # The map and the present state must not contradict the decision until their next poll.
        self._patroni_poller.refresh(event.node)
        self._postgres_poller.refresh(event.node)
        if self._patroni.error is not None:
            self._etcd_poller.refresh()

    # Data, disks and firewall of the nodes

    async def _poll_machine(self, name: str) -> bool:
        has_space = True
        if self._is_primary(name):
            has_space = await self._disks.poll(name)
        is_data_settled = await self._poll_data_dirs(name)
        is_settled = has_space and is_data_settled
        verdicts = assess_cluster(self._read_state()).verdicts
        # A healthy lab is spared the command.
        is_healthy = not self._find_cut_off() and all(verdict.answer != "no" for verdict in verdicts)
        if self._nodes[name].link != "up" or is_healthy:
            return is_settled
        is_unblocked = await self._firewall.poll(name)
        return is_settled and is_unblocked

    async def _poll_data_dirs(self, name: str) -> bool:
        etcd_view = self._etcd.reading().value
        patroni_view = self._patroni_reading().value
        unseen: list[ServiceName] = []
        if etcd_view is None or not etcd_view.exists:
            unseen.append("etcd")
        if patroni_view is None or all(member.name != name for member in patroni_view.members):
            unseen.append("patroni")
        has_other_cluster = patroni_view is not None and bool(patroni_view.others)
        return await self._data_dirs.poll(name, unseen, has_other_cluster=has_other_cluster)

    # Shared by all sources

    def _poll_soon_if_starting(self, service: ServiceName, name: str, poller: NodePoller) -> None:
        """Poll a starting service again soon, instead of less and less often."""
        if self._services.state(service, name) == "starting":
            asyncio.get_running_loop().call_later(FIRST_RETRY_SECONDS, poller.refresh, name)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _publish_event(self, event: ClusterEvent) -> None:
        self._backoff.reset()
        self._cluster = replace(self._cluster, events=(*self._cluster.events, event)[-MAX_KEPT_EVENTS:])
        self._publish(self._cluster, event)

    def _has_read_everything(self, sources: Collection[Source]) -> bool:
        """Whether each service of each running node was asked, and Patroni's keys were read if etcd serves them."""
        if self._containers_error is not None:
            return True
        stopped = self._stopped_nodes()
        view = self._etcd.reading().value
        running = [name for name, node in self._nodes.items() if name not in stopped and node.link != "refused"]
        answers = [self._services.failures(service, name) for service in ("patroni", "postgres") for name in running]
        return (
            self._containers.keys() >= self._nodes.keys()
            and None not in answers
            and (not running or "etcd" in sources)
            and (self._patroni.dcs is not None or view is None or not view.has_quorum)
        )

    def _publish_first_readings(self) -> None:
        readings = self._first_readings or {}
        self._first_readings = None
        changed: dict[str, Any] = {str(source): reading for source, reading in readings.items()}
        self._cluster = replace(self._cluster, **changed)
        for source in readings:
            self._published_at[source] = time.monotonic()
            self._publish(self._cluster, source)

    def _publish_reading(self, source: Source, reading: Reading[Any]) -> None:
        if self._first_readings is not None:
            self._first_readings[source] = reading
            if self._has_read_everything(self._first_readings):
                self._first_readings |= {"nodes": self._nodes_reading(), "patroni": self._patroni_reading()}
                self._publish_first_readings()
            return
        last = self._cluster.readings[source]
        now = time.monotonic()
        is_recent = now - self._published_at.get(source, float("-inf")) < REFRESH_AGE_SECONDS
        has_changed = (last.value, last.error) != (reading.value, reading.error)
        if is_recent and not has_changed:
            return
        # The other sources have counters and WAL positions that grow all the time. Their real changes cause events.
        if has_changed and source == "nodes":
            self._backoff.reset()
        self._published_at[source] = now
        changed: dict[str, Any] = {source: reading}
        self._cluster = replace(self._cluster, **changed)
        self._publish(self._cluster, source)


async def _run_forever(loop: Callable[[], Awaitable[None]]) -> None:
    """Run one of the monitor's loops, and restart it if it fails, so that a defect does not stop the others."""
    while True:
        try:
            await loop()
        except Exception:
            log.exception("a loop of the monitor failed and is restarted")
        await asyncio.sleep(RESTART_AFTER_SECONDS)
