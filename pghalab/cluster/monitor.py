"""Poll the nodes, etcd, Patroni and PostgreSQL of a lab, and decide which poll is due next.

The answers are cached in `collectors.py`. `state_builder.py` turns them into readings, each the latest value of one
source with its age, and `state_publisher.py` publishes those. A failed poll raises nothing, but is the reading's error.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final
from urllib.parse import urlsplit

from pghalab.cluster import etcd, events, postgres
from pghalab.cluster.collectors import Collectors
from pghalab.cluster.connectivity import RESULT_TTL_SECONDS
from pghalab.cluster.etcd import CONFIRM_AFTER_SECONDS, PrefixWatch
from pghalab.cluster.health import assess_cluster, judge_health
from pghalab.cluster.intervals import ETCD_EVERY, IDLE_FACTOR, PATRONI_EVERY, POSTGRES_EVERY
from pghalab.cluster.log_watch import LogWatch
from pghalab.cluster.models import ClusterEvent, ClusterState, EtcdView, Publish
from pghalab.cluster.patroni import PREFIX
from pghalab.cluster.polling import FIRST_RETRY_SECONDS, NodePoller, ServiceName
from pghalab.cluster.postgres import LOOPBACK_HOSTS
from pghalab.cluster.state_builder import StateBuilder
from pghalab.cluster.state_publisher import StatePublisher
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.log_reader import PatroniLogReader
from pghalab.cluster.story.narrator import Narrator
from pghalab.cluster.writers import WriterWatch, fetch_writers, find_writer_node
from pghalab.lab.polling import Backoff
from pghalab.lab.types import Container, Lab, LabError, LinkChanged
from pghalab.redact import Secrets

log = logging.getLogger(__name__)

DATA_EVERY: Final = 30.0
CONFIG_EVERY: Final = 60.0
CONTAINERS_EVERY: Final = 15.0
"""Seconds between two polls of each source. The lab reports changes of its containers itself."""
CONTAINERS_RETRY_SECONDS: Final = 3.0
"""Seconds between two polls of the containers while that fails."""
RESTART_AFTER_SECONDS: Final = 5.0
FIRST_READING_TIMEOUT_SECONDS: Final = 8.0
"""Seconds after which the first readings are published, even if some sources have not answered."""
LEASE_TICK_SECONDS: Final = 1.0
"""Seconds between two polls of the leader key's TTL while the leader does not answer."""


class Monitor:
    """Polls nodes, etcd, Patroni and PostgreSQL, and calls `publish` in the event loop with every change."""

    def __init__(
        self,
        lab: Lab,
        publish: Publish = lambda *_: None,
        cluster: ClusterState | None = None,
        is_user_active: Callable[[], bool] = lambda: True,
        *,
        is_swapped: Callable[[], bool] = lambda: False,
    ) -> None:
        """`cluster` is the last known state, which is kept until there is new data.

        Its `data_nodes` is the number of nodes, from the first one on, on which the course runs PostgreSQL.

        While the user is not active and the cluster does not change, the monitor polls less often.

        `is_swapped` returns whether the nodes have the learner's own cluster. If that changes, the monitor starts
        again, because it would report the members of the other cluster as failed.
        """
        self._lab = lab
        self._is_swapped = is_swapped
        self._backoff = Backoff(lab.speed, IDLE_FACTOR, is_user_active)
        cluster = cluster or ClusterState()
        self._publisher = StatePublisher(cluster, publish, self._backoff.reset)
        self._data_nodes = cluster.data_nodes
        self._paused = False
        self._containers_due = asyncio.Event()
        self._cluster_replaced = asyncio.Event()
        self._tasks: set[asyncio.Task[None]] = set()
        self._counts_down = False
        self._reset()

    def _reset(self) -> None:
        """Reset the state for the lab's current nodes."""
        self._collectors = Collectors(self._lab, self._data_nodes)
        self._builder = StateBuilder(self._collectors)
        self._publisher.reset(self._builder)
        self._cluster_replaced.clear()
        self._was_swapped = self._is_swapped()
        self._were_up: set[str] = set()
        self._changes = events.ChangeDetector(self._publisher.publish_event)
        self._writes: dict[str, bool | None] = {}
        self._cut_off: frozenset[str] = frozenset()
        """The nodes that get no WAL, or that other nodes do not reach."""
        create_poller = partial(NodePoller, self._collectors.names, get_factor=self._backoff.get_factor)
        self._etcd_poller = create_poller(self._poll_etcd, self._etcd_polled, ETCD_EVERY)
        self._patroni_poller = create_poller(self._poll_patroni, self._patroni_polled, PATRONI_EVERY)
        self._postgres_poller = create_poller(self._poll_postgres, self._postgres_polled, POSTGRES_EVERY)
        self._data_poller = create_poller(self._poll_machine, self._nodes_changed, DATA_EVERY)
        self._config_poller = create_poller(self._poll_config, self._config_polled, CONFIG_EVERY)
        self._connectivity_poller = create_poller(
            self._poll_connectivity, self._connectivity_polled, RESULT_TTL_SECONDS
        )
        self._key_watch = PrefixWatch(
            self._collectors.nodes,
            PREFIX,
            self._keys_received,
            self._keys_lost,
            self._collectors.etcd.is_in_own_cluster,
        )
        self._writers = WriterWatch(
            find_writer_node(self._collectors.nodes, self._data_nodes),
            partial(self._publisher.publish_reading, "writes"),
        )
        self._logs = {
            name: LogWatch(node, PatroniLogReader(name, self._line_logged))
            for name, node in self._collectors.nodes.items()
        }
        self._narrators: dict[str, Narrator] = {}
        self.pause(self._paused)

    @property
    def state(self) -> ClusterState:
        """The last published state."""
        return self._publisher.state

    async def run(self) -> None:
        """Monitor until cancelled; if the nodes or their cluster are replaced, start again from an empty state."""
        unsubscribe = self._lab.subscribe(self._lab_changed)
        timeout = asyncio.get_running_loop().call_later(
            FIRST_READING_TIMEOUT_SECONDS, self._publisher.publish_first_readings
        )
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
                    await self._cluster_replaced.wait()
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
        for node in self._collectors.nodes.values():
            await postgres.close_connection(node)

    def refresh(self, node: str | None = None) -> None:
        """Poll a node now, or every node."""
        if node is not None and node not in self._collectors.nodes:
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
        if node not in self._collectors.nodes:
            return
        if self._collectors.services.report_process(service, node, runs=runs, age=age):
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
        return *self._service_pollers, self._data_poller, self._config_poller, self._connectivity_poller

    async def poll_once(self) -> ClusterState:
        """Poll everything once."""
        try:
            polls = asyncio.gather(
                self._collectors.containers.poll(), *(poller.poll_once() for poller in self._service_pollers)
            )
            writes, _ = await asyncio.gather(fetch_writers(self._collectors.nodes, self._data_nodes), polls)
            await self._repeat_failed_polls()
            await self._read_keys()
            self._collectors.forget_stopped_nodes()
            await self._poll_members()
            # On a busy machine, a sign of health may only have come late.
            if self._collectors.patroni.leader is not None and judge_health(self._build_state()) == "unknown":
                await self._poll_members()
        finally:
            await self._stop([])
        return replace(self._build_state(), writes=writes)

    async def _poll_members(self) -> None:
        """Run the polls that need Patroni's member list from etcd."""
        await self._config_poller.poll_once()
        await self._repeat_server_polls()
        await asyncio.gather(self._connectivity_poller.poll_once(), self._collectors.roles.wait_for_wal())
        await self._collectors.patroni.update_lease()
        await self._data_poller.poll_once()

    async def poll_replication(self, names: Collection[str]) -> ClusterState:
        """Poll only these servers, for their upstream server and whether they are receiving WAL."""
        try:
            await asyncio.gather(self._collectors.containers.poll(), *map(self._collectors.configs.poll, names))
            await asyncio.gather(
                *(self._collectors.roles.poll(name, timeout=postgres.TIMEOUT_SECONDS) for name in names)
            )
            await self._collectors.roles.wait_for_wal()
        finally:
            await self._stop([])
        return self._build_state()

    def _build_state(self) -> ClusterState:
        """Return the state with the latest answers, whether or not they are published."""
        return self._builder.build_state(self._publisher.state)

    async def _repeat_failed_polls(self) -> None:
        """Poll etcd or Patroni again on each node where a single timeout has left that service's state unknown."""
        services = self._collectors.services
        pollers: dict[ServiceName, NodePoller] = {"etcd": self._etcd_poller, "patroni": self._patroni_poller}
        for service, poller in pollers.items():
            failed = [name for name in self._collectors.names if services.failures(service, name) == 1]
            unknown = [name for name in failed if services.state(service, name) == "unknown"]
            if unknown:
                await poller.poll_once(*unknown)

    async def _repeat_server_polls(self) -> None:
        """Ask the servers again that have not answered, or whose answers are too old to be compared."""
        collectors = self._collectors
        servers = {*collectors.roles.answers.find_outdated(), *collectors.roles.find_unanswered()}
        servers.update(filter(collectors.may_listen_elsewhere, collectors.names))
        servers.difference_update(collectors.list_stopped_nodes())
        # With a longer timeout, because a slow primary must not count as an outage.
        await asyncio.gather(*(collectors.roles.poll(name, timeout=postgres.TIMEOUT_SECONDS) for name in servers))

    async def _read_keys(self) -> None:
        collectors = self._collectors
        collectors.etcd.reading()  # determines which etcd cluster is the lab's
        answering = [
            name
            for name in collectors.names
            if collectors.services.state("etcd", name) == "running" and collectors.etcd.serves_keys(name)
        ]
        if not answering:
            collectors.patroni.mark_lost(LabError("etcd does not answer, or has no leader"))
        for name in answering:
            try:
                collectors.patroni.update_keys(await etcd.get_prefix(collectors.nodes[name], PREFIX))
                return
            except LabError as error:
                collectors.patroni.mark_lost(error)

    # Containers and connections

    async def _follow_containers(self) -> None:
        containers = self._collectors.containers
        while True:
            self._containers_due.clear()
            if not self._paused:
                await containers.poll()
                self._nodes_changed()
            try:
                async with asyncio.timeout(CONTAINERS_RETRY_SECONDS if containers.error else CONTAINERS_EVERY):
                    await self._containers_due.wait()
            except TimeoutError:
                continue

    def _lab_changed(self, change: LinkChanged | Container) -> None:
        if isinstance(change, LinkChanged):
            if change.node not in self._collectors.nodes:
                return
            for poller in self._pollers:
                poller.refresh(change.node)
            self._writers.check_now()
        else:
            self._collectors.containers.update(change)
            # A list that is on its way may be older than this change.
            self._containers_due.set()
        self._nodes_changed()
        if isinstance(change, Container):
            self._etcd_changed()
            self._patroni_changed()

    def _nodes_changed(self) -> None:
        has_other_nodes = list(self._lab.nodes.values()) != list(self._collectors.nodes.values())
        if has_other_nodes or self._is_swapped() != self._was_swapped:
            self._cluster_replaced.set()
            return
        self._collectors.forget_stopped_nodes()
        outdated = self._collectors.roles.answers.find_outdated()
        if outdated:
            self._postgres_poller.refresh(*outdated)
        reading = self._builder.build_nodes()
        if reading.value is not None and not reading.error:
            self._were_up.update(row.name for row in reading.value if (row.ssh, row.container) == ("up", "running"))
            # Skip nodes whose container or connection was not checked yet.
            current_rows = [row for row in reading.value if row.name in self._collectors.containers.by_name]
            checked = [row for row in current_rows if row.name in self._were_up or row.container != "running"]
            self._changes.update("nodes", events.node_facts(checked))
            if (
                self._were_up
                and all(row.container == "absent" for row in current_rows)
                and len(current_rows) == len(self._collectors.names)
            ):
                # The next nodes form another cluster, which must not be compared with this one.
                self._cluster_replaced.set()
        if reading.value is not None and not outdated:
            self._changes.update("writes", events.write_acceptance_facts(reading.value))
        self._publisher.publish_reading("nodes", reading)

    # PostgreSQL

    async def _poll_postgres(self, name: str) -> bool:
        roles = self._collectors.roles
        asked_at = time.time()
        before = roles.get_login_state(name)
        succeeded = await roles.poll(name)
        if succeeded and roles.answers.writes(name) and name in self._narrators:
            self._narrators[name].confirm_promotion(asked_at)
        # Patroni takes the leader key before PostgreSQL accepts writes.
        if self._collectors.patroni.leader == name and roles.answers.writes(name) is False:
            asyncio.get_running_loop().call_later(FIRST_RETRY_SECONDS, self._postgres_poller.refresh, name)
        # After a reload, Patroni may have other passwords.
        if self._collectors.may_listen_elsewhere(name) or roles.get_login_state(name) != before:
            self._config_poller.refresh(name)
        return succeeded

    def _postgres_polled(self) -> None:
        self._nodes_changed()
        if self._collectors.roles.has_writer():
            self._writers.check_now()
        self._refresh_connectivity()
        self._check_firewalls()
        writes = {name: self._collectors.roles.answers.writes(name) for name in self._collectors.names}
        if writes != self._writes:
            self._writes = writes
            # A server can fail before any poll has seen a new writer's connection.
            self._writers.check_now()
            # The disk of a new primary was not checked yet.
            if primaries := list(filter(self._collectors.is_primary, self._collectors.names)):
                self._data_poller.refresh(*primaries)
            self._patroni_changed()

    # The members' configuration, and the connections between nodes

    async def _poll_config(self, name: str) -> bool:
        collectors = self._collectors
        if collectors.patroni.get_member(name) is None or name in collectors.list_stopped_nodes():
            return True
        if collectors.nodes[name].link != "up":
            return False
        has_answered = await collectors.configs.poll(name)
        # A server that rejects pghalab, too, does not show the reload that repairs Patroni's login.
        logins = collectors.peer_connectivity.get_login_connectivity(name)
        knows_server = bool(collectors.configs.get(name).server_host)
        return has_answered and knows_server and (logins is None or logins.state != "closed")

    async def _poll_connectivity(self, name: str) -> bool:
        """Run the connection tests of a node that are due.

        Always return True (success), because the tests schedule their own retries.
        """
        await asyncio.gather(self._collectors.connectivity.poll(name), self._collectors.peer_connectivity.poll(name))
        return True

    def _refresh_connectivity(self) -> None:
        # Each attempt starts psql or curl on a node. The poller's own interval is enough to confirm a success.
        collectors = self._collectors
        if self._backoff.is_idle() and judge_health(self._publisher.state) == "healthy":
            return
        if due := [
            name
            for name in collectors.names
            if collectors.connectivity.is_due(name) or collectors.peer_connectivity.is_due(name)
        ]:
            self._connectivity_poller.refresh(*due)

    def _config_polled(self) -> None:
        self._nodes_changed()
        self._refresh_connectivity()
        view = self._publisher.state.etcd.value
        if view is not None and view.configured != self._collectors.list_configured_etcd():
            self._etcd_poller.refresh()

    def _connectivity_polled(self) -> None:
        self._nodes_changed()
        self._check_firewalls()

    def _check_firewalls(self) -> None:
        """Poll the nodes' firewall rules again if the set of nodes that are cut off from the others has changed."""
        cut_off = self._collectors.find_cut_off_nodes()
        if cut_off != self._cut_off:
            self._cut_off = cut_off
            self._data_poller.refresh()

    # etcd

    async def _poll_etcd(self, name: str) -> bool:
        before = self._collectors.services.state("etcd", name)
        succeeded = await self._collectors.etcd.poll(name)
        if before != "running" and self._collectors.services.state("etcd", name) == "running":
            self._key_watch.retry_now()
        self._poll_soon_if_starting("etcd", name, self._etcd_poller)
        return succeeded

    def _etcd_polled(self) -> None:
        if not self._collectors.etcd.is_stable():
            # Members often change together: poll all of them again before publishing any change.
            asyncio.get_running_loop().call_later(CONFIRM_AFTER_SECONDS, self._etcd_poller.refresh)
            return
        self._etcd_changed()
        self._nodes_changed()

    def _etcd_changed(self) -> None:
        if self._collectors.etcd.awaits_first_answers():
            return
        reading = self._builder.build_etcd()
        if reading.value is not None and self._is_stray_etcd_gone(reading.value):
            self._publisher.publish_reading("etcd", replace(reading, value=None))
            self._cluster_replaced.set()
            return
        if reading.value is not None and reading.error is None:
            reachable = self._collectors.services.known_nodes("etcd", self._collectors.list_stopped_nodes())
            self._changes.update("etcd", events.etcd_facts(reading.value, reachable))
        self._publisher.publish_reading("etcd", reading)

    def _is_stray_etcd_gone(self, view: EtcdView) -> bool:
        """Return whether the known etcd has stopped, and was never the lab's: no other node or Patroni has used it.

        Without a configuration, etcd forms such a cluster on a loopback address. Its end is not an outage.
        """
        patroni = self._publisher.state.patroni.value
        is_used = patroni is not None and patroni.exists
        hosts = {urlsplit(url).hostname for member in view.listed for url in member.peer_urls}
        is_local = bool(hosts) and hosts.issubset(LOOPBACK_HOSTS)
        return is_local and not is_used and not any(row.runs for row in view.endpoints)

    # Patroni and its keys in etcd

    async def _poll_patroni(self, name: str) -> bool:
        collectors = self._collectors
        before = collectors.services.state("patroni", name)
        succeeded = await collectors.patroni.poll(name)
        if succeeded:
            self._logs[name].follow()
        if name not in collectors.data_node_names and collectors.services.state("patroni", name) != before:
            # The keys of another cluster are not watched, so nothing else reports that its data may have changed.
            self._data_poller.refresh(*collectors.other_node_names)
        self._poll_soon_if_starting("patroni", name, self._patroni_poller)
        return succeeded

    def _patroni_polled(self) -> None:
        if self._collectors.patroni.is_leader_silent() and not self._counts_down:
            self._counts_down = True
            self._spawn(self._count_down_lease())
        self._patroni_changed()
        self._nodes_changed()

    def _patroni_changed(self) -> None:
        patroni = self._collectors.patroni
        reading = self._builder.build_patroni()
        if reading.value is not None and patroni.dcs is not None and patroni.error is None:
            servers = {name: self._collectors.services.state("postgres", name) for name in self._collectors.names}
            self._changes.update("patroni", events.patroni_facts(reading.value, servers))
        self._publisher.publish_reading("patroni", reading)

    async def _count_down_lease(self) -> None:
        try:
            while self._collectors.patroni.is_leader_silent() and not self._paused:
                await self._collectors.patroni.update_lease()
                self._patroni_changed()
                await asyncio.sleep(LEASE_TICK_SECONDS)
        finally:
            self._collectors.patroni.forget_lease()
            self._counts_down = False

    def _keys_received(self, keys: Mapping[str, str]) -> None:
        earlier_members = set(self._collectors.list_members())
        old, new = self._collectors.patroni.update_keys(keys)
        if old is not None:
            # Only a running Patroni creates its key, which can arrive before the first answer of its REST API.
            for name in {member.name for member in new.members} - {member.name for member in old.members}:
                self.report_process(name, "patroni")
            for event in events.detect_config_changes(old.config, new.config, time.time()):
                self._publisher.publish_event(event)
        self._changes.update("leader", events.leader_facts(new.leader))
        self._publisher.publish_reading("patroni", self._builder.build_patroni())
        if joined := [name for name in self._collectors.list_members() if name not in earlier_members]:
            self._config_poller.refresh(*joined)
        if old is None or old.leader_and_states != new.leader_and_states:
            self._patroni_poller.refresh()
            self._postgres_poller.refresh()
            # The key of a stopped member expires. Its data shows that it still belongs to the cluster.
            self._data_poller.refresh()

    def _keys_lost(self, error: LabError) -> None:
        self._collectors.patroni.mark_lost(error)
        self._etcd_poller.refresh()
        self._publisher.publish_reading("patroni", self._builder.build_patroni())

    def _line_logged(self, line: LogLine) -> None:
        if line.node not in self._narrators:
            self._narrators[line.node] = Narrator(Secrets([self._lab.password]), self._decision_found)
        self._narrators[line.node].read(line, self._publisher.state)
        self._collectors.patroni.without_etcd = {
            name for name, narrator in self._narrators.items() if narrator.has_lost_etcd
        }

    def _decision_found(self, event: ClusterEvent) -> None:
        self._publisher.publish_event(event)
        # The map and the present state must not contradict the decision until their next poll.
        self._patroni_poller.refresh(event.node)
        self._postgres_poller.refresh(event.node)
        if self._collectors.patroni.error is not None:
            self._etcd_poller.refresh()

    # Data, disks and firewall of the nodes

    async def _poll_machine(self, name: str) -> bool:
        has_space = True
        if self._collectors.is_primary(name):
            has_space = await self._collectors.disks.poll(name)
        is_data_settled = await self._poll_data_dirs(name)
        is_settled = has_space and is_data_settled
        verdicts = assess_cluster(self._build_state()).verdicts
        # Listing the firewall rules costs processor time, and a healthy lab has no rule to find.
        is_healthy = not self._collectors.find_cut_off_nodes() and all(verdict.answer != "no" for verdict in verdicts)
        if self._collectors.nodes[name].link != "up" or is_healthy:
            return is_settled
        is_unblocked = await self._collectors.firewall.poll(name)
        return is_settled and is_unblocked

    async def _poll_data_dirs(self, name: str) -> bool:
        etcd_view = self._collectors.etcd.reading().value
        patroni_view = self._builder.build_patroni().value
        unseen: list[ServiceName] = []
        if etcd_view is None or not etcd_view.exists:
            unseen.append("etcd")
        if patroni_view is None or all(member.name != name for member in patroni_view.members):
            unseen.append("patroni")
        has_other_cluster = patroni_view is not None and bool(patroni_view.others)
        return await self._collectors.data_dirs.poll(name, unseen, has_other_cluster=has_other_cluster)

    # Shared by all sources

    def _poll_soon_if_starting(self, service: ServiceName, name: str, poller: NodePoller) -> None:
        """Poll a starting service again soon, instead of less and less often."""
        if self._collectors.services.state(service, name) == "starting":
            asyncio.get_running_loop().call_later(FIRST_RETRY_SECONDS, poller.refresh, name)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


async def _run_forever(loop: Callable[[], Awaitable[None]]) -> None:
    """Run one of the monitor's loops, and restart it if it fails, so that a defect does not stop the others."""
    while True:
        try:
            await loop()
        except Exception:
            log.exception("a loop of the monitor failed and is restarted")
        await asyncio.sleep(RESTART_AFTER_SECONDS)
