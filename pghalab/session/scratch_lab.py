"""A disposable lab: claim it, and put it at a healthy cluster."""

from __future__ import annotations

import asyncio
import textwrap
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from pathlib import Path

from pghalab.course.node_files import NodeFiles
from pghalab.course.reading.loader import load_course
from pghalab.course.reading.selection import LESSONS_FOLDER
from pghalab.course.running.runner import Runner
from pghalab.lab.host.files import write_atomic
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError, Node, ProgressText, Report
from pghalab.redact import Secrets
from pghalab.session.lesson_start import (
    LessonStart,
    explain_failed_start,
    has_prepared_data,
    mark_data_as_prepared,
    return_to_start,
)
from pghalab.session.snapshots import restore_without_console
from pghalab.text import clean, one_line

LESSON = "failover"
"""A scratch lab has the same cluster as this lesson."""
MAX_LOG_LINES = 5
HEARTBEAT_SECONDS = 1.0
MAX_DATA_DELAY_SECONDS = 5.0
"""How long after the last heartbeat the engine can still create data for a process that was killed."""
_RUNNING = "running"
"""The text of the marker while the lab's user can change the date of the data, as a restore does."""


@dataclass(frozen=True)
class ScratchLab:
    """One use of a lab whose data is replaced at every start."""

    purpose: str
    """The name of its marker file, and the first word in the name of its snapshot."""
    subnet: str
    """The first subnets are for the user's own labs."""
    owner: str
    """Completes "data that is not from …"."""
    subject: str
    """Completes "The lab for … could not be prepared"."""
    refusal_advice: str
    retry_advice: str
    waits_for_replicas: bool = True
    """Otherwise, a restore returns as soon as the leader is back, and the caller watches the replicas join."""

    @cached_property
    def start(self) -> LessonStart:
        """The state to which `restore` returns."""
        course = load_course(LESSONS_FOLDER)
        lesson = next(lesson for lesson in course.lessons if lesson.id == LESSON)
        return LessonStart(self.purpose, course, lesson, shared=True)

    @asynccontextmanager
    async def claim(self, lab: LocalLab) -> AsyncGenerator[None, None]:
        """Use a lab for this purpose, which deletes its data; raises LabError if it has other data."""
        marker = state_dir(lab.name) / self.purpose
        created = await lab.data_created()
        if created and not await self._owns_data(lab, created):
            raise LabError(
                f"The lab {lab.name} has data that is not from {self.owner}, and {self.owner} would delete it.",
                todo=self.refusal_advice,
            )
        # A first start that ended before it created the nodes has not saved the subnet.
        is_unsaved = not created and lab.settings.origin == "defaults"
        if is_unsaved or not marker.exists():
            await lab.configure(replace(lab.settings, subnet=self.subnet))
        write_atomic(marker, _RUNNING)
        try:
            yield
        finally:
            # If the engine is gone, the caller reports that itself. The next start then treats this one as killed.
            with suppress(LabError):
                await mark_data_as_prepared(lab)
                write_atomic(marker, "")

    async def has_snapshot(self, lab: LocalLab) -> bool:
        """Return whether `restore` can do without building the cluster; raises LabError."""
        return self.start.snapshot in [saved.name for saved in await lab.snapshots()]

    async def restore(self, lab: LocalLab, report: Report) -> None:
        """Restore the snapshot of a new cluster, or build the cluster and save one; raises LabError.

        The containers are replaced, so frozen processes and firewall rules do not matter.
        """
        runner = Runner.open(lab, state_dir(lab.name), course=self.start.course)
        with explain_failed_start(self.subject, self.retry_advice):
            try:
                async with _keep_touching(self._find_heartbeat(lab)):
                    await self._return_to_start(lab, runner, report)
            except LabError as error:
                if error.kind != "no-answer" or error.node is None:
                    raise
                # The caller stops the nodes, so the user could not read a log there.
                log = await _quote_patroni_log(lab.nodes[error.node])
                raise LabError(f"{error.what}\n{log}", node=error.node) from error
        report(ProgressText("", 1, 1, "copying the lab's programs to the nodes"))
        with closing(NodeFiles(self.start.course, lab)) as files:
            await files.copy(runner.names)

    async def _return_to_start(self, lab: LocalLab, runner: Runner, report: Report) -> None:
        if self.waits_for_replicas or not await self.has_snapshot(lab):
            await return_to_start(lab, runner, self.start, report, wipe=True)
        else:
            await restore_without_console(lab, report, name=self.start.snapshot)
            await lab.wait_for_connections()

    async def _owns_data(self, lab: LocalLab, created: str) -> bool:
        """Return whether the data is ours. The marker alone proves nothing, because it outlives the lab."""
        marker = state_dir(lab.name) / self.purpose
        if not marker.exists():
            return False
        if await has_prepared_data(lab):
            return True
        if marker.read_bytes() != _RUNNING.encode():
            return False
        # A killed process has not saved the date. Its snapshot would have been removed with its lab.
        if await self.has_snapshot(lab):
            return True
        # The first build has no snapshot yet. A lab that has replaced it is younger than its last heartbeat.
        heartbeat = self._find_heartbeat(lab)
        if not heartbeat.exists():
            return False
        return datetime.fromisoformat(created).timestamp() <= heartbeat.stat().st_mtime + MAX_DATA_DELAY_SECONDS

    def _find_heartbeat(self, lab: LocalLab) -> Path:
        return state_dir(lab.name) / f"{self.purpose}-heartbeat"


PLAY = ScratchLab(
    purpose="play",
    subnet="192.168.92",
    owner="`pghalab play`",
    subject="“What if?”",
    refusal_advice="Remove that lab: pghalab down -f",
    retry_advice="Start it again.",
    waits_for_replicas=False,
)


@asynccontextmanager
async def _keep_touching(file: Path) -> AsyncGenerator[None, None]:
    """Keep the date of a file current until the context exits, so that it shows when this process was killed."""

    async def touch() -> None:
        while True:
            await asyncio.sleep(HEARTBEAT_SECONDS)
            await asyncio.to_thread(file.touch)

    write_atomic(file, "")
    touching = asyncio.create_task(touch(), name="heartbeat")
    try:
        yield
    finally:
        touching.cancel()


async def _quote_patroni_log(node: Node) -> str:
    """Return the end of Patroni's log, or the reason why it cannot be read."""
    try:
        output = await node.run(f"tail -n {MAX_LOG_LINES} /var/log/patroni/patroni.log", user="postgres", timeout=60.0)
    except LabError as error:
        return f"Patroni's log cannot be read. {error.what}"
    if output.exit_status:
        return f"Patroni's log cannot be read. {one_line(output.stderr.strip() or output.stdout.strip())}"
    quote = Secrets().redact(clean(output.stdout)).rstrip()
    return f"The end of Patroni's log:\n{textwrap.indent(quote, '  ')}"
