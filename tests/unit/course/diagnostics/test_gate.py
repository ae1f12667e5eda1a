"""A detector runs only where the failure that it would explain is observed."""

import re
from contextlib import aclosing

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics import MISTAKES, diagnose, persistence
from pghalab.course.diagnostics.base import Failure
from pghalab.course.diagnostics.gate import find_failing_nodes
from pghalab.course.running.intended_changes import OUTAGES
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.paths import PATRONI_YAML, SWAP_STATE
from tests.support.cluster.healthy import HEALTHY_ETCD, HEALTHY_NODES, HEALTHY_PATRONI
from tests.support.cluster.map_states import load_state
from tests.support.cluster.recorded_states import Moment
from tests.support.fake_lab.files import put_file, put_logs
from tests.support.fake_lab.node import format_log_line
from tests.support.fake_lab.sources import cluster_of_three, stop_server
from tests.support.live.mistakes import HARMFUL

ANY = ~Failure.NONE


@pytest.fixture(autouse=True)
def healthy(lab, sources):
    cluster_of_three(lab, sources)
    sources.cluster = Moment(HEALTHY_NODES, HEALTHY_ETCD, HEALTHY_PATRONI)


@pytest.fixture
def list_failing(lab, sources):
    async def list_failing(needs, *goal_nodes):
        async with aclosing(ClusterProbe(lab, sources)) as probe:
            nodes = await find_failing_nodes(probe, needs, [lab.nodes[name] for name in goal_nodes])
        return [node.name for node in nodes]

    return list_failing


async def test_nothing_fails_in_a_healthy_cluster(list_failing):
    assert await list_failing(ANY) == []


async def test_service_fails_only_on_its_node(lab, sources, list_failing):
    stop_server(lab.nodes["pgha2"], sources)
    del lab.nodes["pgha5"].processes["etcd"]
    assert await list_failing(Failure.PATRONI) == ["pgha2"]
    assert await list_failing(Failure.ETCD) == ["pgha5"]


async def test_service_that_was_never_started_is_not_due(lab, list_failing):
    lab.nodes["pgha3"].processes.clear()
    lab.nodes["pgha3"].traces = ()
    assert await list_failing(ANY) == []


async def test_unreachable_node_is_not_a_failing_service(lab, list_failing):
    lab.nodes["pgha3"].link = "down"
    assert await list_failing(ANY) == []


async def test_goal_fails_on_the_nodes_of_its_step(list_failing):
    assert await list_failing(Failure.GOAL, "pgha2") == ["pgha2"]
    assert await list_failing(Failure.PATRONI, "pgha2") == []


@pytest.mark.parametrize(
    ("state", "question", "fails"),
    [
        ("split-brain", Failure.WRITES, True),
        ("split-brain", Failure.ETCD_CLUSTER, False),
        ("no-majority", Failure.ETCD_CLUSTER, True),
        ("no-lab", Failure.HEALTH, False),
    ],
)
async def test_health_question_fails_for_all_nodes(lab, sources, list_failing, state, question, fails):
    sources.cluster = load_state(state)
    assert await list_failing(question) == (list(lab.nodes) if fails else [])


async def test_diagnosis_ends_with_its_failure(lab, sources, doctor):
    put_file(lab.nodes["pgha2"], PATRONI_YAML, "scope: other")
    assert (await doctor()).diagnoses == ()
    sources.silent.add("pgha2")
    assert [diagnosis.name for diagnosis in (await doctor()).diagnoses] == ["patroni-yaml-cluster"]


async def test_failing_patroni_shows_its_repeated_line_at_any_level(lab, sources, doctor):
    node = lab.nodes["pgha2"]
    put_logs(node, "patroni", (0, format_log_line("waiting for leader to bootstrap") * 2))
    assert (await doctor()).diagnoses == ()
    stop_server(node, sources)
    (diagnosis,) = (await doctor()).diagnoses
    assert diagnosis.problem == "Patroni on pgha2 keeps logging: waiting for leader to bootstrap"
    node.answers["df -k"] = "Avail Mounted on\n0 /pgdata\n"
    (cause,) = (await doctor()).diagnoses
    assert (cause.name, cause.evidence) == ("disk-full", (diagnosis.problem,))


@pytest.mark.parametrize("name", [name for name, mistake in MISTAKES.items() if not mistake.needs])
def test_fix_of_a_notice_is_harmless(name):
    """The live tests check the fixes that depend on the symptom."""
    assert not re.search(HARMFUL, MISTAKES[name].fix)


def test_listed_names_are_mistakes():
    listed = {*OUTAGES, *persistence._TRANSIENT, *persistence._PERMANENT_IN_ETCD, *persistence._PERMANENT_IN_PATRONI}
    assert listed - set(MISTAKES) == {persistence.CHECK_FAILS}


async def test_unknown_name_is_skipped(lab, sources):
    del lab.nodes["pgha2"].processes["patroni"]
    async with aclosing(ClusterProbe(lab, sources)) as probe:
        (diagnosis,) = await diagnose(["nobody-writes", "patroni-ended"], probe, (), LabNames())
    assert diagnosis.name == "patroni-ended"


async def test_own_cluster_gets_no_advice_to_run_a_script(lab, doctor):
    assert all(mistake.assumes_tutorial for mistake in MISTAKES.values() if "Setup.sh" in mistake.fix)
    node = lab.nodes["pgha5"]
    del node.processes["etcd"]
    node.answers["p=/pgha/config/etcd."] = ""
    assert "etcd-yaml-missing" in [diagnosis.name for diagnosis in (await doctor()).diagnoses]
    node.traces += (SWAP_STATE,)
    assert "etcd-yaml-missing" not in [diagnosis.name for diagnosis in (await doctor()).diagnoses]
