"""Write a lab's journal, the persistent log of its commands, their results and the states of its cluster."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pghalab import __version__
from pghalab.cluster.models import Change, ClusterEvent, ClusterState, Reading, Source
from pghalab.cluster.monitor import Monitor
from pghalab.codec import to_json, to_tagged_json, wire_name
from pghalab.course.events import OutputCompared, OutputPrinted, RunEvent, StepStateChanged
from pghalab.course.journal.cluster_history import ClusterStateRecorder
from pghalab.course.journal.storage import (
    MAX_FILE_BYTES,
    MAX_LOG_BYTES,
    JsonLinesFile,
    LogFile,
    create_log,
    get_time,
)
from pghalab.course.models import Course, hash_course
from pghalab.course.output_diff.compare import describe_differences
from pghalab.course.output_diff.models import OutputComparison, summarize
from pghalab.course.progress.lesson_progress import is_swapped
from pghalab.course.progress.progress import Progress
from pghalab.lab.types import Lab, LabError
from pghalab.redact import Secrets

MAX_DIFFERENCES = 20
"""The most differences of an output that are described in the journal."""


@wire_name("Answered")
@dataclass(frozen=True, slots=True)
class Answered:
    """The user answered a step's multiple-choice question; `choice` is counted from 0."""

    step: str
    choice: int
    right: bool


@wire_name("Estimated")
@dataclass(frozen=True, slots=True)
class Estimated:
    """The user guessed the number that a step asks for, such as the length of an outage."""

    step: str
    value: float


@wire_name("VerbRan")
@dataclass(frozen=True, slots=True)
class LabCommandRan:
    """A lab command, such as Restart, ended."""

    title: str
    well: bool
    seconds: float


@wire_name("Versions")
@dataclass(frozen=True, slots=True)
class Versions:
    """The versions that apply to all later entries: pghalab's, the course's hash, and those of the image's programs."""

    pghalab: str
    course: str
    image: Mapping[str, str]


Entry = RunEvent | Answered | Estimated | OutputCompared | StepStateChanged | LabCommandRan
"""The events in `journal.jsonl`."""


class Journal:
    """Writes the files of a lab's journal."""

    def __init__(self, folder: Path, *, read_only: bool = False, limit: int = MAX_FILE_BYTES) -> None:
        self.folder = folder
        self.read_only = read_only
        self.rehearsal = False
        """Whether new events are marked as coming from `pghalab rehearse`, so that exports can omit them."""
        self.commands_file = JsonLinesFile(folder / "journal.jsonl", limit)
        """Commands and their results."""
        self.cluster_file = JsonLinesFile(folder / "lab.jsonl", limit)
        """Cluster states and events."""
        self._recorder = ClusterStateRecorder()
        self._versions: Versions | None = None
        self._hidden: Callable[[], tuple[str, ...]] = tuple

    def hide(self, values: Callable[[], tuple[str, ...]]) -> None:
        """Remove the values that `values` returns, such as the current password, from everything that is written."""
        self._hidden = values

    @property
    def secrets(self) -> Secrets:
        """The secrets that are removed from everything that is written."""
        return Secrets(self._hidden())

    def append(self, event: Entry) -> None:
        """Add an event. Output is not added, because it is in the log of the command."""
        if not isinstance(event, OutputPrinted):
            mark = {"rehearsal": True} if self.rehearsal else {}
            self._write(self.commands_file, {**to_tagged_json(event), **mark}, time.time())

    def record(self, cluster: ClusterState, change: Change) -> None:
        """Add a cluster event, or a polled state that is worth storing, to the file of cluster states."""
        if self.read_only or change is None:
            return
        if isinstance(change, ClusterEvent):
            self._write(self.cluster_file, {"event": "Happened", **to_json(change)}, change.at)
        else:
            self._record_state(change, cluster.readings[change])

    def _record_state(self, source: Source, reading: Reading[Any]) -> None:
        now = time.time()
        entry = self._recorder.record(source, reading, now)
        if entry is None:
            return
        is_first_line = self._write(self.cluster_file, entry, now)
        if is_first_line and entry["event"] == "ClusterMoved":
            # A new file was started. The old one may be removed, so this one must start with a complete state.
            self._recorder.restart()
            if self._versions is not None:
                self._write(self.cluster_file, to_tagged_json(self._versions), now)
            self._record_state(source, reading)

    def record_versions(self, versions: Versions) -> None:
        """Add the versions, if they changed."""
        if versions != self._versions:
            self._versions = versions
            self._write(self.cluster_file, to_tagged_json(versions), time.time())

    def record_comparison(self, step_id: str, comparison: OutputComparison) -> None:
        """Add the comparison of a step's output with the expected one."""
        misfits = tuple(describe_differences(comparison))[:MAX_DIFFERENCES]
        self.append(OutputCompared(step_id, comparison.fits, summarize(comparison), misfits))

    def entries(self) -> Iterator[dict[str, Any]]:
        """Yield all commands and results, oldest first, without damaged lines."""
        return self.commands_file.entries()

    def log(self, step: str, limit: int = MAX_LOG_BYTES) -> LogFile:
        """Create the log for a run of a step, and remove the oldest logs if there are too many."""
        return create_log(self.folder / "logs", step, limit, self.secrets)

    def list_log_sizes(self) -> list[int]:
        """Return the size of each log in bytes; none if they cannot be read."""
        try:
            return [path.lstat().st_size for path in (self.folder / "logs").glob("*.log")]
        except OSError:
            return []

    def find_first_time(self) -> float:
        """Return when the oldest entry was written, as `time.time`; 0 without any."""
        files = (self.commands_file, self.cluster_file)
        first_times = (next(filter(None, map(get_time, file.entries())), 0.0) for file in files)
        return min(filter(None, first_times), default=0.0)

    def _write(self, lines: JsonLinesFile, entry: Mapping[str, Any], at: float) -> bool:
        """Add a line, and return whether it is the first of its file."""
        if self.read_only:
            return False
        timed_entry = {"at": round(at, 3), **entry}
        return lines.append(json.dumps(self.secrets.redact_json(timed_entry)), at)


async def record_versions(journal: Journal, lab: Lab, course: Course) -> bool:
    """Add the current versions, and return whether the image's versions are known."""
    try:
        image = await lab.image_versions()
    except LabError:
        image = None
    journal.record_versions(Versions(__version__, hash_course(course), dict(image or {})))
    return image is not None


async def record_lab_command(journal: Journal, title: str, command: Awaitable[object]) -> None:
    """Await a lab command, and add its result to the journal, also when it fails or is cancelled."""
    began = time.monotonic()
    succeeded = False
    try:
        await command
        succeeded = True
    finally:
        journal.append(LabCommandRan(title, succeeded, time.monotonic() - began))


@asynccontextmanager
async def record_cluster(lab: Lab, journal: Journal, course: Course, progress: Progress) -> AsyncIterator[Monitor]:
    """Monitor the cluster and add its changes to the journal until the context exits."""
    cluster = ClusterState(data_nodes=course.definition.data_nodes)
    monitor = Monitor(lab, journal.record, cluster, is_swapped=lambda: is_swapped(progress, course))
    task = asyncio.create_task(monitor.run(), name="watching for the journal")
    try:
        yield monitor
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
