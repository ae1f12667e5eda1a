"""Rehearse a presentation: measure the time, and restore the lab afterwards."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Generator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from pghalab.course.events import explain
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.parsing.step_durations import pause_time, talk_time
from pghalab.course.running.preconditions import find_building_steps
from pghalab.course.running.reporting import Reporter, StepReport, prepare, run_steps
from pghalab.course.running.runner import Runner
from pghalab.course.steps import WaitStep
from pghalab.lab.host import files
from pghalab.lab.types import LabError, Report
from pghalab.presenter.pages import appears_at_once
from pghalab.presenter.playlist import shown_steps
from pghalab.presenter.typing_simulator import TypingSpeed, simulate_delays
from pghalab.session.backend import SessionLab
from pghalab.session.lab_tasks import revert_lesson

RAN = "done"
"""The outcome of a step that ran, and so was timed. Other steps were already done, or failed."""


@dataclass(frozen=True, slots=True)
class RehearsalResult:
    """The duration of one lesson."""

    lesson: Lesson
    steps: tuple[Step, ...]
    """The steps shown."""
    reports: tuple[StepReport, ...]
    """The result of each step that was reached, prerequisites included."""
    typing: float
    """Seconds for typing the commands."""
    reading: float
    """Seconds for the audience to read and to think about questions."""

    @property
    def commands(self) -> float:
        """The total seconds that the steps took to run and to pass their checks."""
        return sum(report.run.duration for report in self.reports if report.outcome == RAN)

    @property
    def unmeasured(self) -> tuple[str, ...]:
        """Steps with a command that did not run, and so was not timed, because they were already done."""
        done = (report.step for report in self.reports if report.outcome == "already")
        return tuple(step.id for step in done if step.kind.acts and not isinstance(step.kind, WaitStep))

    @property
    def failed(self) -> StepReport | None:
        """The step that failed and ended the rehearsal, if any."""
        return next((report for report in self.reports if not report.ok), None)

    @property
    def planned(self) -> float:
        """The seconds that the lesson's author has planned for it."""
        return 60.0 * self.lesson.minutes

    @property
    def takes(self) -> float:
        """Total seconds: measured commands, typing and reading."""
        return self.commands + self.typing + self.reading

    def as_dict(self) -> dict[str, Any]:
        """Return the result for JSON, with times in seconds."""
        failed = self.failed
        return {
            "lesson": self.lesson.id,
            "planned": self.planned,
            "takes": round(self.takes, 1),
            "commands": round(self.commands, 1),
            "typing": round(self.typing, 1),
            "reading": round(self.reading, 1),
            "steps": len(self.steps),
            "reached": len({report.step.id for report in self.reports} & {step.id for step in self.steps}),
            "unmeasured": self.unmeasured,
            "failed": failed.step.id if failed else None,
            "why": describe_failure(failed) if failed else "",
        }


def describe_failure(report: StepReport) -> str:
    """Return why a step failed, in one line."""
    return report.run.reason or "; ".join(map(explain, report.failed_checks)) or report.outcome


def changes_lab(course: Course, lessons: Sequence[Lesson]) -> bool:
    """Return whether a rehearsal of these lessons runs any command."""
    return any(step.kind.acts for lesson in lessons for step in (*find_building_steps(course, lesson), *lesson.steps))


async def rehearse(
    runner: Runner, lesson: Lesson, reporter: Reporter, typing_speed: TypingSpeed, *, optional: bool = True
) -> RehearsalResult:
    """Run the steps of a lesson in the order of a presentation, without pauses, until one fails."""
    steps = shown_steps(lesson, optional=optional)
    reports: list[StepReport] = []
    if lesson.end:
        # Its steps need each other's effects, so they can only be repeated from the first one.
        await revert_lesson(runner, lesson, lambda line: reporter.print_line(str(line).rstrip()))
        runner.tracker.reset_runs(lesson)
    await run_steps(runner, steps, reporter, reports, repeats=partial(_is_repeated, runner))
    seconds = sum(typing_seconds(runner, step, typing_speed) for step in steps)
    return RehearsalResult(
        lesson, steps, tuple(reports), seconds, sum(reading_seconds(step, typing_speed) for step in steps)
    )


async def _is_repeated(runner: Runner, step: Step) -> bool:
    """Return whether a presentation would run a finished step again: for its output, or since its effect is gone."""
    if not step.kind.acts:
        return False
    is_due = step.reads_output or not step.checks or await runner.evaluator.is_effect_gone(step)
    return is_due and not await runner.find_refusal(step.id)


async def rehearse_all(
    runner: Runner, lessons: Sequence[Lesson], reporter: Reporter, typing_speed: TypingSpeed, *, optional: bool = True
) -> AsyncGenerator[RehearsalResult | list[StepReport], None]:
    """Rehearse lessons in order until a step fails.

    Yield the result of each lesson. If earlier lessons were left out, the steps that a lesson needs from them run
    first, and a list of their reports is yielded too.
    """
    order = runner.course.lessons
    before: Lesson | None = None
    for lesson in lessons:
        if before is None or order.index(lesson) != order.index(before) + 1:
            reports: list[StepReport] = []
            ready = await prepare(runner, lesson.id, reporter, reports)
            if reports:
                yield reports
            if not ready:
                return
        rehearsed = await rehearse(runner, lesson, reporter, typing_speed, optional=optional)
        yield rehearsed
        if rehearsed.failed:
            return
        before = lesson


def typing_seconds(runner: Runner, step: Step, typing_speed: TypingSpeed) -> float:
    """Return the seconds for typing a step's command."""
    if typing_speed.instant or appears_at_once(step):
        return 0.0
    text = step.kind.to_shell_command(runner.fill_target(step, {}).command)
    # A fixed seed: each rehearsal gives the same result.
    return sum(simulate_delays(text, typing_speed.jitter, Random(step.id))) / typing_speed.speed


def reading_seconds(step: Step, typing_speed: TypingSpeed) -> float:
    """Return the seconds for reading a step before and after its command."""
    return 0.0 if typing_speed.instant else (talk_time(step) + pause_time(step)) / typing_speed.speed


SNAPSHOT = "before-rehearsal"


@asynccontextmanager
async def restored_lab(
    lab: SessionLab, reporter: Reporter, print_message: Callable[[str], object]
) -> AsyncGenerator[None, None]:
    """Snapshot the lab, and restore it on exit, also after a failure or an interruption; raises LabError.

    A lab that does not exist yet is removed at the end.
    """
    if any(snapshot.name == SNAPSHOT for snapshot in await lab.snapshots()):
        raise LabError(
            "An earlier rehearsal was interrupted before it had restored the lab.",
            fix=f"Restore it: pghalab restore {SNAPSHOT}\n"
            f"Then remove the snapshot: pghalab snapshot --remove {SNAPSHOT}",
            kind="taken",
        )
    print_message("Saving the lab, to restore it after the rehearsal…")
    with reporter.follow("Saving the lab") as report:
        exists = await _save(lab, report)
    try:
        yield
    finally:
        if exists:
            print_message("Restoring the lab…")
            with reporter.follow("Restoring the lab") as report:
                await lab.restore(SNAPSHOT, report)
                await lab.snapshot(SNAPSHOT, remove=True)
            print_message("The lab is as it was before the rehearsal.")
        else:
            print_message("Removing the lab that the rehearsal created…")
            with reporter.follow("Removing the lab"):
                await lab.down()
                await lab.rmvolumes()


@contextmanager
def restored_progress(path: Path) -> Generator[None, None, None]:
    """Restore the learner's progress file at `path` to its present content on exit."""
    try:
        before = files.read_text(path)
    except FileNotFoundError:
        before = None
    try:
        yield
    finally:
        if before is None:
            path.unlink(missing_ok=True)
        else:
            files.write_atomic(path, before)


async def _save(lab: SessionLab, report: Report) -> bool:
    """Take a snapshot of the lab; return False if the lab does not exist."""
    try:
        await lab.snapshot(SNAPSHOT, report)
    except LabError as error:
        if error.kind != "no-lab":
            raise
        return False
    return True
