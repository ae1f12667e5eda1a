"""When an experiment has a result, and its words."""

from dataclasses import replace

import pytest

from pghalab.cluster.tables import format_cell, measure_line
from pghalab.course.reading.selection import LESSONS_FOLDER
from pghalab.play.experiment import Experiment
from pghalab.play.moves import MOVES, find_obstacle
from pghalab.play.notebook import find_answered_question
from pghalab.play.observation import Observation
from pghalab.play.results import describe_cost, describe_leader
from pghalab.play.settings import Settings
from pghalab.play.shop import Gap, Measurement
from pghalab.screens.play.result import draw_bar
from tests.map_states import load_state

HEALTHY = Observation("a", ("a",), is_selling=True)
EXPIRING = Observation("a", (), is_selling=False, is_key_expiring=True)
VACANT = Observation("", (), is_selling=False)
REPLACED = Observation("b", ("b",), is_selling=True)


def run(move, *changes, **settings):
    experiment = Experiment(0, Settings(**settings), {"a": "leader"}, HEALTHY)
    experiment.add_move(move, "a", 0)
    for at, observation in changes:
        experiment.update(observation, at, is_healthy=observation == HEALTHY)
    return experiment


def describe(experiment, lost, *gaps):
    result = experiment.build_result(Measurement(gaps, lost, 1, 60))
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
    assert not experiment.has_settled(seconds - 0.1)
    assert experiment.has_settled(seconds)


def test_experiment_waits_for_a_key_that_is_expiring():
    assert not run("crash", (3, EXPIRING)).has_settled(500)


def test_later_change_withdraws_the_result():
    experiment = run("crash", (29, VACANT))
    experiment.result = experiment.build_result(Measurement((), None, 1, 50))
    experiment.update(REPLACED, 55, is_healthy=False)
    assert experiment.result is None


def test_second_failure_waits_for_its_own_successor():
    experiment = run("crash", (27, REPLACED))
    experiment.add_move("cut-etcd", "b", 40)
    assert not experiment.has_settled(79)


def test_bar_splits_the_outage_at_the_changes_of_the_key():
    experiment = run("crash", (3, EXPIRING), (25.4, VACANT), (26.8, REPLACED))
    result = experiment.build_result(Measurement((Gap(0, 28.1, "b"),), 0, 1, 60))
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
    result = experiment.build_result(Measurement((Gap(0, 67, "b"),), 0, 1, 80))
    assert result.phases == {"waiting for a": 35, "waiting for the key": 30, "takeover": 2}


def test_switchover_needs_a_leader_that_answers():
    assert find_obstacle("switchover", "pgha2", load_state("healthy"), []) == ""
    assert find_obstacle("switchover", "pgha2", load_state("crash"), []) == "the leader does not answer"


def test_no_outage_no_successor_and_two_writers_are_results():
    assert describe(run("cut-etcd"), 0) == "No failover. The shop had no outage, and lost no orders."
    assert describe(run("crash", (29, VACANT)), None, Gap(0, 60, "")) == (
        "No server took over. The shop is still down after 60 s, and its loss is not known yet."
    )
    split = replace(REPLACED, writable=("a", "b"))
    assert run("kill-patroni", (29, split)).survivor == "b"
    assert describe(run("kill-patroni", (29, split)), 170) == (
        "Split brain: a and b accept writes. The shop had no outage, but the leader lacks 170 orders so far."
    )


def test_orders_on_a_replaced_primary_do_not_count_as_safe():
    orphan = Observation("", ("a",), is_selling=True)
    assert run("cut-etcd", (29, orphan), failsafe=True).survivor == "a"
    assert "without the leader key" in describe(run("kill-patroni", (29, orphan)), 0)
    experiment = run("kill-patroni", (29, REPLACED), (70, orphan))
    assert experiment.survivor == ""
    assert describe(experiment, None).startswith("a accepts writes without the leader key.")


def test_settings_decide_which_question_is_answered():
    assert "failsafe" in find_answered_question(run("cut-etcd", failsafe=True)).text
    assert find_answered_question(run("kill-patroni", synchronous=True)) is None


def test_deeper_lessons_exist():
    for texts in MOVES.values():
        assert list(LESSONS_FOLDER.glob(f"{texts.lesson}-*.md"))
