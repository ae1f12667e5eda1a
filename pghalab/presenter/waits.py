"""What a presentation is waiting for: the lab, a snapshot, a command or its checks."""

from __future__ import annotations

from pghalab.course.goals import list_goals
from pghalab.course.progress.step_status import StepStatus
from pghalab.presenter.position import Position
from pghalab.presenter.status import WaitStatus
from pghalab.presenter.step_player import StepPlayer
from pghalab.session.session import Session


def find_wait(session: Session, position: Position, player: StepPlayer) -> WaitStatus | None:
    """Return the current wait; None if there is none, or if it is still too short to mention."""
    if position.is_detour:
        return None
    if position.phase == "preparing":
        task_runner = session.task_runner
        text = task_runner.activity() if task_runner.stopping else task_runner.lab_wait.describe()
        return WaitStatus(text, "stops it") if task_runner.busy else None
    if player.is_busy and (saving := session.auto_snapshots.saving) is not None:
        return WaitStatus(saving.describe(), "continues without the snapshot")
    if (player.is_busy or position.phase == "running") and player.wait.is_long:
        return WaitStatus(_describe_step(session, position, player), "skips the step")
    return None


def _describe_step(session: Session, position: Position, player: StepPlayer) -> str:
    """Describe what the step is waiting for. Once its command has ended, that is the first goal that is not reached."""
    run = session.task_runner.runs.get(position.step.id)
    is_checked = run is not None and run.outcome is None and (run.how is not None or bool(run.results))
    if position.phase != "running" or run is None or not is_checked:
        return player.wait.describe()
    goals = list_goals(position.step, StepStatus(results=run.results))
    goal = next((f"“{session.state.text(goal.text)}”" for goal in goals if not goal.reached), "the checks")
    return f"◐ Waiting · {player.wait.seconds:.0f} s · for {goal}".replace("`", "")
