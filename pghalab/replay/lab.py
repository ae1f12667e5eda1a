"""Stand-ins for the lab, its nodes and its monitor while a recording of the course is replayed.

The stand-ins publish the recorded states of the cluster, and raise LabError for any command.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NoReturn

from pghalab.cluster.models import Publish
from pghalab.course.recording import CourseRecording
from pghalab.lab.settings import LabSettings, default_settings
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import (
    CommandOutput,
    CommandStream,
    Container,
    LabError,
    LinkChanged,
    LinkState,
    Terminal,
    Tunnel,
    User,
)
from pghalab.replay.shell import RecordedTerminal
from pghalab.suggested_commands import REPLAY_LAB


class PlaybackPosition:
    """The position in a recording; subscribers are called when it changes."""

    def __init__(self, recorded: CourseRecording) -> None:
        self.recorded = recorded
        self.at = recorded.head.made - 1.0
        """The playback time as a Unix timestamp. It starts before the first step."""
        self._callbacks: list[Callable[[], object]] = []

    def subscribe(self, callback: Callable[[], object]) -> None:
        """Call a function whenever the position changes."""
        self._callbacks.append(callback)

    def move(self, at: float) -> None:
        """Seek to another time in the recording."""
        if at != self.at:
            self.at = at
            for callback in self._callbacks:
                callback()

    @property
    def title(self) -> str:
        """The playback time and the recorded versions in one line.

        Example: `RECORDED 2026-03-01 14:03:05 · PostgreSQL 17.5, Patroni 4.1.0, etcd 3.5.16`.
        """
        head = self.recorded.head
        moment = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(max(self.at, head.made)))
        pghalab = f"pghalab {head.versions.pghalab}" if head.versions.pghalab else ""
        return " · ".join(part for part in (f"RECORDED {moment}", head.programs, pghalab) if part)


def recording_error() -> LabError:
    """Return the error for anything that a recording cannot do."""
    return LabError(
        "This is a recording. Only the commands of the steps can be run.",
        fix="To create your own lab, install a container engine: pghalab doctor",
        kind="no-lab",
    )


class RecordedNode:
    """A node of a recording."""

    def __init__(self, position: PlaybackPosition, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.speed = SpeedMeter()
        self._position = position
        self.link: LinkState = "up"
        self.link_reason = ""

    async def run(
        self, command: str, *, user: User = "root", timeout: float = 30.0, stdin: str | None = None
    ) -> CommandOutput:
        """Raise LabError, because a recording has no real node."""
        raise recording_error()

    async def stream(
        self, command: str, *, user: User = "root", timeout: float | None = None, stdin: str | None = None
    ) -> CommandStream:
        """Raise LabError, because a recording has no real node."""
        raise recording_error()
        yield

    def follow(self, command: str) -> AsyncGenerator[str, None]:
        """Raise LabError, because a recording has no real node."""
        raise recording_error()

    async def shell(self, user: User, size: tuple[int, int], term: str = "xterm-256color") -> Terminal:
        """Return a shell that plays the recorded output of the steps' commands."""
        return RecordedTerminal(self._position, self.name, user)

    async def tunnel(self, port: int, host: str = "", *, tls: bool = False) -> Tunnel:
        """Raise LabError, because a recording has no real node."""
        raise recording_error()


class RecordedLab:
    """The lab of a recording."""

    def __init__(self, position: PlaybackPosition, on_close: Callable[[], object]) -> None:
        """`on_close` is called when the lab is closed."""
        head = position.recorded.head
        auth: Any = head.auth_method
        self.settings: LabSettings = replace(
            default_settings(REPLAY_LAB),
            prefix=head.prefix,
            subnet=head.subnet,
            network=head.network,
            nodes=head.nodes,
            auth_method=auth,
        )
        self.name = REPLAY_LAB
        self.prefix = self.settings.prefix
        self.subnet = self.settings.subnet
        self.network = self.settings.network
        self.auth_method = self.settings.auth_method
        self.password = ""
        """Empty: recordings contain no passwords."""
        self.speed = SpeedMeter()
        """It never reports a slow machine."""
        self.nodes: Mapping[str, RecordedNode] = {
            name: RecordedNode(position, name, address) for name, address in self.settings.addresses.items()
        }
        self.problems: Sequence[str] = ()
        self.incidents: Sequence[str] = ()
        self.outdated_notice = ""
        self.no_engine: LabError | None = None
        self._versions = head.versions.image
        self._on_close = on_close

    async def containers(self) -> Sequence[Container]:
        """Return no containers."""
        return ()

    async def data_created(self) -> str:
        """Return an empty string: a recording has no volumes."""
        return ""

    async def image_versions(self) -> Mapping[str, str] | None:
        """Return the versions in the recorded image."""
        return self._versions

    async def open(self) -> None:
        """Do nothing: a recording needs no connection."""

    def subscribe(self, callback: Callable[[LinkChanged | Container], None]) -> Callable[[], None]:
        """Do nothing: a recording has no changes to report."""
        return lambda: None

    async def close(self) -> None:
        """Release temporary files."""
        self._on_close()

    async def snapshots(self) -> Sequence[Any]:
        """Return no snapshots."""
        return ()

    async def _refuse(self, *_: object, **__: object) -> NoReturn:
        """Refuse a lab command."""
        raise recording_error()

    configure = snapshot = restore = build = up = start = stop = restart = rm = rmvolumes = down = _refuse
    remove_data = remove_firewall_rules = data_purposes = is_restoring = _refuse


class RecordedMonitor:
    """Publishes the recorded state of the cluster whenever the position changes."""

    def __init__(self, position: PlaybackPosition, publish: Publish) -> None:
        self._position = position
        self._publish = publish
        self._due = asyncio.Event()
        self._due.set()
        self._paused = False
        position.subscribe(self._due.set)

    async def run(self) -> None:
        """Publish until cancelled."""
        while True:
            await self._due.wait()
            self._due.clear()
            if not self._paused:
                self._publish(self._position.recorded.timeline.at(self._position.at), None)

    def refresh(self, node: str | None = None) -> None:
        """Publish now."""
        self._due.set()

    def pause(self, paused: bool) -> None:
        """Pause or resume publishing."""
        self._paused = paused
        self._due.set()

    def report_process(self, node: str, service: str, *, runs: bool = True, age: float = 0.0) -> None:
        """Ignore a report that a service's process was found or is missing: a recording has no node to poll."""
