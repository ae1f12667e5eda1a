"""The table of failures."""

from typing import get_args

from pghalab.drill.failures import TRIGGERS
from pghalab.failures import DRILL_FAILURES, FAILURES, Failure, list_undo_commands
from pghalab.play.moves import BRING_BACK, MOVES


def test_drill_keeps_its_released_names():
    assert DRILL_FAILURES == ("switchover", "crash", "power-cut", "freeze", "etcd-loss", "replica-lag")


def test_each_failure_can_be_caused():
    assert set(FAILURES) == set(get_args(Failure))
    assert set(TRIGGERS) == set(DRILL_FAILURES)
    assert {*MOVES, "replica-lag"} - {BRING_BACK} == {name for name, kind in FAILURES.items() if kind.command}


def test_each_lasting_failure_has_a_label_and_is_undone():
    for name, kind in FAILURES.items():
        assert list_undo_commands([name]) == list(kind.undo)
        if name in MOVES:
            assert bool(MOVES[name].state) == bool(kind.undo)
