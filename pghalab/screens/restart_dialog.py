"""The one dialog that restarts a lesson, and the offer to do so if pghalab has already done a lesson for the user."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Lesson, Step
from pghalab.lab.types import LabError
from pghalab.screens.dialogs import Confirm
from pghalab.session.home.cluster_rebuild import is_prebuilt_from

if TYPE_CHECKING:
    from pghalab.screens.base_app import BaseApp, KeyPress

_PREBUILT = "pghalab has built this cluster for you. To do this lesson yourself, you need the lab as it was before it."


async def ask_to_restart(
    console: BaseApp, press: KeyPress, lesson: Lesson, problem: str = "", *, is_broken: bool = False
) -> bool | None:
    """Show a problem and the plan, and return whether the restart has begun; None if another key came first."""
    # Imported late, so that the home screen does not wait for the code that runs steps.
    from pghalab.session.lesson_restart import RESTART, plan_restart

    session = console.session
    backend = session.task_runner.request_backend()
    if backend is None:
        return False
    try:
        plan = await plan_restart(backend.lab, backend.runner.course, lesson, is_broken=is_broken)
    except LabError as error:
        session.bus.notice(str(error), "warning")
        return False
    dialog = Confirm(plan.to_question(backend.runner, problem), RESTART, danger=True)
    is_agreed = await console.open_dialog(press, dialog)
    if not is_agreed:
        return is_agreed
    has_started = session.operations.restart_lesson(plan)
    if has_started:
        console.select_step(lesson.steps[0].id)
    return has_started


def offer_lab_reset(console: BaseApp, step: Step, *, again: bool = False) -> bool:
    """Offer a restart if pghalab has already run this step or later ones for the user. Return whether it offers.

    After the user has declined once, the offer is repeated only if `again` is set.
    """
    state = console.session.state
    if (state.keeps_cluster and not again) or not console.policy.is_users_machine or console.session.task_runner.busy:
        return False
    if state.backend is None or state.lab_error is not None or not is_prebuilt_from(state, step):
        return False
    press = console.last_press

    async def ask() -> None:
        state.keeps_cluster = await ask_to_restart(console, press, state.course.lesson_of(step.id), _PREBUILT) is False

    console.run_worker(ask(), group="own cluster", exclusive=True, exit_on_error=False)
    return True
