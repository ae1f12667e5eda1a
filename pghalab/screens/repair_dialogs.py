"""The questions of the repair key: whether to repeat the learner's steps, and whether to start the lesson over."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from pghalab.lab.types import LabError
from pghalab.screens.dialogs import Choose, Confirm
from pghalab.session.repair import Repair
from pghalab.session.start_over import plan_start_over

if TYPE_CHECKING:
    from pghalab.screens.base_app import BaseApp, KeyPress

_RETRY = "retry"
_START_OVER = "start-over"
_CHOICES = [(_RETRY, "First try a repair that keeps the data"), (_START_OVER, "Start over")]


def ask_to_repeat(console: BaseApp) -> None:
    """Open the question for which the running repair is waiting."""
    task_runner = console.session.task_runner
    console.push_screen(Confirm(task_runner.question, "Repeat"), lambda yes: task_runner.confirm(bool(yes)))


async def offer_way_out(console: BaseApp, press: KeyPress, dead_end: Repair, retry: Callable[[], object]) -> None:
    """Show the problem and what starting over would lose. Then start over, or call `retry`, as the user chooses."""
    session = console.session
    state = session.state
    if state.backend is None or dead_end.lesson is None:
        return
    try:
        plan = await plan_start_over(state.backend.lab, state.course, dead_end.lesson)
    except LabError as error:
        state.bus.notice(str(error), "error")
        return
    effect = plan.describe(state.text)
    if dead_end.may_retry:
        question = f"{dead_end.problem}\n\nIf you start over, {effect}"
        choice = await console.open_dialog(press, Choose(question, _CHOICES))
    else:
        question = f"{dead_end.problem}\n\nStart over? {effect}"
        is_agreed = await console.open_dialog(press, Confirm(question, "Start over", danger=True))
        choice = _START_OVER if is_agreed else None
    if choice is None:
        return
    await session.task_runner.stop_step()
    if choice == _RETRY:
        retry()
    elif session.start_over(plan):
        console.select_step(plan.lesson.steps[0].id)
