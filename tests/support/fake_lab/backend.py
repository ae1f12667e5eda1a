"""The backend of a session on a lab in memory: the real runner and, on request, the real monitor."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import aclosing
from dataclasses import dataclass, field
from pathlib import Path

from pghalab.cluster.models import ClusterState, PatroniView, Publish, Reading
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.polling import ServiceName
from pghalab.course.events import RunEvent
from pghalab.course.journal import Journal
from pghalab.course.models import Course
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.running.run_options import DEFAULT_OPTIONS, RunOptions
from pghalab.course.running.runner import Runner
from pghalab.session.backend import Backend
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources
from tests.support.fake_lab.updates import Update, apply


@dataclass(frozen=True)
class Ran:
    """A call of the runner."""

    step: str
    command: str | None = None
    again: bool = False
    free_subnet: bool = False
    without: tuple[str, ...] = ()


class WatchedRunner(Runner):
    """The real runner, which records its calls."""

    def __init__(
        self, course: Course, lab: FakeLab, progress: Progress, journal: Journal, sources: FakeSources
    ) -> None:
        super().__init__(course, lab, progress, journal, sources)
        self.ran: list[Ran] = []
        self.closed: list[str] = []
        """The steps whose runs have ended."""
        self.looked: list[str] = []
        """The steps whose checks ran outside a run of the step."""

    async def evaluate(self, step_id: str) -> StepStatus:
        """Run the checks of a step, and record which."""
        status = await super().evaluate(step_id)
        self.looked.append(step_id)
        return status

    async def run(self, step_id: str, options: RunOptions = DEFAULT_OPTIONS) -> AsyncGenerator[RunEvent, None]:
        """Run a step, and record the call."""
        self.ran.append(Ran(step_id, options.command, options.again, options.free_subnet, tuple(options.without)))
        run = super().run(step_id, options)
        try:
            async with aclosing(run) as events:
                async for event in events:
                    yield event
        finally:
            self.closed.append(step_id)


def runner_on(
    lab: FakeLab, sources: FakeSources, folder: Path, course: Course, progress: Progress | None = None
) -> WatchedRunner:
    """Return a runner with the journal and, by default, the progress of a state folder."""
    progress = progress or Progress.load(folder / "progress.json")
    journal = Journal(folder / "journal", read_only=progress.read_only)
    return WatchedRunner(course, lab, progress, journal, sources)


class StillMonitor(Monitor):
    """A monitor that polls nothing and publishes what a test feeds."""

    def __init__(self, lab: FakeLab, publish: Publish, cluster: ClusterState) -> None:
        super().__init__(lab, publish, cluster)
        self.publish = publish
        self.cluster = cluster
        self.refreshed = 0

    def feed(self, update: Update) -> None:
        """Publish an update."""
        self.cluster, change = apply(update, self.cluster)
        self.publish(self.cluster, change)

    @property
    def paused(self) -> bool:
        """Whether it was paused."""
        return self._paused

    async def run(self) -> None:
        """Wait until the session cancels it."""
        await asyncio.Event().wait()

    def refresh(self, node: str | None = None) -> None:
        """Count the request for a poll."""
        self.refreshed += 1

    def report_process(self, node: str, service: ServiceName, *, runs: bool = True, age: float = 0.0) -> None:
        """Ignore a process that a check has found: it would replace the fed state of the nodes."""


@dataclass
class SessionHarness:
    """A test harness for sessions: a lab in memory, and the state with which a session starts."""

    folder: Path
    """The state folder of the lab."""
    lab: FakeLab = field(default_factory=FakeLab)
    sources: FakeSources = field(default_factory=FakeSources)
    done: Iterable[str] = ()
    """The steps that are done at the start."""
    last: str = ""
    """The step that was shown last."""
    driver: str = ""
    """The other console that controls the lab, if there is one."""
    claim: Callable[[], bool | None] = lambda: True
    """The result when the session requests control of the lab."""
    watches: bool = False
    """Whether the monitor is the real one; `wired` then supplies its data."""
    runner: WatchedRunner = field(init=False)
    still: StillMonitor = field(init=False)
    released: int = 0

    async def connect(self, lab_name: str, course: Course) -> Backend:
        """Connect a session to the lab."""
        if hasattr(self, "still"):
            # The monitor of an earlier session. Otherwise `opened` would not wait for the new one.
            del self.still
        progress = Progress.load(self.folder / "progress.json", read_only=bool(self.driver))
        for step in self.done:
            course.step(step).kind.mark_completed(progress.record(step))
            progress.mark_done(step)
        progress.last = self.last or progress.last
        self.runner = runner_on(self.lab, self.sources, self.folder, course, progress)
        return Backend(
            lab=self.lab,
            runner=self.runner,
            monitor=self._monitor,
            folder=self.folder,
            read_only_reason=self.driver,
            is_controlled=lambda: bool(self.driver),
            take_control=self.claim,
            release_control=self._release,
        )

    def _monitor(self, publish: Publish, cluster: ClusterState, _: Callable[[], bool]) -> Monitor:
        if self.watches:
            return Monitor(self.lab, publish, cluster)
        self.still = StillMonitor(self.lab, publish, cluster)
        return self.still

    def _release(self) -> None:
        self.released += 1

    @property
    def opened(self) -> bool:
        """Whether the session is open."""
        return hasattr(self, "still")

    def feed_leader(self, name: str) -> None:
        """Publish that this node is the leader."""
        self.feed(("patroni", Reading(PatroniView("pgha", "7", name, ()), None, 0.0)))

    def feed(self, *updates: Update) -> None:
        """Publish updates as the monitor."""
        for update in updates:
            self.still.feed(update)
