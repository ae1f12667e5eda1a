"""When an experiment has a result, and its words."""

from dataclasses import replace

import pytest

from pghalab.cluster.models import Reading, WriterStatus
from pghalab.cluster.tables import format_cell, measure_line
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.play.experiment import Experiment
from pghalab.play.history import ExperimentHistory, find_answered_question
from pghalab.play.moves import LESSON_TITLES, MOVES, find_obstacle
from pghalab.play.observation import Observation, observe
from pghalab.play.questions import QUESTIONS
from pghalab.play.results import describe_cost, describe_leader
from pghalab.play.settings import Settings
from pghalab.play.shop import WriteGap, WriterMeasurement
from pghalab.screens.play.result import draw_bar, draw_result
from tests.support.cluster.map_states import load_state

HEALTHY = Observation("a", ("a",), is_taking_orders=True)
EXPIRING = Observation("a", (), is_taking_orders=False, is_key_expiring=True)
VACANT = Observation("", (), is_taking_orders=False)
REPLACED = Observation("b", ("b",), is_taking_orders=True)


def run(move, *changes, **settings):
    experiment = Experiment(0, Settings(**settings), {"a": "leader"}, HEALTHY)
    experiment.add_move(move, "a", 0)
    for at, observation in changes:
        experiment.update(observation, at, is_healthy=observation == HEALTHY)
    return experiment


def describe(experiment, lost, *gaps):
    result = experiment.build_result(WriterMeasurement(gaps, lost, 1, 60))
    return f"{describe_leader(result)} {describe_cost(result)}"


@pytest.mark.parametrize(
    ("experiment", "seconds"),
    [
        pytest.param(run("cut-etcd", (1, HEALTHY)), 40, id="looks healthy until the key could have expired"),
        pytest.param(run("cut-etcd", (1, HEALTHY), ttl=20), 30, id="short ttl"),
        pytest.param(run("crash", (3, EXPIRING), (25, VACANT), (27, REPLACED)), 33, id="failover"),
        pytest.param(run("crash", (3, EXPIRING), (29, VACANT)), 49, id="no successor"),
        pytest.param(run("kill-postgres", (1, HEALTHY), (3, EXPIRING), (9, HEALTHY)), 15, id="restart"),
    ],
)
def test_experiment_settles(experiment, seconds):
    assert experiment.find_timer(seconds - 0.1)
    assert experiment.find_timer(seconds) is None


def test_experiment_waits_for_a_key_that_is_expiring():
    assert run("crash", (3, EXPIRING)).find_timer(500)


def test_later_change_withdraws_the_result():
    experiment = run("crash", (29, VACANT))
    experiment.result = experiment.build_result(WriterMeasurement((), None, 1, 50))
    experiment.update(REPLACED, 55, is_healthy=False)
    assert experiment.result is None


def test_second_failure_waits_for_its_own_successor():
    experiment = run("crash", (27, REPLACED))
    experiment.add_move("cut-etcd", "b", 40)
    assert experiment.find_timer(79)


def test_bar_splits_the_outage_at_the_changes_of_the_key():
    experiment = run("crash", (3, EXPIRING), (25.4, VACANT), (26.8, REPLACED))
    result = experiment.build_result(WriterMeasurement((WriteGap(0, 28.1, "b"),), 0, 1, 60))
    assert result.phases == pytest.approx({"waiting for the key": 25.4, "no leader": 1.4, "takeover": 1.3})
    bar = "".join(map(format_cell, *draw_bar(result.phases, 78)))
    assert len(bar) <= 78
    assert sum(int(word) for word in bar.split() if word.isdecimal()) == 28


def test_labels_without_room_stand_below_the_bar():
    phases = {"waiting for pgif1": 6, "waiting for the key": 30, "no leader": 2, "takeover": 2}
    lines = draw_bar(phases, 78)
    assert max(map(measure_line, lines)) <= 78
    assert "waiting for the key 30 s" in "".join(map(format_cell, lines[1]))


def test_wait_for_a_replica_is_not_a_wait_for_the_key():
    experiment = run("cut-replicas", synchronous=True)
    experiment.begin_move("a", 35)
    experiment.update(EXPIRING, 36, is_healthy=False)
    experiment.add_move("power-cut", "a", 37)
    experiment.update(REPLACED, 65, is_healthy=False)
    result = experiment.build_result(WriterMeasurement((WriteGap(0, 67, "b"),), 0, 1, 80))
    assert result.phases == {"waiting for a": 35, "waiting for the key": 30, "takeover": 2}


def test_switchover_needs_a_leader_that_answers():
    assert find_obstacle("switchover", "pgha2", load_state("healthy"), []) == ""
    assert find_obstacle("switchover", "pgha2", load_state("crash"), []) == "the leader does not answer"


def test_no_outage_no_successor_and_two_writers_are_results():
    assert describe(run("cut-etcd"), 0) == "No failover. The shop had no outage, and lost no orders."
    assert describe(run("crash", (29, VACANT)), None, WriteGap(0, 60, "")) == (
        "No server took over. The shop is still down after 60 s, and its loss is not known yet."
    )
    split = replace(REPLACED, writable=("a", "b"))
    assert run("kill-patroni", (29, split)).survivor == "b"
    assert describe(run("kill-patroni", (29, split)), 170) == (
        "Split brain: a and b accept writes. The shop had no outage, but the leader lacks 170 orders so far."
    )


def test_orders_on_a_replaced_primary_do_not_count_as_safe():
    orphan = Observation("", ("a",), is_taking_orders=True)
    assert run("cut-etcd", (29, orphan), failsafe=True).survivor == "a"
    assert "without the leader key" in describe(run("kill-patroni", (29, orphan)), 0)
    experiment = run("kill-patroni", (29, REPLACED), (70, orphan))
    assert experiment.survivor == ""
    assert describe(experiment, None).startswith("a accepts writes without the leader key.")


def test_settings_decide_which_question_is_answered():
    assert "failsafe" in find_answered_question(run("cut-etcd", failsafe=True)).text
    assert find_answered_question(run("kill-patroni", synchronous=True)) is None


def test_deeper_lessons_have_the_titles_of_the_course():
    assert {entry.lesson for entry in (*MOVES.values(), *QUESTIONS) if entry.lesson} == set(LESSON_TITLES)
    for number, title in LESSON_TITLES.items():
        (path,) = LESSONS_FOLDER.glob(f"{number}-*.md")
        assert f"\ntitle: {title}\n" in path.read_text().replace('"', "")


def draw(experiment, *gaps):
    result = experiment.build_result(WriterMeasurement(gaps, 0, 1, 200))
    return "".join(
        format_cell(cell) for line in draw_result(experiment, result, ExperimentHistory(), 500) for cell in line
    )


@pytest.mark.parametrize("move", ["stop-etcd", "power-cut"])
def test_lost_quorum_leads_to_the_lesson_about_etcd(move):
    assert "Lesson 20, “Three ways to lose etcd”" in draw(run(move, (5, replace(VACANT, leader=None))))


@pytest.mark.parametrize(("term", "reason"), [(2, "last renewal"), (3, "etcd elected")])
def test_wait_that_exceeds_the_ttl_has_a_reason(term, reason):
    changes = [(1, replace(HEALTHY, etcd_term=2)), (4, replace(EXPIRING, etcd_term=term))]
    assert reason in draw(run("power-cut", *changes, (35, REPLACED)), WriteGap(0, 37, "b"))
    assert reason not in draw(run("power-cut", *changes, (28, REPLACED)), WriteGap(0, 30, "b"))


def test_finished_outage_is_kept_apart_and_lost_protection_is_stated():
    experiment = run("power-cut", (43, REPLACED), synchronous=True)
    experiment.begin_move("c", 100)
    experiment.add_move("power-cut", "c", 102)
    experiment.update(replace(REPLACED, protection="none"), 138, is_healthy=False)
    assert draw(experiment, WriteGap(0, 45, "b"), WriteGap(101, 138, "b")).startswith(
        "No further failover. The shop was down for 37 s, and lost no orders. "
        "Before the last failure, it was down for 45 s. No replica is streaming, so new orders have only one copy."
    )


def test_successor_with_a_failure_of_its_own_gets_the_full_time():
    experiment = run("crash", (27, VACANT))
    experiment.add_move("cut-etcd", "b", 28)
    experiment.update(REPLACED, 29, is_healthy=False)
    assert experiment.find_timer(67)


@pytest.mark.parametrize(
    ("state", "settings", "subject"),
    [
        (replace(HEALTHY, leader=None, primaries=("a",), managed=("a", "b")), {"failsafe": True}, "a to step down"),
        (VACANT, {"failsafe": True}, "failsafe call"),
        (replace(HEALTHY, is_taking_orders=False, primaries=("a",)), {"synchronous": True}, "drop a silent replica"),
        (replace(HEALTHY, protection="unknown"), {}, "drop a silent replica"),
        (replace(VACANT, candidates=("b", "c")), {}, "b or c to take the free key"),
        (replace(VACANT, leader="b", managed=("b",)), {}, "b to accept writes"),
        (replace(VACANT, restarting=("a",)), {}, "PostgreSQL to start on a"),
        (replace(REPLACED, primaries=("a", "b"), managed=("a", "b")), {}, "a to step down"),
        (replace(REPLACED, protection="none", managed=("b", "c")), {}, "c to follow b"),
    ],
)
def test_undecided_cluster_names_its_timer(state, settings, subject):
    experiment = run("cut-etcd", (1, replace(HEALTHY, primaries=("a",))), (20, state), **settings)
    assert subject in experiment.find_timer(65).subject
    assert experiment.find_timer(130) is None


def test_replicas_that_see_each_other_ahead_have_not_decided():
    racing = replace(HEALTHY, leader="", candidates=("b", "c"), replicas=("b", "c"))
    assert run("kill-patroni", (29, racing)).find_timer(100)


@pytest.mark.parametrize(
    ("name", "protection"),
    [("healthy", "asynchronous"), ("synchronous", "synchronous"), ("cut-off", "none"), ("split-brain", None)],
)
def test_protection_is_observed(name, protection):
    shop = WriterStatus("writer", True, 0.0, 20)
    assert observe(replace(load_state(name), writes=Reading((shop,), None, 0.0))).protection == protection


def test_old_primary_that_blocks_the_shop_is_a_split_brain():
    state = replace(REPLACED, is_taking_orders=False, primaries=("a", "b"), replicas=("c",))
    experiment = run("kill-patroni", (21, state), synchronous=True)
    assert experiment.find_timer(50) is None
    text = draw(experiment, WriteGap(23, 50, ""))
    assert text.startswith("Split brain: b leads, but orders sent to a hang. The shop is still down")
    assert "two primaries 27 s" in text
