"""Run the setup steps that come before a page.

The page opens at once, and its setup steps run in the background. So the screen never moves to another page by itself,
not even after a failure.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import has_begun, list_skipped_setup_steps
from pghalab.course.steps import is_page
from pghalab.session.events import LabCommandFinished, RunFinished, SessionEvent, SetupProgressChanged
from pghalab.session.repair import find_obstacle
from pghalab.session.state import SessionState
from pghalab.session.task_runner import TaskRunner

ENTER_PAUSE_SECONDS = 1.5
"""After setup steps, Enter runs a command only once it has not been pressed for this many seconds."""

Prepare = Callable[[Lesson], object]
"""Starts to prepare the lab for a lesson that cannot begin yet, or asks the user first."""


@dataclass(frozen=True, slots=True)
class SetupProgress:
    """The state of the setup steps before a page."""

    step: Step
    """The first step that is not done, or else the last one."""
    state: Literal["due", "queued", "running", "done", "failed", "stopped"]


def list_due_setup_steps(state: SessionState, lesson: Lesson, before: Step | None) -> list[Step]:
    """Return the setup steps that still have to run before a step, or before the lesson's end if `before` is None.

    These are all setup steps since the previous command, and since the last done one. Those that follow a command are
    due only if the lesson has begun, because a user who only reads a lesson has nothing to clean up.
    """
    if state.backend is None or (before is not None and before.kind.acts and state.is_done(before.id)):
        return []
    progress = state.backend.runner.progress
    due: list[Step] = []
    earlier = lesson.steps if before is None else lesson.steps[: lesson.steps.index(before)]
    for step in reversed([step for step in earlier if step.kind.acts]):
        # Enter passes a page that is done, so one that is due again runs on the way.
        if not state.is_due(step.id) or (is_page(step) and not state.is_done(step.id)):
            return [*_list_passed_over(state, lesson, step), *due] if has_begun(progress, lesson) else []
        if not progress.record(step.id).skipped:
            due.insert(0, step)
    return due


def _list_passed_over(state: SessionState, lesson: Lesson, page: Step) -> list[Step]:
    """Return the setup steps after the lesson's last done command, if the user has skipped from there to a page."""
    if state.backend is None:
        return []
    steps = lesson.steps
    last_done = max((index for index, step in enumerate(steps) if step.kind.acts and state.is_done(step.id)), default=0)
    return [
        step
        for step in list_skipped_setup_steps(state.backend.runner.progress, lesson, page)
        if step in steps[last_done:]
    ]


class SetupStepQueue:
    """Finds the pages of a course, and runs the steps between them."""

    def __init__(
        self,
        state: SessionState,
        task_runner: TaskRunner,
        open_step: Callable[[str], object],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._state = state
        self._task_runner = task_runner
        self._open_step = open_step
        self._clock = clock
        self._page_id = ""
        """The page for which setup steps were last started."""
        self._step_ids: list[str] = []
        """The steps that were started for that page."""
        self._queue: list[str] = []
        """The ids of the steps that are still to run, including the running one."""
        self._idle = asyncio.Event()
        self._idle.set()
        self._enter_held_until = 0.0
        self._enter_held_on = ""
        """The page on which Enter was last ignored."""
        state.bus.listen(self._on_event)

    @property
    def is_busy(self) -> bool:
        """Whether setup steps are running or queued."""
        return bool(self._queue)

    def find_page(self, step: Step, by: int) -> Step | None:
        """Return the page after (`by=1`) or before (`by=-1`) a step in the user's lessons; None at their ends.

        A setup step counts as a page if it has failed, and at the start of a lesson, where it shows the introduction.
        """
        page = self._state.find_neighbour(step, by)
        while page is not None and not is_page(page):
            if page is self._get_lesson(page).steps[0] or self._find_failure(page):
                break
            page = self._state.find_neighbour(page, by)
        return page

    def list_due(self, page: Step) -> list[Step]:
        """Return the setup steps that have to run before a page's command; none if this console cannot run them."""
        return self._list_before(self._get_lesson(page), page) if page.kind.acts and is_page(page) else []

    def _list_ahead(self, step: Step) -> list[Step]:
        """Return the setup steps between a step and the next page, or the end of its lesson."""
        lesson = self._get_lesson(step)
        later = lesson.steps[lesson.steps.index(step) + 1 :]
        return self._list_before(lesson, next(filter(is_page, later), None))

    def go_on(self, step: Step, prepare: Prepare | None = None) -> Step | None:
        """Open the next page, start the setup steps before it, and return the page; None after the last lesson."""
        ahead: list[Step] = []
        if self._list_ahead(step) and self._make_ready(step, prepare):
            ahead = self._list_ahead(step)
        page = self.find_page(step, 1)
        while page is not None and page in ahead:
            page = self.find_page(page, 1)
        if page is not None:
            self._open_step(page.id)
        # In a replay, opening the page has already moved playback past its setup steps.
        self._start(page or step, [work for work in ahead if self._state.is_due(work.id)])
        return page

    def catch_up(self, page: Step, prepare: Prepare | None = None) -> bool:
        """Start the setup steps that are due on a page to which the user has browsed; return whether there are any."""
        if not self.list_due(page):
            return False
        if self._make_ready(page, prepare):
            self._start(page, self.list_due(page))
        return True

    def _make_ready(self, step: Step, prepare: Prepare | None) -> bool:
        """Return whether the setup steps of a step's lesson can run or wait in the queue.

        If the lab is not in the state that the lesson needs at its start, first call `prepare` to establish that state.
        """
        lesson = self._get_lesson(step)
        if prepare is not None and self._needs_preparation(lesson):
            prepare(lesson)
        return not self._needs_preparation(lesson)

    def _needs_preparation(self, lesson: Lesson) -> bool:
        """Return whether the open lesson cannot begin yet, and nothing is running that could change that."""
        is_blocked = bool(find_obstacle(self._state)) or self._state.find_blocking_lesson(lesson) is not None
        return is_blocked and not self._task_runner.busy

    def get_progress(self, page: Step) -> SetupProgress | None:
        """Return the state of the setup steps to show on a page; None if there is none."""
        course = self._state.course
        if self._queue and self._queue[0] != page.id:
            is_running = self._state.running_step == self._queue[0]
            return SetupProgress(course.step(self._queue[0]), "running" if is_running else "queued")
        started = []
        if page.id in (self._page_id, self._enter_held_on):
            started = [course.step(step_id) for step_id in self._step_ids]
        due = self.list_due(page)
        for step in (*started, *due):
            if outcome := self._find_failure(step):
                return SetupProgress(step, outcome)
        if due:
            return SetupProgress(due[0], "due")
        is_done = bool(started) and all(self._state.is_done(step.id) for step in started)
        return SetupProgress(started[-1], "done") if is_done else None

    def is_setup_for(self, page: Step, step_id: str) -> bool:
        """Return whether a step was started as a setup step for a page."""
        return page.id == self._page_id and step_id in self._step_ids

    def debounce_enter(self, page: Step) -> bool:
        """Note an Enter that would run a command, and return whether to ignore it.

        A user who waits for setup steps tends to press Enter again, and the next command may kill the leader.
        """
        is_held = self.is_busy or self._clock() < self._enter_held_until
        if is_held:
            self._enter_held_until = self._clock() + ENTER_PAUSE_SECONDS
        self._enter_held_on = page.id if is_held else ""
        return is_held

    def has_ignored_enter(self, page: Step) -> bool:
        """Return whether the last Enter on a page was ignored."""
        return page.id == self._enter_held_on and not self._state.is_done(page.id)

    async def wait(self) -> None:
        """Wait until no setup step is running or queued."""
        await self._idle.wait()

    def _get_lesson(self, step: Step) -> Lesson:
        return self._state.course.lesson_of(step.id)

    def _list_before(self, lesson: Lesson, page: Step | None) -> list[Step]:
        state = self._state
        return [] if state.read_only or state.lab_error is not None else list_due_setup_steps(state, lesson, page)

    def _find_failure(self, step: Step) -> Literal["", "failed", "stopped"]:
        """Return how the last run of a step has ended, if the step is still not done."""
        run = self._task_runner.runs.get(step.id)
        if run is None or run.outcome is None or self._state.is_done(step.id):
            return ""
        if run.outcome == "stopped":
            return "stopped"
        return "failed" if run.outcome in ("failed", "refused") else ""

    def _start(self, page: Step, steps: Sequence[Step]) -> None:
        if not steps:
            return
        self._page_id = page.id
        self._step_ids = [step.id for step in steps]
        self._enter_held_on = ""
        self._queue += [step for step in self._step_ids if step not in self._queue]
        self._idle.clear()
        self._run_next()

    def _on_event(self, event: SessionEvent) -> None:
        if not self._queue or not isinstance(event, (RunFinished, LabCommandFinished)):
            return
        if isinstance(event, RunFinished):
            has_failed = event.outcome not in ("done", "already")
            self._queue = [step for step in self._queue if step != event.step]
        else:
            _, has_failed = self._task_runner.lab_outcome()
        if has_failed or self._task_runner.stopping or self._has_left_lesson():
            self._queue = []
        if self._queue:
            # The task runner is busy until this event is handled.
            asyncio.get_running_loop().call_soon(self._run_next)
        else:
            self._finish()

    def _has_left_lesson(self) -> bool:
        course = self._state.course
        current = self._state.current_step
        return bool(current) and course.lesson_of(current) is not course.lesson_of(self._page_id)

    def _run_next(self) -> None:
        if self._queue and (self._task_runner.busy or self._task_runner.run_step(self._queue[0])):
            self._state.bus.publish(SetupProgressChanged())
        else:
            self._finish()

    def _finish(self) -> None:
        self._queue = []
        self._enter_held_until = self._clock() + ENTER_PAUSE_SECONDS
        self._idle.set()
        self._state.bus.publish(SetupProgressChanged())
