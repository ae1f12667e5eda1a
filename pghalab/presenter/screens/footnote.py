"""The lines above the projector's bottom line: where to vote, or the progress of a setup step."""

from __future__ import annotations

from textual.content import Content

from pghalab.course.steps import EstimateStep, QuestionStep
from pghalab.presenter.slide import Slide
from pghalab.text import format_count
from pghalab.theme import ACCENT
from pghalab.widgets.text import plain

_FAILURE_LINES = 3
"""The number of last output lines that are shown for a failed setup step."""


def list_footnote_lines(slide: Slide) -> list[Content]:
    """Return the lines of the footnote; none if the page has no footnote."""
    status = slide.status
    position = slide.position
    if status.switches.cluster or status.switches.own_shell or position.earlier is not None:
        return []
    if vote := _describe_vote(slide):
        return [plain(vote, ACCENT)]
    if not slide.waits_for_setup_step:
        return []
    wait = "" if status.wait is None else status.wait.text.removeprefix("◐ ")
    lines = [plain(f"{slide.describe_setup_step()} {wait}", ACCENT)]
    run = slide.session.task_runner.runs.get(position.step.id)
    if position.phase == "failed" and run is not None:
        printed = [text for text in run.buffer.lines if text.strip()]
        lines += [plain(f"  {text}") for text in printed[-_FAILURE_LINES:]]
    return lines


def _describe_vote(slide: Slide) -> str:
    step = slide.position.step
    state = slide.session.state
    if slide.position.phase != "text" or not (state.page_address or state.participants):
        return ""
    if isinstance(step.kind, QuestionStep):
        verb, noun = "Vote", "vote"
        count = sum(slide.status.votes_by_step.get(step.id, ()))
    elif isinstance(step.kind, EstimateStep):
        verb, noun = "Answer", "estimate"
        count = len(slide.status.estimates_by_step.get(step.id, ()))
    else:
        return ""
    if not state.page_address:
        return f"{verb} in your console · {count} of {state.participants} answered"
    console = " in your console or" if state.participants else ""
    return f"{verb}{console} at {state.page_address} · {format_count(count, noun)}"
