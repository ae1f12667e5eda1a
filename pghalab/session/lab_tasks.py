"""Longer operations on a lab that the console offers, such as preparing a lesson, with their lines of output."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from pghalab.course.events import SUCCESSFUL, StepEnded, cut_expectation
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import can_continue
from pghalab.course.running.preparation import Preparation, StepFailedError, is_passive
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import WaitStatus
from pghalab.lab.deploy.lab_export import plan_export, to_compose_file, to_shell_script, write_file
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import Conclusion, Confirm, ProgressLine, Report, StallReason, report_nothing


async def export(settings: LabSettings, folder: Path, report: Report) -> None:
    """Write a Compose file and a shell script that each create the lab's containers, as `pghalab export` does.

    Raises LabError if one of the files already exists in `folder`.
    """

    def write() -> tuple[Path, Path]:
        plan = plan_export(settings)
        compose = folder / f"{settings.name}.yaml"
        script = folder / f"{settings.name}.sh"
        write_file(compose, to_compose_file(plan), force=False)
        write_file(script, to_shell_script(plan), force=False, executable=True)
        return compose, script

    compose, script = await asyncio.to_thread(write)
    report(f"docker compose -p {settings.name} -f {compose} up -d\n")
    report(f"sh {script} create, then sh {script} start\n")


class NumberedStepRunner:
    """Runs steps, and writes a numbered line for each."""

    def __init__(self, runner: Runner, write: Report) -> None:
        self._runner = runner
        self._write = write
        self._total = 0
        self._number = 0
        self._cause = ""
        self.failure = ""
        """Why the last step that failed did so."""

    def add(self, steps: int) -> None:
        """Set the total so that this many numbered steps are still to come."""
        self._total = self._number + steps

    def show_wait(self, status: WaitStatus) -> None:
        """Write the cause that holds up the work, whenever it changes."""
        cause = f"{status.causes[0].problem}\n" if status.causes else ""
        if cause != self._cause:
            self._cause = cause
            self._write(StallReason(cause))

    async def run(self, step: Step, again: bool) -> bool:
        """Run a step, with `again` even if it is already done, and return whether it succeeded."""
        title = self._runner.names.adapt_text(step.task)
        # A step that only waits has no number of its own.
        if not (is_passive(step) and self._number):
            self._number += 1
        self._total = max(self._total, self._number)
        line = f"    {title}\n" if is_passive(step) else f"{self._number}/{self._total}  {title}\n"
        self._write(ProgressLine(line, self._number, self._total, title, is_step=True))
        ended = StepEnded(step.id, "stopped", 0.0)
        # A new lab gets a free subnet, because the user has not chosen one.
        options = RunOptions(again=again, concurrent=True, free_subnet=True, show_wait=self.show_wait)
        async with contextlib.aclosing(self._runner.run(step.id, options)) as events:
            async for event in events:
                if isinstance(event, StepEnded):
                    ended = event
        if ended.outcome not in SUCCESSFUL:
            reason, *quotes = ended.reason.split("\n")
            reason = cut_expectation(reason).rstrip(".")
            self.failure = "\n".join([f"The step “{title}” failed: {reason}.", *quotes])
            self._write(f"    {title}: {ended.outcome}: {ended.reason}\n")
        return ended.outcome in SUCCESSFUL


@contextlib.contextmanager
def open_preparation(
    runner: Runner,
    place: str,
    report: Report,
    *,
    ends_lesson: bool = False,
    announce_repair: Callable[[str], object] = lambda reason: None,
    confirm_repeat: Confirm | None = None,
) -> Iterator[Preparation]:
    """Yield a preparation for the lesson or step with the id `place`, which writes a numbered line for each step.

    With `ends_lesson`, the user has agreed that the last step of the unfinished lesson runs first, even if that lesson
    is in another course. The other options are those of `Preparation`.
    """
    step_runner = NumberedStepRunner(runner, report)
    try:
        yield Preparation(
            runner,
            place,
            step_runner.run,
            lambda line: report(f"{line}\n"),
            report_total=step_runner.add,
            show_wait=step_runner.show_wait,
            announce_repair=announce_repair,
            confirm_repeat=confirm_repeat,
            ends_any=ends_lesson,
        )
    except StepFailedError as error:
        # Steps run at the same time, so the last line can be the title of one that succeeded.
        raise StepFailedError(step_runner.failure) from error


async def prepare_lab(runner: Runner, place: str, report: Report, *, ends_lesson: bool = False) -> None:
    """Prepare the lab for the lesson or step with the id `place` without a question; raises LabError."""
    with open_preparation(runner, place, report, ends_lesson=ends_lesson) as preparation:
        await preparation.prepare()


def has_lasting_effect(step: Step) -> bool:
    """Return whether the checks can tell without a step's output that its command has run."""
    return bool(step.checks) and (step.disrupts or not step.reads_output)


async def finish_interrupted_step(runner: Runner, step: Step, waited: float) -> bool:
    """Wait for the checks of a step whose command was entered `waited` seconds ago, and return whether they pass."""
    lesson = runner.course.lesson_of(step.id)
    if not has_lasting_effect(step) or not can_continue(runner.progress, runner.course, lesson):
        return False
    output = runner.get_output(step.id) or ""
    async with contextlib.aclosing(runner.judge(step.id, None, output, waited=waited)) as events:
        return any([isinstance(event, StepEnded) and event.outcome == "done" async for event in events])


async def revert_lesson(runner: Runner, lesson: Lesson, report: Report) -> None:
    """Run the cleanup step of a lesson if it is unfinished; raises LabError."""
    with open_preparation(runner, lesson.id, report) as preparation:
        await preparation.end_lesson()


async def retake_exercise(runner: Runner, exercise: Step, report: Report = report_nothing) -> None:
    """Reset a finished exercise, and run the steps before it again to recreate its fault; raises LabError.

    An exercise is a step that the learner solves alone, such as repairing a fault that the steps before it have caused.
    All other steps stay done. If this fails or is cancelled, the exercise is marked as done again.
    """
    lesson = runner.course.lesson_of(exercise.id)
    progress = runner.progress
    before = progress.record(exercise.id)
    await runner.save_undo("both")
    earlier = lesson.steps[: lesson.steps.index(exercise)]
    commands = [step for step in earlier if step.kind.acts and not step.optional]
    # At once, because a finished exercise shows its solution. `reset` would also lose the user's position.
    progress.forget_runs([exercise.id])
    runner.tracker.update_statuses()
    try:
        await revert_lesson(runner, lesson, report)
        await prepare_lab(runner, lesson.id, report, ends_lesson=True)
        step_runner = NumberedStepRunner(runner, report)
        step_runner.add(sum(not is_passive(step) for step in commands))
        for step in commands:
            if not await step_runner.run(step, True):
                raise StepFailedError(step_runner.failure)
    except BaseException:
        # On a new cluster, nothing of the lesson is done.
        if any(progress.record(step.id).done for step in commands):
            progress.put_back(exercise.id, before)
        raise
    else:
        progress.record(exercise.id).offered_on = before.offered_on
        for step in earlier[-1:]:
            # The time of the exercise starts now.
            progress.record(step.id).at = time.time()
    finally:
        progress.save()
        runner.tracker.update_statuses()


async def rewind_old_leader(runner: Runner, report: Report) -> None:
    """Let an old leader rejoin, after the user has agreed to lose its unreplicated changes; raises LabError."""
    await runner.save_undo("files")
    if not await rejoin_servers(runner.evaluator, lambda line: report(f"{line}\n"), may_drop_commits=True):
        report(Conclusion("No server was found waiting for a rewind. The doctor looks for other problems."))
