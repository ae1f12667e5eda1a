"""Whether the shop can write, whatever the roles say."""

from dataclasses import replace

import pytest

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import judge_health
from pghalab.cluster.models import ClusterState
from pghalab.cluster.write_status import describe_writes
from tests.support.cluster import views


def build(shop=None, role="Leader", **leader):
    """Return a cluster whose roles are healthy, with some changes to the leader's node."""
    nodes = views.nodes()[1]
    patroni = views.patroni()[1]
    first, *rest = nodes.value
    holder, *replicas = patroni.value.members
    cluster = ClusterState(
        nodes=replace(nodes, value=(replace(first, **leader), *rest)),
        etcd=views.etcd()[1],
        patroni=replace(patroni, value=replace(patroni.value, members=(replace(holder, role=role), *replicas))),
    )
    return cluster if shop is None else replace(cluster, writes=views.writes(shop)[1])


def judge(**changes):
    status = describe_writes(build(**changes))
    return status.tone, status.text


def test_server_that_reports_writes_is_named():
    assert judge() == ("ok", "pgha1 accepts writes")
    assert judge_health(build()) == "healthy"


@pytest.mark.parametrize(
    "leader",
    [
        {"writes": False},
        {"writes": None, "postgres": "no answer"},
        {"writes": None, "postgres": "running"},
        {"writes": None, "postgres": "stopped"},
        {"writes": None, "postgres": "unknown", "container": "paused"},
        {"read_only_default": True},
        {"sync_wait": "synchronous_standby_names = '*'"},
        {"full": True},
        {"refusal": "the disk /pgdata is full"},
    ],
    ids=str,
)
def test_leader_without_a_sign_of_writes_is_an_outage(leader):
    assert judge(**leader) == ("bad", "no server accepts writes")
    assert judge_health(build(**leader)) == "broken"
    assert [alert.nodes for alert in find_alerts(build(**leader)) if alert.severity == "critical"] == [("pgha1",)]


def test_hanging_promotion_is_critical_while_the_old_leader_starts():
    cluster = build(writes=False)
    first, second, *rest = cluster.nodes.value
    holder, *replicas = cluster.patroni.value.members
    view = replace(cluster.patroni.value, members=(replace(holder, writes=False), *replicas))
    cluster = replace(
        cluster,
        nodes=replace(cluster.nodes, value=(first, replace(second, writes=None), *rest)),
        patroni=replace(cluster.patroni, value=view),
    )
    assert [(alert.kind, alert.severity) for alert in find_alerts(cluster)] == [("leader-read-only", "critical")]


def test_read_only_default_is_critical_although_an_older_session_writes():
    assert judge_health(build(shop=0, read_only_default=True)) == "broken"


def test_health_needs_a_sign_of_writes():
    assert judge_health(build(writes=None, postgres="unknown")) == "unknown"


def test_shop_that_its_own_server_refuses_is_an_outage():
    cluster = build(shop=1)
    (shop,) = cluster.writes.value

    def with_last_server(name):
        return replace(cluster, writes=replace(cluster.writes, value=(replace(shop, server=name),)))

    assert judge_health(with_last_server("pgha1")) == "broken"
    assert judge_health(with_last_server("pgha2")) == "healthy", "it has not found the new leader"


def test_server_that_cannot_be_asked_is_no_outage():
    assert judge(writes=None, postgres="unknown", ssh="down") == ("warn", "no server is known to accept writes")


def test_standby_cluster_is_exempt():
    assert judge(role="Standby Leader", writes=False) == ("ok", "a standby cluster, which is read-only")
    assert judge_health(build(role="Standby Leader", writes=False, source="pgha5")) == "healthy"
    assert judge_health(build(shop=1, role="Standby Leader", writes=False, source="pgha5")) == "healthy"


def test_running_shop_decides():
    tone, text = judge(shop=1)
    assert tone == "bad" and text.startswith("the shop cannot write: down ")
    assert judge(shop=2, writes=False) == ("ok", "the shop is writing to pgha2")


def test_nothing_is_claimed_before_the_cluster_exists_or_was_read():
    assert describe_writes(ClusterState()) is None
    assert describe_writes(ClusterState(nodes=views.nodes(patroni=0)[1], etcd=views.etcd()[1])) is None


def test_shop_does_not_write_to_a_dead_server():
    writes = views.writes(0)[1]
    assert writes.value[0].server == "pgha1" and judge(shop=0) == ("ok", "the shop is writing to pgha1")
    assert judge(shop=0, writes=None, postgres="stopped") == ("bad", "no server accepts writes")
