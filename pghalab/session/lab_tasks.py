"""Longer operations on a lab that the console offers, such as preparing or restarting a lesson."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection
from pathlib import Path

from pghalab.course.events import SUCCESSFUL, StepEnded, cut_expectation
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import credit_reopened_steps, list_surviving_steps, restore_progress
from pghalab.course.running.preparation import Confirm, Preparation, find_target_step, is_passive, rejoin_after_failover
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import start_nodes, wait_until_started
from pghalab.lab.deploy.lab_export import plan_export, to_compose_file, to_shell_script, write_file
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import LabError, ProgressLine, Report, report_nothing
from pghalab.session.backend import Backend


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
        self.failure = ""
        """Why the last step that failed did so."""

    def add(self, steps: int) -> None:
        """Set the total so that this many numbered steps are still to come."""
        self._total = self._number + steps

    async def run(self, step: Step, again: bool) -> bool:
        """Run a step, with `again` even if it is already done, and return whether it succeeded."""
        title = self._runner.names.adapt_text(step.title)
        # A step that only waits has no number of its own.
        if not (is_passive(step) and self._number):
            self._number += 1
        self._total = max(self._total, self._number)
        line = f"    {title}\n" if is_passive(step) else f"{self._number}/{self._total}  {title}\n"
        self._write(ProgressLine(line, self._number, self._total, title, is_step=True))
        ended = StepEnded(step.id, "stopped", 0.0)
        # A new lab gets a free subnet, because the user has not chosen one.
        running = self._runner.run(step.id, RunOptions(again=again, concurrent=True, free_subnet=True))
        async with contextlib.aclosing(running) as events:
            async for event in events:
                if isinstance(event, StepEnded):
                    ended = event
        if ended.outcome not in SUCCESSFUL:
            reason, *quotes = ended.reason.split("\n")
            reason = cut_expectation(reason).rstrip(".")
            self.failure = "\n".join([f"The step “{title}” failed: {reason}.", *quotes])
            self._write(f"    {title}: {ended.outcome}: {ended.reason}\n")
        return ended.outcome in SUCCESSFUL


async def run_prerequisites(
    runner: Runner, place: str, report: Report = report_nothing, *, ends_lesson: bool = False
) -> None:
    """Prepare the lab like `prepare_lab`, and save that lesson or step as the user's position in the course."""
    await prepare_lab(runner, place, report, ends_lesson=ends_lesson)
    runner.set_last_step(find_target_step(runner.course, place).id)
    runner.progress.save()


async def prepare_lab(
    runner: Runner,
    place: str,
    report: Report,
    *,
    ends_lesson: bool = False,
    announce_repair: Callable[[str], object] | None = None,
    confirm_repeat: Confirm | None = None,
    keeps_failure: bool = False,
) -> bool:
    """Prepare the lab for the lesson or step with the id `place`, and return whether there was work to do.

    Raises LabError, or KeyError for an unknown id.

    With `ends_lesson`, the user has agreed that the last step of the unfinished lesson runs first, even if that lesson
    is in another course. The other options are those of `Preparation`.
    """
    problems: list[str] = []

    def write(line: str) -> None:
        report(f"{line}\n")

    def write_problem(problem: str) -> None:
        problems.append(problem)
        write(problem)

    step_runner = NumberedStepRunner(runner, report)
    preparation = Preparation(
        runner,
        place,
        step_runner.run,
        write,
        report_total=step_runner.add,
        report_problem=write_problem,
        ends_any=ends_lesson,
        announce_repair=announce_repair,
        confirm_repeat=confirm_repeat,
        keeps_failure=keeps_failure,
    )
    if not await preparation.prepare():
        # Steps run at the same time, so the last line can be the title of one that succeeded.
        raise LabError("\n".join([step_runner.failure, *problems]).strip(), kind="reported")
    return preparation.has_worked


async def restart_lesson(runner: Runner, lesson: Lesson, report: Report = report_nothing) -> None:
    """Revert a lesson's changes by running its last step, then reset its progress; raises LabError."""
    await _end_lesson(runner, lesson, report)
    runner.tracker.reset_runs(lesson)


async def retake_exercise(runner: Runner, exercise: Step, report: Report = report_nothing) -> None:
    """Reset a finished exercise, and run the steps before it again to recreate its fault; raises LabError.

    An exercise is a step that the learner solves alone, such as repairing a fault that the steps before it have caused.
    All other steps stay done. If this fails or is cancelled, the exercise is marked as done again.
    """
    lesson = runner.course.lesson_of(exercise.id)
    progress = runner.progress
    before = progress.record(exercise.id)
    earlier = lesson.steps[: lesson.steps.index(exercise)]
    commands = [step for step in earlier if step.kind.acts and not step.optional]
    # At once, because a finished exercise shows its solution. `reset` would also lose the user's position.
    progress.forget_runs([exercise.id])
    runner.tracker.update_statuses()
    try:
        await _end_lesson(runner, lesson, report)
        await prepare_lab(runner, lesson.id, report, ends_lesson=True)
        step_runner = NumberedStepRunner(runner, report)
        step_runner.add(sum(not is_passive(step) for step in commands))
        for step in commands:
            if not await step_runner.run(step, True):
                raise LabError(step_runner.failure, kind="reported")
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


async def _end_lesson(runner: Runner, lesson: Lesson, report: Report) -> None:
    """Run the last step of a lesson if it is unfinished; raises LabError."""
    unfinished = runner.find_unfinished_lesson()
    if unfinished is not None and unfinished.id == lesson.id:
        if lesson.own_cluster:
            # The swap stops all services, so a cluster that cannot start must not prevent it.
            await start_nodes(runner.evaluator, lambda line: report(f"{line}\n"))
        else:
            await runner.start_services(lambda line: report(f"{line}\n"))
        step_runner = NumberedStepRunner(runner, report)
        if not await step_runner.run(runner.course.step(lesson.end), False):
            report("The lesson could not be ended.\n")
            raise LabError(step_runner.failure, kind="reported")


async def start_services(runner: Runner, report: Report) -> bool:
    """Start the stopped services that have data, and let an old leader rejoin. Return whether there was work to do.

    Raises LabError unless the services are running afterwards.
    """

    def write(line: str) -> None:
        report(f"{line}\n")

    has_started = await runner.start_services(write)
    has_rejoined = await rejoin_after_failover(runner, write, has_started=has_started)
    if has_started:
        await wait_until_started(runner.evaluator, write)
    return has_started or has_rejoined


async def rewind_old_leader(runner: Runner, report: Report) -> None:
    """Let an old leader rejoin, after the user has agreed to lose its unreplicated changes; raises LabError."""
    if not await rejoin_servers(runner.evaluator, lambda line: report(f"{line}\n"), may_drop_commits=True):
        report("No server was found waiting for a rewind. The doctor looks for other problems.\n")


async def replace_lab(
    backend: Backend,
    lesson: Lesson,
    report: Report,
    forget_results: Callable[[Collection[str]], object],
    *,
    keeps_snapshots: bool = False,
) -> None:
    """Remove the lab with its data, and build a new one up to a lesson; raises LabError.

    `forget_results` is called with the ids of the steps that are no longer done.
    """
    runner = backend.runner
    course = runner.course
    progress = runner.progress
    lasting = list_surviving_steps(progress, course)
    if keeps_snapshots:
        await backend.lab.remove_data(report)
    else:
        await backend.lab.down(report, volumes=True)
    restore_progress(progress, course, (), "", {}, lasting=lasting)
    runner.tracker.save()
    forget_results([step.id for step in course.steps if step.id not in lasting and step.kind.acts])
    await prepare_lab(runner, lesson.id, report)
    credit_reopened_steps(progress, course, lesson.id)
    runner.tracker.save()
