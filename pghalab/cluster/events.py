"""Detect what changed in the cluster between two polls, and describe it as events.

Each poll of a source is reduced to facts: one short value for each thing that can change. An unknown value is left out,
so that it neither causes nor hides an event. Missing answers are debounced: they count only after two polls in a row
(`confirm_changes`).
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from pghalab.cluster.health.etcd import describe_members
from pghalab.cluster.models import ClusterEvent, EtcdEndpoint, EtcdView, EventKind, NodeHealth, PatroniView, Service
from pghalab.cluster.primaries import describe_split_brain, find_committing_servers

Facts = Mapping[tuple[str, str], str]
"""(subject, node or empty) -> value: `("etcd", "pgha1") -> "up"`."""

_SILENT: Final = frozenset({"down", "lost"})
"""Values for a missing answer, which count only after two polls in a row."""
_NO_LEADER: Final = ", but none is the leader"
"""The suffix of the fact `alive` if a majority of the etcd members is running without a leader."""
_FAILED: Final = frozenset(
    {"stopped", "crashed", "initdb failed", "custom bootstrap failed", "start failed", "restart failed", "stop failed"}
)
"""States of a member whose PostgreSQL is down and not starting (Patroni: `PostgresqlState`)."""
_SERVING: Final = frozenset({"running", "streaming", "in archive recovery"})
"""States of a member whose PostgreSQL accepts connections."""
_WRITING: Final = frozenset({"writes", "waits"})
"""Values for a server that accepts writes."""


def node_facts(nodes: Iterable[NodeHealth]) -> dict[tuple[str, str], str]:
    """Return which nodes are up: their container runs and SSH is connected."""
    facts = {}
    for node in nodes:
        if node.container in ("paused", "exited", "absent", "created"):
            facts["node", node.name] = "ended"
            facts["reason", node.name] = "gone" if node.container == "absent" else node.container
        elif node.ssh in ("up", "down", "refused"):
            facts["node", node.name] = "up" if node.ssh == "up" else "down"
            facts["reason", node.name] = "no SSH connection"
        if node.container == "running" and node.own_address:
            facts["address", node.name] = "moved" if node.moved else "own"
    return facts


def etcd_facts(view: EtcdView, reachable: Iterable[str]) -> dict[tuple[str, str], str]:
    """Return which etcd members answer, their leader and the state of the quorum.

    Only nodes in `reachable` count: the others could not be asked. While etcd has no known members yet, the only facts
    are the nodes on which it is not running.
    """
    reachable_nodes = set(reachable)
    if not view.members:
        return {("etcd", row.node): "down" for row in view.endpoints if row.node in reachable_nodes and row.refused}
    facts = {("etcd", row.node): _member_state(row, view) for row in view.endpoints if row.node in reachable_nodes}
    if view.has_quorum:
        facts["quorum", ""] = "reached"
        facts["had quorum", ""] = "yes"
    elif view.waits:
        facts["quorum", ""] = "waiting"
    elif not view.unsure and (view.leaderless or len(reachable_nodes) >= view.members):
        # Members that only this machine cannot reach may still form a majority.
        facts["quorum", ""] = "lost"
    facts["alive", ""] = describe_members(view)
    if view.leaderless and view.alive >= view.majority:
        facts["alive", ""] = f"{view.alive} of {view.members} members alive{_NO_LEADER}"
    leader = next((row.node for row in view.endpoints if row.is_leader and not view.is_foreign(row)), None)
    if leader is not None and view.has_quorum:
        facts["etcd leader", ""] = leader
    return facts


def _member_state(row: EtcdEndpoint, view: EtcdView) -> str:
    if view.is_foreign(row):
        return "foreign"
    if row.waits:
        return "waiting"
    return "up" if row.runs else "down"


def write_acceptance_facts(nodes: Iterable[NodeHealth]) -> dict[tuple[str, str], str]:
    """Return which servers accept writes, and whether more than one does."""
    rows = tuple(nodes)
    facts = {}
    for row in rows:
        if row.container not in ("running", "foreign", "unknown"):
            facts["writes", row.name] = "gone"
        elif row.accepts_writes:
            facts["writes", row.name] = "waits" if row.sync_wait else "writes"
        elif row.writes is not None:
            facts["writes", row.name] = "read-only"
        elif row.postgres in ("stopped", "no answer"):
            facts["writes", row.name] = row.postgres
        if row.container == "running" and row.postgres == "running":
            facts["connections", row.name] = "full" if row.full else "free"
    if any(row.writes is not None for row in rows):
        writing = find_committing_servers(rows)
        facts["writers", ""] = " and ".join(writing) if len(writing) > 1 else ""
    return facts


def patroni_facts(view: PatroniView, postgres: Mapping[str, Service]) -> dict[tuple[str, str], str]:
    """Return the members' states and the timeline. `postgres` has the state of PostgreSQL by node name.

    The server's own state counts for more than Patroni's key in etcd: Patroni notices a crash only in its next loop and
    may restart the server before the key changes.
    """
    rows = {member.name: member for member in view.members}
    facts = {}
    for name in {*postgres, *rows}:
        row = rows.get(name)
        server = postgres.get(name, "running")
        if row is None:
            facts["member", name] = "absent"
        elif row.state and (row.state not in _SERVING or server == "running"):
            facts["member", name] = "leads" if name == view.leader and row.state == "running" else row.state
        elif row.state and server == "stopped":
            facts["member", name] = "stopped"
    leader = view.holder
    if leader is not None and leader.answers and leader.timeline is not None:
        facts["timeline", ""] = str(leader.timeline)
    return facts


def leader_facts(leader: str | None) -> dict[tuple[str, str], str]:
    """Return the holder of the leader key in etcd."""
    facts = {("leader", ""): leader or ""}
    if leader:
        facts["last leader", ""] = leader
    return facts


def confirm_changes(confirmed: Facts, previous: Facts, current: Facts) -> dict[tuple[str, str], str]:
    """Return the `confirmed` facts, updated with the `current` poll.

    An answer counts at once, a missing answer only if the `previous` poll got none either. Facts that the current poll
    lacks stay as they were, with one exception. When a server begins to accept writes, a stale "accepts writes" of
    another server becomes `unconfirmed`, so that it does not look like a split brain.
    """
    updated = dict(confirmed)
    for key, value in current.items():
        if value not in _SILENT or previous.get(key) == value:
            updated[key] = value
    if _find_writing(current) - _find_writing(confirmed):
        for node in _find_writing(updated) - _find_writing(current):
            updated["writes", node] = "unconfirmed"
    return updated


def _find_writing(facts: Facts) -> set[str]:
    return {node for (subject, node), value in facts.items() if subject == "writes" and value in _WRITING}


class ChangeDetector:
    """Compares each source's facts with its last ones, and publishes an event for each change."""

    def __init__(self, publish: Callable[[ClusterEvent], None]) -> None:
        self._publish = publish
        self._confirmed: Facts = {}
        self._previous: dict[str, Facts] = {}

    def update(self, source: str, facts: Facts) -> None:
        """Publish what changed with one poll of a source."""
        new = confirm_changes(self._confirmed, self._previous.get(source, {}), facts)
        events = detect_changes(self._confirmed, new, time.time())
        self._confirmed = new
        self._previous[source] = facts
        for event in events:
            self._publish(event)


def detect_changes(old: Facts, new: Facts, at: float) -> tuple[ClusterEvent, ...]:
    """Return an event, dated `at`, for each changed fact. A fact that was unknown before causes no event."""
    events = []
    # The end of a server's writes comes first. Otherwise, the events would read as if two servers had accepted writes
    # for a moment.
    ended = {("writes", node) for node in _find_writing(old) - _find_writing(new)}
    for key, value in sorted(new.items(), key=lambda fact: fact[0] not in ended):
        before = old.get(key)
        if before is None or before == value:
            continue
        subject, node = key
        description = _describe(subject, node, before, value, old, new)
        if description is not None:
            kind, text, good = description
            events.append(ClusterEvent(at, kind, text, good))
    return tuple(events)


def detect_config_changes(old: Mapping[str, Any], new: Mapping[str, Any], at: float) -> tuple[ClusterEvent, ...]:
    """Return one event that names the changed settings of the dynamic configuration, if any."""
    if not old or not new or old == new:
        return ()
    names = sorted(_changed_settings(old, new, ""))
    changed = ", ".join(names[:4])
    if len(names) > 4:
        changed += f" and {len(names) - 4} more"
    return (ClusterEvent(at, "config", f"configuration changed: {changed}", True),)


def _describe(
    kind: str, node: str, before: str, now: str, old: Facts, new: Facts
) -> tuple[EventKind, str, bool] | None:
    """Return an event's kind, its text and whether it is good news; None if the change is not worth an event."""
    if kind == "leader":
        last = old.get(("last leader", ""), "")
        if not now:
            return "leader", f"{before} no longer holds the leader key: the cluster has no leader", False
        if last and last != now:
            return "leader", f"leader changed: {last} -> {now}", True
        return "leader", f"{now} holds the leader key", True
    if kind == "member":
        return _describe_member(node, before, now)
    if kind == "timeline":
        return "timeline", f"timeline {before} -> {now}", True
    if kind == "etcd":
        return _describe_etcd(node, before, now)
    if kind == "etcd leader":
        return "etcd", f"etcd leader changed: {before} -> {now}", True
    if kind == "quorum":
        return _describe_quorum(before, now, ("had quorum", "") in old, new.get(("alive", ""), ""))
    if kind == "writes":
        return _describe_writes(node, before, now)
    if kind == "connections":
        text = "refuses connections: max_connections is reached" if now == "full" else "accepts connections again"
        return "writes", f"PostgreSQL on {node} {text}", now == "free"
    if kind == "address":
        text = "has its assigned address again" if now == "own" else "has a different address"
        return "node", f"{node} {text}", now == "own"
    if kind == "writers":
        if now:
            return "writes", describe_split_brain(now.split(" and ")), False
        names = before.split(" and ")
        if sum(new.get(("writes", name)) in (*_WRITING, "unconfirmed") for name in names) > 1:
            return None  # a server that cannot be asked may still accept writes
        return "writes", f"{before} no longer {'both' if len(names) == 2 else 'all'} accept writes", True
    if kind == "node" and "up" in (before, now):
        reason = new.get(("reason", node), "")
        return "node", f"{node} is up" if now == "up" else f"{node} is down ({reason})", now == "up"
    return None


def _describe_member(node: str, before: str, now: str) -> tuple[EventKind, str, bool] | None:
    if now == "absent":
        return "member", f"{node} left the cluster: its key in etcd is gone", False
    if before == "absent":
        return "member", f"{node} joined the cluster: {_shown_state(now)}", True
    if now == "streaming":
        return "member", f"{node} is streaming", True
    if now == "leads" and before in _SERVING:
        return None  # the leader key has its own event
    if before == "leads" and now == "running":
        return "member", f"{node} is a replica but not streaming yet", True
    lost_stream = before == "streaming" and now == "running"
    lost_leader = before == "leads" and now not in _SERVING
    is_good = not (now in _FAILED or lost_stream or lost_leader)
    return "member", f"{node}: {_shown_state(before)} -> {_shown_state(now)}", is_good


def _shown_state(state: str) -> str:
    return "running" if state == "leads" else state


def _describe_etcd(node: str, before: str, now: str) -> tuple[EventKind, str, bool]:
    if now == "foreign":
        return "etcd", f"etcd on {node} belongs to another cluster", False
    if now == "waiting":
        return "etcd", f"etcd on {node} is running and waiting for a majority", True
    if now == "up":
        return "etcd", f"etcd on {node} answers", True
    return "etcd", f"etcd on {node} does not answer", False


def _describe_quorum(before: str, now: str, had_quorum: bool, members: str) -> tuple[EventKind, str, bool] | None:
    if now == "reached":
        return "quorum", f"etcd {'has a quorum again' if had_quorum else 'has a quorum'}: {members}", True
    if before != "reached":
        return None
    return "quorum", f"etcd lost its {'leader' if members.endswith(_NO_LEADER) else 'quorum'}: {members}", False


def _describe_writes(node: str, before: str, now: str) -> tuple[EventKind, str, bool] | None:
    if now == "waits":
        return "writes", f"writes on {node} are waiting for a synchronous standby", False
    if now == "writes":
        text = f"writes on {node} are no longer waiting" if before == "waits" else f"{node} accepts writes"
        return "writes", text, True
    if now == "unconfirmed":
        return "writes", f"{node} no longer reports that it accepts writes", False
    if before not in _WRITING:
        return None  # it did not accept writes before; the member has its own event
    reason = {
        "read-only": "it is read-only",
        "gone": "its node is down",
        "stopped": "its PostgreSQL has stopped",
        "no answer": "its PostgreSQL does not answer",
    }[now]
    return "writes", f"{node} no longer accepts writes: {reason}", False


def _changed_settings(old: Mapping[str, Any], new: Mapping[str, Any], prefix: str) -> set[str]:
    names = set()
    for key in {*old, *new}:
        before = old.get(key)
        now = new.get(key)
        if before == now:
            continue
        if isinstance(before, Mapping) and isinstance(now, Mapping):
            names |= _changed_settings(before, now, f"{prefix}{key}.")
        else:
            names.add(f"{prefix}{key}")
    return names
