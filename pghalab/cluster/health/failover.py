"""Could at least one replica take over, by Patroni's rules?"""

from __future__ import annotations

from collections.abc import Sequence

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health.replicas import assess_replica, list_replicas
from pghalab.cluster.health.verdict import Verdict, assess_connections, combine, get_current_patroni_view, warn
from pghalab.cluster.models import ClusterAlert, ClusterState, Connectivity, NodeHealth, PatroniMember
from pghalab.text import join_words

_UNKNOWN = Verdict(unknown=("whether a replica could take over",))


def assess_failover(cluster: ClusterState) -> Verdict:
    """Return whether a replica would become the leader, and serve clients and replicas, if the leader failed now."""
    view = get_current_patroni_view(cluster)
    if view is None:
        return _UNKNOWN
    replicas = list_replicas(view)
    if cluster.data_nodes == 1 and not replicas:
        return Verdict()
    verdicts = []
    if replicas and all(member.nofailover for member in replicas):
        names = [member.name for member in replicas]
        verdicts.append(
            warn(AlertKind.NOFAILOVER, f"no replica may take over: tag nofailover on {join_words(names)}", *names)
        )
    elif view.holder is None or not view.holder.answers:
        verdicts.append(_UNKNOWN)
    else:
        verdicts.append(_assess_candidates(cluster, replicas, view.holder.name))
    if view.paused:
        verdicts.append(warn(AlertKind.PAUSED, "Patroni is in maintenance mode: no automatic failover"))
    # Patroni can elect a server that the others cannot reach, so one good candidate does not make up for it.
    for member in view.members:
        row = cluster.get_node(member.name)
        if row is not None and member.answers:
            verdicts.append(_assess_api(row))
            if member in replicas and not member.nofailover:
                verdicts.append(_assess_successor(row))
    # A server that admits no member also fails each of their logins.
    if all(alert.kind != AlertKind.FAILOVER_LOGIN for alert in combine(verdicts).alerts):
        verdicts.append(_assess_logins(cluster.nodes.value or ()))
    verdicts.append(_note_unloaded_edits(cluster.nodes.value or ()))
    return combine(verdicts)


def _note_unloaded_edits(rows: Sequence[NodeHealth]) -> Verdict:
    edited = [row for row in rows if row.has_unloaded_edit]
    if not edited:
        return Verdict()
    names = tuple(row.name for row in edited)
    text = f"patroni.yaml on {join_words(names)} has changed since Patroni loaded it"
    if any(row.patroni_logins is None for row in edited):
        text += ", so its logins were not tried"
    return Verdict([ClusterAlert(AlertKind.CONFIG_NOT_LOADED, "notice", text, names)])


def _assess_logins(rows: Sequence[NodeHealth]) -> Verdict:
    logins = assess_connections(
        {row.name: row.patroni_logins for row in rows}, AlertKind.FAILOVER_LOGIN, "Patroni", "log in again"
    )
    if logins.alerts:
        return logins
    # The failover itself succeeds without a rewind. One example is enough, because each names another address.
    results = {row.name: row.rewind_logins for row in rows}
    rewinds = assess_connections(results, AlertKind.REWIND_LOGIN, "pg_rewind", "log in after a failover", "notice")
    return Verdict(rewinds.alerts[:1], logins.unknown)


def _assess_candidates(cluster: ClusterState, replicas: Sequence[PatroniMember], leader: str) -> Verdict:
    answers = {member: assess_replica(cluster, member, leader).answer for member in replicas}
    following = [member for member in replicas if answers[member] != "no"]
    if not replicas and _has_only_one_database(cluster, leader):
        text = "the cluster has no replicas yet, so no failover is possible"
        return Verdict([ClusterAlert(AlertKind.NO_REPLICA, "notice", text)], is_unbuilt=True)
    if not following:
        return warn(AlertKind.NO_REPLICA, "the cluster has no replica that could take over")
    candidates = [member for member in following if not _find_obstacle(member)]
    if not candidates:
        reasons = "; ".join(f"{member.name} {_find_obstacle(member)}" for member in following)
        return warn(
            AlertKind.NO_CANDIDATE, f"no replica can take over: {reasons}", *(member.name for member in following)
        )
    names = {member.name for member in candidates if answers[member] == "yes"}
    if not names:
        return _UNKNOWN
    # A pre_promote script may fence the leader, so it must not be run as a test.
    if all(row.has_pre_promote for row in cluster.nodes.value or () if row.name in names):
        return Verdict(unknown=["whether a replica could take over: its pre_promote script decides that"])
    return Verdict()


def _has_only_one_database(cluster: ClusterState, leader: str) -> bool:
    """Return whether no other server is known to have, or to have had, a copy of the leader's data."""
    others = [row for row in (cluster.nodes.value or ())[: cluster.data_nodes] if row.name != leader]
    return all(row.managed is False and not row.system_id for row in others)


def _find_obstacle(member: PatroniMember) -> str:
    return "has the tag nofailover" if member.nofailover else member.failover_obstacle


def _assess_api(row: NodeHealth) -> Verdict:
    return _assess_access(row, row.api_access, AlertKind.REST_API_UNREACHABLE, "the other members", "reach Patroni on")


def _assess_successor(row: NodeHealth) -> Verdict:
    """Return whether clients and other replicas could connect to a replica after its promotion."""
    clients = _assess_access(row, row.client_access, AlertKind.APPLICATION_LOGIN, "the application", "use")
    replicas = _assess_access(row, row.replication_access, AlertKind.FAILOVER_LOGIN, "the other members", "stream from")
    return combine([clients, replicas])


def _assess_access(
    row: NodeHealth, connectivity: Connectivity | None, kind: AlertKind, subject: str, action: str
) -> Verdict:
    if connectivity is None or connectivity.state == "unknown":
        return Verdict(unknown=[f"whether {subject} can {action} {row.name}"])
    if connectivity.state == "open":
        return Verdict()
    return warn(kind, f"{subject} cannot {action} {row.name}: {connectivity.reason}", row.name)
