"""List the problems of the cluster, the most severe first."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, Literal

from pghalab.advice import complete_commands
from pghalab.cluster.models import (
    DATA_NODES,
    ClusterAlert,
    ClusterState,
    EtcdMember,
    EtcdView,
    NodeHealth,
    Patroni,
    PatroniMember,
    PatroniView,
    Severity,
)
from pghalab.cluster.write_status import judge_writes
from pghalab.text import join_words

RANK: Final[dict[Severity, int]] = {"critical": 0, "warning": 1, "notice": 2}
"""Sort order: the most severe first."""
_DOWN: Final = ("paused", "exited", "created", "absent", "foreign")
Health = Literal["healthy", "degraded", "broken", "unknown", "empty"]
"""The state of the whole cluster.

- `healthy`: every node, etcd member and replica works; `degraded`: one is missing, or archiving fails.
- `broken`: no quorum, no leader, no writes or several writers; `unknown`: engine, nodes or etcd do not answer.
- `empty`: no running node, or no cluster yet.
"""


def find_writers(nodes: Iterable[NodeHealth]) -> list[str]:
    """Return the servers of the lab's cluster that report that they accept writes."""
    rows = tuple(nodes)
    primaries = find_primaries(rows)
    return [row.name for row in rows if row.name in primaries and row.accepts_writes]


def find_primaries(nodes: Iterable[NodeHealth]) -> list[str]:
    """Return the servers of the lab's cluster that are not in recovery, including those that are read-only by default.

    If servers have different system identifiers, the cluster with the most writable servers counts. A server whose
    identifier is unknown belongs to it.
    """
    writing = [node for node in nodes if node.writes]
    ids = Counter(node.system_id for node in writing if node.system_id)
    most = max(ids, key=lambda system_id: ids[system_id]) if ids else ""
    return [node.name for node in writing if node.system_id in ("", most)]


def find_alerts(cluster: ClusterState) -> tuple[ClusterAlert, ...]:
    """Return all problems, the most severe first.

    A problem that follows from another one is left out: the alert of the cause stands for both. If the cause lies on a
    node, such as a stopped Patroni, the alert of the cluster's problem names it.
    """
    rows = cluster.nodes.value or ()
    nodes = [*_node_alerts(rows), *_firewall_alerts(rows)]
    writes = judge_writes(cluster)
    # A lab whose nodes are all stopped is not broken.
    is_running = any(row.container == "running" for row in rows)
    outage = writes.text if writes is not None and writes.state == "refused" and is_running else ""
    alerts = _etcd_alerts(cluster, nodes)
    if not any(alert.kind in _WITHOUT_KEYS for alert in alerts):
        alerts += _patroni_alerts(rows, cluster.patroni, nodes, is_outage=bool(outage))
        alerts += _unseen_alerts("Patroni", cluster.patroni.error)
    alerts += [*_writer_alerts(rows), *_stray_alerts(rows, alerts), *nodes, *_server_alerts(rows)]
    if outage and not _explains_outage(alerts, rows):
        leader = cluster.patroni.value.leader if cluster.patroni.value is not None else None
        alerts.insert(0, ClusterAlert("no-writer", "critical", outage, (leader,) if leader else ()))
    alerts += [*_unseen_alerts("nodes", cluster.nodes.error), *_unseen_alerts("etcd", cluster.etcd.error)]
    # Only several writers can cost data that was confirmed.
    return tuple(sorted(alerts, key=lambda alert: (RANK[alert.severity], alert.kind != "writers")))


def judge_health(cluster: ClusterState) -> Health:
    """Return the state of the whole cluster."""
    running = [row for row in cluster.nodes.value or () if row.container == "running"]
    alerts = find_alerts(cluster)
    if cluster.nodes.error or (running and all(row.ssh != "up" for row in running)):
        return "unknown"
    if not running:
        return "empty"
    if any(alert.severity == "critical" for alert in alerts):
        return "broken"
    if cluster.etcd.error or cluster.patroni.error:
        return "unknown"
    if cluster.patroni.value is None or not cluster.patroni.value.members:
        return "empty"
    if cluster.etcd.value is None:
        return "unknown"
    if any(alert.severity == "warning" for alert in alerts):
        return "degraded"
    writes = judge_writes(cluster)
    return "unknown" if writes is not None and writes.state == "unknown" else "healthy"


_OF_CLUSTER: Final = ("quorum", "etcd-alarm", "leader", "leader-silent", "leader-read-only")
_OF_PRIMARY: Final = ("read-only", "refusal", "sync-wait", "connections")
"""Kinds of alerts that name the reason why no server accepts writes."""


def _explains_outage(alerts: Sequence[ClusterAlert], rows: Sequence[NodeHealth]) -> bool:
    replicas = {row.name for row in rows if row.writes is False}
    return any(
        alert.kind in _OF_CLUSTER or (alert.kind in _OF_PRIMARY and replicas.isdisjoint(alert.nodes))
        for alert in alerts
    )


def _take_causes(alerts: list[ClusterAlert], nodes: Iterable[str]) -> str:
    """Remove the alerts that concern only these nodes, and return them as the end of another alert's text."""
    among = set(nodes)
    causes = [alert for alert in alerts if alert.nodes and among.issuperset(alert.nodes)]
    alerts[:] = [alert for alert in alerts if alert not in causes]
    return "".join(f"; {cause.text}" for cause in causes)


def _server_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return the problems of single PostgreSQL servers."""
    alerts = []
    for row in rows:
        # Beside another primary, this default is a fence, which the alert about both names.
        if row.read_only_default and find_primaries(rows) == [row.name]:
            text = f"{row.name} refuses writes: it is read-only by default"
            alerts.append(ClusterAlert("read-only", "critical", text, (row.name,)))
        if row.refusal:
            text = f"clients cannot write to {row.name}: {row.refusal}"
            alerts.append(ClusterAlert("refusal", "critical", text, (row.name,)))
        if row.sync_wait:
            text = f"writes on {row.name} are waiting for a synchronous standby: {row.sync_wait}"
            alerts.append(ClusterAlert("sync-wait", "critical", text, (row.name,)))
        if row.full:
            text = f"PostgreSQL on {row.name} refuses connections: max_connections is reached"
            alerts.append(ClusterAlert("connections", "critical", text, (row.name,)))
        if row.archive_problem:
            text = f"{row.name} cannot archive its WAL, so it keeps all of it: {row.archive_problem}"
            alerts.append(ClusterAlert("archive", "warning", text, (row.name,)))
    return alerts


def describe_writers(names: Sequence[str]) -> str:
    """Return `two servers accept writes: pgha1 and pgha2`."""
    return f"{'two' if len(names) == 2 else len(names)} servers accept writes: {' and '.join(names)}"


def describe_read_only_defaults(rows: Sequence[NodeHealth]) -> str:
    """Return `pgha1 is read-only by default`; empty if no primary of the lab's cluster is."""
    writing = find_writers(rows)
    names = [name for name in find_primaries(rows) if name not in writing]
    return f"{join_words(names)} {'is' if len(names) == 1 else 'are'} read-only by default" if names else ""


def _node_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    if all(row.container == "absent" for row in rows):
        return []
    down: dict[str, list[str]] = {}
    moved = []
    for row in rows:
        if row.container in _DOWN:
            down.setdefault("gone" if row.container == "absent" else row.container, []).append(row.name)
        elif row.moved:
            moved.append(ClusterAlert("address", "warning", describe_wrong_address(row), (row.name,)))
        elif row.ssh in ("down", "refused"):
            down.setdefault("no SSH connection", []).append(row.name)
    return [
        ClusterAlert("node", "warning", f"{_count_nodes(names, rows)} down ({reason})", tuple(names))
        for reason, names in down.items()
    ] + moved


def _count_nodes(names: Sequence[str], rows: Sequence[NodeHealth]) -> str:
    """Return `pgha1 is`, `pgha1 and pgha2 are` or `all nodes are`."""
    if len(names) == 1:
        return f"{names[0]} is"
    return f"{'all nodes' if len(names) == len(rows) else join_words(names)} are"


def _firewall_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    return [
        ClusterAlert(
            "firewall", "warning", f"a firewall rule on {row.name} blocks packets: {row.firewall}", (row.name,)
        )
        for row in rows
        if row.firewall
    ]


def describe_wrong_address(row: NodeHealth) -> str:
    """Return `pgha2 has the address 192.168.50.3 instead of 192.168.50.11` and the command that fixes it."""
    if not row.address:
        return complete_commands(f"{row.name} is not connected to the lab's network: run `pghalab up` to connect it")
    return complete_commands(
        f"{row.name} has the address {row.address} instead of {row.own_address}: run `pghalab up` to restore it"
    )


_WITHOUT_KEYS: Final = frozenset({"quorum", "etcd-waits", "etcd-unheard", "etcd-alarm"})
"""Kinds of alerts that explain why Patroni cannot use its keys in etcd, and has no leader."""


def _etcd_alerts(cluster: ClusterState, nodes: list[ClusterAlert]) -> list[ClusterAlert]:
    """Return the problems of etcd; alerts in `nodes` that explain them are taken from there."""
    rows, view = cluster.nodes.value or (), cluster.etcd.value
    if has_stopped(rows, view):
        services = "etcd and Patroni are" if _knows_patroni(cluster) else "etcd is"
        return [ClusterAlert("quorum", "critical", f"{services} not running")]
    if view is None or cluster.etcd.error is not None:
        return []
    alerts = []
    foreign = tuple(row.node for row in view.endpoints if view.is_foreign(row))
    if foreign:
        text = f"etcd on {', '.join(foreign)} belongs to another cluster"
        alerts.append(ClusterAlert("etcd-stranger", "critical", text, foreign))
    alerts += map(_alarm_alert, view.alarms)
    alerts += [_unstarted_alert(member, view) for member in view.unstarted]
    silent = tuple(row.node for row in view.endpoints if not row.follows and not view.is_foreign(row))
    if view.waits:
        alerts.append(ClusterAlert("etcd-waits", "warning", f"etcd {describe_wait(view)}"))
    elif view.unsure:
        text = f"etcd quorum unknown: {view.alive} of {view.members} members answer"
        alerts.append(ClusterAlert("etcd-unheard", "warning", f"{text}{_take_causes(nodes, silent)}"))
    elif view.members and not view.has_quorum:
        text = f"{describe_lost_quorum(view)}{_take_causes(nodes, silent)}"
        alerts.append(ClusterAlert("quorum", "critical", text))
    elif view.members and view.alive + len(view.unstarted) < view.members:
        alerts += _missing_member_alert(view, silent, nodes)
    return alerts


def _missing_member_alert(view: EtcdView, silent: Sequence[str], nodes: Sequence[ClusterAlert]) -> list[ClusterAlert]:
    """Return an alert that names the missing members, unless their nodes are down or they joined another cluster."""
    missing = [name for name in silent if not any(name in alert.nodes for alert in nodes)]
    count = f"{view.alive} of {view.members} members alive"
    if not missing:
        explained = silent or any(map(view.is_foreign, view.endpoints))
        return [] if explained else [ClusterAlert("etcd-member", "warning", f"etcd: {count}")]
    has_stopped = all(row.refused for row in view.endpoints if row.node in missing)
    names = join_words(missing)
    problem = f"etcd is not running on {names}" if has_stopped else f"etcd on {names} does not answer"
    return [ClusterAlert("etcd-member", "warning", f"{problem}: {count}", tuple(missing))]


def has_stopped(rows: Sequence[NodeHealth], view: EtcdView | None) -> bool:
    """Whether etcd and Patroni have run before but do not run on any node, as after a restart of the machine."""
    running = [row for row in rows if row.container == "running"]
    stopped = all(row.etcd == "stopped" and row.patroni in ("stopped", "none") for row in running)
    return bool(running) and stopped and ((view is not None and view.members > 0) or any(row.member for row in rows))


def _knows_patroni(cluster: ClusterState) -> bool:
    view = cluster.patroni.value
    return (view is not None and bool(view.system_id)) or any(row.managed for row in cluster.nodes.value or ())


def _alarm_alert(alarm: str) -> ClusterAlert:
    if alarm == "NOSPACE":
        todo = "Run `etcdctl compact REVISION`, `etcdctl defrag --cluster` and `etcdctl alarm disarm`"
        return ClusterAlert(
            "etcd-alarm", "critical", f"etcd rejects writes: its database is full (alarm NOSPACE). {todo}"
        )
    text = "etcd rejects writes: the data of its members differs (alarm CORRUPT)"
    return ClusterAlert("etcd-alarm", "critical", f"{text}. `etcdctl alarm list` shows the member to replace")


def _unstarted_alert(member: EtcdMember, view: EtcdView) -> ClusterAlert:
    todo = f"remove it with `etcdctl member remove {member.member_id}`" if view.has_quorum else "start it"
    text = f"etcd member {member.member_id} ({', '.join(member.peer_urls)}) was added but never started"
    return ClusterAlert("etcd-unstarted", "warning", f"{text}: {todo}")


def describe_wait(view: EtcdView) -> str:
    """Return `is waiting for a majority, 1 of 3`, or that members with a majority have not elected a leader yet."""
    if view.members and view.alive >= view.majority:
        return "has a majority but no leader yet"
    return "is waiting for a majority" + (f", {view.alive} of {view.majority}" if view.members else "")


def describe_lost_quorum(view: EtcdView) -> str:
    """Return `etcd has no quorum: 2 of 5 members alive, 3 needed`, or that a majority has no leader yet."""
    if view.alive >= view.majority:
        return f"etcd has no leader: {view.alive} of {view.members} members alive"
    return f"etcd has no quorum: {describe_members(view)}"


def describe_members(view: EtcdView) -> str:
    """Return `2 of 5 members alive, 3 needed`."""
    return f"{view.alive} of {view.members} members alive, {view.majority} needed"


def _patroni_alerts(
    rows: Sequence[NodeHealth], patroni: Patroni, nodes: list[ClusterAlert], *, is_outage: bool
) -> list[ClusterAlert]:
    """Return the problems of the Patroni cluster; alerts in `nodes` that explain them are taken from there."""
    view = patroni.value
    if view is None or not view.system_id:
        return []
    is_current = patroni.error is None
    members = _member_alerts(rows, view, nodes) if is_current else []
    servers = [row for row in rows if row.postgres != "none" and row.system_id in ("", view.system_id)]
    leader = _leader_alerts(view, is_outage, servers, members, nodes) if is_current else []
    alerts = [*leader, *members]
    if is_current and not leader:
        alerts += _replica_alerts(view, nodes)
    replicas = [member for member in view.members if member.name != view.leader]
    if replicas and all(member.nofailover for member in replicas):
        names = tuple(member.name for member in replicas)
        text = f"no replica may take over: tag nofailover on {join_words(names)}"
        alerts.append(ClusterAlert("nofailover", "notice", text, names))
    if view.paused:
        alerts.append(ClusterAlert("paused", "notice", "Patroni is in maintenance mode: no automatic failover"))
    return alerts


def _writer_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return an alert if a cluster has several primaries. A read-only default is no cure: a client can override it."""
    primaries, writing = find_primaries(rows), find_writers(rows)
    if len(primaries) < 2:
        return []
    text = describe_writers(writing) if len(writing) > 1 else f"{join_words(primaries)} are primaries"
    text = "; ".join(filter(None, (text, describe_read_only_defaults(rows))))
    alone = [row.name for row in rows if row.name in primaries and row.patroni == "stopped"]
    cause = f"; Patroni is not running on {join_words(alone)}" if alone else ""
    return [ClusterAlert("writers", "critical", f"{text}{cause}", tuple(primaries))]


def _stray_alerts(rows: Sequence[NodeHealth], alerts: Sequence[ClusterAlert]) -> list[ClusterAlert]:
    """Return an alert for each server of the lab's cluster that has become one of its own, unless one names it already.

    On the other nodes, lessons build clusters of their own.
    """
    writing = {*find_primaries(rows), *(name for alert in alerts for name in alert.nodes)}
    return [
        ClusterAlert("other-cluster", "warning", f"{row.name} accepts writes in a separate cluster", (row.name,))
        for row in rows[:DATA_NODES]
        if row.accepts_writes and row.name not in writing
    ]


def _member_alerts(rows: Sequence[NodeHealth], view: PatroniView, nodes: Sequence[ClusterAlert]) -> list[ClusterAlert]:
    """Return an alert for the servers on which Patroni is missing, unless another alert names them.

    A stopped member's key in etcd expires. Then only its data shows that it belongs to the cluster.
    """
    explained = {name for alert in [*nodes, *_writer_alerts(rows)] for name in alert.nodes}
    members = {member.name: member for member in view.members}
    other_scopes = {member.host: other.scope for other in view.others for member in other.members}
    problems: dict[str, list[str]] = {}
    for row in rows:
        member = members.get(row.name)
        if row.name in explained or row.name == view.leader or (member is not None and member.answers):
            continue
        if row.name in other_scopes:
            if row in rows[:DATA_NODES]:
                problem = f"Patroni on {{}} belongs to another cluster, {other_scopes[row.name]}"
                problems.setdefault(problem, []).append(row.name)
        elif member is not None or (row.managed and row.ssh == "up"):
            problems.setdefault(_describe_missing_patroni(row, member), []).append(row.name)
    return [
        ClusterAlert("member", "warning", problem.format(join_words(names)), tuple(names))
        for problem, names in problems.items()
    ]


def _describe_missing_patroni(row: NodeHealth, member: PatroniMember | None) -> str:
    """Return the problem with a place for the names of the nodes."""
    if row.patroni == "stopped":
        return "Patroni is not running on {}"
    if row.patroni == "running" and member is None:
        return "Patroni on {} is running but is not a member of the cluster"
    return "Patroni on {} does not answer"


def _replica_alerts(view: PatroniView, nodes: Sequence[ClusterAlert]) -> list[ClusterAlert]:
    """Return an alert for each replica that does not stream, unless its node or the leader's has a problem."""
    explained = {name for alert in nodes for name in alert.nodes}
    if view.leader in explained:
        return []
    alerts = []
    for member in view.members:
        if member.name in {view.leader, *explained} or not member.answers or member.writes:
            continue
        if member.state != "streaming":
            is_running = member.state == "running"
            problem = "is running but not streaming" if is_running else f"is not streaming (state: {member.state})"
            alerts.append(ClusterAlert("replica", "warning", f"{member.name} {problem}", (member.name,)))
    return alerts


def _leader_alerts(
    view: PatroniView,
    is_outage: bool,
    servers: Sequence[NodeHealth],
    members: list[ClusterAlert],
    nodes: list[ClusterAlert],
) -> list[ClusterAlert]:
    """Return what is wrong with the leader; the alerts that explain it are taken from `members` and `nodes`."""
    severity: Severity = "critical" if is_outage else "warning"
    if view.leader is None:
        names = [row.name for row in servers]
        text = f"the cluster has no leader{_take_causes(nodes, names)}{_take_causes(members, names)}"
        return [ClusterAlert("leader", "critical", text)]
    holder = view.holder
    if holder is None or not holder.answers:
        runs_alone = any(row.name == view.leader and row.patroni == "stopped" and row.accepts_writes for row in servers)
        text = _describe_lone_leader(view) if runs_alone else describe_silent_leader(view)
        text += _take_causes(nodes, [view.leader])
        return [ClusterAlert("leader-silent", severity, text, (view.leader,))]
    if holder.writes is False and not view.is_standby:
        text = f"{view.leader} holds the leader key but is read-only"
        return [ClusterAlert("leader-read-only", severity, text, (view.leader,))]
    return []


def describe_silent_leader(view: PatroniView) -> str:
    """Return `pgha1 holds the leader key but does not answer; the key expires within 27 s`."""
    return f"{view.leader} holds the leader key but does not answer{_describe_expiry(view)}"


def _describe_lone_leader(view: PatroniView) -> str:
    return f"the leader {view.leader} accepts writes, but its Patroni is not running{_describe_expiry(view)}"


def _describe_expiry(view: PatroniView) -> str:
    return f"; the key expires within {view.lease_left} s" if view.lease_left is not None else ""


def _unseen_alerts(source: str, error: str | None) -> list[ClusterAlert]:
    return [ClusterAlert("unseen", "notice", f"{source}: {error.splitlines()[0]}")] if error else []
