"""A learner who opens each step in the console, and runs, reads or answers it."""

import contextlib
import sys
import time

from pghalab.course.events import SUCCESSFUL
from pghalab.course.steps import EstimateStep, QuestionStep, ReadStep
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.widgets.lesson.step import StepView
from tests.support.waiting import until

MAX_WAIT_SECONDS = 900
"""Seconds for a step, or to prepare a lesson. On a busy machine, commands miss their time limits, so it is repeated."""
EFFECT_SECONDS = 60
"""Longest wait for the effect of a command that has ended. The console repeats the checks by itself."""


def say(line):
    """Print a line. Textual takes what is printed to `sys.stdout`."""
    print(line, file=sys.__stdout__, flush=True)


async def prepare(app, lesson):
    """Open a lesson, and prepare the lab for it as its banner offers."""
    runner = app.session.task_runner
    await open_step(app, lesson.steps[0])
    end = time.monotonic() + MAX_WAIT_SECONDS
    while True:
        await until(lambda: app.session.operations.prepare(lesson.id) or runner.busy)
        await runner.wait()
        if not runner.lab_outcome()[1]:
            return
        printed = "\n".join(runner.lab_output.lines[-20:])
        assert time.monotonic() < end, printed
        say(printed)


def shows_step(screen):
    """Whether a step of a lesson is on the screen with all its parts."""
    return isinstance(screen, LessonScreen) and any(
        view.ready and view.step is screen.step for view in screen.query(StepView)
    )


async def open_step(app, step):
    """Open a step, and wait until it is on the screen."""
    # In a random order, a building lesson may follow a preparation that has built the cluster.
    app.session.state.keeps_cluster = True
    app.open_step(step.id)
    await until(lambda: shows_step(app.screen) and app.screen.step is step)


async def complete(app, step):
    """Open a step, and do what a learner does there."""
    session = app.session
    await open_step(app, step)
    if isinstance(step.kind, QuestionStep):
        session.progress_actions.answer(step.id, step.kind.right)
    elif isinstance(step.kind, EstimateStep):
        session.progress_actions.estimate(step.id, 10.0)
    elif isinstance(step.kind, ReadStep):
        session.progress_actions.mark_read(step.id)
    else:
        await _run(app, step)


async def _run(app, step):
    """Run a step, and wait until it is done. The guard of an optional step may refuse it."""
    runner = app.session.task_runner
    state = app.session.state
    end = time.monotonic() + MAX_WAIT_SECONDS
    while not state.is_done(step.id):
        await until(lambda: runner.run_step(step.id) or runner.busy)
        # An answer counts only once the question is asked.
        await until(lambda: runner.confirm(yes=True) or not runner.busy, MAX_WAIT_SECONDS)
        run = runner.runs[step.id]
        if run.outcome in SUCCESSFUL:
            return
        say(f"{step.id}: {run.outcome}: {run.reason}")
        if run.outcome == "refused" and step.optional:
            return
        with contextlib.suppress(TimeoutError):
            await until(lambda: state.is_done(step.id), EFFECT_SECONDS)
        assert time.monotonic() < end, f"{step.id}: {run.reason}"
