"""Does etcd have its quorum, and is each member that Patroni is configured to use working?"""

from __future__ import annotations

from collections.abc import Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health.nodes import find_machine_alerts
from pghalab.cluster.health.verdict import Verdict, assess_connections, combine
from pghalab.cluster.models import ClusterAlert, ClusterState, EtcdMember, EtcdView, NodeHealth
from pghalab.text import join_words


def assess_etcd(cluster: ClusterState) -> Verdict:
    """Return whether etcd is working on all its members."""
    rows = cluster.nodes.value or ()
    view = cluster.etcd.value
    if are_all_services_stopped(rows, view):
        services = "etcd and Patroni are" if _knows_patroni(cluster) else "etcd is"
        return Verdict([ClusterAlert(AlertKind.NO_QUORUM, "critical", f"{services} not running")])
    if view is None and _is_etcd_stopped(rows, view):
        return Verdict([ClusterAlert(AlertKind.NO_QUORUM, "critical", "etcd is not running")])
    if view is None or cluster.etcd.error is not None:
        return Verdict(unknown=["whether etcd has its quorum"])
    addresses = assess_connections(
        {row.name: row.etcd_access for row in rows}, AlertKind.ETCD_UNREACHABLE, "etcd", "be reached"
    )
    return combine([Verdict(_find_alerts(view, rows), _list_unknown(view)), addresses])


def _list_unknown(view: EtcdView) -> list[str]:
    if not view.has_quorum:
        return ["whether etcd has its quorum"]
    if not view.configured:
        return ["which members of etcd Patroni is configured to use"]
    working = {row.node for row in view.endpoints if row.follows}
    return [f"whether etcd is working on {host}" for host in view.configured if host not in working]


def _find_alerts(view: EtcdView, rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    alerts = []
    foreign = tuple(row.node for row in view.endpoints if view.is_foreign(row))
    if foreign:
        text = f"etcd on {', '.join(foreign)} belongs to another cluster"
        alerts.append(ClusterAlert(AlertKind.ETCD_FOREIGN_MEMBER, "critical", text, foreign))
    alerts += map(_alarm_alert, view.alarms)
    alerts += [_unstarted_alert(member, view) for member in view.unstarted]
    if view.waits:
        alerts.append(ClusterAlert(AlertKind.ETCD_FORMING, "warning", f"etcd {describe_wait(view)}"))
    elif view.unsure:
        text = f"etcd quorum unknown: {view.alive} of {view.members} members answer"
        alerts.append(ClusterAlert(AlertKind.ETCD_QUORUM_UNKNOWN, "warning", text))
    elif view.members and not view.has_quorum:
        alerts.append(ClusterAlert(AlertKind.NO_QUORUM, "critical", describe_lost_quorum(view)))
    elif view.alive + len(view.unstarted) < view.members:
        alerts += _missing_member_alerts(view, rows)
    elif view.removed and not view.unstarted:
        text = f"etcd has no member on {join_words(view.removed)}, which Patroni is configured to use"
        alerts.append(ClusterAlert(AlertKind.ETCD_MEMBER_DOWN, "warning", text, view.removed))
    return alerts


def list_silent_members(view: EtcdView) -> list[str]:
    """Return the nodes whose etcd member does not answer or has no leader, except members of another cluster."""
    silent = [row.node for row in view.endpoints if not row.follows and not view.is_foreign(row)]
    names = {member.name for member in view.listed}
    # etcd need not run on every node. Members with other names cannot be matched to their nodes.
    if names and names <= {row.node for row in view.endpoints}:
        return [node for node in silent if node in names]
    return silent


def _missing_member_alerts(view: EtcdView, rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    silent = list_silent_members(view)
    count = f"{view.alive} of {view.members} members alive"
    if not silent:
        is_explained = any(map(view.is_foreign, view.endpoints))
        return [] if is_explained else [ClusterAlert(AlertKind.ETCD_MEMBER_DOWN, "warning", f"etcd: {count}")]
    # An alert about a machine already covers its member, so name only the other members if there are any.
    machines = {name for alert in find_machine_alerts(rows) for name in alert.nodes}
    missing = [name for name in silent if name not in machines] or silent
    are_stopped = all(row.refused for row in view.endpoints if row.node in missing)
    names = join_words(missing)
    problem = f"etcd is not running on {names}" if are_stopped else f"etcd on {names} does not answer"
    return [ClusterAlert(AlertKind.ETCD_MEMBER_DOWN, "warning", f"{problem}: {count}", tuple(missing))]


def are_all_services_stopped(rows: Sequence[NodeHealth], view: EtcdView | None) -> bool:
    """Whether etcd and Patroni have run before but do not run on any node, as after a restart of the machine."""
    lacks_patroni = all(row.patroni in ("stopped", "none") for row in rows if row.container == "running")
    return lacks_patroni and _is_etcd_stopped(rows, view)


def _is_etcd_stopped(rows: Sequence[NodeHealth], view: EtcdView | None) -> bool:
    running = [row for row in rows if row.container == "running"]
    stopped = all(row.etcd == "stopped" for row in running)
    has_run = (view is not None and view.members > 0) or any(row.member for row in rows)
    return bool(running) and stopped and has_run


def _knows_patroni(cluster: ClusterState) -> bool:
    view = cluster.patroni.value
    return (view is not None and bool(view.system_id)) or any(row.managed for row in cluster.nodes.value or ())


def _alarm_alert(alarm: str) -> ClusterAlert:
    if alarm == "NOSPACE":
        fix = "Run `etcdctl compact REVISION`, `etcdctl defrag --cluster` and `etcdctl alarm disarm`"
        return ClusterAlert(
            AlertKind.ETCD_ALARM, "critical", f"etcd rejects writes: its database is full (alarm NOSPACE). {fix}"
        )
    text = "etcd rejects writes: the data of its members differs (alarm CORRUPT)"
    return ClusterAlert(AlertKind.ETCD_ALARM, "critical", f"{text}. `etcdctl alarm list` shows the member to replace")


def _unstarted_alert(member: EtcdMember, view: EtcdView) -> ClusterAlert:
    fix = f"remove it with `etcdctl member remove {member.member_id}`" if view.has_quorum else "start it"
    text = f"etcd member {member.member_id} ({', '.join(member.peer_urls)}) was added but never started"
    return ClusterAlert(AlertKind.ETCD_MEMBER_UNSTARTED, "warning", f"{text}: {fix}")


def describe_wait(view: EtcdView) -> str:
    """Return what a starting etcd is waiting for, as the rest of a sentence whose subject the caller adds.

    Examples: `is waiting for a majority, 1 of 3` and `has a majority but no leader yet`.
    """
    if not view.members:
        return "is waiting for a majority"
    if view.alive >= view.majority:
        return "has a majority but no leader yet"
    return f"is waiting for a majority, {view.alive} of {view.majority}"


def describe_lost_quorum(view: EtcdView) -> str:
    """Return a text such as `etcd has no quorum: 2 of 5 members alive, 3 needed`, or `etcd has no leader: …`."""
    if view.alive >= view.majority:
        return f"etcd has no leader: {view.alive} of {view.members} members alive"
    return f"etcd has no quorum: {describe_members(view)}"


def describe_members(view: EtcdView) -> str:
    """Return `2 of 5 members alive, 3 needed`."""
    return f"{view.alive} of {view.members} members alive, {view.majority} needed"
