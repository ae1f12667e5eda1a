"""The presenter has something to say wherever the audience thinks or waits."""

import re
import textwrap

import pytest

from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.playlist import create_playlist
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.paths import ROOT

MANUAL = (ROOT / "docs" / "presenting.md").read_text(encoding="utf-8")
TALKS = re.findall(r"^\|.*`pghalab demo ([\d -]+) --minutes \d+`", MANUAL, re.MULTILINE)
"""The lessons of each talk in the manual's table."""
LABELS = ("Say: ", "Point at: ")
"""A paragraph with `Asked:` is not a prompt, because it needs a question from the audience."""
LONG_WAIT_SECONDS = 10
NOTES_COLUMNS = 78
"""The width of the notes in a terminal with 80 columns."""
MAX_PROMPT_LINES = 2


def list_steps(talk):
    return create_playlist(shipped_course(), talk.split()).steps


def needs_prompt(step):
    """Return whether a step is a question or an exercise, or took long in the recording, including its checks."""
    if isinstance(step.kind, QuestionStep | EstimateStep) or step.kind.exercise:
        return True
    run = shipped_recording().steps.get(step.id)
    return run is not None and run.ended - run.at >= LONG_WAIT_SECONDS


def wrap_prompt(step):
    """Return the lines of a step's prompt in the notes."""
    paragraphs = [paragraph for paragraph in step.notes.split("\n\n") if paragraph.startswith(LABELS)]
    return [line for paragraph in paragraphs for line in textwrap.wrap(paragraph, NOTES_COLUMNS)]


def test_manual_has_three_talks():
    assert len(TALKS) == 3


@pytest.mark.parametrize("talk", TALKS)
def test_questions_exercises_and_long_waits_have_a_prompt(talk):
    assert [step.id for step in list_steps(talk) if needs_prompt(step) and not wrap_prompt(step)] == []


@pytest.mark.parametrize("talk", TALKS)
def test_prompts_are_short(talk):
    assert [step.id for step in list_steps(talk) if len(wrap_prompt(step)) > MAX_PROMPT_LINES] == []
