"""The questions of the repair key: whether to repeat the learner's steps, and whether to start the lesson over."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Lesson
from pghalab.lab.types import LabError
from pghalab.screens.dialogs import Confirm
from pghalab.session.start_over import plan_start_over

if TYPE_CHECKING:
    from pghalab.screens.base_app import BaseApp, KeyPress


def ask_to_repeat(console: BaseApp) -> None:
    """Open the question for which the running repair is waiting."""
    task_runner = console.session.task_runner
    console.push_screen(Confirm(task_runner.question, "Repeat"), lambda yes: task_runner.confirm(bool(yes)))


async def offer_start_over(console: BaseApp, press: KeyPress, lesson: Lesson, problem: str) -> None:
    """Show the problem and what starting over would lose, and start the lesson over if the user agrees."""
    session = console.session
    state = session.state
    if state.backend is None:
        return
    try:
        plan = await plan_start_over(state.backend.lab, state.course, lesson)
    except LabError as error:
        state.bus.notice(str(error), "error")
        return
    question = f"{problem}\n\nStart over? {plan.describe(state.text)}"
    if await console.open_dialog(press, Confirm(question, "Start over", danger=True)):
        await session.task_runner.stop_step()
        if session.start_over(plan):
            console.select_step(lesson.steps[0].id)
