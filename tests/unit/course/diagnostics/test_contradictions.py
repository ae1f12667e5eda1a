"""An observation outranks a diagnosis."""

from contextlib import aclosing

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics import MISTAKES
from pghalab.course.diagnostics.base import Detection, Symptom, detect_mistake
from pghalab.course.diagnostics.contradictions import withdraw_contradicted
from pghalab.image.node_programs.paths import SWAP_STATE
from tests.support.cluster.healthy import HEALTHY_ETCD, HEALTHY_NODES, HEALTHY_PATRONI
from tests.support.cluster.map_states import load_state
from tests.support.cluster.recorded_states import Moment
from tests.support.fake_lab.sources import cluster_of_three

LOADED_FILE = "100 50.0 1000.0 951.0 900.0\n"
CHANGED_FILE = "100 50.0 1000.0 951.0 990.0\n"


@pytest.fixture(autouse=True)
def healthy(lab, sources):
    cluster_of_three(lab, sources)
    sources.cluster = Moment(HEALTHY_NODES, HEALTHY_ETCD, HEALTHY_PATRONI)
    for node in lab.nodes.values():
        node.answers["pid=$(pgrep -o -x"] = LOADED_FILE


async def list_blamed(lab, sources, name, *nodes):
    """Return the nodes on which a mistake is still reported."""
    detection = Detection(name, MISTAKES[name], Symptom(nodes))
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        remaining = await withdraw_contradicted([detection], probe, MISTAKES)
    return [node for detection in remaining for node in detection.nodes]


@pytest.mark.parametrize("name", ["patroni-took-over", "roles-missing", "patroni-yaml-other", "etcd-yaml-other"])
async def test_failure_is_not_claimed_for_a_healthy_cluster(lab, sources, name):
    assert await list_blamed(lab, sources, name, "pgha1") == []


async def test_mistake_stays_on_the_node_that_does_not_work(lab, sources):
    sources.silent.add("pgha3")
    assert await list_blamed(lab, sources, "patroni-yaml-other", "pgha2", "pgha3") == ["pgha3"]


@pytest.mark.parametrize("state", ["split-brain", "no-majority", "no-lab"])
async def test_only_a_healthy_cluster_contradicts(lab, sources, state):
    sources.cluster = load_state(state)
    assert await list_blamed(lab, sources, "patroni-took-over", "pgha1") == ["pgha1"]


async def test_file_that_was_not_loaded_is_not_proven(lab, sources):
    lab.nodes["pgha2"].answers["pid=$(pgrep -o -x"] = CHANGED_FILE
    assert await list_blamed(lab, sources, "patroni-yaml-other", "pgha1", "pgha2") == ["pgha2"]


@pytest.mark.parametrize("name", ["hba-error", "patroni-yaml-broken", "watchdog-missing"])
async def test_latent_mistake_is_reported_on_a_healthy_cluster(lab, sources, name):
    assert await list_blamed(lab, sources, name, "pgha1") == ["pgha1"]


def test_only_a_missing_file_is_written_by_a_script():
    overwriting = {
        name for name, mistake in MISTAKES.items() if "Setup.sh -y" in mistake.fix or ": /patroniS" in mistake.fix
    }
    assert overwriting == {"etcd-plain-only", "etcd-yaml-missing", "patroni-yaml-missing"}


def test_own_cluster_gets_no_advice_to_run_a_script():
    assert all(mistake.assumes_tutorial for mistake in MISTAKES.values() if "Setup.sh" in mistake.fix)


async def test_difference_from_the_tutorial_is_no_mistake_on_an_own_cluster(lab, sources):
    async def detect():
        async with aclosing(ClusterProbe(lab, sources)) as probe:
            return await detect_mistake("vars-missing", MISTAKES["vars-missing"], probe, [node])

    node = lab.nodes["pgha2"]
    node.answers["p=/pgha/config/patroniVars\n"] = ""
    assert await detect()
    node.answers["ls -d"] = f"{SWAP_STATE}\n"
    assert not await detect()
