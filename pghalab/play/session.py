"""One visit to the "What if?" sandbox: restore its cluster, run the user's requests, and stop the nodes.

A request is, for example, a move, a change of Patroni's settings, or a repair.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from functools import partial
from typing import Literal

from pghalab.lab.background import run_in_background
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import ProgressLine, ReportLine, StallReason, report_nothing
from pghalab.play.jobs import JobQueue
from pghalab.play.playground import Playground
from pghalab.session.interruption import Interruption
from pghalab.session.lesson_start import explain_failed_start
from pghalab.session.overall_progress import PARTS_AFTER_BUILD, PARTS_AFTER_RESTORE, OverallProgress
from pghalab.session.scratch_lab import PLAY

OpenLab = Callable[[], AbstractAsyncContextManager[LocalLab]]
"""Opens and claims the lab, and stops its nodes at the exit."""


class PlaySession:
    """Runs the sandbox from its start to its exit. A screen displays the attributes meanwhile."""

    def __init__(self, open_lab: OpenLab) -> None:
        self._open_lab = open_lab
        self.phase: Literal["starting", "ready"] = "starting"
        self.is_first = False
        """This is the first start, so the cluster has no snapshot and has to be built."""
        self.progress: ProgressLine | None = None
        self.obstacle = ""
        """Why the start makes no progress, if that is known."""
        self.playground: Playground
        self.jobs: JobQueue
        """`playground` and `jobs` exist once the phase is `ready`."""
        self._interruption = Interruption()

    async def run(self) -> None:
        """Play until `leave` is called, and return when the nodes have stopped; raises LabError."""
        self.progress = ProgressLine("", 0, 0, "opening the lab")
        async with self._open_lab() as lab:
            await self._interruption.run(lambda: self._play(lab))

    def leave(self) -> None:
        """End the visit."""
        self._interruption.request()

    async def _play(self, lab: LocalLab) -> None:
        self.is_first = not await PLAY.has_snapshot(lab)
        progress = OverallProgress(self._note_progress, PARTS_AFTER_BUILD if self.is_first else PARTS_AFTER_RESTORE)
        await PLAY.restore(lab, progress.report)
        self.progress = ProgressLine("", 1, 1, "opening the shop")
        self.playground = Playground(lab, partial(PLAY.restore, lab, report_nothing))
        self.jobs = JobQueue(self.playground)
        async with run_in_background(self.playground.watch()):
            with explain_failed_start(PLAY.subject, PLAY.retry_advice):
                await self.playground.open_shop()
            self.phase = "ready"
            await self.jobs.run()

    def _note_progress(self, line: ReportLine) -> None:
        if isinstance(line, ProgressLine) and line.words:
            self.progress = line
        elif isinstance(line, StallReason):
            self.obstacle = line.text.strip()
