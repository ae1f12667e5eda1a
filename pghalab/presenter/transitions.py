"""The transitions of a presentation. Each returns a new `Position`, and has no side effect."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Literal

from pghalab.course.models import Step
from pghalab.presenter.pages import runs_at_once
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.position import Page, Phase, Position, Suspension, has_result_page

# Phases


def start(playlist: Playlist, step: Step) -> Position:
    """Begin a presentation at a step. The steps before it count as shown, so that the presenter can go back."""
    playlist = playlist.including(step)
    position = Position(playlist, playlist.locate(step))
    for earlier in filter(playlist.is_page, playlist.steps[: position.index]):
        position = _add_page(position, earlier, "text")
        if earlier.kind.acts and not runs_at_once(earlier):
            position = _add_page(position, earlier, "ready")
        if has_result_page(earlier):
            position = _add_page(position, earlier, "result")
    return position


def enter(position: Position, phase: Phase, problem: str = "") -> Position:
    """Move the current step to a phase."""
    position = replace(position, phase=phase, problem=problem)
    if position.is_in_setup_step:
        return position
    return _add_page(position, position.step, "ready" if phase == "typing" else phase)


def _add_page(position: Position, step: Step, phase: Phase) -> Position:
    pages = position.pages
    last_phase = pages[-1].phase if pages and pages[-1].step is step else None
    has_begun = phase in ("ready", "running", "result", "refused", "failed")
    if has_begun and last_phase == "text" and not position.playlist.has_text_page(step):
        # The next page shows everything that this one did.
        pages = pages[:-1]
    if phase in ("text", "ready", "result") and phase != last_phase:
        pages = (*pages, Page(len(pages), step, phase))
    return replace(position, pages=pages, earlier=position.earlier if position.earlier in pages else None)


def retry(position: Position) -> Position:
    """Return to the text of the current step, which then runs even if it is done."""
    return replace(enter(position, "text"), rerun="on-key")


def end_repair(position: Position, before: Phase, phase: Phase, problem: str) -> Position:
    """Return to a step whose repair began in the phase `before`. `phase` and `problem` are the repair's outcome."""
    acts = position.step.kind.acts
    if problem and before in ("result", "unprepared"):
        return enter(position, before, problem)
    if problem:
        # Retrying a preparation would repeat the failure that the presenter may just have declined.
        return enter(position, "failed" if acts and before in ("running", "failed") else "refused", problem)
    position = open_step(position, position.index, phase)
    if phase != "text" or not acts or before not in ("running", "refused", "failed"):
        return position
    # Without its output, the checks cannot tell whether an interrupted command has had its effect.
    is_unknown = before == "running" and position.step.reads_output
    return replace(position, rerun="on-key" if is_unknown else "at-once")


# Steps


def open_step(position: Position, index: int, phase: Phase = "text") -> Position:
    """Go to the step at an index."""
    is_continued = position.is_continued and index == position.index
    return enter(replace(position, index=index, rerun="no", is_continued=is_continued, recap_page=0), phase)


def prepare(position: Position, index: int) -> Position:
    """Wait until the lab is prepared for the step at an index. The talk then continues there, and does not return."""
    return open_step(replace(position, suspension=None, opening=None), index, "preparing")


def advance(position: Position) -> Position:
    """Go to the next step, to the suspended position if that is due, or to the end."""
    if position.has_ended:
        return enter(position, "ended")
    if is_resumption_due(position):
        return resume(position)
    index = 0 if position.phase == "title" else position.index + 1
    if index == len(position.playlist.steps):
        return enter(position, "recap" if position.has_recap else "ended")
    if position.is_detour:
        return open_step(position, index)
    opening = position.opening
    if opening is None:
        is_prepared = position.phase == "title" or position.playlist.is_consecutive(index)
    elif position.playlist.steps[index] is opening.step:
        is_prepared = opening.state == "ready"
        position = replace(position, opening=None)
    else:
        # The lessons before the opening step need no lab.
        is_prepared = True
    return open_step(position, index) if is_prepared else prepare(position, index)


# Suspensions


def suspend(position: Position, step: Step, reason: Literal["detour", "repeat"]) -> Position:
    """Leave the position for another step. A second detour takes the place of the first."""
    origin = position
    if position.is_detour:
        origin = resume(position)
    elif reason == "repeat" and position.phase in ("typing", "ready"):
        # The repeated step needs the shell.
        origin = enter(position, "text")
    origin = replace(origin, earlier=None)
    playlist = origin.playlist.including(step)
    suspended = replace(origin, playlist=playlist, is_continued=False, suspension=Suspension(origin, reason))
    return open_step(suspended, playlist.locate(step))


def resume(position: Position) -> Position:
    """Return to the suspended position."""
    assert position.suspension is not None
    # The opening describes the lab, which was not suspended.
    return replace(position.suspension.position, opening=position.opening)


def repeat(position: Position) -> Position | None:
    """Return the position at which the step on the screen runs again; None if it cannot run now.

    After an earlier step, the presentation returns to the current one.
    """
    page = position.earlier
    if page is None and position.has_ended:
        return None
    while position.phase != "running" and position.suspension and page in position.suspension.position.pages:
        position = resume(position)
    if position.phase in ("title", "preparing", "running"):
        return None
    step = position.step if page is None else page.step
    position = replace(position, earlier=None)
    if position.is_detour:
        position = open_step(position, position.playlist.locate(step))
    elif step is not position.step or position.has_ended:
        position = suspend(position, step, "repeat")
    return position if position.phase == "unprepared" else retry(position)


def update_active(position: Position, transition: Callable[[Position], Position]) -> Position:
    """Apply a transition to the position whose command is running, even if a detour covers it."""
    if not position.is_detour:
        return transition(position)
    return replace(position, suspension=Suspension(transition(position.active), "detour"))


def is_resumption_due(position: Position) -> bool:
    """Return whether a suspension ends after the current step.

    A detour ends with its lesson, unless that lesson comes later in the talk anyway. The talk then continues there.
    """
    if not position.is_detour:
        return position.suspension is not None
    origin = position.active
    lessons = origin.playlist.lessons
    later = lessons if origin.phase == "title" else lessons[lessons.index(origin.lesson) + 1 :]
    return position.step is position.playlist.list_steps(position.lesson)[-1] and position.lesson not in later


# Earlier pages


def page_back(position: Position) -> Position:
    """Show the previous page, if there is one."""
    pages = _list_earlier_pages(position) if position.earlier is None else position.pages[: position.earlier.number]
    return replace(position, earlier=pages[-1], moved_backward=True) if pages else position


def page_forward(position: Position) -> Position:
    """Show the page after the earlier one; after the last of them, the current step."""
    assert position.earlier is not None
    pages = _list_earlier_pages(position)[position.earlier.number + 1 :]
    return replace(position, earlier=pages[0] if pages else None, moved_backward=False)


def _list_earlier_pages(position: Position) -> tuple[Page, ...]:
    return position.pages if position.current_page is None else position.pages[:-1]
