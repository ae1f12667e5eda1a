"""Read Patroni's REST API and parse its keys in etcd."""

from __future__ import annotations

import json
import logging
import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final
from urllib.parse import urlsplit

from pghalab.cluster import etcd, http
from pghalab.cluster.http import NoAnswer
from pghalab.cluster.models import (
    FailoverObstacle,
    OtherCluster,
    Patroni,
    PatroniMember,
    PatroniView,
    Reading,
)
from pghalab.cluster.polling import ServiceTracker
from pghalab.cluster.write_roles import WriteRoleTracker
from pghalab.image.node_programs import discovery
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

PORT: Final = discovery.PATRONI_PORT
LEASE_EVERY: Final = 3.0
"""Seconds between two requests for the remaining TTL of the leader key, while its holder does not answer."""
MAX_BOOTSTRAP_END_SECONDS: Final = 10.0
"""Seconds after a new cluster got its identifier, within which its first leader must accept writes."""
DEFAULT_MAX_LAG_BYTES: Final = 1048576
"""Patroni's default for `maximum_lag_on_failover`."""
NAMESPACE: Final = "pgha"
SCOPE: Final = "pgha_patroni_cluster"
PREFIX: Final = f"/{NAMESPACE}/{SCOPE}/"

PatroniStatus = Mapping[str, Any]
"""The response to `GET /patroni`."""


def get_role(status: PatroniStatus) -> str:
    """Return `leader`, `replica`, or another role as reported by the node."""
    role = str(status.get("role") or "unknown")
    return "leader" if role in ("primary", "master", "leader") else role


def get_scope(status: PatroniStatus) -> str:
    """Return the name of the cluster to which the node's Patroni belongs; empty if it is not reported."""
    identity = status.get("patroni")
    return str(identity.get("scope") or "") if isinstance(identity, Mapping) else ""


def get_state(status: PatroniStatus) -> str:
    """Return a replica's replication state (`streaming`, `in archive recovery`), or else the state of PostgreSQL."""
    return str(status.get("replication_state") or status.get("state") or "unknown")


def has_postgres_answer(status: PatroniStatus) -> bool:
    """Whether PostgreSQL answered the node's Patroni."""
    return "xlog" in status


def accepts_writes(status: PatroniStatus) -> bool | None:
    """Return whether the node's PostgreSQL accepts writes; None if it did not answer its Patroni.

    The leader of a standby cluster has the role `standby_leader` and is read-only.
    """
    return get_role(status) == "leader" if has_postgres_answer(status) else None


def get_lsn(status: PatroniStatus, key: str) -> int | None:
    """Return an LSN in bytes: `location` of a primary, `received_location` or `replayed_location` of a replica."""
    xlog = status.get("xlog")
    return positive_int(xlog.get(key)) if isinstance(xlog, Mapping) else None


def compute_lag(leader_lsn: int | None, lsn: int | None) -> int | None:
    """Return how many bytes an LSN is behind the leader's; None if either is unknown."""
    return None if leader_lsn is None or lsn is None else max(0, leader_lsn - lsn)


def compute_replay_lag(leader: PatroniStatus, replica: PatroniStatus) -> int | None:
    """Return how many bytes a replica has yet to replay; None if one of the nodes reports no position."""
    return compute_lag(get_lsn(leader, "location"), get_lsn(replica, "replayed_location"))


def positive_int(value: object) -> int | None:
    """Return a whole number above 0, or None: Patroni reports 0 for unknown values."""
    return value if isinstance(value, int) and not isinstance(value, bool) and value else None


@dataclass(frozen=True, slots=True)
class DcsMember:
    """A member's key in etcd, which expires `ttl` seconds after its Patroni last renewed it."""

    name: str
    host: str
    port: int | None
    state: str
    """`running`, `starting`, `stopped`, … as of Patroni's last loop."""
    replication_state: str
    """`streaming`, `in archive recovery` or empty."""
    role: str
    timeline: int | None
    receive_lsn: int | None
    replay_lsn: int | None
    pending_restart: bool
    tags: Mapping[str, Any] = field(default_factory=dict)
    api_url: str = ""

    @property
    def nofailover(self) -> bool:
        """Whether the tags forbid it to become the leader."""
        return forbids_failover(self.tags)


def forbids_failover(tags: Mapping[str, Any]) -> bool:
    """Return whether a member's tags forbid its promotion.

    As in Patroni, any non-empty string counts as true, and `nofailover` takes precedence over `failover_priority`.
    """
    if tags.get("nofailover") is not None:
        return bool(tags["nofailover"])
    priority = _parse_int(tags.get("failover_priority"))
    return priority is not None and priority <= 0


@dataclass(frozen=True, slots=True)
class DcsState:
    """Patroni's keys in etcd at one moment."""

    initialize: str | None = None
    """The system identifier; empty during the bootstrap, None before it."""
    leader: str | None = None
    members: tuple[DcsMember, ...] = ()
    """Sorted by name."""
    config: Mapping[str, Any] = field(default_factory=dict)
    sync: Mapping[str, Any] = field(default_factory=dict)
    leader_lsn: int = 0
    """The LSN that the leader last published in etcd."""

    @property
    def paused(self) -> bool:
        """Whether the cluster is in maintenance mode (`patronictl pause`)."""
        return is_true(self.config.get("pause"))

    @property
    def leader_and_states(self) -> tuple[object, ...]:
        """A value to compare between updates of the keys: the leader and the members' states.

        When it changes, the nodes must be polled at once.
        """
        members = tuple((m.name, m.state, m.replication_state, m.role, m.timeline) for m in self.members)
        return self.leader, self.initialize, members

    @property
    def is_standby_cluster(self) -> bool:
        """Whether the cluster follows another one."""
        standby = self.config.get("standby_cluster")
        return isinstance(standby, dict) and any(standby.get(key) for key in ("host", "port", "restore_command"))

    @property
    def standby_source(self) -> str:
        """The hosts from which a standby cluster streams."""
        return str(self.config["standby_cluster"].get("host") or "") if self.is_standby_cluster else ""

    @property
    def is_quorum_mode(self) -> bool:
        """Whether `synchronous_mode` is `quorum`."""
        return str(self.config.get("synchronous_mode")).lower() == "quorum"

    @property
    def has_synchronous_mode(self) -> bool:
        """Whether `synchronous_mode` is `on` or `quorum`."""
        return self.is_quorum_mode or is_true(self.config.get("synchronous_mode"))

    @property
    def has_failsafe_mode(self) -> bool:
        """Whether `failsafe_mode` is set."""
        return is_true(self.config.get("failsafe_mode"))

    @property
    def is_synchronous(self) -> bool:
        """Whether synchronous mode is in effect, so that the key `sync` decides who may take over."""
        return self.has_synchronous_mode and bool(self.sync.get("leader")) and not self.is_standby_cluster

    def role(self, member: str) -> str:
        """Return the member's role as printed by `patronictl list`."""
        if member == self.leader:
            return "Standby Leader" if self.is_standby_cluster else "Leader"
        if self.is_synchronous:
            standbys = str(self.sync.get("sync_standby") or "").lower().split(",")
            if member.lower() in standbys:
                return "Quorum Standby" if self.is_quorum_mode else "Sync Standby"
        return "Replica"


def parse_dcs(keys: Mapping[str, str]) -> DcsState:
    """Parse the keys below `PREFIX`; an invalid value is logged and counts as missing."""
    values = {key.removeprefix(PREFIX): value for key, value in keys.items() if key.startswith(PREFIX)}
    member_keys = [key for key in values if key.startswith("members/")]
    members = [_parse_member(key.removeprefix("members/"), _parse_mapping(values, key)) for key in member_keys]
    return DcsState(
        initialize=values.get("initialize"),
        leader=values.get("leader") or None,
        members=tuple(sorted(members, key=lambda member: member.name)),
        config=_parse_mapping(values, "config"),
        sync=_parse_mapping(values, "sync"),
        leader_lsn=_parse_int(_parse_mapping(values, "status").get("optime")) or 0,
    )


def _parse_member(name: str, data: Mapping[str, Any]) -> DcsMember:
    try:
        url = urlsplit(str(data.get("conn_url", "")))
        host = url.hostname or ""
        port = url.port
    except ValueError:
        host = ""
        port = None
    tags = data.get("tags")
    return DcsMember(
        name=name,
        host=host,
        port=port,
        state=str(data.get("state", "")),
        replication_state=str(data.get("replication_state") or ""),
        role=str(data.get("role", "")),
        timeline=_parse_int(data.get("timeline")),
        receive_lsn=_parse_int(data.get("receive_lsn")),
        replay_lsn=_parse_int(data.get("replay_lsn")),
        pending_restart=is_true(data.get("pending_restart")),
        tags=tags if isinstance(tags, dict) else {},
        api_url=str(data.get("api_url", "")),
    )


def _parse_mapping(values: Mapping[str, str], key: str) -> Mapping[str, Any]:
    text = values.get(key)
    if not text:
        return {}
    try:
        value = json.loads(text)
    except ValueError:
        log.warning("the key %s is not valid JSON: %.80r", key, text)
        return {}
    return value if isinstance(value, dict) else {}


def _parse_int(value: object) -> int | None:
    if isinstance(value, bool) or not isinstance(value, (int, str)):
        return None
    try:
        return int(value)
    except ValueError:
        return None


def is_true(value: object) -> bool:
    """Return whether Patroni reads a value as true (`parse_bool` in its utils.py)."""
    return str(value).lower() in ("on", "true", "yes", "1")


async def fetch_status(node: Node) -> dict[str, Any]:
    """Return the node's own status (`GET /patroni`), which works without etcd too.

    Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    """
    reply = await http.get(node, PORT, "/patroni", service="Patroni")
    try:
        answer = reply.json()
    except ValueError:
        answer = None
    if not isinstance(answer, dict):
        raise LabError(f"Patroni answered with HTTP {reply.status} but no JSON", node=node.name)
    return answer


def build_view(
    dcs: DcsState | None,
    statuses: Mapping[str, Mapping[str, Any]],
    writes: Mapping[str, bool | None] | None = None,
    lease_left: int | None = None,
) -> PatroniView:
    """Return the rows of `patronictl list` from the keys in `dcs`, updated with each node's REST API status.

    `statuses` has the last `GET /patroni` of every node that answers, and `writes` whether each server itself reports
    that it accepts writes. If `dcs` is None (etcd was never reached), no member is the leader, because only the leader
    key decides that. Nodes whose Patroni has another scope are grouped into separate clusters.
    """
    writable = {name: accepts_writes(status) for name, status in statuses.items()} | dict(writes or {})
    others = _build_other_clusters(statuses, writable)
    statuses = {name: status for name, status in statuses.items() if get_scope(status) in ("", SCOPE)}
    if dcs is None:
        alone = tuple(
            _build_row_without_keys(name, status, writable.get(name)) for name, status in sorted(statuses.items())
        )
        ids = {
            str(status["database_system_identifier"])
            for status in statuses.values()
            if status.get("database_system_identifier")
        }
        return PatroniView(SCOPE, ids.pop() if len(ids) == 1 else "", None, alone, others=others)
    # Only the leader's own status has its current position; the key may be old.
    leader_lsn = get_lsn(statuses.get(dcs.leader or "", {}), "location")
    return PatroniView(
        scope=SCOPE,
        system_id=dcs.initialize or "",
        leader=dcs.leader,
        members=tuple(
            _build_row(dcs, member, statuses, leader_lsn, writable.get(member.name)) for member in dcs.members
        ),
        paused=dcs.paused,
        lease_left=lease_left,
        others=others,
        ttl=_parse_int(dcs.config.get("ttl")),
        standby_source=dcs.standby_source,
    )


def _build_other_clusters(
    statuses: Mapping[str, PatroniStatus], writes: Mapping[str, bool | None]
) -> tuple[OtherCluster, ...]:
    """Return the Patroni clusters whose scope differs from that of the lab's main cluster."""
    scopes = sorted({get_scope(status) for status in statuses.values()} - {"", SCOPE})
    return tuple(
        _build_other_cluster(
            scope, {name: status for name, status in statuses.items() if get_scope(status) == scope}, writes
        )
        for scope in scopes
    )


def _build_other_cluster(
    scope: str, statuses: Mapping[str, PatroniStatus], writes: Mapping[str, bool | None]
) -> OtherCluster:
    """Return a cluster that is known only from its members' own answers, because its keys can be in another etcd."""
    roles = {name: _describe_reported_role(status) for name, status in statuses.items()}
    leader = next((status for name, status in statuses.items() if "Leader" in roles[name]), {})
    leader_lsn = get_lsn(leader, "location") or get_lsn(leader, "received_location")
    ids = {str(status.get("database_system_identifier") or "") for status in statuses.values()} - {""}
    members = []
    for name, status in sorted(statuses.items()):
        row = _build_row_without_keys(name, status, writes.get(name))
        receive = None if status is leader else row.receive_lsn
        replay = None if status is leader else row.replay_lsn
        members.append(
            replace(
                row,
                name=str(status["patroni"].get("name") or name),
                role=roles[name],
                receive_lsn=receive,
                receive_lag=compute_lag(leader_lsn, receive),
                replay_lsn=replay,
                replay_lag=compute_lag(leader_lsn, replay),
            )
        )
    return OtherCluster(
        scope=scope,
        system_id=ids.pop() if len(ids) == 1 else "",
        members=tuple(members),
        paused=any(is_true(status.get("pause")) for status in statuses.values()),
    )


def _describe_reported_role(status: PatroniStatus) -> str:
    """Return the role that a node reports, as printed by `patronictl list`."""
    if is_true(status.get("sync_standby")):
        return "Sync Standby"
    if is_true(status.get("quorum_standby")):
        return "Quorum Standby"
    return {"leader": "Leader", "standby_leader": "Standby Leader"}.get(get_role(status), "Replica")


def _build_row(
    dcs: DcsState, member: DcsMember, statuses: Mapping[str, PatroniStatus], leader_lsn: int | None, writes: bool | None
) -> PatroniMember:
    status = statuses.get(member.name)
    is_leader = member.name == dcs.leader
    state = member.state
    if member.replication_state and not is_leader:
        state = member.replication_state
    timeline = member.timeline
    receive = member.receive_lsn
    replay = member.replay_lsn
    pending = member.pending_restart
    # `unknown`: PostgreSQL does not answer its Patroni. Use the key then, as patronictl does.
    if status is not None and status.get("state") != "unknown":
        if status.get("replication_state") and not is_leader:
            state = str(status["replication_state"])
        else:
            state = str(status.get("state", state))
        timeline = positive_int(status.get("timeline"))
        if timeline is None and has_postgres_answer(status):
            timeline = member.timeline
        receive = get_lsn(status, "received_location")
        replay = get_lsn(status, "replayed_location")
        pending = bool(status.get("pending_restart", False))
    if is_leader:
        receive = replay = None
    obstacle = FailoverObstacle.NONE
    if not is_leader and status is not None:
        obstacle = _find_obstacle(dcs, member.name, statuses, leader_lsn)
    return PatroniMember(
        name=member.name,
        host=member.host if member.port in (None, 5432) else f"{member.host}:{member.port}",
        role=dcs.role(member.name),
        state=state,
        timeline=timeline,
        receive_lsn=receive,
        receive_lag=compute_lag(leader_lsn, receive),
        replay_lsn=replay,
        replay_lag=compute_lag(leader_lsn, replay),
        pending_restart=pending,
        answers=status is not None,
        writes=writes,
        tags=", ".join(f"{tag}: {json.dumps(value)}" for tag, value in member.tags.items()),
        nofailover=member.nofailover,
        failover_obstacle=obstacle,
    )


def _find_obstacle(
    dcs: DcsState, name: str, statuses: Mapping[str, PatroniStatus], leader_lsn: int | None
) -> FailoverObstacle:
    """Return the rule, other than a tag, that keeps a replica out of an election.

    Source: `is_healthiest_node` in Patroni's ha.py.
    """
    status = statuses[name]
    if status.get("watchdog_failed"):
        return FailoverObstacle.WATCHDOG_FAILED
    if dcs.is_synchronous and dcs.role(name) == "Replica":
        return FailoverObstacle.NOT_SYNCHRONOUS
    if dcs.role(name) == "Quorum Standby" and not _has_enough_votes(dcs, name, statuses):
        return FailoverObstacle.TOO_FEW_VOTES
    limit = _parse_int(dcs.config.get("maximum_lag_on_failover"))
    if limit is None:
        limit = DEFAULT_MAX_LAG_BYTES
    position = max(get_lsn(status, "received_location") or 0, get_lsn(status, "replayed_location") or 0)
    # Patroni compares with the position in etcd. That can be newer than the replica's answer, unlike the leader's.
    reference = min(dcs.leader_lsn, leader_lsn or dcs.leader_lsn)
    if position and max(0, reference - position) > limit:
        return FailoverObstacle.LAGGING
    return FailoverObstacle.NONE


def _has_enough_votes(dcs: DcsState, candidate: str, statuses: Mapping[str, PatroniStatus]) -> bool:
    """Return whether as many other quorum standbys can vote for a candidate as `quorum` in the sync key requires.

    A member that may not become the leader has no vote (`failover_limitation` in Patroni).
    """
    others = [member for member in dcs.members if member.name != candidate and not member.nofailover]
    voters = [statuses.get(member.name, {}) for member in others if dcs.role(member.name) == "Quorum Standby"]
    votes = sum(has_postgres_answer(status) and not status.get("watchdog_failed") for status in voters)
    return votes >= (_parse_int(dcs.sync.get("quorum")) or 0)


def _build_row_without_keys(name: str, status: Mapping[str, Any], writes: bool | None) -> PatroniMember:
    return PatroniMember(
        name=name,
        host=name,
        role=str(status.get("role", "")).replace("_", " ").title(),
        state=str(status.get("replication_state") or status.get("state", "")),
        timeline=positive_int(status.get("timeline")),
        receive_lsn=get_lsn(status, "received_location"),
        replay_lsn=get_lsn(status, "replayed_location"),
        pending_restart=bool(status.get("pending_restart", False)),
        writes=writes,
    )


class PatroniDcsReader:
    """Stores Patroni's last keys in etcd and the last `GET /patroni` of every node that answers."""

    def __init__(self, nodes: Mapping[str, Node], services: ServiceTracker, roles: WriteRoleTracker) -> None:
        self._nodes = nodes
        self._services = services
        self._roles = roles
        self._statuses: dict[str, Mapping[str, Any]] = {}
        self.dcs: DcsState | None = None
        self.error: LabError | None = LabError("not connected to etcd yet")
        """Why the keys may be out of date."""
        self._current_at = (time.monotonic(), time.time())
        self.without_etcd: set[str] = set()
        """The nodes whose Patroni has logged that it cannot use etcd."""
        self._lease_ends: float | None = None
        self._lease_asked = float("-inf")
        self._bootstrap_until = -math.inf

    async def poll(self, name: str) -> bool:
        """Ask one node's Patroni; return whether it answered."""
        asked = time.monotonic()
        try:
            status = await fetch_status(self._nodes[name])
        except LabError as failure:
            error = await self._services.verify_refusal("patroni", name, failure)
            if self._services.mark_failed("patroni", name, error) or not isinstance(error, NoAnswer):
                self._statuses.pop(name, None)
            return False
        self._statuses[name] = status
        self._services.mark_answered("patroni", name)
        if (writes := accepts_writes(status)) is not None:
            system_id = str(status.get("database_system_identifier", ""))
            self._roles.update_from_patroni(name, writes, system_id, asked)
        return True

    def update_keys(self, keys: Mapping[str, str]) -> tuple[DcsState | None, DcsState]:
        """Store the keys from the etcd watch; return the previous and the new state."""
        before = self.dcs
        self.dcs = parse_dcs(keys)
        self.error = None
        if before is not None and before.initialize == "" and self.dcs.initialize:
            self._bootstrap_until = time.monotonic() + MAX_BOOTSTRAP_END_SECONDS
        if before is None or before.leader != self.dcs.leader:
            self.forget_lease()
        return before, self.dcs

    def mark_lost(self, error: LabError) -> None:
        """Record that the etcd watch has failed, so the stored keys may be stale."""
        if self.error is None:
            self._current_at = (time.monotonic(), time.time())
        self.error = error

    def forget(self, name: str) -> None:
        """Drop the status of a node that has stopped."""
        self._statuses.pop(name, None)

    @property
    def leader(self) -> str | None:
        """The holder of the leader key; None if there is none, or the keys cannot be read."""
        return self.dcs.leader if self.dcs is not None and self.error is None else None

    def has_server_setting(self, name: str) -> bool:
        """Return whether the setting `postgresql.NAME` has a true value in the dynamic configuration."""
        section = self.dcs.config.get("postgresql") if self.dcs is not None else None
        return isinstance(section, Mapping) and bool(section.get(name))

    def get_member(self, name: str) -> DcsMember | None:
        """Return the last known content of a member's key in etcd; None without one, or before the bootstrap."""
        if self.dcs is None or not self.dcs.initialize:
            return None
        return next((member for member in self.dcs.members if member.name == name), None)

    def answers(self, name: str) -> bool:
        """Whether a node's Patroni answers."""
        return name in self._statuses

    def reaches_server(self, name: str) -> bool:
        """Whether a node's Patroni got an answer from its PostgreSQL."""
        return has_postgres_answer(self._statuses.get(name, {}))

    def is_leader_silent(self) -> bool:
        """Whether the holder of the leader key does not answer, or cannot reach etcd to renew it."""
        return self.leader is not None and (self.leader not in self._statuses or self.leader in self.without_etcd)

    async def update_lease(self) -> bool:
        """Ask etcd when the leader key expires, if its holder does not answer.

        Return whether etcd answered.
        """
        if not self.is_leader_silent():
            self.forget_lease()
            return False
        now = time.monotonic()
        if now - self._lease_asked < LEASE_EVERY:
            return False
        self._lease_asked = now
        for name, node in self._nodes.items():
            if self._services.state("etcd", name) != "running":
                continue
            try:
                left = await etcd.fetch_lease_ttl(node, PREFIX + "leader")
            except LabError:
                continue
            self._lease_ends = None if left is None else time.monotonic() + left
            return True
        return False

    def forget_lease(self) -> None:
        """Drop the time at which the leader key expires, which its holder's next renewal outdates."""
        self._lease_ends = None
        self._lease_asked = float("-inf")

    def reading(self, error: str | None) -> Patroni:
        """Return the Patroni cluster's state as a `Reading`: the value, the time when it was current, and `error`.

        Pass an `error` if the keys may be stale.
        """
        value = None
        if self.has_data:
            writes = {name: self._roles.answers.writes(name) for name in self._nodes}
            left = None if self._lease_ends is None else max(0, math.ceil(self._lease_ends - time.monotonic()))
            value = build_view(self.dcs, self._statuses, writes, left if self.is_leader_silent() else None)
            if value.leader is not None and writes.get(value.leader):
                self._bootstrap_until = -math.inf
            # Patroni publishes the identifier before it takes the leader key, which is not an outage.
            if time.monotonic() < self._bootstrap_until:
                value = replace(value, system_id="")
        if self.error is None or self.dcs is None:
            # Without keys, the value is made of the nodes' own answers, which are current.
            self._current_at = (time.monotonic(), time.time())
        return Reading(value, error, *self._current_at)

    @property
    def has_data(self) -> bool:
        """Whether any keys or answers were received."""
        return self.dcs is not None or bool(self._statuses)
