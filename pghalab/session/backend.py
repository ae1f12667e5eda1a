"""The interfaces through which a console's session uses a real lab or a recording.

The runner runs and checks the steps of lessons, and the monitor polls the cluster.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from pghalab.cluster.models import ClusterState, Publish
from pghalab.course.models import Course
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import Lab, LabError, Report

if TYPE_CHECKING:
    from pghalab.cluster.polling import ServiceName
    from pghalab.course.running.runner import Runner
    from pghalab.lab.snapshots.restore import OnStart
    from pghalab.lab.snapshots.store import CoursePosition, SnapshotInfo


class SessionLab(Lab, Protocol):
    """The lab operations that a course needs, extended by opening, closing, settings and snapshots."""

    @property
    def settings(self) -> LabSettings:
        """The settings in force."""

    @property
    def problems(self) -> Sequence[str]:
        """The messages about the lab that are true now."""

    @property
    def incidents(self) -> Sequence[str]:
        """The messages about past events, such as a repaired file."""

    @property
    def no_engine(self) -> LabError | None:
        """Why no container engine can be reached; None if one can, or if that is not known yet."""

    async def open(self) -> None:
        """Connect to the engine and the nodes; raises LabError if the lab's files cannot be used."""

    async def close(self) -> None:
        """Disconnect from the nodes and the engine; the lab keeps running."""

    async def configure(self, settings: LabSettings) -> None:
        """Apply other settings to the lab."""

    async def down(self, report: Report = ..., *, volumes: bool = False) -> None:
        """Remove the nodes and the network, and with `volumes` also the data and the snapshots."""

    async def remove_data(self, report: Report = ...) -> None:
        """Remove the nodes and their data; the network and the snapshots stay."""

    async def rmvolumes(self, report: Report = ...) -> None:
        """Remove the data of a lab without nodes; the snapshots stay."""

    async def data_purposes(self) -> set[str]:
        """Return for whom the lab's data was created, such as `user` or `drill`; empty without data."""

    async def is_restoring(self) -> bool:
        """Return whether a restore was interrupted."""

    async def snapshot(
        self,
        name: str | None = None,
        report: Report = ...,
        *,
        remove: bool = False,
        place: CoursePosition = ...,
        undo: str = "",
    ) -> None:
        """Save a snapshot with the user's position in the course (`place`); with `remove`, delete it instead."""

    async def restore(self, name: str | None = None, report: Report = ..., *, on_start: OnStart = ...) -> None:
        """Restore a snapshot, by default the newest; `on_start` is called before the first change."""

    async def snapshots(self) -> Sequence[SnapshotInfo]:
        """Return the snapshots, oldest first; raises LabError."""


class ClusterStateSource(Protocol):
    """Publishes the state of the cluster: the monitor, or a recording."""

    async def run(self) -> None:
        """Publish until cancelled."""

    def refresh(self, node: str | None = None) -> None:
        """Poll a node, or all of them, now."""

    def pause(self, paused: bool) -> None:
        """Pause or resume polling."""

    def report_process(self, node: str, service: ServiceName, *, runs: bool = True, age: float = 0.0) -> None:
        """Tell the monitor whether a service is running on a node, as a step's check has just found."""


class RecordingInfo(Protocol):
    """A recording that replaces the lab."""

    at: float
    """The playback position, as a Unix timestamp."""

    @property
    def title(self) -> str:
        """The recording's date and versions in one line."""


@dataclass(slots=True)
class Backend:
    """The lab, runner and monitor that a session works with."""

    lab: SessionLab
    runner: Runner
    monitor: Callable[[Publish, ClusterState, Callable[[], bool]], ClusterStateSource]
    """Creates the monitor, given the function that publishes its data, the last known state, and `is_user_active`."""
    folder: Path | None = None
    """The lab's state folder, where the user's other programs find the controlling console."""
    read_only_reason: str = ""
    """Why this console is read-only, such as another console's lock; empty if it controls the lab."""
    is_controlled: Callable[[], bool] = lambda: True
    """Returns whether any console controls the lab."""
    take_control: Callable[[], bool | None] = lambda: True
    """Takes the lab's lock and returns True; False if another console has it, None without an engine. Blocking."""
    release_control: Callable[[], None] = lambda: None
    """Gives up control of the lab."""

    recorded: RecordingInfo | None = None
    """The recording, if one replaces the lab."""

    @property
    def problems(self) -> Sequence[str]:
        """The present problems of the lab and of the saved progress."""
        return (*self.lab.problems, *self.runner.progress.notices)


Connect = Callable[[str, Course], Awaitable[Backend]]
"""Connects to a lab, given its name and the course; raises LabError."""
