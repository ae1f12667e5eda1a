"""Decide what happens when the user wants to run a step."""

from __future__ import annotations

from typing import Literal, NamedTuple

from pghalab.course.models import Step
from pghalab.session.live_run import LiveRun
from pghalab.session.repair import find_obstacle
from pghalab.session.state import SessionState


class RunDecision(NamedTuple):
    """What to do when the user presses the key that runs a step: run it, refuse it, or first prepare or confirm."""

    action: Literal["prepare lesson", "confirm change", "confirm without", "offer repeat", "refuse", "run"]
    reason: str = ""
    """Why it is refused."""


def decide_run(state: SessionState, step: Step, last_run: LiveRun | None) -> RunDecision:
    """Return whether the open step runs, or else what has to come first.

    A step's last run may have stopped because it needs a confirmation. That happens seconds after the key press, when
    the user may be typing elsewhere, so no dialog pops up by itself. Instead, the next press of the run key opens it.
    """
    if state.find_blocking_lesson(state.course.lesson_of(step.id)) is not None:
        # The step would be refused while another lesson is unfinished.
        return RunDecision("prepare lesson")
    question = "" if last_run is None else last_run.question(state.statuses[step.id])
    if question == "change":
        return RunDecision("confirm change")
    if question == "without":
        return RunDecision("confirm without")
    if question == "again":
        return RunDecision("offer repeat")
    if step.kind.acts and find_obstacle(state):
        return RunDecision("prepare lesson")
    if step.kind.acts and state.is_done(step.id):
        return RunDecision("offer repeat")
    if step.kind.exercise and (cause := state.find_missing_cause(step)):
        # Its checks would pass, and it would stay done when its fault appears.
        return RunDecision("refuse", f"There is nothing to solve yet. Do the step “{state.text(cause.title)}” first.")
    return RunDecision("run")
