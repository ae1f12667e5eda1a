"""What a presentation is waiting for.

A presentation shows a lesson step by step on a projector. A step can hold it up while its command runs or its checks
(assertions about the cluster) still fail. A goal is the author's sentence that labels some of those checks.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from pghalab.course.goals import list_goals
from pghalab.course.progress.step_status import StepStatus

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation


@dataclass(frozen=True, slots=True)
class WaitStatus:
    """A wait that keeps the presenter from continuing."""

    text: str
    """The reason for the wait, and how long it has lasted."""
    skip_does: str
    """What the Skip key does during this wait."""


def find_wait(presentation: Presentation) -> WaitStatus | None:
    """Return the current wait; None if there is none, or if it is still too short to mention."""
    session = presentation.session
    player = presentation.player
    if presentation.phase == "moving":
        task_runner = session.task_runner
        text = task_runner.activity() if task_runner.stopping else task_runner.lab_wait.describe()
        return WaitStatus(text, "stops it") if task_runner.busy else None
    if player.preparing and (saving := session.auto_snapshots.saving) is not None:
        return WaitStatus(saving.describe(), "continues without the snapshot")
    if (player.preparing or presentation.phase == "running") and player.wait.is_long:
        return WaitStatus(_describe_step(presentation), "skips the step")
    return None


def _describe_step(presentation: Presentation) -> str:
    """Describe what the step is waiting for.

    Once its command has ended, that is the first goal whose checks still fail.
    """
    session = presentation.session
    wait = presentation.player.wait
    run = session.task_runner.runs.get(presentation.step.id)
    is_checked = run is not None and run.outcome is None and (run.how is not None or bool(run.results))
    if presentation.phase != "running" or run is None or not is_checked:
        return wait.describe()
    goals = list_goals(presentation.step, StepStatus(results=run.results))
    goal = next((f"“{session.state.text(goal.text)}”" for goal in goals if not goal.reached), "the checks")
    return f"◐ Waiting · {wait.seconds:.0f} s · for {goal}".replace("`", "")
