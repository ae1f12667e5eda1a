"""Describe what the presenter's Continue key will do next, for the presenter's notes."""

from __future__ import annotations

from pghalab.course.steps import QuestionStep, WaitStep
from pghalab.presenter import transitions
from pghalab.presenter.answers import describe_withheld_answer, has_result_to_show
from pghalab.presenter.pages import is_report_only_setup_step, is_typed
from pghalab.presenter.playlist import can_skip_run
from pghalab.presenter.position import Position
from pghalab.presenter.slide import Slide


def describe_next_action(slide: Slide) -> str:
    """Return what the Continue key does now, such as `run the command`."""
    position = slide.position
    switches = slide.status.switches
    if slide.status.confirmation is not None:
        return "answer no"
    if switches.black or switches.cluster:
        return "show the step again"
    if switches.own_shell:
        return "nothing until you leave the shell"
    if position.earlier is not None:
        return "next page"
    match position.phase:
        case "title":
            return "begin the presentation"
        case "preparing":
            return "nothing until the lab is ready"
        case "text" | "typing" | "ready" if slide.is_busy:
            return "nothing until the step is ready"
        case "text":
            return _describe_beginning(slide)
        case "typing":
            return "type the rest at once"
        case "ready":
            return "run the command"
        case "running":
            return "nothing until the setup ends" if position.is_in_setup_step else "nothing until the command ends"
        case "result":
            return _describe_advance(position)
        case "unprepared":
            return "show the step, although the lab is not ready"
        case "refused" | "failed":
            return f"{_describe_advance(position)}, although this one failed"
        case "recap":
            return "next page" if position.recap_page + 1 < len(slide.recap) else "end the presentation"
        case "ended":
            return "nothing: the presentation is over"


def _describe_beginning(slide: Slide) -> str:
    position = slide.position
    step = position.step
    if not has_result_to_show(position, step, slide.status.votes_by_step):
        return "next step; the answer waits for the experiment"
    if describe_withheld_answer(position, step):
        return "close the vote; the answer waits for the experiment"
    if not step.kind.acts:
        return "reveal the answer" if isinstance(step.kind, QuestionStep) else _describe_advance(position)
    if position.is_detour:
        return "prepare the lab for this lesson, and begin the step"
    if position.is_in_setup_step:
        return "run the setup for the page on the screen"
    if step.kind.exercise:
        return "show the solution"
    if position.rerun == "no" and can_skip_run(step, slide.session.state.statuses[step.id]):
        return "show that the step is already done"
    if is_typed(step):
        return "type the command"
    if isinstance(step.kind, WaitStep):
        return "wait"
    return "show the result" if is_report_only_setup_step(step) else "prepare the step"


def _describe_advance(position: Position) -> str:
    if transitions.is_resumption_due(position):
        return "return to your page"
    if position.playlist.find_page(position.index + 1):
        return "next step"
    return "show the rules to remember" if position.has_recap else "end the presentation"
