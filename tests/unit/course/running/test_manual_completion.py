"""A step that was done with other commands needs no output."""

import pytest

from pghalab.course.events import CheckResult
from pghalab.course.running.manual_completion import ManualCompletion
from tests.support.fake_lab.course import write_course

STEP = """id: move
kind: command
node: pgha1
command: move the leader
checks:
  - output: {contains: [moved]}
  - process: {name: patroni, on: [pgha1]}"""
NO_OUTPUT = (CheckResult("output", False, "no output yet", "moved"),)


def effect(ok, *, known=True):
    return (CheckResult("patroni runs", ok, "", "", known=known),)


@pytest.fixture
def step(tmp_path):
    return write_course(tmp_path, STEP).step("move")


def passes(work, step, result):
    return all(one.ok for group in work.accept(step, (NO_OUTPUT, result)) for one in group)


def test_output_is_not_needed_after_another_command_took_effect(step):
    work = ManualCompletion()
    work.open_step("move")
    assert not passes(work, step, effect(False))
    work.command_typed("move")
    assert work.is_possible(step) and passes(work, step, effect(True))


@pytest.mark.parametrize("first", [effect(True), effect(False, known=False)])
def test_command_without_effect_completes_nothing(step, first):
    work = ManualCompletion()
    work.open_step("move")
    assert not passes(work, step, first)
    work.command_typed("move")
    assert not passes(work, step, effect(True))


def test_cluster_that_recovered_before_the_command_proves_nothing(step):
    work = ManualCompletion()
    work.open_step("move")
    assert not passes(work, step, effect(False))
    assert not passes(work, step, effect(True))
    work.command_typed("move")
    assert not passes(work, step, effect(True))


def test_only_the_open_step_counts(step):
    work = ManualCompletion()
    work.open_step("move")
    assert not passes(work, step, effect(False))
    work.command_typed("move")
    work.open_step("other")
    assert not work.is_possible(step) and not passes(work, step, effect(True))
