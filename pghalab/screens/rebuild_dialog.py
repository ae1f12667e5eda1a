"""The dialog that offers to reset the lab, so that the user can do a lesson that pghalab has already done for them.

To prepare a later lesson, pghalab runs the lessons that build the cluster. To do one of those manually, the user needs
the lab as it was before: from a snapshot, or newly created.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from pghalab.course.models import Lesson, Step
from pghalab.lab.types import LabError
from pghalab.session.home.cluster_rebuild import find_snapshot, is_prebuilt_from, list_steps_staying_done

if TYPE_CHECKING:
    from textual.screen import ModalScreen

    from pghalab.lab.snapshots.store import SnapshotInfo
    from pghalab.screens.base_app import BaseApp, KeyPress
    from pghalab.session.backend import Backend


def offer_lab_reset(console: BaseApp, step: Step, *, again: bool = False) -> bool:
    """Offer to reset the lab if pghalab has already run this step or later ones for the user. Return whether it offers.

    After the user has declined once, the offer is repeated only if `again` is set.
    """
    state = console.session.state
    if (state.keeps_cluster and not again) or not console.policy.is_users_machine or console.session.task_runner.busy:
        return False
    if state.backend is None or state.lab_error is not None or not is_prebuilt_from(state, step):
        return False
    question = _ask(console, state.backend, state.course.lesson_of(step.id), console.last_press)
    console.run_worker(question, group="own cluster", exclusive=True, exit_on_error=False)
    return True


async def _ask(console: BaseApp, backend: Backend, lesson: Lesson, press: KeyPress) -> None:
    session = console.session
    state = console.session.state
    try:
        snapshot = find_snapshot(state.course, lesson, await backend.lab.snapshots())
    except LabError as error:
        # The user can still read the lesson.
        state.keeps_cluster = True
        state.bus.notice(str(error), "warning")
        return
    if console.last_press != press:
        # The dialog would take keys that were meant for the lesson. The next Enter asks again.
        return
    state.keeps_cluster = True
    unfinished = backend.runner.find_unfinished_lesson()
    answer = await console.push_screen_wait(_create_dialog(snapshot, unfinished))
    if answer == "restore" and snapshot is not None:
        keep = list_steps_staying_done(backend.runner)
        has_started = session.snapshot_controller.restore_lesson(snapshot.name, lesson, keep)
    else:
        has_started = answer in (True, "new") and session.replace_lab(lesson)
    if has_started:
        state.keeps_cluster = False
        session.progress_actions.set_position(lesson.steps[0].id)
        console.select_step(lesson.steps[0].id)


def _create_dialog(
    snapshot: SnapshotInfo | None, unfinished: Lesson | None
) -> ModalScreen[bool] | ModalScreen[str | None]:
    from pghalab.screens.dialogs import Choose, Confirm

    problem = (
        "pghalab has built this cluster for you. To do this lesson yourself, you need the lab as it was "
        "before it. Lessons that you have finished on the built cluster stay done."
    )
    if unfinished is not None:
        problem += f" The lesson “{unfinished.title}” is unfinished, and begins again."
    if snapshot is None:
        return Confirm(
            f"{problem}\n\nRemove this lab with its data and snapshots, and prepare a new one?", "New lab", danger=True
        )
    at = time.strftime("%H:%M on %d %b", time.localtime(snapshot.made))
    choices = [
        ("keep", "Keep the cluster, and only read the lesson"),
        ("restore", f"Restore the snapshot from {at}; later changes are lost"),
        ("new", "Prepare a new lab; all data and snapshots are lost"),
    ]
    return Choose(problem, choices)
