"""The state of the cluster, as immutable values."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, Generic, Literal, TypeVar, get_args

from pghalab.cluster.alert_kind import AlertKind
from pghalab.codec import TRANSIENT
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.types import ContainerState, LinkState

T = TypeVar("T")
Service = Literal["running", "starting", "waiting", "stopped", "no answer", "unknown", "none"]
"""The state of a service on a node.

`starting`: its process exists but does not answer yet; `waiting`: an etcd member that waits for a majority;
`stopped`: the connection was refused; `no answer`: the request timed out, or was refused although the process exists;
`unknown`: it could not be asked; `none`: the service never ran on this node.
"""
EventKind = Literal["leader", "member", "etcd", "quorum", "timeline", "node", "config", "writes", "decision", "action"]
"""`decision`: read from Patroni's log; `action`: done by the user. The others are changes between two polls."""
Severity = Literal["critical", "warning", "notice"]
Answer = Literal["yes", "no", "unknown"]

ALARMS: Final = ("NOSPACE", "CORRUPT")
"""The alarms of etcd (`etcdctl alarm list`)."""


@dataclass(frozen=True, slots=True)
class Reading(Generic[T]):
    """The latest value from one monitored source, with its age. After a failed poll, the old value and the error."""

    value: T | None
    error: str | None
    taken_at: float
    """When `value` was last confirmed, or when the error happened if there is no value (`time.monotonic`)."""
    at: float = field(default_factory=time.time, compare=False)
    """`taken_at` on the wall clock (`time.time`), for readings that are stored."""

    @property
    def age(self) -> float:
        """Seconds since `taken_at`, independent of changes to the system clock."""
        return max(0.0, time.monotonic() - self.taken_at)


@dataclass(frozen=True, slots=True)
class Receiver:
    """A downstream server, as a row of `pg_stat_replication` on its upstream shows it."""

    node: str
    is_copy: bool = False
    """It takes a base backup, instead of streaming the WAL."""
    is_sync: bool = False
    """It is a synchronous or quorum standby, so commits can wait for it."""


@dataclass(frozen=True, slots=True)
class Connectivity:
    """The result of connecting to a service from other nodes."""

    state: Literal["open", "limited", "closed", "unknown"]
    """`limited`: the lab's application cannot connect, but other database roles or nodes can."""
    reason: str = ""


@dataclass(frozen=True, slots=True)
class NodeHealth:
    """The state of one node and its services."""

    name: str
    container: ContainerState | Literal["unknown"]
    """`unknown` if the container engine did not list it and the node cannot be reached."""
    address: str
    ssh: LinkState
    etcd: Service
    patroni: Service
    postgres: Service
    writes: bool | None = None
    """Whether its PostgreSQL reports that it accepts writes (is not in recovery); None if unknown."""
    system_id: str = ""
    """The last known database system identifier of its PostgreSQL."""
    member: bool | None = None
    """Whether it has data of an etcd member; checked only if no etcd member answers, otherwise None."""
    managed: bool | None = None
    """Whether it has a database of the lab's Patroni cluster; checked only while it is not a member there."""
    sync_wait: str = ""
    """The setting that makes every commit wait, and where it was set; empty if commits do not wait."""
    full: bool = False
    """All client connections of its PostgreSQL are in use."""
    archive_problem: str = ""
    """Why its PostgreSQL cannot archive its WAL, and therefore keeps it; empty if it can, or if unknown."""
    own_address: str = ""
    """The address assigned by the lab, with which etcd and Patroni are configured."""
    firewall: str = ""
    """The first rule of its firewall that blocks packets to other machines; checked only while something is wrong."""
    read_only_default: bool = False
    """It is a primary with `default_transaction_read_only`, which refuses writes unless a client overrides that."""
    source: str | None = None
    """The node from which its PostgreSQL streams (`pg_stat_wal_receiver`); empty if there is none, None if unknown."""
    stalled: bool = False
    """It is connected to its source, which has newer WAL, but nothing arrives."""
    receivers: tuple[Receiver, ...] = ()
    """The servers that stream WAL or take a base backup from its PostgreSQL."""
    refusal: str = ""
    """Why clients cannot write to this primary, if no other field shows it; such as `the disk /pgdata is full`."""
    other_scope: str = ""
    """The name of another Patroni cluster whose database is on its disk, whether or not that is running."""
    client_access: Connectivity | None = None
    """Whether a new client reaches its PostgreSQL; None if that was not tried."""
    api_access: Connectivity | None = None
    """Whether other members reach its Patroni at the address that it announces; None if that was not tried."""
    replication_access: Connectivity | None = None
    """Whether other members could stream from this replica; None if that was not tried."""
    has_pre_promote: bool = False
    """Its patroni.yaml has a `pre_promote` script, which can veto its promotion."""
    replay_hold: str = ""
    """Why this replica does not replay its WAL at once, such as `recovery_min_apply_delay = 8h`."""
    patroni_logins: Connectivity | None = None
    """Whether its Patroni can log in to its own server and to the other members."""
    rewind_logins: Connectivity | None = None
    """Whether its pg_rewind can log in to each replica that may take over."""
    has_unloaded_edit: bool = False
    """Its patroni.yaml has changed since Patroni read it."""
    etcd_access: Connectivity | None = None
    """Whether its etcd answers at the addresses that it advertises.

    This field, `patroni_logins` and `rewind_logins` are None if there is nothing to test.
    """

    @property
    def accepts_writes(self) -> bool:
        """Whether an ordinary client can write to its PostgreSQL."""
        return bool(self.writes) and not self.read_only_default

    @property
    def moved(self) -> bool:
        """Whether the container is running, but its IP `address` is not `own_address`, the one assigned to the node.

        That includes a container that is on no network, whose `address` is empty.
        """
        return self.container == "running" and self.own_address not in ("", self.address)


@dataclass(frozen=True, slots=True)
class EtcdMember:
    """One row of `etcdctl member list`."""

    member_id: str
    """Hexadecimal, as etcdctl prints it."""
    name: str
    """Empty until the member has started for the first time."""
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    is_learner: bool = False

    @property
    def started(self) -> bool:
        """Whether the member has ever joined the cluster."""
        return bool(self.name)


@dataclass(frozen=True, slots=True)
class EtcdEndpoint:
    """One row of `etcdctl endpoint status`; fields are None if the member does not answer."""

    node: str
    endpoint: str
    member_id: str | None = None
    """Hexadecimal, as etcdctl prints it."""
    version: str | None = None
    db_size: int | None = None
    """Bytes."""
    is_leader: bool | None = None
    is_learner: bool | None = None
    raft_term: int | None = None
    raft_index: int | None = None
    raft_applied_index: int | None = None
    errors: str = ""
    cluster_id: str | None = None
    """Hexadecimal; it differs for members of another cluster."""
    waits: bool = False
    """The member runs but has not joined yet, so that it answers only other members."""
    refused: bool = False
    """etcd is not running: the connection was refused."""

    @property
    def runs(self) -> bool:
        """Whether the member answers clients, or at least other members."""
        return self.member_id is not None or self.waits

    @property
    def follows(self) -> bool:
        """Whether the member answers and has a leader."""
        return self.member_id is not None and "no leader" not in self.errors


@dataclass(frozen=True, slots=True)
class EtcdView:
    """The etcd cluster: its endpoints in node order, and its quorum."""

    endpoints: tuple[EtcdEndpoint, ...]
    members: int
    """The number of voting members; 0 before the cluster is formed."""
    alive: int
    """Members that answer and have a leader; if they are not a majority, all members that run."""
    leaderless: bool = False
    """Members run, but those with a leader are not a majority."""
    cluster_id: str | None = None
    """The hexadecimal ID of the cluster to which most nodes belong; members of other clusters are not counted."""
    listed: tuple[EtcdMember, ...] = ()
    """The member list of that cluster, learners included."""
    configured: tuple[str, ...] = ()
    """The etcd hosts in Patroni's configuration, as node names where possible; empty if unknown."""

    @property
    def exists(self) -> bool:
        """Whether the cluster has members, or a member runs."""
        return bool(self.members) or any(row.runs for row in self.endpoints)

    @property
    def waits(self) -> bool:
        """Whether all running members still wait for their first majority since they started."""
        running = [row for row in self.endpoints if row.runs and not self.is_foreign(row)]
        return bool(running) and all(row.waits for row in running)

    @property
    def unstarted(self) -> tuple[EtcdMember, ...]:
        """Members that were added but never started."""
        return tuple(member for member in self.listed if not member.started)

    @property
    def removed(self) -> tuple[str, ...]:
        """The nodes that Patroni is configured to use, but that have no working member and are not listed in etcd."""
        names = {member.name for member in self.listed}
        if not names:
            return ()
        unlisted = [row for row in self.endpoints if row.node in self.configured and row.node not in names]
        return tuple(row.node for row in unlisted if not row.follows)

    @property
    def alarms(self) -> tuple[str, ...]:
        """The active alarms, `NOSPACE` or `CORRUPT`, which make etcd reject writes."""
        errors = " ".join(row.errors for row in self.endpoints if not self.is_foreign(row))
        return tuple(alarm for alarm in ALARMS if f"alarm:{alarm}" in errors)

    def is_foreign(self, row: EtcdEndpoint) -> bool:
        """Whether the member belongs to another cluster."""
        return row.cluster_id is not None and self.cluster_id is not None and row.cluster_id != self.cluster_id

    def has_joined(self, node: str) -> bool:
        """Whether the member on a node has ever joined the cluster, even if it is stopped now."""
        return not self.waits and any(member.name == node and member.client_urls for member in self.listed)

    @property
    def majority(self) -> int:
        """floor(N/2)+1 of the members."""
        return self.members // 2 + 1 if self.members else 0

    @property
    def has_quorum(self) -> bool:
        """Whether a majority of the members is alive and has a leader."""
        return self.members > 0 and self.alive >= self.majority and not self.leaderless

    @property
    def unsure(self) -> bool:
        """Whether the quorum is unknown: all members that answer have a leader, but too many do not answer.

        A member that refuses the connection is stopped and does not count as one without an answer.
        """
        members = [row for row in self.endpoints if not self.is_foreign(row)]
        answering = [row for row in members if row.runs]
        silent = [row for row in members if not row.runs and not row.refused]
        return (
            not self.has_quorum
            and all(row.follows for row in answering)
            and len(answering) + len(silent) >= self.majority > len(answering)
        )

    @property
    def can_lose(self) -> int:
        """How many more members may fail before the quorum is lost."""
        return self.alive - self.majority if self.has_quorum else 0


class FailoverObstacle(StrEnum):
    """A rule of Patroni, other than a tag, that keeps a replica out of an election.

    The values are stored in pghalab's log files and recorded sessions, and printed as JSON, so they must not change.
    """

    NONE = ""
    WATCHDOG_FAILED = "cannot use its required watchdog"
    NOT_SYNCHRONOUS = "is not a synchronous standby"
    TOO_FEW_VOTES = "would get too few votes for the quorum"
    LAGGING = "lags by more than maximum_lag_on_failover"


@dataclass(frozen=True, slots=True)
class PatroniMember:
    """One row of `patronictl list`; LSNs are byte positions, lags are bytes."""

    name: str
    host: str
    role: str
    """As patronictl prints it: `Leader`, `Replica`, `Sync Standby`, …"""
    state: str
    timeline: int | None = None
    receive_lsn: int | None = None
    receive_lag: int | None = None
    replay_lsn: int | None = None
    replay_lag: int | None = None
    pending_restart: bool = False
    answers: bool = True
    """Whether its REST API answered the last request."""
    writes: bool | None = None
    """Whether its PostgreSQL reports that it accepts writes; None if unknown."""
    tags: str = ""
    """The tags in its patroni.yaml, as YAML in one line: `nofailover: true`."""
    nofailover: bool = False
    """Its tags forbid it to become the leader."""
    failover_obstacle: FailoverObstacle = FailoverObstacle.NONE


@dataclass(frozen=True, slots=True)
class OtherCluster:
    """A Patroni cluster with another scope, as reported by the members that answer."""

    scope: str
    system_id: str
    members: tuple[PatroniMember, ...]
    """The `host` of each member is the name of its node."""
    paused: bool = False

    @property
    def leader(self) -> PatroniMember | None:
        """The member that reports to be the leader or the standby leader."""
        return next((member for member in self.members if member.role.endswith("Leader")), None)


@dataclass(frozen=True, slots=True)
class PatroniView:
    """The state of the lab's Patroni cluster."""

    scope: str
    system_id: str
    """The database system identifier; empty while the cluster is initializing."""
    leader: str | None
    """The holder of the leader key in etcd."""
    members: tuple[PatroniMember, ...]
    paused: bool = False
    lease_left: int | None = None
    """Seconds until the leader key expires unless it is renewed; known only if its holder is silent or lost etcd."""
    others: tuple[OtherCluster, ...] = ()
    """The other Patroni clusters on the lab's nodes, by scope."""
    ttl: int | None = None
    """Seconds for which the leader key lasts after it was renewed."""
    standby_source: str = ""
    """The hosts from which a standby cluster streams; empty if it only restores from an archive."""

    @property
    def exists(self) -> bool:
        """Whether the cluster has an identifier, a leader or a member."""
        return bool(self.system_id or self.members) or self.leader is not None

    @property
    def is_standby(self) -> bool:
        """Whether the cluster follows another one, so that its leader is read-only."""
        return self.holder is not None and self.holder.role == "Standby Leader"

    @property
    def holder(self) -> PatroniMember | None:
        """The member that holds the leader key."""
        return next((member for member in self.members if member.name == self.leader), None)


@dataclass(frozen=True, slots=True)
class ClusterEvent:
    """A change in the cluster, such as a new leader. `at` is its Unix time."""

    at: float
    kind: EventKind
    text: str
    good: bool
    """False for a problem that a DBA would be paged for."""
    node: str = ""
    """The node that decided, or the actor of an action. It is the subject of the sentence that `text` continues."""
    evidence: str = ""
    """Patroni's own message, cleaned and redacted, or the command of an action."""
    inferred: bool = False
    """The text has a reason that pghalab concluded from the cluster's state, and that Patroni did not log."""
    decision: str = ""
    """A stable identifier of Patroni's decision, such as `promoted`; see `cluster/story/decisions.py`."""

    @property
    def sentence(self) -> str:
        """The whole event in one line."""
        parts = [self.node, self.text]
        if self.inferred:
            parts.append("(inferred)")
        if self.evidence:
            parts.append(f'"{self.evidence}"')
        return " ".join(filter(None, parts))


@dataclass(frozen=True, slots=True)
class ClusterAlert:
    """A current problem of the cluster."""

    kind: AlertKind
    severity: Severity
    text: str
    nodes: tuple[str, ...] = ()
    """The affected nodes."""


@dataclass(frozen=True, slots=True)
class WriterStatus:
    """The status of one `writer` process, which inserts numbered rows; times are `time.time` on its node."""

    name: str
    runs: bool
    """False for a writer that ended less than a minute ago."""
    started: float
    rate: int
    """Rows a second that it tries to write."""
    confirmed: int = 0
    server: str = ""
    """The node that confirmed the last row."""
    last: float = 0.0
    """When the last row was confirmed; 0 if none was."""
    silent: float = 0.0
    """Seconds since the last confirmed row."""
    error: str = ""
    """Why the last row was not confirmed; empty if it was, or if the server has not answered yet."""
    gap: float = 0.0
    """The longest time without a confirmed row, seconds."""
    lost: int | None = None
    """The number of confirmed rows that the server lacked at the last reconnect; None before the first reconnect."""
    per_second: tuple[int, ...] = ()
    """Confirmed rows in each second of the last minute, oldest first."""


Nodes = Reading[tuple[NodeHealth, ...]]
Etcd = Reading[EtcdView]
Patroni = Reading[PatroniView]
Writes = Reading[tuple[WriterStatus, ...]]
Source = Literal["nodes", "etcd", "patroni", "writes"]
SOURCES: Final[tuple[Source, ...]] = get_args(Source)
"""The sources of the cluster's state, as stored in the journal and printed by `pghalab status --json`."""
NOT_READ: Final[Reading[Any]] = Reading(None, None, taken_at=0.0, at=0.0)
"""The reading of a source that was not polled yet."""
MAX_KEPT_EVENTS: Final = 1000
"""The number of events to keep. About half of them are decisions from Patroni's logs."""


@dataclass(frozen=True, slots=True)
class ClusterState:
    """Everything that is known about the cluster: the last reading of each source, and the changes so far."""

    nodes: Nodes = NOT_READ
    etcd: Etcd = NOT_READ
    patroni: Patroni = NOT_READ
    writes: Writes = NOT_READ
    events: tuple[ClusterEvent, ...] = ()
    """The last `MAX_KEPT_EVENTS` events, oldest first."""
    recorded: bool = False
    """This is a historical state instead of the live one, so the age of its readings is meaningless."""
    taught: bool = True
    """The course's lessons set up etcd and Patroni, so the text of an empty pane may refer to the course."""
    data_nodes: int = DATA_NODES
    """The number of nodes, counted from the first, on which the course runs PostgreSQL."""
    hides_story: bool = False
    """An exercise asks the user to find or predict the cause, so no screen may show Patroni's decisions or reasons."""
    story_start: float = field(default=0.0, metadata={TRANSIENT: True})
    """Events before this Unix time belong to an earlier story, however recent they are."""

    def get_node(self, name: str | None) -> NodeHealth | None:
        """Return the last known state of a node."""
        return next((row for row in self.nodes.value or () if row.name == name), None)

    @property
    def readings(self) -> dict[Source, Reading[Any]]:
        """The readings by source."""
        return {"nodes": self.nodes, "etcd": self.etcd, "patroni": self.patroni, "writes": self.writes}

    def confirms(self, earlier: ClusterState) -> bool:
        """Return whether this state equals an `earlier` one apart from its timestamps, and no source has an error."""
        if self.hides_story != earlier.hides_story:
            return False
        if (self.events, self.recorded, self.taught) != (earlier.events, earlier.recorded, earlier.taught):
            return False
        pairs = zip(self.readings.values(), earlier.readings.values(), strict=True)
        return all(new.error is None and old.error is None and new.value == old.value for new, old in pairs)


Change = Source | ClusterEvent | None
"""The reason for an update: the source that was polled, or the event that was detected.

None if only the display changed, because it was paused or moved to another point in time.
"""
Publish = Callable[[ClusterState, Change], None]
"""Receives the state of the cluster after each change."""


def find_largest_cluster(endpoints: Iterable[EtcdEndpoint]) -> str | None:
    """Return the id of the cluster with the most members that answer; None if there is none or a tie."""
    counts = Counter(endpoint.cluster_id for endpoint in endpoints if endpoint.cluster_id).most_common(2)
    if not counts or (len(counts) == 2 and counts[0][1] == counts[1][1]):
        return None
    return counts[0][0]


def select_own_cluster(rows: Sequence[EtcdEndpoint], previous: str | None) -> str | None:
    """Return the ID of the etcd cluster that counts as the lab's: the one with the most running members.

    A tie goes to the cluster in which more members have a leader, and then to the `previous` choice.
    """
    running = [row for row in rows if row.runs and row.cluster_id is not None]
    if not running:
        return previous
    runs = Counter(row.cluster_id for row in running)
    follows = Counter(row.cluster_id for row in running if row.follows)
    return max(runs, key=lambda cluster: (runs[cluster], follows[cluster], cluster == previous))


def build_etcd_view(
    rows: Sequence[EtcdEndpoint], listed: Sequence[EtcdMember], cluster_id: str | None = None
) -> EtcdView:
    """Return the state of the etcd cluster, from the endpoint statuses `rows` and the member list `listed`.

    Learners, which have no vote, and members of other clusters than `cluster_id` do not count. The cluster has a leader
    only if a majority reports one: a minority may still report a leader that it has lost.

    The member list is not read at the same time as the statuses, so it can be stale. A voter that follows the cluster's
    leader therefore counts even if the list lacks it, and `alive` never exceeds `members`.
    """
    cluster_id = cluster_id or select_own_cluster(rows, None)
    voters = sum(not member.is_learner for member in listed)
    running = [row for row in rows if row.runs and not row.is_learner and row.cluster_id in (None, cluster_id)]
    following = [row for row in running if row.follows]
    alive = len(running)
    if voters:
        voters = max(voters, len(following))
        alive = min(voters, alive)
    has_leader = len(following) >= voters // 2 + 1
    return EtcdView(
        endpoints=tuple(rows),
        members=voters,
        alive=len(following) if has_leader else alive,
        leaderless=bool(running) and not has_leader,
        cluster_id=cluster_id,
        listed=tuple(listed),
    )
