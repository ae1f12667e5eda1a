"""Lab tasks that the console offers beyond the plain commands."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from pghalab.course.events import SUCCESSFUL, StepEnded
from pghalab.course.models import Lesson, Step
from pghalab.course.running.preparation import Preparation, is_passive
from pghalab.course.running.runner import Runner
from pghalab.lab.settings import LabSettings, save_settings
from pghalab.lab.types import CommandResult, CommandStream, Output, ProgressText
from pghalab.session.backend import SessionLab

Write = Callable[[str], object]
"""Receives a piece of the output."""


async def configured(lab: SessionLab, settings: LabSettings, command: Callable[[], CommandStream]) -> CommandStream:
    """Apply and store other settings, then run a lab command."""
    await lab.configure(settings)
    save_settings(settings)
    async with contextlib.aclosing(command()) as pieces:
        async for piece in pieces:
            yield piece


async def export(settings: LabSettings, folder: Path) -> CommandStream:
    """Write the deployment to a folder, as `pghalab export` does; raises LabError if a file exists."""
    began = time.monotonic()

    def write() -> tuple[Path, Path]:
        from pghalab.lab.deploy import export

        plan = export.plan_export(settings)
        compose, script = folder / f"{settings.name}.yaml", folder / f"{settings.name}.sh"
        export.write_file(compose, export.to_compose_file(plan), force=False)
        export.write_file(script, export.to_shell_script(plan), force=False, executable=True)
        return compose, script

    compose, script = await asyncio.to_thread(write)
    yield Output("stdout", f"docker compose -p {settings.name} -f {compose} up -d\n")
    yield Output("stdout", f"sh {script} create, then sh {script} start\n")
    yield CommandResult("exited", 0, time.monotonic() - began)


class StepLines:
    """Runs steps, and writes a numbered line for each."""

    def __init__(self, runner: Runner, write: Write) -> None:
        self._runner, self._write = runner, write
        self._total = self._number = 0

    def add(self, steps: int) -> None:
        """Expect so many more steps that change something."""
        self._total = self._number + steps

    async def run(self, step: Step, again: bool) -> bool:
        """Run a step, and return whether it succeeded."""
        title = self._runner.names.adapt_text(step.title)
        # A step that only waits has no number of its own.
        self._number += not (is_passive(step) and self._number)
        self._total = max(self._total, self._number)
        line = f"    {title}\n" if is_passive(step) else f"{self._number}/{self._total}  {title}\n"
        self._write(ProgressText(line, self._number, self._total, title))
        ended = StepEnded(step.id, "stopped", 0.0)
        # A new lab gets a free subnet, because the user has not chosen one.
        running = self._runner.run(step.id, again=again, concurrent=True, free_subnet=True)
        async with contextlib.aclosing(running) as events:
            async for event in events:
                if isinstance(event, StepEnded):
                    ended = event
        if ended.outcome not in SUCCESSFUL:
            self._write(f"    {title}: {ended.outcome}: {ended.reason}\n")
        return ended.outcome in SUCCESSFUL


def run_prerequisites(runner: Runner, place: str, *, ends_lesson: bool = False) -> CommandStream:
    """Prepare the lab for a lesson or a step, until something fails; raises KeyError for an unknown place.

    With `ends_lesson`, the user has agreed to the last step of the unfinished lesson, also in another course.
    """

    async def prepare(write: Write) -> bool:
        lines = StepLines(runner, write)
        preparation = Preparation(
            runner, place, lines.run, lambda line: write(f"{line}\n"), report_total=lines.add, ends_any=ends_lesson
        )
        ready = await preparation.prepare()
        if ready:
            runner.set_last_step(preparation.goal.id)
            runner.progress.save()
        return ready

    return _stream(prepare)


def restart_lesson(runner: Runner, lesson: Lesson) -> CommandStream:
    """Put back what a lesson has changed with its last step, then reset its steps."""

    async def restart(write: Write) -> bool:
        unfinished = runner.find_unfinished_lesson()
        if unfinished is not None and unfinished.id == lesson.id:
            await runner.start_services(lambda line: write(f"{line}\n"))
            if not await StepLines(runner, write).run(runner.course.step(lesson.end), False):
                write("The lesson could not be ended. To go back to the newest snapshot: pghalab restore\n")
                return False
        runner.reset_runs(lesson)
        return True

    return _stream(restart)


def start_services(runner: Runner) -> CommandStream:
    """Start what has data but no process."""

    async def start(write: Write) -> bool:
        if not await runner.start_services(lambda line: write(f"{line}\n")):
            write("Nothing has stopped. The doctor looks for other problems.\n")
        return True

    return _stream(start)


async def _stream(work: Callable[[Write], Awaitable[bool]]) -> CommandStream:
    """Yield what a task writes, then whether it succeeded; raises its error."""
    began = time.monotonic()
    output: asyncio.Queue[Output | None] = asyncio.Queue()
    task = asyncio.ensure_future(work(lambda text: output.put_nowait(Output("stdout", text))))
    task.add_done_callback(lambda _: output.put_nowait(None))
    try:
        while (piece := await output.get()) is not None:
            yield piece
        succeeded = await task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    yield CommandResult("exited", 0 if succeeded else 1, time.monotonic() - began)
