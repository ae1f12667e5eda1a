"""The talks of the manual: their pages address an audience, and the presenter has something to say during a wait."""

import re
import textwrap

import pytest

from pghalab.course.asides import split_text
from pghalab.course.predictions import list_tested_questions
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.pages import describe_action, has_explanation_page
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
LONE_READER = re.compile(
    r"""
    \bpghalab\b(?!/) | \bthe\ console\b | \btutorial\b   # the program and its source
    | \blessons?\ \d                                    # a lesson that the talk may not have
    | \bpress\b | \byour\ own\ terminal\b | `(?:vi|nano|less)\b | --help\b  # a keyboard
    | \b(?:if\ you|you\ may)\ (?:have\ (?:killed|done|used)|type|wrote|see)\b  # one reader's past or screen
    | \btype\ the\b | \brepeat\ the\ command\b | \b(?:before|when)\ you\ continue\b | \byou\ acted\b
    """,
    re.IGNORECASE | re.VERBOSE,
)
"""Phrases for a learner who works alone. Their paragraph belongs in `asides` or `console_only`."""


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


def list_projected_texts(step):
    """Return the texts of a step that the projector can show."""
    lesson = shipped_course().lesson_of(step.id)
    split = split_text(step)
    texts = [step.title, split.prose, describe_action(step), *(check.goal for check in step.checks)]
    if step is lesson.steps[0]:
        texts += [lesson.intro, lesson.remember]
    if step.kind.acts:
        texts.append(split.after)
    if isinstance(step.kind, QuestionStep):
        texts += [step.kind.text, *step.kind.choices, step.kind.explain[step.kind.right]]
    if isinstance(step.kind, EstimateStep):
        texts += [step.kind.text, step.kind.explain]
    return [" ".join(text.split()) for text in texts]


def test_manual_has_three_talks():
    assert len(TALKS) == 3


@pytest.mark.parametrize("talk", TALKS)
def test_questions_exercises_and_long_waits_have_a_prompt(talk):
    assert [step.id for step in list_steps(talk) if needs_prompt(step) and not wrap_prompt(step)] == []


@pytest.mark.parametrize("talk", TALKS)
def test_prompts_are_short(talk):
    assert [step.id for step in list_steps(talk) if len(wrap_prompt(step)) > MAX_PROMPT_LINES] == []


@pytest.mark.parametrize("talk", TALKS)
def test_projector_has_no_phrase_for_a_lone_reader(talk):
    texts = [(step.id, text) for step in list_steps(talk) for text in list_projected_texts(step)]
    assert [(step, phrase) for step, text in texts for phrase in LONE_READER.findall(text)] == []


@pytest.mark.parametrize("talk", TALKS)
def test_page_with_an_explained_answer_has_no_second_explanation(talk):
    course = shipped_course()
    experiments = [step for step in list_steps(talk) if list_tested_questions(course, step)]
    on_one_page = [step for step in experiments if not has_explanation_page(course, step, with_correction=False)]
    assert on_one_page and [step.id for step in on_one_page if split_text(step).after] == []


@pytest.mark.parametrize("talk", TALKS)
def test_manual_gives_the_planned_minutes(talk):
    minutes = round(create_playlist(shipped_course(), talk.split()).planned_seconds_from(0) / 60)
    assert re.search(rf"`pghalab demo {talk} --minutes \d+` \| {minutes} minutes", MANUAL)
