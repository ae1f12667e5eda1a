"""Save the lab before pghalab replaces the user's data, progress or files, so that the operation can be undone.

An *undo point* is a copy of the progress file, with a snapshot unless only the progress was replaced. The index and the
copies are in the state folder, so that a reset of the progress needs no engine. The index is written last: a point
counts only once it is complete.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Container, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from pghalab.codec import from_json, to_json
from pghalab.course.run import Run
from pghalab.lab.host.files import (
    NewerFile,
    format_versioned,
    read_versioned,
    rename_damaged,
    unusable_file,
    write_atomic,
)
from pghalab.lab.settings import USER_PURPOSE
from pghalab.lab.snapshots.store import require_name, unused_name
from pghalab.lab.types import Conclusion, Confirm, DeclinedError, LabError, Report
from pghalab.suggested_commands import complete_commands

if TYPE_CHECKING:
    from pghalab.course.running.runner import Replaced, Runner
    from pghalab.session.backend import SessionLab

VERSION = 1
MAX_POINTS = 5
UNDO = "Undo"
"""The title of the operation that restores an undo point."""
RESET_PROGRESS = "Reset progress"
_USERS_PURPOSES = {USER_PURPOSE, ""}
"""The purposes of data that may be the user's. Volumes of pghalab 0.6 and of an exported file have none."""


@dataclass(frozen=True, slots=True)
class UndoPoint:
    """The state before an operation."""

    name: str
    """Also the name of its snapshot."""
    title: str
    """The operation, such as `Restart lesson 15`."""
    made: float
    has_snapshot: bool
    is_interrupted: bool = False
    """The operation has not succeeded, so the user may repeat it."""
    restores: str = ""
    """The snapshot or undo point that the operation restores, if any."""

    def describe(self) -> str:
        """Return the saved state for a sentence: `the lab before “Restart lesson 15” (14:02 on 08 Jan)`."""
        at = time.strftime("%H:%M on %d %b", time.localtime(self.made))
        return f"the {'lab' if self.has_snapshot else 'progress'} before “{self.title}” ({at})"


@dataclass(frozen=True, slots=True)
class UndoPolicy:
    """How a command or a screen talks to its user about the undo."""

    advice: str = "To undo this: pghalab restore --undo"
    confirm: Confirm | None = None
    """Asks whether to continue after saving has failed. Without it, the answer is no."""
    is_enabled: bool = True


class UndoHistory:
    """The undo points in a lab's state folder. Its methods raise LabError."""

    def __init__(self, state_folder: Path) -> None:
        self._folder = state_folder / "undo"
        self._index = self._folder / "index.json"

    def read(self) -> list[UndoPoint]:
        """Return the points, first the one that an undo restores."""
        try:
            points: list[UndoPoint] = from_json(list[UndoPoint], read_versioned(self._index, VERSION).get("points"))
        except FileNotFoundError:
            return []
        except (OSError, NewerFile) as error:
            raise unusable_file(self._index, error) from error
        except ValueError:
            # The snapshots can still be restored by their names.
            rename_damaged(self._index)
            return []
        return points

    def find(self, name: str) -> UndoPoint | None:
        """Return the point with this name, or None."""
        return next((point for point in self.read() if point.name == name), None)

    def locate_progress(self, name: str) -> Path:
        """Return the path of a point's copy of the progress."""
        return self._folder / f"{require_name(name)}.json"

    def add(self, point: UndoPoint, progress: str, position: int) -> None:
        """Store a point with the text of a progress file, at a position in the list."""
        points = self.read()
        points.insert(position, point)
        self._write(self.locate_progress(point.name), progress)
        self._write_index(points)

    def mark_finished(self) -> None:
        """Note that no operation is interrupted any more."""
        self._write_index([replace(point, is_interrupted=False) for point in self.read()])

    def prune(self, protected: str) -> None:
        """Forget the oldest points, except the one with the name `protected`."""
        points = self.read()
        outdated = [point for point in points[MAX_POINTS:] if point.name != protected]
        if outdated:
            self._write_index([point for point in points if point not in outdated])
        for point in outdated:
            self.locate_progress(point.name).unlink(missing_ok=True)

    def _write_index(self, points: Sequence[UndoPoint]) -> None:
        self._write(self._index, format_versioned(VERSION, {"points": to_json(points)}))

    @staticmethod
    def _write(path: Path, text: str) -> None:
        try:
            write_atomic(path, text)
        except OSError as error:
            raise unusable_file(path, error) from error


def open_history(runner: Runner) -> UndoHistory:
    """Return the undo points of a runner's lab."""
    return UndoHistory(runner.progress.path.parent)


def find_undo_point(runner: Runner) -> UndoPoint:
    """Return the point that an undo restores; raises LabError. An interrupted undo continues with its own."""
    history = open_history(runner)
    interrupted = _find_interrupted(runner, UNDO)
    if interrupted is not None and (point := history.find(interrupted.restores)):
        return point
    if points := history.read():
        return points[0]
    raise LabError("There is nothing to undo.", fix="To list the snapshots: pghalab snapshots", kind="not-found")


def _find_interrupted(runner: Runner, title: str) -> UndoPoint | None:
    """Return the newest point if it is that of an interrupted operation `title`, and the user has not worked since."""
    point = next(iter(open_history(runner).read()), None)
    if point is None or not point.is_interrupted or point.title != title:
        return None
    runs = (run for run in runner.read_history().commands if isinstance(run, Run))
    return None if any(run.at > point.made and not run.prepares for run in runs) else point


@asynccontextmanager
async def undoable(
    lab: SessionLab, runner: Runner, title: str, report: Report, policy: UndoPolicy, *, restores: str = ""
) -> AsyncIterator[None]:
    """Let the block's first call of `Runner.save_undo` save an undo point, and name the undo at the block's end.

    `restores` is the snapshot or undo point that the block restores. It is not pruned meanwhile.
    """
    operation = _Operation(lab, runner, title, report, policy, restores)
    outside = runner.save_undo
    if policy.is_enabled and not runner.progress.read_only:
        runner.save_undo = operation.save
    try:
        yield
        await operation.finish()
    except (LabError, asyncio.CancelledError):
        operation.name_undo()
        raise
    else:
        operation.name_undo()
    finally:
        runner.save_undo = outside


class _Operation:
    """Saves at most one undo point."""

    def __init__(
        self, lab: SessionLab, runner: Runner, title: str, report: Report, policy: UndoPolicy, restores: str
    ) -> None:
        self._lab = lab
        self._runner = runner
        self._title = title
        self._report = report
        self._policy = policy
        self._restores = restores
        self._history = open_history(runner)
        self._progress = runner.progress.to_text()
        """The progress before the operation has changed anything."""
        self._lock = asyncio.Lock()
        """The steps of a preparation run in parallel."""
        self._is_decided = False
        self._refusal: DeclinedError | None = None
        self._can_undo = False
        self._has_snapshot = False

    async def save(self, replaced: Replaced) -> None:
        async with self._lock:
            if self._refusal is not None:
                raise self._refusal
            if not self._is_decided:
                await self._save_losable(replaced)
                self._is_decided = True

    async def _save_losable(self, replaced: Replaced) -> None:
        purposes: set[str] = set()
        if replaced != "progress":
            if await self._lab.is_restoring():
                # The nodes have a part of a snapshot, and the lab was saved before that restore began.
                self._can_undo = any(point.is_interrupted for point in self._history.read()[:1])
                return
            purposes = await self._lab.data_purposes()
        has_data = bool(purposes & _USERS_PURPOSES)
        has_progress = replaced != "files" and not purposes and self._runner.progress.has_work()
        if not has_data and not has_progress:
            return
        try:
            await self._save_point(has_data)
        except LabError as error:
            await self._require_consent(error)

    async def _save_point(self, has_snapshot: bool) -> None:
        taken = {point.name for point in self._history.read()}
        if has_snapshot:
            taken.update(snapshot.name for snapshot in await self._lab.snapshots())
        name = _choose_name(has_snapshot, taken)
        point = UndoPoint(name, self._title, time.time(), has_snapshot, True, self._restores)
        is_repeated = _find_interrupted(self._runner, self._title) is not None
        if has_snapshot:
            self._report("Saving the lab, so that you can undo this\n")
            await self._lab.snapshot(name, place=self._runner.tracker.get_position(), undo=self._title)
            self._report("The lab is saved\n")
        # The first attempt has the state that the user wants back. But they may have changed a file since.
        self._history.add(point, self._progress, 1 if is_repeated else 0)
        if is_repeated:
            self._report(Conclusion(complete_commands(f"To get the interrupted attempt back: pghalab restore {name}")))
        self._can_undo = True
        self._has_snapshot = has_snapshot
        await self._prune(self._restores)

    async def _require_consent(self, error: LabError) -> None:
        problem = f"The lab cannot be saved, so this could not be undone. {error}"
        confirm = self._policy.confirm
        if confirm is not None and await confirm(f"{problem}\n\nContinue without an undo?"):
            return
        if confirm is None:
            self._refusal = DeclinedError(problem, fix="Nothing was replaced. To continue anyway, add `--no-undo`.")
        else:
            self._refusal = DeclinedError("Nothing was replaced.")
        raise self._refusal from error

    async def finish(self) -> None:
        if self._can_undo:
            await self._prune("")
            self._history.mark_finished()

    async def _prune(self, protected: str) -> None:
        self._history.prune(protected)
        if not self._has_snapshot:
            return
        # A snapshot can outlast its point, so resets of the progress never cost a saved lab.
        listed = {protected, *(point.name for point in self._history.read())}
        snapshots = [snapshot for snapshot in await self._lab.snapshots() if snapshot.undo]
        for snapshot in snapshots[:-MAX_POINTS]:
            if snapshot.name not in listed:
                await self._lab.snapshot(snapshot.name, remove=True)

    def name_undo(self) -> None:
        if self._can_undo:
            self._report(Conclusion(complete_commands(self._policy.advice)))


def _choose_name(has_snapshot: bool, taken: Container[str]) -> str:
    # Without an engine the snapshots are unknown, so the two kinds must not share names.
    kind = "undo" if has_snapshot else "undo-progress"
    return unused_name(f"{kind}-{time.strftime('%m%d-%H%M%S')}", taken)
