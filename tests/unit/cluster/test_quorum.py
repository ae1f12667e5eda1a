"""The quorum of an etcd cluster."""

from dataclasses import replace

import pytest

from pghalab.cluster.models import EtcdEndpoint, EtcdView, build_etcd_view, select_own_cluster
from tests.support.cluster.recorded_states import listed


@pytest.mark.parametrize(
    ("members", "majority", "survives"), [(1, 1, 0), (2, 2, 0), (3, 2, 1), (4, 3, 1), (5, 3, 2), (6, 4, 2), (7, 4, 3)]
)
def test_majority(members, majority, survives):
    view = EtcdView((), members, alive=members)
    assert (view.majority, view.can_lose, view.has_quorum) == (majority, survives, True)


@pytest.mark.parametrize(
    ("alive", "quorum", "can_lose"), [(5, True, 2), (4, True, 1), (3, True, 0), (2, False, 0), (0, False, 0)]
)
def test_quorum_of_five_members(alive, quorum, can_lose):
    view = EtcdView((), 5, alive)
    assert (view.has_quorum, view.can_lose) == (quorum, can_lose)


def test_no_quorum_without_members():
    view = EtcdView((), 0, 0)
    assert (view.majority, view.can_lose, view.has_quorum) == (0, 0, False)


def _row(node, *, answers=True, leader=True):
    errors = "" if leader else "etcdserver: no leader"
    return EtcdEndpoint(node, f"{node}:2379", "1" if answers else None, errors=errors)


def test_members_without_the_leader_do_not_count():
    view = build_etcd_view(
        (*(_row(f"pgha{n}") for n in (1, 2, 3)), *(_row(f"pgha{n}", leader=False) for n in (4, 5))), listed(5)
    )
    assert (view.alive, view.has_quorum, view.can_lose, view.leaderless) == (3, True, 0, False)


def test_members_without_a_leader_are_no_quorum():
    rows = (*(_row(f"pgha{n}", leader=False) for n in (1, 2)), *(_row(f"pgha{n}", answers=False) for n in (3, 4, 5)))
    view = build_etcd_view(rows, listed(5))
    assert (view.alive, view.has_quorum, view.leaderless) == (2, False, True)


def test_own_cluster_has_the_most_members():
    def of(cluster, node, **changes):
        return replace(_row(node, **changes), cluster_id=cluster)

    assert select_own_cluster([], "aa") == "aa"
    assert select_own_cluster([of("bb", "pgha1"), of("bb", "pgha2"), of("aa", "pgha3")], "aa") == "bb"
    assert select_own_cluster([of("bb", "pgha1"), of("aa", "pgha2")], "aa") == "aa"
    assert select_own_cluster([of("bb", "pgha1"), of("aa", "pgha2", leader=False)], "aa") == "bb"
    assert select_own_cluster([of("bb", "pgha1", answers=False), of("aa", "pgha2", leader=False)], None) == "aa"


def test_outdated_member_list_never_has_fewer_members_than_are_alive():
    view = build_etcd_view([_row(f"pgha{n}") for n in range(1, 6)], listed(3))
    assert (view.alive, view.members, view.majority, view.can_lose) == (5, 5, 3, 2)
    view = build_etcd_view([_row(f"pgha{n}", leader=False) for n in range(1, 6)], listed(3))
    assert (view.alive, view.members, view.has_quorum) == (3, 3, False)
