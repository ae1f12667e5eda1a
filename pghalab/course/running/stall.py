"""Detect a stall: a wait during which the cluster does not change, whatever the cause.

Only a fact that was not observed before counts as a change. So a program that fails in a loop makes no progress.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, AsyncIterator, Hashable, Iterable
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Final

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.stuck_programs import quote_stuck_programs
from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.events import CheckResult, ChecksEvaluated, OutputPrinted, RunEvent
from pghalab.course.models import Step
from pghalab.course.running.cluster_facts import observe_cluster
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.steps import ActionStep
from pghalab.lab.types import LabError

QUIET_SECONDS = 45.0
"""The seconds without a change that make a stall, unless Patroni's `ttl` plus `loop_wait` is longer."""
SLOW_MACHINE_FACTOR: Final = 2
SAMPLE_SECONDS = 3.0
_DIGITS: Final = re.compile(r"\d+")


@dataclass(frozen=True, slots=True)
class Stall:
    """A time without any change of the cluster."""

    seconds: float
    quotes: tuple[str, ...] = ()
    """A sentence for each program that has exited with an error, or keeps logging the same line."""

    def describe(self, problem: str = "") -> str:
        """Return a line with `problem` and the duration, followed by a line for each quote."""
        quiet = f"Nothing has changed for {self.seconds:.0f} s."
        return "\n".join([f"{problem.removesuffix('.')}. {quiet}" if problem else quiet, *self.quotes])


class StalledError(LabError):
    """A wait was ended, because the cluster has stalled."""

    def __init__(self, stall: Stall) -> None:
        super().__init__(stall.describe())
        self.stall = stall


def can_stall(step: Step) -> bool:
    """Return whether a step that does not change the cluster for a long time is stuck.

    Building the image changes no cluster. A step of another course may wait for anything, and so keeps its timeouts.
    """
    return get_course_id(step.id) == BUILTIN and not isinstance(step.kind, ActionStep)


class StallWatch:
    """Measures for how long the cluster has not changed, during one wait."""

    def __init__(self, evaluator: StepEvaluator) -> None:
        self._evaluator = evaluator
        self._speed = evaluator.lab.speed
        self._facts: set[Hashable] = set()
        self._changed_at = self._speed.clock()
        self._failover_seconds = 0.0

    def note_facts(self, facts: Iterable[Hashable]) -> None:
        """Record some facts. A new one is a change."""
        if new := set(facts) - self._facts:
            self._facts |= new
            self._changed_at = self._speed.clock()

    def note_event(self, event: RunEvent) -> None:
        """Record the output or the check results of a step's event."""
        if isinstance(event, OutputPrinted):
            self.note_output(event.output.text.splitlines())
        elif isinstance(event, ChecksEvaluated):
            self.note_results(event.results)

    def note_output(self, lines: Iterable[str]) -> None:
        """Count a new line of a step's output as a change, unless only its numbers differ from an earlier one."""
        self.note_facts(_DIGITS.sub("", line) for line in lines)

    def note_results(self, results: Iterable[CheckResult]) -> None:
        """Count a check that passes for the first time as a change."""
        self.note_facts((result.number, result.node) for result in results if result.ok)

    async def check(self) -> Stall | None:
        """Observe the cluster once, and return the stall if there is one."""
        async with aclosing(self._evaluator.new_probe()) as probe:
            self.note_facts(await observe_cluster(probe))
            await self._read_timers(probe)
            limit = max(QUIET_SECONDS, self._failover_seconds)
            if self._quiet_seconds >= limit and await self._speed.is_slow():
                limit *= SLOW_MACHINE_FACTOR
            if self._quiet_seconds < limit:
                return None
            return Stall(self._quiet_seconds, await quote_stuck_programs(probe))

    @property
    def _quiet_seconds(self) -> float:
        return self._speed.clock() - self._changed_at

    async def _read_timers(self, probe: ClusterProbe) -> None:
        # Without etcd, or with an invalid value, Patroni too keeps the timers that it has read last.
        with suppress(LabError, TypeError, ValueError):
            config = await probe.config()
            self._failover_seconds = float(config.get("ttl", 0)) + float(config.get("loop_wait", 0))

    async def wait(self) -> Stall:
        """Return as soon as the cluster has stalled."""
        while True:
            await asyncio.sleep(SAMPLE_SECONDS)
            if (stall := await self.check()) is not None:
                return stall


@asynccontextmanager
async def _detect_in_background(watch: StallWatch) -> AsyncIterator[asyncio.Task[Stall]]:
    detection = asyncio.create_task(watch.wait(), name="watching for a stall")
    try:
        yield detection
    finally:
        detection.cancel()
        await asyncio.wait([detection])


@asynccontextmanager
async def _cancel_after(detection: asyncio.Task[Stall]) -> AsyncIterator[None]:
    """Cancel the block when `detection` has its result, and raise StalledError."""
    limit = asyncio.timeout(None)
    is_inside = True

    def expire(_: object) -> None:
        if is_inside:
            limit.reschedule(0)

    try:
        async with limit:
            detection.add_done_callback(expire)
            try:
                yield
            finally:
                is_inside = False
                detection.remove_done_callback(expire)
    except TimeoutError:
        if not limit.expired():
            raise
        raise StalledError(detection.result()) from None


@asynccontextmanager
async def end_at_stall(evaluator: StepEvaluator) -> AsyncIterator[None]:
    """Cancel the block if the cluster stalls, and raise StalledError."""
    async with _detect_in_background(StallWatch(evaluator)) as detection, _cancel_after(detection):
        yield


async def follow_until_stall(
    evaluator: StepEvaluator, events: AsyncGenerator[RunEvent, None]
) -> AsyncGenerator[RunEvent, None]:
    """Yield the events of a step. If the cluster stalls, stop the step and raise StalledError."""
    watch = StallWatch(evaluator)
    async with _detect_in_background(watch) as detection, aclosing(events):
        while True:
            # Only around the wait: a cancellation during `yield` would hit the caller.
            async with _cancel_after(detection):
                event = await anext(events, None)
            if event is None:
                return
            watch.note_event(event)
            yield event
