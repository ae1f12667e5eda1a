"""Test a night: doing nothing must lose, and the author's solution must win."""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator, Awaitable, Callable

from pghalab.course.authoring.self_test import Proof
from pghalab.course.models import Step
from pghalab.course.run import Run
from pghalab.course.running.reporting import StepReport
from pghalab.course.running.runner import Runner
from pghalab.lab.types import LabError
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.debrief import describe_result
from pghalab.oncall.inspection import MAX_RECOVERY_SECONDS
from pghalab.oncall.night import Night
from pghalab.oncall.phases import play, run_night_step


def list_proven_steps(night: Night) -> tuple[Step, Step]:
    """Return the two steps that stand for the two runs in a test report, which lists its results by step.

    The night's debrief step stands for doing nothing, and its solution step for the author's solution.
    """
    return night.debrief, night.solution


async def prove_night(
    runner: Runner, night: Night, restore_initial_state: Callable[[], Awaitable[object]]
) -> AsyncGenerator[Proof, None]:
    """Play a night twice, each time from its initial state, and yield the results. A LabError ends the test."""

    async def do_nothing(attempt: NightAttempt) -> None:
        return

    async def solve(attempt: NightAttempt) -> None:
        if not attempt.rang_again:
            await run_night_step(runner, night.solution)

    plays = (("doing nothing loses", do_nothing, False), ("the solution wins", solve, True))
    for step, (claim, act, wins) in zip(list_proven_steps(night), plays, strict=True):
        began = time.monotonic()
        title = f"{night.name}: {claim}"
        try:
            await restore_initial_state()
            result = await play(runner, NightAttempt(night), act, patience=MAX_RECOVERY_SECONDS if wins else 0.0)
        except LabError as error:
            yield Proof(StepReport(step, Run(step.id)), faults=(f"the night cannot be played: {error}",), title=title)
            return
        faults = []
        if result.error:
            faults.append(f"the debrief did not run: {result.error}")
        elif result.safe is not wins:
            faults.append(f"{claim}, but the night was {'won' if result.safe else 'lost'}")
        report = StepReport(step, Run(step.id, outcome="done", duration=time.monotonic() - began))
        yield Proof(report, faults=tuple(faults), title=f"{title}: {describe_result(result)}")
