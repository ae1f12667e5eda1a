"""Collect a participant's goals and last commands for the instructor's board, without secrets."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import TYPE_CHECKING

from pghalab.classroom.status.messages import RecentCommand, ShownGoal
from pghalab.course.run import Run
from pghalab.course.steps import is_page
from pghalab.redact import Secrets
from pghalab.session.events import CommandTyped, RunFinished, SessionEvent
from pghalab.text import clean, truncate

if TYPE_CHECKING:
    from pghalab.session.session import Session
    from pghalab.widgets.lesson.checks import GoalLine

MAX_COMMANDS = 5
MAX_COMMAND_CHARACTERS = 300
MAX_GOAL_CHARACTERS = 1000
"""The most characters of a goal, and of each message below it."""

ReadGoals = Callable[[str], Sequence["GoalLine"]]
"""Returns the goals that the participant's screen shows for the step with this id."""


class CurrentWork:
    """Reads the goals from the participant's screen, and follows the commands that they type or let pghalab run."""

    def __init__(self, session: Session, read_goals: ReadGoals) -> None:
        self._session = session
        self._read_goals = read_goals
        self._ended: deque[tuple[float, RecentCommand]] = deque(maxlen=MAX_COMMANDS)
        """The last commands that have ended, each with the time at which it began."""
        session.bus.listen(self._on_event)

    def list_goals(self, step_id: str) -> tuple[ShownGoal, ...]:
        """Return the goals of a step with their messages; none once it is done."""
        if self._session.state.is_done(step_id):
            return ()
        return tuple(
            ShownGoal(
                line.sign.plain.strip(),
                self._redact(line.text.plain, MAX_GOAL_CHARACTERS),
                tuple(self._redact(reason.plain, MAX_GOAL_CHARACTERS) for reason in line.reasons),
            )
            for line in self._read_goals(step_id)
        )

    def list_commands(self) -> tuple[RecentCommand, ...]:
        """Return the last commands, the oldest first. Those still open, such as `su`, displace the ended ones."""
        runs = self._session.command_tracker.list_open_commands()
        still_open = [(run.at, self._describe(run, is_running=True)) for run in runs if run.command]
        kept = [*self._ended, *still_open][-MAX_COMMANDS:]
        return tuple(command for _, command in sorted(kept, key=itemgetter(0)))

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case CommandTyped(run=typed) if typed.command:
                self._ended.append((typed.at, self._describe(typed)))
            # The script of a setup step is hidden from the participant, because it may inject an exercise's fault.
            case RunFinished(step=step) if is_page(self._session.state.course.step(step)):
                run = self._session.task_runner.runs.get(step)
                if run is not None and run.command and not run.typed:
                    self._ended.append((run.at, self._describe(run)))
            case _:
                pass

    def _describe(self, run: Run, *, is_running: bool = False) -> RecentCommand:
        shell = self._redact(run.who, MAX_COMMAND_CHARACTERS)
        text = self._remove_secrets(run.command).strip()
        if len(text) > MAX_COMMAND_CHARACTERS:
            text = f"{text[: MAX_COMMAND_CHARACTERS - 1]}…"
        return RecentCommand(shell, text, run.status, is_running)

    def _redact(self, text: str, max_characters: int) -> str:
        """Return a text in one line, and without secrets."""
        return truncate(self._remove_secrets(text), max_characters)

    def _remove_secrets(self, text: str) -> str:
        """Remove control characters and the journal's secrets. Cut a text only afterwards, or half a secret stays."""
        backend = self._session.state.backend
        secrets = Secrets() if backend is None else backend.runner.journal.secrets
        return secrets.redact(clean(text))
