"""Examples for the invariants of `TalkModel`, which random talks reach only by chance."""

import re
from typing import get_args

import pytest

from pghalab.presenter import position
from pghalab.presenter.lab_preparation import UNKNOWN_RESULT
from tests.support.fake_lab.stage_course import TALK
from tests.support.session.stage import Stage

MAX_KEYS = 20


@pytest.fixture
def open_stage():
    stages = []

    def open_at(step, **options):
        stage = Stage(**(options or {"titled": True}))
        stages.append(stage)
        stage.start(step)
        stage.wait(5)
        return stage

    yield open_at
    for stage in stages:
        stage.close()


def continue_to(stage, step, phase):
    for _ in range(MAX_KEYS):
        if stage.place == (step, phase):
            return
        if stage.has_running_command:
            stage.end_commands()
        else:
            stage.press("next")
    raise AssertionError(stage.notes)


def find_question(stage, step):
    return next(entry.question for entry in stage.read_page() if entry.step == step)


def test_table_has_a_row_for_each_phase():
    assert tuple(re.findall(r"^\| ([a-z]+) ", position.__doc__, re.MULTILINE)) == get_args(position.Phase)


@pytest.mark.parametrize(("ends_meanwhile", "phase"), [(False, "running"), (True, "result")])
def test_command_keeps_running_during_a_detour(open_stage, ends_meanwhile, phase):
    stage = open_stage("switchover")
    continue_to(stage, "switchover", "running")
    stage.jump("intro")
    if ends_meanwhile:
        stage.end_commands()
    stage.escape()
    assert stage.place == ("switchover", phase)
    continue_to(stage, "predict", "text")
    assert stage.entered.count("report switchover") == 1


def test_vote_stays_open_during_a_detour(open_stage):
    stage = open_stage("predict")
    stage.vote(1)
    stage.jump("intro")
    assert stage.vote(0) == "predict"
    stage.escape()
    assert stage.notes.question.votes == (1, 1)


def test_vote_of_a_detour_has_its_own_votes_and_reveals_no_answer(open_stage):
    stage = open_stage("predict")
    stage.vote(1)
    stage.jump("extra")
    assert stage.vote(0) == "guess"
    assert find_question(stage, "predict").right is None
    stage.escape()
    stage.vote(1)
    assert stage.notes.question.votes == (0, 2)
    assert find_question(stage, "guess").right is None


def test_restart_drops_a_lesson_that_was_not_planned(open_stage):
    stage = open_stage("review")
    stage.jump("extra")
    stage.press("restart")
    assert stage.lessons == TALK


@pytest.mark.parametrize(("keys", "is_restarted"), [(["skip", "back", "back"], True), (["back", "next"], False)])
def test_keys_answer_a_confirmation_and_do_nothing_else(open_stage, keys, is_restarted):
    stage = open_stage("predict")
    continue_to(stage, "measure", "ready")
    stage.jump("switch")
    stage.press("next")
    assert stage.notes.confirmation is not None
    for key in keys:
        stage.press(key)
    stage.wait(10)
    assert stage.notes.confirmation is None
    assert stage.place == (("mark", "ready") if is_restarted else ("switchover", "text"))


def test_detour_of_an_automatic_talk_changes_nothing(open_stage):
    stage = open_stage("predict", auto=True)
    stage.press("pause")
    before = stage.changes
    stage.jump("switch")
    stage.wait(40)
    assert stage.is_detour
    assert stage.changes == before


def test_resumed_talk_does_not_repeat_a_command_with_an_unknown_result(open_stage):
    stage = open_stage("switchover")
    continue_to(stage, "switchover", "running")
    stage.quit()
    stage.start()
    assert stage.place == ("switchover", "failed")
    assert stage.talk.position.problem == UNKNOWN_RESULT
    continue_to(stage, "predict", "text")
    assert stage.entered.count("report switchover") == 1
