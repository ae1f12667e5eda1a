"""Create, list, restore and remove the snapshots of one lab, and recover from interrupted operations."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager

from pghalab.lab.docker.client import Engine
from pghalab.lab.settings import LabSettings
from pghalab.lab.snapshots import create, restore, store
from pghalab.lab.snapshots.store import CoursePosition, SnapshotInfo
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import LabError, Report, ReportLine
from pghalab.suggested_commands import complete_commands

log = logging.getLogger(__name__)
OnStart = Callable[[SnapshotInfo], object]
"""Called when the restore of a snapshot begins."""


class SnapshotManager:
    """The snapshots of one lab. The caller must hold the lab's lock, except for listing and the `*_on_open` methods.

    The constructor takes callbacks of the lab. `changing` takes the lock, and `up` creates and starts the nodes.
    `ignore_pauses` keeps the console from showing the nodes as paused while a snapshot pauses them.
    """

    def __init__(
        self,
        settings: Callable[[], LabSettings],
        engine: Callable[[], Awaitable[Engine]],
        changing: Callable[[str], AbstractAsyncContextManager[None]],
        versions: Callable[[], Awaitable[Mapping[str, str] | None]],
        up: Callable[[Report], Awaitable[object]],
        ignore_pauses: Callable[[], AbstractContextManager[None]],
        speed: SpeedMeter,
    ) -> None:
        self._settings = settings
        self._engine = engine
        self._changing = changing
        self._versions = versions
        self._up = up
        self._ignore_pauses = ignore_pauses
        self._speed = speed
        self.notices: list[str] = []
        """Messages about repairs when the lab was opened."""

    async def list_all(self) -> Sequence[SnapshotInfo]:
        """Return the snapshots, oldest first; raises LabError."""
        engine = await self._engine()
        return tuple(store.list_finished(await engine.volumes(), self._settings().name).values())

    async def create(self, name: str, position: CoursePosition, undo: str, report: Report) -> None:
        """Take a snapshot, and store the user's `position` in the course with it; raises LabError."""
        engine = await self._engine()
        versions = await self._versions()
        with self._ignore_pauses():
            await create.create_snapshot(
                engine, self._settings(), name, report, versions=versions, position=position, undo=undo
            )

    async def restore(self, name: str, on_start: OnStart, report: Report) -> None:
        """Restore a snapshot, by default the newest; raises LabError."""
        versions = await self._versions()
        await restore.restore(
            await self._engine(),
            self._settings(),
            name,
            report,
            versions=versions,
            up=self._up,
            on_start=on_start,
            speed=self._speed,
        )

    async def remove(self, name: str, report: Report) -> None:
        """Remove a snapshot; raises LabError."""
        engine = await self._engine()
        lab = self._settings().name
        if not name:
            raise LabError("The snapshot's name is missing.", fix="List the names: pghalab snapshots", kind="bad-value")
        volumes = await engine.volumes()
        snapshot = store.find(volumes, lab, name)
        if store.find_unfinished_restore(volumes, lab) == snapshot.name:
            raise LabError(
                f"The lab is being restored from snapshot {snapshot.name}.",
                fix=f"Finish the restore first: pghalab restore {snapshot.name}",
                kind="in-use",
            )
        await store.remove(engine, lab, snapshot.name)
        report(f"snapshot {snapshot.name} removed\n")

    async def repair(self, report: Report, *, finish: bool) -> None:
        """Remove an unfinished snapshot, and with `finish` complete an interrupted restore; raises LabError."""
        engine = await self._engine()
        settings = self._settings()
        for notice in await create.remove_unfinished(engine, settings):
            report(f"{notice}\n")
        if not finish:
            return
        name = store.find_unfinished_restore(await engine.volumes(), settings.name)
        if name:
            report(f"finishing the interrupted restore of snapshot {name}\n")
            await self.restore(name, lambda _: None, report)

    async def report_on_open(self) -> None:
        """Add a notice if a restore is unfinished. A read-only console calls this instead of `repair_on_open`."""
        with contextlib.suppress(LabError):  # The lab reports an engine that does not answer.
            lab = self._settings().name
            engine = await self._engine()
            name = store.find_unfinished_restore(await engine.volumes(), lab)
            if name:
                self.notices.append(
                    complete_commands(
                        f"The restore of snapshot {name} is not finished. If no console runs it, continue: "
                        f"pghalab restore {name}"
                    )
                )

    async def repair_on_open(self) -> None:
        """Take the lock and call `repair` if a snapshot or restore was interrupted; add the outcome to `notices`."""
        try:
            engine = await self._engine()
            lab = self._settings().name
            volumes = await engine.volumes()
            if not store.find_unfinished_volumes(volumes, lab) and not store.find_unfinished_restore(volumes, lab):
                return
            async with self._changing("is finishing an interrupted snapshot or restore"):
                await self.repair(self._notice, finish=True)
        except LabError as error:
            log.info("cannot finish the interrupted snapshot or restore: %s", error)
            if error.kind != "no-engine":
                self.notices.append(str(error))

    def _notice(self, line: ReportLine) -> None:
        if text := str(line).strip():
            self.notices.append(f"{text[0].upper()}{text[1:]}.")
