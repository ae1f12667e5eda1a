"""Save the commands that the user types for an exercise, and whether they have solved it."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Final

from pghalab.course.models import Step
from pghalab.course.progress.exercises import note_solution
from pghalab.course.progress.lesson_progress import find_cause, has_ended
from pghalab.course.steps import AS_POSTGRES
from pghalab.session.events import SessionEvent, StatesChanged, TaskStarted
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.session.state import SessionState
from pghalab.session.task_runner import TaskRunner
from pghalab.text import shorten

if TYPE_CHECKING:
    from pghalab.course.running.runner import Runner

MAX_COMMANDS: Final = 10
"""The number of an exercise's last commands that are saved. The journal has all of them."""
MAX_COMMAND_CHARACTERS: Final = 400
"""The most characters of a saved command."""


class ExerciseLog:
    """Records the commands that are typed for each exercise, and whether they have solved it.

    An exercise's checks also pass if nothing was broken, or if pghalab has repaired the fault. So an exercise counts as
    solved by the user only if its fault was there, and they have typed a command since pghalab last ran anything.
    """

    def __init__(self, state: SessionState, task_runner: TaskRunner) -> None:
        self._state = state
        self._task_runner = task_runner
        self._attempted: set[str] = set()
        """The exercises for which a command was typed since pghalab last ran anything."""
        state.bus.listen(self._on_event)

    def note_command(self, command: ShellCommand) -> None:
        """Save a command that is starting, if the open step is an exercise that is not done.

        It is saved at its start, because it can solve the exercise before it ends.
        """
        state = self._state
        if state.backend is None or not state.current_step or state.is_done(state.current_step):
            return
        runner = state.backend.runner
        step = runner.course.step(state.current_step)
        if not step.kind.exercise or command.is_navigation or command.command in ("", AS_POSTGRES):
            return
        if not self._task_runner.busy and _has_fault(runner, step):
            self._attempted.add(step.id)
        record = runner.progress.record(step.id)
        # A secret that is cut in half would not be recognised.
        line = f"{command.who} {shorten(runner.journal.secrets.redact(command.command), MAX_COMMAND_CHARACTERS)}"
        if record.commands[-1:] != [line]:
            record.commands = [*record.commands, line][-MAX_COMMANDS:]
            runner.progress.save()

    def note_inserted(self, step_id: str) -> None:
        """Note that pghalab has put the command of a step at a prompt, as it does in a presentation.

        The command of an exercise is its solution, so the user counts as having seen the solution.
        """
        if (backend := self._state.backend) is not None:
            note_solution(backend.runner.progress, backend.runner.course.step(step_id))

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, TaskStarted):
            self._attempted.clear()
        elif isinstance(event, StatesChanged):
            self._save_solved(event.done & self._attempted)
            self._attempted -= event.done

    def _save_solved(self, exercises: Collection[str]) -> None:
        if not exercises or self._state.backend is None:
            return
        progress = self._state.backend.runner.progress
        for record in map(progress.record, exercises):
            if record.commands and not record.solved:
                record.solved = "hints" if record.hints else "alone"
        progress.save()


def list_typed_commands(state: SessionState, step: Step) -> list[tuple[str, str]]:
    """Return the shell and the text of the last commands that were typed for an exercise, once it is done."""
    if not state.is_done(step.id):
        return []
    lines = (line.partition(" ") for line in state.get_record(step.id).commands)
    return [(who, text) for who, _, text in lines]


def _has_fault(runner: Runner, exercise: Step) -> bool:
    """Return whether an exercise's fault is present, which a failing check shows.

    Before the first check, the fault counts as present from the time when the step that causes it has run, until the
    lesson's last step reverts the lesson's changes.
    """
    if results := runner.statuses[exercise.id].results:
        return not all(result.ok for result in results)
    cause = find_cause(runner.course, exercise)
    lesson = runner.course.lesson_of(exercise.id)
    return (cause is None or runner.statuses[cause.id].done) and not has_ended(runner.progress, lesson)
