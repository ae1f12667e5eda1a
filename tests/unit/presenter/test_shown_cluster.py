"""The cluster as a presentation shows it: no alarm while the first leader is created."""

from dataclasses import replace

import pytest

from pghalab.cluster.models import ClusterState, PatroniMember, PatroniView, Reading
from pghalab.presenter.shown_cluster import cannot_write, fit_bottom_line, is_bootstrapping
from pghalab.session.state import SessionState
from tests.support.cluster import views
from tests.support.cluster.map_states import NAMES, load_state
from tests.support.course.shipped import shipped_course


def build_cluster(*, leader, system_id="7573485601442316865", **first_node):
    """Return a cluster in which only pgha1 runs Patroni, and its database has not answered yet."""
    _, nodes = views.nodes(patroni=0)
    first, *others = nodes.value
    rows = (replace(first, **{"patroni": "running", **first_node}), *others)
    member = PatroniMember("pgha1", "pgha1", "Leader" if leader else "Replica", "stopped", None)
    view = PatroniView("pgha_patroni_cluster", system_id, leader, (member,))
    return ClusterState(nodes=replace(nodes, value=rows), etcd=views.etcd()[1], patroni=Reading(view, None, 1.0))


def build_state(cluster):
    state = SessionState("pgha")
    state.cluster = cluster
    return state


@pytest.mark.parametrize(
    "cluster",
    [
        build_cluster(leader=None, system_id="", managed=True),
        build_cluster(leader=None),
        build_cluster(leader="pgha1"),
        build_cluster(leader=None, postgres="running", writes=True),
    ],
    ids=["data-without-identifier", "identifier-without-key", "key-before-the-node-is-read", "primary-without-key"],
)
def test_first_leader_is_created_without_an_alarm(cluster):
    state = build_state(cluster)
    lesson = shipped_course().lesson_of("failover-kill")
    _, line = fit_bottom_line(state, lesson, lesson.steps[0], 200)
    assert not cannot_write(state)
    assert "bad" not in {cell.tone for cell in line}


@pytest.mark.parametrize(
    "cluster",
    [
        build_cluster(leader=None, patroni="stopped"),
        build_cluster(leader=None, postgres="running", writes=False),
    ],
    ids=["patroni-has-ended", "read-only"],
)
def test_single_server_that_has_failed_is_an_alarm(cluster):
    assert cannot_write(build_state(cluster))


@pytest.mark.parametrize("name", NAMES)
def test_recorded_states_are_not_a_bootstrap(name):
    assert not is_bootstrapping(load_state(name))
