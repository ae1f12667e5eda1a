"""Run the phases of a night: the alert, the player's time, the ending, and the count.

The phases record their state and the result in a `NightAttempt`.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable

from pghalab.course.events import OutputPrinted, RunEvent
from pghalab.course.models import Step
from pghalab.course.running.reporting import Reporter, SilentReporter, StepReport, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.lab.types import LabError
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.inspection import MAX_RECOVERY_SECONDS, Inspection
from pghalab.oncall.observation import NightObserver
from pghalab.text import Cleaner

PlayerCallback = Callable[[NightAttempt], Awaitable[object]]
"""A callback that returns when the player goes to bed. It is cancelled at the deadline."""
RECENT_ORDER_SECONDS = 3
"""The shop is open if it had an order in this many seconds."""
_NOT_STARTED = (126, 127)
"""The exit statuses of a shell that cannot run a command."""


async def play(
    runner: Runner, attempt: NightAttempt, act: PlayerCallback, *, patience: float = MAX_RECOVERY_SECONDS
) -> NightAttempt:
    """Play a night whose cluster is ready, and return the finished attempt; raises LabError if it cannot begin.

    After the ending, a replica that did not stream at bedtime has `patience` seconds to come back.
    """
    night = attempt.night
    begun = await run_night_step(runner, night.begin)
    if not begun.ok:
        raise LabError(f"The night cannot begin: {begun.run.reason}", fix=f"Try again: pghalab night {night.name}")
    attempt.began = time.time()
    observer = NightObserver(runner, attempt)
    inspection = Inspection(runner, attempt)
    await inspection.note_alert()
    async with observer.watch():
        await _run_player_turn(attempt, act, observer, inspection)
        attempt.phase = "ending"
        attempt.mark(f"{runner.names.adapt_text(night.ending.title).rstrip('.')}.")
        ending = await run_night_step(runner, night.ending, _EndingReporter(attempt))
        await inspection.note_ending()
        if ending.ok:
            await observer.wait_for_orders()
        elif ending.run.how not in ("exited", "timeout") or ending.run.status in _NOT_STARTED:
            # Otherwise, a cluster that was never tested would look safe.
            attempt.error = f"its ending did not run: {ending.run.reason}"
        else:
            attempt.rang_again = True
            attempt.mark("The phone rings again.")
            await _run_player_turn(attempt, act, observer, inspection)
        attempt.phase = "counting"
        # While the shop is closed, the wait would count against the player.
        sells = ending.ok or (attempt.shop is not None and any(attempt.shop.per_second[-RECENT_ORDER_SECONDS:]))
        # Before the count, because the last step may clean up.
        await inspection.finish(patience if sells else 0.0)
    if not attempt.error:
        count = await run_night_step(runner, night.debrief)
        observer.note_figures(count.run.figures)
        _judge(attempt, count)
    attempt.phase = "over"
    return attempt


async def run_night_step(runner: Runner, step: Step, reporter: Reporter | None = None) -> StepReport:
    """Run a step, also if it is done from an earlier night, and return its result."""
    return await run_step(runner, step, reporter or SilentReporter(), RunOptions(again=True))


async def _run_player_turn(
    attempt: NightAttempt, act: PlayerCallback, observer: NightObserver, inspection: Inspection
) -> None:
    """Let the player work until they go to bed, or until the night's minutes are over."""
    seconds = 60.0 * attempt.night.lesson.minutes
    attempt.phase = "awake"
    attempt.deadline = time.time() + seconds
    attempt.time_ran_out = False
    limit = asyncio.timeout(seconds)
    try:
        async with limit:
            await act(attempt)
    except TimeoutError:
        if not limit.expired():
            raise
    attempt.phase = "ending"
    attempt.time_ran_out = limit.expired()
    await asyncio.gather(observer.review_marks(), observer.check_marks(), inspection.note_bedtime())
    attempt.mark("Your time is over." if attempt.time_ran_out else "You go to bed.")


def _judge(attempt: NightAttempt, debrief: StepReport) -> None:
    run = debrief.run
    attempt.safe = debrief.ok
    attempt.report = run.output.strip()
    is_lost = run.status == 0 and attempt.report and any(check.verdict == "fails" for check in run.results)
    if attempt.safe or is_lost:
        return
    if run.status:
        attempt.error = f"it ended with status {run.status}"
    else:
        attempt.error = run.reason or "it printed nothing"


class _EndingReporter(Reporter):
    """Passes the output of the ending to the attempt while it is printed."""

    def __init__(self, attempt: NightAttempt) -> None:
        self._attempt = attempt
        self._cleaner = Cleaner()

    def on_event(self, event: RunEvent) -> None:
        if isinstance(event, OutputPrinted):
            self._attempt.ending += self._cleaner.feed(event.output.text)
