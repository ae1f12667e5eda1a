"""Show hints and diagnoses for a step."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from textual.worker import Worker

from pghalab.course.events import Outcome
from pghalab.course.models import Step
from pghalab.screens.lesson.controller import LessonController
from pghalab.session.live_run import LiveRun
from pghalab.session.shells.command_tracker import TYPED_ELSEWHERE
from pghalab.session.steps.predictions import describe_hidden_answer

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen

FIRST_DIAGNOSING_HINT = 2
"""The number of the hint that also starts a diagnosis. The first hint is a nudge, the last one is the command."""


class HintController(LessonController):
    """Shows hints, and the mistakes that a diagnosis of the lab finds."""

    def __init__(self, screen: LessonScreen) -> None:
        super().__init__(screen)
        self._diagnosed_run: tuple[LiveRun, Outcome | None] | None = None
        self._diagnosis: Worker[None] | None = None
        self._diagnosed_step: Step | None = None
        self._wait_causes: set[tuple[str, tuple[str, ...]]] = set()
        self._asked = False
        """Whether the user asked for the last diagnosis. Then an empty result is reported too."""
        self._repeat = False
        """Whether the lab changed during the diagnosis."""
        self._passed: set[tuple[str, str, str | None]] = set()
        """The step, name and node of each check that has passed. A flapping check counts only once."""

    def show_next(self) -> None:
        """Show the next hint. From the second hint on, diagnose the lab too."""
        screen = self._screen
        view = self._screen.step_view
        state = self._session.state
        if state.is_done(screen.step.id) and state.hides_answer(screen.step.id):
            screen.notify(describe_hidden_answer(state, screen.step), markup=False)
        elif view.show_hint():
            self._session.progress_actions.save_hints(screen.step.id, view.hints_shown)
            is_due = view.hints_shown >= min(FIRST_DIAGNOSING_HINT, len(screen.step.hints))
            # In an exercise, a diagnosis would name the fault before the hints do.
            if is_due and not state.get_concealment(screen.step).solution:
                self.diagnose(asked=True)
        else:
            screen.notify("There is no other hint." if screen.step.hints else "This step has no hints.", markup=False)
        if screen.step.kind.exercise:
            # The last hint also reveals the command, its keys and the checks.
            screen.show_state()
            screen.refresh_bindings()

    def show_above_shell(self) -> None:
        """Show the command that was to be typed from memory, or else the next hint. The shell keeps the focus."""
        screen = self._screen
        screen.minimize()
        if screen.step_view.is_from_memory:
            screen.reveal_command()
        else:
            self.show_next()
        screen.display_controller.update()
        if screen.step_view.hints_shown and not screen.display_controller.shows_whole_hint:
            screen.focus_manager.set_reading(is_reading=True)

    def diagnose_typed_command(self) -> None:
        """Diagnose the lab after the user typed the step's command and it failed."""
        run = self._session.task_runner.runs.get(self._screen.step.id)
        if run is not None and (run.awaits_effect or run.outcome == "failed") and run.typed:
            previous = self._diagnosed_run
            self._diagnosed_run = (run, run.outcome)
            if previous != self._diagnosed_run:
                self.diagnose()

    def watch_programs(self) -> None:
        """Watch for errors of etcd, Patroni or PostgreSQL while the step waits for its checks to pass."""
        step = self._screen.step
        if self._is_lab_changing:
            self._withdraw()
        elif step.kind.acts and not self._session.state.is_done(step.id):
            self._session.step_wait.follow(step)

    @property
    def _is_lab_changing(self) -> bool:
        """Whether a lab command is running, which outdates every diagnosis."""
        return self._session.task_runner.busy and self._session.task_runner.active is None

    def _withdraw(self) -> None:
        if self._diagnosis is not None:
            self._diagnosis.cancel()
        self._screen.step_view.show_diagnoses((), asked=False)

    def show_wait_causes(self) -> None:
        """Show the errors that hold up the step, if they have changed."""
        screen = self._screen
        wait = self._session.state.wait
        causes = () if wait is None else wait.causes
        names = {(cause.name, cause.nodes) for cause in causes}
        is_new = not names <= self._wait_causes
        self._wait_causes = names
        if not causes:
            screen.step_view.show_error("")
        elif screen.step_view.concealed:
            # In an exercise, show only the program's error message, so that the learner finds the cause.
            error = causes[0]
            text = error.evidence[0] if error.evidence and not error.has_drift else error.problem
            screen.step_view.show_error(text, is_notice=error.severity == "notice")
        elif is_new:
            self.diagnose()

    def diagnose(self, *, asked: bool = False) -> None:
        """Show which of the step's common mistakes are present.

        If the user `asked`, also report when there are none.
        """
        is_running = self._diagnosis is not None and not self._diagnosis.is_finished
        if is_running and self._diagnosed_step is self._screen.step and not asked:
            # If each key press restarted the diagnosis, a slow machine would never show a result.
            self._repeat = True
        elif self._screen.step.kind.acts:
            self._start(asked, scroll=True)

    def repeat_diagnosis(self) -> None:
        """Repeat the diagnosis after the lab changed, if its result is on the screen."""
        if self._diagnosis is not None and not self._diagnosis.is_finished:
            self._repeat = True
        elif self._screen.step_view.diagnosed:
            self._start(self._asked, scroll=False)

    def withdraw_outdated(self) -> None:
        """Remove the diagnosis and start a new one when a check passes for the first time, which may disprove it."""
        step = self._screen.step
        run = self._session.task_runner.runs.get(step.id)
        results = (*self._session.state.statuses[step.id].results, *(run.results if run else ()))
        passed = {(step.id, result.check, result.node) for result in results if result.ok}
        if passed <= self._passed:
            return
        self._passed |= passed
        view = self._screen.step_view
        is_running = self._diagnosis is not None and not self._diagnosis.is_finished
        if self._diagnosed_step is step and (is_running or view.diagnoses):
            self._start(self._asked, scroll=not view.diagnosed)
            view.show_diagnoses((), asked=False)

    def _start(self, asked: bool, *, scroll: bool) -> None:
        if self._is_lab_changing:
            return
        self._asked = asked
        self._diagnosed_step = self._screen.step
        # Pass a function: a coroutine object would never be awaited if another diagnosis cancels this worker before it
        # starts.
        work = partial(self._diagnose, asked, scroll)
        self._diagnosis = self._screen.run_worker(work, exclusive=True, group="diagnose", exit_on_error=False)

    async def _diagnose(self, asked: bool, scroll: bool) -> None:
        step = self._screen.step
        session = self._session
        view = self._screen.step_view
        self._repeat = True
        while self._repeat and step is self._screen.step:
            self._repeat = False
            all_diagnoses = () if session.state.is_done(step.id) else await session.diagnose(step.id)
            # A command that was typed in the wrong shell is reported by a separate alert.
            diagnoses = [diagnosis for diagnosis in all_diagnoses if diagnosis.name != TYPED_ELSEWHERE]
            is_done = session.state.is_done(step.id)
            # The user may have moved to another step, and the mistake may be fixed by now.
            if step is self._screen.step:
                is_asked = asked and not is_done and (bool(diagnoses) or not all_diagnoses)
                view.show_diagnoses(() if is_done else diagnoses, asked=is_asked, scroll=scroll)
                scroll = scroll and not view.diagnosed
