"""Whether the shop can write, whatever the roles say."""

from dataclasses import replace

import pytest

from pghalab.cluster.models import ClusterState
from pghalab.cluster.write_status import describe_writes
from tests.ui import views


def judge(shop=None, role="Leader", **leader):
    """Return the verdict for a cluster whose roles are healthy, with some changes to the leader's node."""
    nodes, patroni = views.nodes()[1], views.patroni()[1]
    first, *rest = nodes.value
    holder, *replicas = patroni.value.members
    cluster = ClusterState(
        nodes=replace(nodes, value=(replace(first, **leader), *rest)),
        patroni=replace(patroni, value=replace(patroni.value, members=(replace(holder, role=role), *replicas))),
    )
    status = describe_writes(cluster if shop is None else replace(cluster, writes=views.writes(shop)[1]))
    return status.tone, status.text


def test_server_that_reports_writes_is_named():
    assert judge() == ("ok", "pgha1 accepts writes")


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
    ],
    ids=str,
)
def test_leader_without_a_sign_of_writes_is_an_outage(leader):
    assert judge(**leader) == ("bad", "no server accepts writes")


def test_server_that_cannot_be_asked_is_no_outage():
    assert judge(writes=None, postgres="unknown", ssh="down") == ("warn", "no server is known to accept writes")


def test_standby_cluster_is_exempt():
    assert judge(role="Standby Leader", writes=False) == ("ok", "a standby cluster, which is read-only")


def test_running_shop_decides():
    tone, text = judge(shop=1)
    assert tone == "bad" and text.startswith("the shop cannot write: down ")
    assert judge(shop=2, writes=False) == ("ok", "the shop writes to pgha2")


def test_nothing_is_claimed_before_the_cluster_exists_or_was_read():
    assert describe_writes(ClusterState()) is None
    assert describe_writes(ClusterState(nodes=views.nodes(patroni=0)[1], etcd=views.etcd()[1])) is None


def test_shop_does_not_write_to_a_dead_server():
    writes = views.writes(0)[1]
    assert writes.value[0].server == "pgha1" and judge(shop=0) == ("ok", "the shop writes to pgha1")
    assert judge(shop=0, writes=None, postgres="stopped") == ("bad", "no server accepts writes")
