"""The instructor's notes beside a step: what to say, the answer to a prediction, and the expected wait."""

from __future__ import annotations

from collections.abc import Iterator

from pghalab.course.estimates import format_value
from pghalab.course.handout.document import Block, Inline
from pghalab.course.handout.example_source import ExampleSource
from pghalab.course.handout.walk import build_right_choice
from pghalab.course.models import Step
from pghalab.course.presenter_notes import LABEL, split_notes
from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.markdown import Tree

MIN_WAIT_SECONDS = 3
"""A step that ends sooner has no wait to plan for."""


def build_notes(source: ExampleSource, step: Step) -> list[Block]:
    """Return the paragraphs of a step's notes; none if there is nothing to note."""
    return [*_list_authors_notes(source, step), *_list_answer(source, step), *_list_wait(source, step)]


def _list_authors_notes(source: ExampleSource, step: Step) -> Iterator[Block]:
    for paragraph in split_notes(step.notes):
        if label := LABEL.match(paragraph):
            yield _build_note(label[1], source.parse_line(paragraph[label.end() :], step))
        else:
            yield from source.parse_prose(paragraph, step)
    if step.correction:
        yield _build_note("Correction", source.parse_line(step.correction, step))


def _list_answer(source: ExampleSource, step: Step) -> Iterator[Block]:
    """Yield the answer to a prediction or an estimate, which the lesson itself gives only at a later step."""
    if isinstance(step.kind, QuestionStep) and step.kind.is_prediction:
        yield _build_note(step.kind.right_label, build_right_choice(source, step, step.kind))
    elif isinstance(step.kind, EstimateStep):
        measured = source.get_estimate(step.id, step.kind).measured
        if measured is not None:
            yield _build_note("Example", [format_value(measured, step.kind.unit)])


def _list_wait(source: ExampleSource, step: Step) -> Iterator[Block]:
    run = source.runs.get(step.id)
    if run is not None and run.ended - run.at >= MIN_WAIT_SECONDS:
        yield _build_note("Wait", [f"{run.ended - run.at:.0f} s in the recording"])
    elif run is None and step.max_wait() >= MIN_WAIT_SECONDS:
        yield _build_note("Wait", [f"not recorded; after the command, at most {step.max_wait():.0f} s"])


def _build_note(label: str, text: Inline) -> Tree:
    return ["p", ["strong", f"{label}:"], " ", *text]
