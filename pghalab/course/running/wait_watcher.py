"""Watch a wait for the cluster, and publish its progress, the causes that hold it up, and a stall.

A stall is a time in which the cluster shows no fact that this wait has not seen before. So a program that fails in a
loop makes no progress, whatever the cause.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Hashable, Iterable, Sequence
from contextlib import aclosing, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from typing import Final

from pghalab.course.checks.stuck_programs import quote_stuck_programs
from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.persistence import NODE_UNREACHABLE, SERVICE_FROZEN, is_transient
from pghalab.course.events import CheckResult, ChecksEvaluated, OutputPrinted, RunEvent
from pghalab.course.models import Step
from pghalab.course.running.cluster_facts import observe_cluster
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.steps import ActionStep
from pghalab.lab.types import LabError

STALL_SECONDS = 45.0
"""The seconds without a change that make a stall, unless Patroni's `ttl` plus `loop_wait` is longer."""
SLOW_MACHINE_FACTOR: Final = 2
POLL_SECONDS = 3.0
BACKOFF_AFTER_SECONDS: Final = 15.0
"""After this time without a change or a cause, polls are `BACKOFF_FACTOR` times as far apart."""
BACKOFF_FACTOR: Final = 3
TRANSIENT_SECONDS = 12.0
"""How long a mistake of a normal start must last to be a cause. Those mistakes end with Patroni's next HA loop."""
DIAGNOSE_AFTER_SECONDS = 8.0
"""The seconds without a change after which pghalab diagnoses its own work. A quick preparation needs no diagnosis."""
_DIGITS: Final = re.compile(r"\d+")
_log = logging.getLogger(__name__)

FindCauses = Callable[[float], Awaitable[Sequence[Diagnosis] | None]]
"""Diagnoses the lab, given the seconds since the last change. Returns None if it has not found out."""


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


@dataclass(frozen=True, slots=True)
class WaitStatus:
    """What is known about a wait."""

    progress: str = ""
    """What it is waiting for, such as `Waiting for PostgreSQL on pgha2`; empty if its caller shows that."""
    causes: tuple[Diagnosis, ...] = ()
    stall: Stall | None = None

    def describe_dead_end(self) -> str:
        """Return why more waiting is useless: an unreachable node, a frozen service or a stall. Empty otherwise."""
        for cause in self.causes:
            if cause.name in (NODE_UNREACHABLE, SERVICE_FROZEN):
                return cause.problem
        return "" if self.stall is None else self.stall.describe()


ShowWait = Callable[[WaitStatus], object]


class StalledError(LabError):
    """A wait was ended, because the cluster has stalled."""

    def __init__(self, stall: Stall, problem: str = "") -> None:
        super().__init__(stall.describe(problem))
        self.stall = stall


def can_stall(step: Step) -> bool:
    """Return whether a step that does not change the cluster for a long time is stuck.

    Building the image changes no cluster. A step of another course may wait for anything, and so keeps its timeouts.
    """
    return get_course_id(step.id) == BUILTIN and not isinstance(step.kind, ActionStep)


class WaitWatcher:
    """Polls the cluster during one wait. Its own errors are logged, and never end the watched work."""

    def __init__(
        self,
        evaluator: StepEvaluator,
        publish: ShowWait | None = None,
        find_causes: FindCauses | None = None,
        may_stall: Callable[[], bool] = lambda: True,
    ) -> None:
        """`publish` gets each new status. While `may_stall` returns False, the time does not count towards a stall."""
        self.status = WaitStatus()
        self._evaluator = evaluator
        self._speed = evaluator.lab.speed
        self._publish = publish
        self._find_causes = find_causes
        self._may_stall = may_stall
        self._facts: set[Hashable] = set()
        self._changed_at = self._speed.clock()
        self._stall_began = self._changed_at
        self._failover_seconds = 0.0
        self._first_seen_by_cause: dict[Hashable, float] = {}

    def note_progress(self, text: str) -> None:
        """Publish what the wait is waiting for. A new text is a change."""
        self.note_output([text])
        self._update(replace(self.status, progress=text))

    def note_event(self, event: RunEvent) -> None:
        """Record the output or the check results of a step's event."""
        if isinstance(event, OutputPrinted):
            self.note_output(event.output.text.splitlines())
        elif isinstance(event, ChecksEvaluated):
            self.note_results(event.results)

    def note_output(self, lines: Iterable[str]) -> None:
        """Count a new line of output as a change, unless only its numbers differ from an earlier one."""
        self._note_facts(_DIGITS.sub("", line) for line in lines)

    def note_results(self, results: Iterable[CheckResult]) -> None:
        """Count a check that passes for the first time as a change."""
        self._note_facts((result.number, result.node) for result in results if result.ok)

    def _note_facts(self, facts: Iterable[Hashable]) -> None:
        if new := set(facts) - self._facts:
            self._facts |= new
            self._changed_at = self._speed.clock()
            self._stall_began = self._changed_at

    def _update(self, status: WaitStatus) -> None:
        if status != self.status:
            self.status = status
            if self._publish is not None:
                self._publish(status)

    async def poll(self) -> None:
        """Observe the cluster once, and publish the result."""
        # Separately, so that a diagnosis which always fails cannot hide a stall.
        for observe in (self._update_stall, self._update_causes):
            try:
                await observe()
            except Exception:
                _log.exception("cannot watch the wait")

    async def _update_stall(self) -> None:
        stall = await self._detect_stall() if self._may_stall() else None
        if not self._may_stall():
            stall = None
            self._stall_began = self._speed.clock()
        self._update(replace(self.status, stall=stall))

    async def _detect_stall(self) -> Stall | None:
        async with aclosing(self._evaluator.new_probe()) as probe:
            self._note_facts(await observe_cluster(probe))
            # Without etcd, or with an invalid value, Patroni too keeps the timers that it has read last.
            with suppress(LabError, TypeError, ValueError):
                config = await probe.config()
                self._failover_seconds = float(config.get("ttl", 0)) + float(config.get("loop_wait", 0))
            seconds = self._speed.clock() - self._stall_began
            if seconds < self._stall_seconds:
                return None
            if seconds < SLOW_MACHINE_FACTOR * self._stall_seconds and await self._speed.is_slow():
                return None
            return Stall(seconds, await quote_stuck_programs(probe))

    @property
    def _stall_seconds(self) -> float:
        return max(STALL_SECONDS, self._failover_seconds)

    async def _update_causes(self) -> None:
        """Publish the mistakes that two polls in a row have found: a changing cluster can look wrong for a moment."""
        if self._find_causes is None:
            return
        diagnoses = await self._find_causes(self._speed.clock() - self._changed_at)
        if diagnoses is None:
            return
        now = self._speed.clock()
        earlier = self._first_seen_by_cause
        self._first_seen_by_cause = {_identify(cause): earlier.get(_identify(cause), now) for cause in diagnoses}

        def is_confirmed(cause: Diagnosis) -> bool:
            first_seen = earlier.get(_identify(cause))
            return first_seen is not None and (not is_transient(cause) or now - first_seen >= TRANSIENT_SECONDS)

        self._update(replace(self.status, causes=tuple(filter(is_confirmed, diagnoses))))

    def _choose_interval(self) -> float:
        now = self._speed.clock()
        if len(self._first_seen_by_cause) > len(self.status.causes):
            is_new = now - max(self._first_seen_by_cause.values()) < POLL_SECONDS / BACKOFF_FACTOR
            return POLL_SECONDS / BACKOFF_FACTOR if is_new else POLL_SECONDS
        if now - self._changed_at < BACKOFF_AFTER_SECONDS:
            return POLL_SECONDS
        until_stall = self._stall_began + self._stall_seconds - now
        longest = BACKOFF_FACTOR * POLL_SECONDS
        return min(longest, until_stall) if until_stall > 0 else longest

    async def run(self, *, until_stall: bool = False) -> None:
        """Poll until cancelled, or until a stall. A new call returns to short intervals."""
        self._changed_at = self._speed.clock()
        while not (until_stall and self.status.stall):
            await asyncio.sleep(self._choose_interval())
            await self.poll()

    @asynccontextmanager
    async def _run_in_background(self, *, until_stall: bool) -> AsyncIterator[asyncio.Task[None]]:
        polling = asyncio.create_task(self.run(until_stall=until_stall), name="watching a wait")
        try:
            yield polling
        finally:
            polling.cancel()
            await asyncio.wait([polling])
            self._update(WaitStatus())

    @asynccontextmanager
    async def watch(self, *, ends_at_stall: bool = True) -> AsyncIterator[None]:
        """Poll during the block. With `ends_at_stall`, a stall cancels the block and raises StalledError."""
        async with self._run_in_background(until_stall=ends_at_stall) as polling, self._cancel_after(polling):
            yield

    async def follow(
        self, events: AsyncGenerator[RunEvent, None], *, ends_at_stall: bool
    ) -> AsyncGenerator[RunEvent, None]:
        """Yield the events of a step. With `ends_at_stall`, a stall stops the step and raises StalledError."""
        async with self._run_in_background(until_stall=ends_at_stall) as polling, aclosing(events):
            while True:
                # Only around the wait: a cancellation during `yield` would hit the caller.
                async with self._cancel_after(polling) if ends_at_stall else nullcontext():
                    event = await anext(events, None)
                if event is None:
                    return
                self.note_event(event)
                yield event

    @asynccontextmanager
    async def _cancel_after(self, polling: asyncio.Task[None]) -> AsyncIterator[None]:
        """Cancel the block when `polling` has ended with a stall, and raise StalledError."""
        limit = asyncio.timeout(None)
        is_inside = True

        def expire(_: object) -> None:
            if is_inside and self.status.stall is not None:
                limit.reschedule(0)

        try:
            async with limit:
                polling.add_done_callback(expire)
                try:
                    yield
                finally:
                    is_inside = False
                    polling.remove_done_callback(expire)
        except TimeoutError:
            if not limit.expired() or self.status.stall is None:
                raise
            raise StalledError(self.status.stall, self.status.progress) from None


def _identify(cause: Diagnosis) -> Hashable:
    return cause.name, cause.nodes
