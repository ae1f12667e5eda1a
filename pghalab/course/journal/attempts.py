"""Find out from a journal which steps were done, and by which commands.

A step is done when the console has found it done, never because a command has succeeded. The journal stores each typed
command under the step that was open, so most of them are not the command of that step.

A verdict is the journal's record that the console checked a step and found it done or not done. A run is one command
with its result.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from pghalab.course.checks.output import is_printed
from pghalab.course.events import SUCCESSFUL, explain
from pghalab.course.journal.reader import JournalEntry, StepVerdict
from pghalab.course.models import Course, Step
from pghalab.course.progress.own_measurements import list_experiments
from pghalab.course.run import Run, split_command
from pghalab.course.templating import PLACEHOLDER, LabNames, find_placeholders

MAX_CANDIDATES = 40
"""How many of a step's last commands may have completed it."""


@dataclass(frozen=True, slots=True)
class StepAttempt:
    """One try at a step: whether it ended with the step done, and the commands that belong to it."""

    step: str
    """The present id of the step."""
    done: bool
    runs: tuple[Run, ...] = ()
    """The step's command, as one run for each line if it was typed; empty if no single command completed the step."""
    typed: tuple[Run, ...] = ()
    """If `runs` is empty, the commands that were typed until the step was done. They may be unrelated to the step."""

    @property
    def prepares(self) -> bool:
        """Whether pghalab ran the step to prepare the lab for another one."""
        return any(run.prepares for run in self.runs)


def choose_attempts(attempts: Iterable[StepAttempt]) -> dict[str, StepAttempt]:
    """Return the attempt that counts for each step: the last one that was done, otherwise the last one."""

    def rank(attempt: StepAttempt) -> tuple[bool, bool, bool]:
        return attempt.done, bool(attempt.runs or attempt.typed) and not attempt.prepares, attempt.prepares

    return {attempt.step: attempt for attempt in sorted(attempts, key=rank)}


def choose_own_runs(course: Course, attempts: Iterable[StepAttempt]) -> dict[str, tuple[Run, ...]]:
    """Return the runs with which the user last completed each step, by step id. `attempts` are oldest first.

    A measuring step does not count if pghalab caused or ended the failure that it has measured.
    """
    experiments = list_experiments(course)
    unattended: set[str] = set()
    runs = {}
    for attempt in attempts:
        if not attempt.done or not (attempt.runs or attempt.typed):
            continue
        if attempt.prepares:
            unattended.add(attempt.step)
            continue
        unattended.discard(attempt.step)
        if attempt.runs and unattended.isdisjoint(experiments.get(attempt.step, ())):
            runs[attempt.step] = attempt.runs
    return runs


def is_lesson_command(step: Step, names: LabNames, text: str) -> bool:
    """Return whether `text` is the command that the lesson gives for this step, with any values for placeholders."""
    command = names.adapt_command(step.kind.target.command)
    words = " ".join(split_command(text))
    for form in {command, step.kind.to_shell_command(command)}:
        parts = " ".join(split_command(PLACEHOLDER.sub("\0", form))).split("\0")
        if words and re.fullmatch(r"(?:[\w.:/+@-]+|'[^']*')".join(map(re.escape, parts)), words):
            return True
    return False


class AttemptFinder:
    """Assigns the verdicts of the console to the commands that they are about."""

    def __init__(self, course: Course, names: LabNames, read_output: Callable[[Run], str]) -> None:
        self._course = course
        self._names = names
        self._read_output = read_output
        self.attempts: list[StepAttempt] = []
        """Oldest first."""
        self.checks: list[Run] = []
        """A synthetic run, with only check results, for each step that was completed without the lesson's command."""
        self._runs: dict[str, list[Run]] = defaultdict(list)
        self._first_open: dict[str, int] = {}
        """For each step that was done, the index of its first run after that."""

    def read(self, entries: Iterable[JournalEntry], verdicts: Iterable[StepVerdict]) -> None:
        """Collect the attempts, and give each typed command of a step its outcome."""
        runs = [entry for entry in entries if isinstance(entry, Run)]
        # A typed command has the time of its start, so a dialogue comes before the verdict that it caused.
        events: list[Run | StepVerdict] = [*runs, *verdicts]
        for event in sorted(events, key=lambda event: event.at):
            try:
                step = self._course.step(event.step)
            except KeyError:
                self._add_for_unknown_step(event)
                continue
            if not step.kind.acts:
                continue
            if isinstance(event, Run):
                self._add_run(step, event)
            elif event.done and (step.id not in self._first_open or all(result.ok for result in event.results)):
                self._add_success(step, event)
            else:
                self._add_failure(step, event)

    def _add_for_unknown_step(self, event: Run | StepVerdict) -> None:
        """Keep the check results of a step that the course no longer has. Its command cannot be recognised."""
        if isinstance(event, Run):
            self._runs[event.step].append(event)
        elif event.done and self._runs[event.step]:
            del self._runs[event.step]
            self._add_checks(event)

    def _add_checks(self, verdict: StepVerdict) -> None:
        self.checks.append(Run(verdict.step, verdict.at, ended=verdict.at, results=verdict.results, outcome="done"))

    def _add_run(self, step: Step, run: Run) -> None:
        if run.command:
            self._runs[step.id].append(run)
        if not run.typed:
            self._add(StepAttempt(step.id, run.outcome in SUCCESSFUL, (run,) if run.command else ()))

    def _add(self, attempt: StepAttempt) -> None:
        self.attempts.append(attempt)
        if attempt.done:
            self._first_open[attempt.step] = len(self._runs[attempt.step])

    def _add_success(self, step: Step, verdict: StepVerdict) -> None:
        commands = list(self._list_commands(step))
        open_runs = self._runs[step.id][self._first_open.get(step.id, 0) :]
        own = [lines for lines in commands if self._is_step_command(step, lines)]
        printing = (lines for lines in (*own, *commands) if self._has_expected_output(step, lines))
        working = (lines for lines in own if lines[-1].succeeded or step.kind.fails or lines[-1] is open_runs[-1])
        runs = next(printing, ()) or next(working, ())
        if not runs and step.id in self._first_open:
            return
        others = tuple(
            run for run in open_runs if run.typed and run not in runs and not self._is_step_command(step, (run,))
        )
        for run in others:
            # The output of a dialogue is compared before the journal has its command.
            run.fits = None
            run.summary = ""
            run.misfits = ()
        if runs and (runs[-1].typed or runs[-1].outcome is None):
            runs[-1].outcome = "done"
            runs[-1].reason = ""
            runs[-1].results = verdict.results
        elif open_runs:
            self._add_checks(verdict)
        self._add(StepAttempt(step.id, True, runs, () if runs else others))

    def _add_failure(self, step: Step, verdict: StepVerdict) -> None:
        runs = next((lines for lines in self._list_commands(step) if self._is_step_command(step, lines)), ())
        if runs and runs[-1].typed and runs[-1].outcome is None:
            reason = next((explain(result) for result in verdict.results if not result.ok), "")
            runs[-1].outcome = "failed"
            runs[-1].reason = reason
            runs[-1].results = verdict.results
            self._add(StepAttempt(step.id, False, runs))

    def _list_commands(self, step: Step) -> Iterator[tuple[Run, ...]]:
        """Yield the commands since the step was last done, newest first. Lines typed in a row may be one command."""
        runs = self._runs[step.id]
        max_lines = max(1, len(step.kind.target.command.splitlines()))
        first = max(self._first_open.get(step.id, 0), len(runs) - MAX_CANDIDATES)
        for count in range(1, max_lines + 1):
            for end in range(len(runs), max(first, count - 1), -1):
                lines = tuple(runs[end - count : end])
                if count == 1 or all(run.typed and run.who == lines[0].who for run in lines):
                    yield lines

    def _is_step_command(self, step: Step, lines: Sequence[Run]) -> bool:
        text = "\n".join(run.command for run in lines)
        return is_lesson_command(step, self._names, text) or (len(lines) == 1 and step.kind.is_alternative(text))

    def _has_expected_output(self, step: Step, lines: Sequence[Run]) -> bool:
        """Return whether the step checks its output, and these commands have printed it."""
        checks = [self._names.adapt_value(dict(spec.params)) for spec in step.checks if spec.name == "output"]
        # The journal does not have the values that placeholders had.
        if not checks or find_placeholders(str(checks)):
            return False
        output = "\n".join(map(self._read_output, lines))
        return all(is_printed(params, output) for params in checks)
