"""The cluster as a user sees it who looks for a fault."""

from __future__ import annotations

from dataclasses import replace

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.models import ClusterEvent, ClusterState, Connectivity
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.status import build_tables
from pghalab.cluster.tables import format_cell
from pghalab.session.steps.fault_concealment import hide_causes
from tests.support.cluster import views


def all_texts(cluster):
    """Return everything that the panes, the alerts and the first line of the screen say."""
    cells = [*build_headline("pgha", cluster, "", False, "")]
    for _, _, table in build_tables(cluster):
        cells += [cell for line in (*table.lines, *table.rows) for cell in line]
    return " ".join([*map(format_cell, cells), *(alert.text for alert in find_alerts(cluster))])


def cluster_with(**changes):
    _, nodes = views.nodes()
    _, etcd = views.etcd()
    _, patroni = views.patroni()
    *others, last = [replace(row, cluster_id="a") for row in etcd.value.endpoints]
    view = replace(etcd.value, endpoints=(*others, replace(last, **changes)), cluster_id="a", alive=4)
    event = ClusterEvent(0.0, "etcd", "etcd on pgha5 belongs to another cluster", False)
    return ClusterState(nodes, replace(etcd, value=view), patroni, events=(event,) if "cluster_id" in changes else ())


def test_alarm_is_not_shown():
    cluster = cluster_with(errors="memberID:1 alarm:NOSPACE ")
    assert "NOSPACE" in all_texts(cluster)
    text = all_texts(hide_causes(cluster))
    assert "NOSPACE" not in text and "rejects writes" not in text


def test_changed_setting_is_not_shown():
    events = (
        ClusterEvent(0.0, "config", "configuration changed: postgresql.pg_hba", True),
        ClusterEvent(1.0, "member", "pgha2 is streaming", True),
    )
    assert [event.kind for event in hide_causes(ClusterState(events=events)).events] == ["member"]


def test_member_of_another_cluster_only_does_not_answer():
    cluster = cluster_with(cluster_id="b")
    assert "another cluster" in all_texts(cluster)
    text = all_texts(hide_causes(cluster))
    assert "other cluster" not in text and "another cluster" not in text and "no answer" in text
    (*others, last) = cluster.nodes.value
    nodes = replace(cluster.nodes, value=(*others, replace(last, etcd="waiting")))
    assert "waiting" not in all_texts(hide_causes(replace(cluster, nodes=nodes)))


def test_reasons_of_the_health_checks_are_not_shown():
    cluster = cluster_with()
    access = Connectivity("limited", "the cause")
    changes = {"client_access": access, "api_access": access, "replay_hold": "the cause"}
    changes |= dict.fromkeys(("patroni_logins", "rewind_logins", "etcd_access"), Connectivity("closed", "the cause"))
    rows = tuple(replace(row, **changes) for row in cluster.nodes.value)
    cluster = replace(cluster, nodes=replace(cluster.nodes, value=rows))
    assert "the cause" in all_texts(cluster)
    text = all_texts(hide_causes(cluster))
    assert "the cause" not in text and "delayed" not in text
