"""Is every expected node and replica there, and does archiving succeed?"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health.verdict import Verdict, get_current_patroni_view
from pghalab.cluster.models import ClusterAlert, ClusterState, NodeHealth, PatroniMember, PatroniView
from pghalab.cluster.primaries import find_primaries
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

_DOWN: Final = ("paused", "exited", "created", "absent", "foreign")


def assess_nodes(cluster: ClusterState) -> Verdict:
    """Return whether all machines are up, and their database servers are Patroni members that can archive their WAL."""
    rows = cluster.nodes.value or ()
    view = get_current_patroni_view(cluster)
    machines = find_machine_alerts(rows)
    members = [] if view is None else _member_alerts(cluster, view, _list_affected_nodes(machines))
    strays = _separate_cluster_alerts(cluster, _list_affected_nodes(members))
    return Verdict([*members, *strays, *machines, *_archive_alerts(rows)], _list_unknown(cluster, view))


def are_all_unreachable(rows: Sequence[NodeHealth]) -> bool:
    """Return whether containers are running, but pghalab has no SSH connection to any of them."""
    running = [row for row in rows if row.container == "running"]
    return bool(running) and all(row.ssh != "up" for row in running)


def find_machine_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return the problems of containers and of their network, which affect all services there."""
    return [*_node_alerts(rows), *_ssh_alerts(rows), *_firewall_alerts(rows)]


def _list_unknown(cluster: ClusterState, view: PatroniView | None) -> list[str]:
    rows = cluster.nodes.value
    if rows is None or view is None or cluster.nodes.error:
        return ["whether every node and replica is there"]
    unknown = [f"whether {row.name} is up" for row in rows if row.ssh != "up"]
    members = {member.name for member in view.members}
    for row in rows[: cluster.data_nodes]:
        if row.name not in members and row.managed is None:
            unknown.append(f"whether {row.name} should be a member")
    leader = cluster.get_node(view.leader)
    # A server reports its source and its archiving in the same answer.
    if leader is None or leader.source is None:
        unknown.append("whether archiving succeeds")
    return unknown


def _list_affected_nodes(alerts: Sequence[ClusterAlert]) -> set[str]:
    return {name for alert in alerts for name in alert.nodes}


def _node_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    if all(row.container == "absent" for row in rows):
        return []
    down: dict[str, list[str]] = {}
    moved = []
    for row in rows:
        if row.container in _DOWN:
            state = "gone" if row.container == "absent" else row.container
            down.setdefault(state, []).append(row.name)
        elif row.moved:
            moved.append(ClusterAlert(AlertKind.WRONG_ADDRESS, "warning", describe_wrong_address(row), (row.name,)))
    stopped = [
        ClusterAlert(AlertKind.NODE_DOWN, "warning", f"{_count_nodes(names, rows)} down ({reason})", tuple(names))
        for reason, names in down.items()
    ]
    return stopped + moved


def _count_nodes(names: Sequence[str], rows: Sequence[NodeHealth]) -> str:
    """Return `pgha1 is`, `pgha1 and pgha2 are` or `all nodes are`."""
    if len(names) == 1:
        return f"{names[0]} is"
    return f"{'all nodes' if len(names) == len(rows) else join_words(names)} are"


def _ssh_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    """Return an alert for running nodes without an SSH connection. Their services may still be working."""
    silent = [row for row in rows if row.container not in _DOWN and not row.moved and row.ssh in ("down", "refused")]
    names = tuple(row.name for row in silent)
    if not names:
        return []
    if are_all_unreachable(rows) and all(row.ssh == "down" for row in silent):
        return [
            ClusterAlert(AlertKind.NODE_DOWN, "warning", "the state is unknown: the nodes do not answer in time", names)
        ]
    return [ClusterAlert(AlertKind.NODE_DOWN, "warning", f"no SSH connection to {join_words(names)}", names)]


def _firewall_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    return [
        ClusterAlert(
            AlertKind.FIREWALL, "warning", f"a firewall rule on {row.name} blocks packets: {row.firewall}", (row.name,)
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


def _member_alerts(cluster: ClusterState, view: PatroniView, named: Collection[str]) -> list[ClusterAlert]:
    """Return alerts for the servers on which Patroni is missing, except those in `named`, which have an alert already.

    A stopped member's key in etcd expires. After that, only its data directory shows that it belongs to the cluster.
    """
    rows = cluster.nodes.value or ()
    explained = set(named)
    primaries = find_primaries(rows)
    if len(primaries) > 1:
        explained.update(primaries)
    members = {member.name: member for member in view.members}
    other_scopes = {member.host: other.scope for other in view.others for member in other.members}
    problems: dict[tuple[str, str], list[str]] = {}
    for row in rows:
        member = members.get(row.name)
        if row.name in explained or row.name == view.leader or (member is not None and member.answers):
            continue
        if row.name in other_scopes:
            if row in rows[: cluster.data_nodes]:
                problem = "Patroni on ", f" belongs to another cluster, {other_scopes[row.name]}"
                problems.setdefault(problem, []).append(row.name)
        elif member is not None or (row.managed and row.ssh == "up"):
            problems.setdefault(_describe_missing_patroni(row, member), []).append(row.name)
    return [
        ClusterAlert(AlertKind.MEMBER_DOWN, "warning", f"{before}{join_words(names)}{after}", tuple(names))
        for (before, after), names in problems.items()
    ]


def _describe_missing_patroni(row: NodeHealth, member: PatroniMember | None) -> tuple[str, str]:
    """Return the parts of the alert's text that come before and after the names of the nodes."""
    if row.patroni == "stopped":
        return "Patroni is not running on ", ""
    if row.patroni == "running" and member is None:
        return "Patroni on ", " is running but is not a member of the cluster"
    return "Patroni on ", " does not answer"


def _separate_cluster_alerts(cluster: ClusterState, named: Collection[str]) -> list[ClusterAlert]:
    """Return an alert for each of the cluster's database nodes that accepts writes in a separate cluster.

    The nodes in `named` have an alert already, and are skipped. So are the lab's spare nodes, on which lessons build
    separate clusters on purpose.
    """
    rows = cluster.nodes.value or ()
    writing = {*find_primaries(rows), *named}
    return [
        ClusterAlert(
            AlertKind.OTHER_CLUSTER, "warning", f"{row.name} accepts writes in a separate cluster", (row.name,)
        )
        for row in rows[: cluster.data_nodes]
        if row.accepts_writes and row.name not in writing
    ]


def _archive_alerts(rows: Sequence[NodeHealth]) -> list[ClusterAlert]:
    alerts = []
    for row in rows:
        if row.archive_problem:
            text = f"{row.name} cannot archive its WAL, so it keeps all of it: {row.archive_problem}"
            alerts.append(ClusterAlert(AlertKind.ARCHIVE_FAILING, "warning", text, (row.name,)))
    return alerts
