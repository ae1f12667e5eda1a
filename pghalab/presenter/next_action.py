"""Describe what the presenter's Continue key will do next, for the presenter's notes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Step
from pghalab.course.steps import QuestionStep, WaitStep
from pghalab.presenter.answers import describe_withheld_answer
from pghalab.presenter.pages import is_report_only_setup_step, is_typed
from pghalab.presenter.playlist import can_skip_run

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation


def describe_next_action(presentation: Presentation) -> str:
    """Return what the Continue key does in the presentation's current state, such as `run the command`."""
    step = presentation.step
    if presentation.confirmations.current is not None:
        return "answer no"
    if presentation.black or presentation.cluster:
        return "show the step again"
    if presentation.own_shell:
        return "nothing until you leave the shell"
    if presentation.history.back is not None:
        return "next page"
    match presentation.phase:
        case "title":
            return "begin the presentation"
        case "say" if presentation.detour is not None and step.kind.acts:
            return "prepare the lab for this lesson, and begin the step"
        case "say" | "typing" | "ready" if presentation.player.preparing and not presentation.player.is_typing:
            return "nothing until the step is ready"
        case "say" if presentation.is_in_setup_step:
            return "run the setup for the page on the screen"
        case "say" if describe_withheld_answer(presentation, step):
            return "close the vote; the answer waits for the experiment"
        case "say":
            if not step.kind.acts:
                return "reveal the answer" if isinstance(step.kind, QuestionStep) else _describe_next_step(presentation)
            status = presentation.session.state.statuses[step.id]
            if can_skip_run(step, status):
                return "show that the step is already done"
            return _describe_beginning(step)
        case "typing":
            return "type the rest at once"
        case "ready":
            return "run the command"
        case "running" if presentation.is_in_setup_step:
            return "nothing until the setup ends"
        case "running":
            return "nothing until the command ends"
        case "seen":
            return _describe_next_step(presentation)
        case "stopped" if presentation.is_preparing:
            return "show the step, although the lab is not ready"
        case "stopped":
            return f"{_describe_next_step(presentation)}, although this one failed"
        case "moving":
            return "nothing until the lab is ready"
        case "recap":
            return "next page" if presentation.recap_index + 1 < len(presentation.recap) else "end the presentation"
        case "over":
            return "nothing: the presentation is over"


def _describe_beginning(step: Step) -> str:
    if step.kind.exercise:
        return "show the solution"
    if is_typed(step):
        return "type the command"
    if isinstance(step.kind, WaitStep):
        return "wait"
    return "show the result" if is_report_only_setup_step(step) else "prepare the step"


def _describe_next_step(presentation: Presentation) -> str:
    if presentation.playlist.find_page(presentation.index + 1):
        return "next step"
    return "show the rules to remember" if presentation.recap else "end the presentation"
