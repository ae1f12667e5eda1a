"""The two inter-process locks of a lab: the control lock and the change lock.

A console, `pghalab run` and the commands that change a lab hold the control lock until they end. Only its holder, the
*controller*, runs lesson steps and writes the progress. Each change of the lab's containers, network and volumes also
takes the change lock, because `--force` allows changes while another process is the controller.

The control lock is taken in two ways, because neither is visible to every process:

- A file lock in pghalab's state folder works without a container engine. The system releases it when the process ends,
  however it ends. Other users, machines, containers and WSL distributions have their own state folder and do not see
  it.
- An empty volume on the engine is visible to every process that can reach the lab, even before the lab has an image or
  a node. The volume remains when its process is killed. Its labels identify the process, so that others can detect and
  remove a stale lock. For a process in another PID namespace, a `LockMarker` file shows whether it is still running.
  Without that file, the process counts as running.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import logging
import os
import random
import secrets
import time
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from contextvars import ContextVar
from types import TracebackType
from typing import IO, Any, Literal, get_args

from pghalab.lab.docker.client import Engine, to_lab_error
from pghalab.lab.host import paths
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.host.files import UnusableFile, require_regular, try_lock, unusable_file
from pghalab.lab.host.lock_marker import LockMarker
from pghalab.lab.host.process import ProcessIdentity, this_process
from pghalab.lab.types import LabError, Report, report_nothing

log = logging.getLogger(__name__)

COURSE = "runs the course"
"""The `doing` text of `pghalab run`. Other processes compare it, and fail instead of waiting, so do not change it."""
NIGHT = "plays a night"
"""The `doing` text of `pghalab night`. Other processes compare it, and hide the lab during this on-call exercise."""
WHAT_IF = "has What if open"
"""The `doing` text of `pghalab play`. Other processes compare it, so do not change it."""
MAX_WAIT_SECONDS = 90.0
"""Seconds to wait for the change lock while another process holds it."""
POLL_SECONDS = 0.5
UNLOCK_ADVICE = "If that process is no longer running, remove its lock:"

LockKind = Literal["driver", "change"]
"""The kind of a lock: `driver` is the control lock, and `change` is the change lock."""
LOCK_LABEL = "pghalab.right"
"""The label of a lock's volume, with the value `LAB/KIND`.

These volumes do not have the lab's usual label, so that removing the lab's volumes does not release a lock.
"""
HOLDER_LABEL = "pghalab.holder"
"""The label with the `ProcessIdentity`, as JSON, of the process that owns a lock volume or a temporary container."""


class LockUnknown(LabError):
    """The engine has failed to answer, so another process may hold the lock."""

    def __init__(self, cause: LabError) -> None:
        super().__init__(f"Cannot check whether another console controls the lab. {cause.what}", kind=cause.kind)
        self.fix = cause.fix


class LabLock:
    """The control lock and the change lock of one lab.

    All methods except `change` block. Release a lock in the process that acquired it.
    """

    def __init__(
        self,
        lab: str,
        *,
        doing: str = "has the console open",
        fix: str = "Close that console, or wait until it has finished.",
    ) -> None:
        self._lab = lab
        self._doing = doing
        self._fix = fix
        self._file = _FileLock(lab)
        self._volume = _VolumeLock(lab, "driver")

    def acquire(self) -> ProcessIdentity | None:
        """Take control of the lab and return None, or return the other process that controls it; raises LabError."""
        other = self._file.acquire(self._doing)
        if other is not None:
            return other
        try:
            # Without an engine, the file lock is enough.
            other = _ask_engine(lambda api: self._volume.acquire(api, self._doing))
        except BaseException:
            self._file.release()
            raise
        if other is not None:
            self._file.release()
        return other

    def acquire_on_engine(self) -> bool | None:
        """Acquire the control lock, including its volume on an engine that may have started since the last attempt.

        Return True on success, None if there is no engine, and False if another process may hold the lock.
        """
        try:
            if self.acquire() is not None:
                return False
        except LockUnknown as error:
            log.warning("%s", error)
            return False
        return True if self._volume.held else None

    def holder(self) -> ProcessIdentity | None:
        """Return the process that controls the lab, which may be this one, or None; raises LabError."""
        return self._file.holder() or _ask_engine(self._volume.holder)

    def may_be_held(self) -> bool:
        """Return whether a process controls the lab, also True if the engine does not answer; raises LabError."""
        try:
            return self.holder() is not None
        except LockUnknown as error:
            log.info("%s", error)
            return True

    def release(self) -> None:
        """Give up control of the lab."""
        if self._volume.held:
            self._volume.release()
            try:
                _ask_engine(remove_released_locks)
            except LockUnknown as error:
                log.warning("the volume of the lock counts for others until this process ends: %s", error)
        self._file.release()

    def __enter__(self) -> LabLock:
        """Take control of the lab; raises LabError that names the process that controls it."""
        other = self.acquire()
        if other is not None:
            raise _lab_controlled_error(self._lab, other, self._fix)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Give up control of the lab."""
        self.release()

    @asynccontextmanager
    async def change(
        self, engine: Engine, doing: str, report: Report = report_nothing, *, force: bool = False
    ) -> AsyncGenerator[None, None]:
        """Hold the change lock during the block, and wait for it if necessary; raises LabError.

        `doing` describes the change to other processes, such as `is stopping nodes`. The call fails if another process
        controls the lab, unless `force` is set. The lock is reentrant within one asyncio task.
        """
        outer = _changing.get()
        if outer is self:
            yield
            return
        controller = await fetch_controller(engine, self._lab)
        if controller is not None and not controller.is_this_process and not force:
            raise _lab_controlled_error(self._lab, controller, self._fix)
        volume = _VolumeLock(self._lab, "change")
        try:
            await self._wait_for(volume, engine, doing, report)
            _changing.set(self)
            yield
        finally:
            _changing.set(outer)
            volume.release()
            try:
                await engine.call("Releasing the lab's lock", remove_released_locks, engine.api)
            except LabError as error:
                log.warning("%s", error)

    async def _wait_for(self, volume: _VolumeLock, engine: Engine, doing: str, report: Report) -> None:
        deadline = time.monotonic() + MAX_WAIT_SECONDS
        reported = False
        while other := await engine.call("Locking the lab", volume.acquire, engine.api, doing):
            late = time.monotonic() > deadline and not other.is_this_process
            if other.doing == COURSE or other.is_elsewhere or late:
                raise _lab_busy_error(self._lab, other)
            if not reported:
                reported = True
                report(f"waiting for {other}, which {other.doing}\n")
            await asyncio.sleep(POLL_SECONDS)


_changing: ContextVar[LabLock | None] = ContextVar("changing", default=None)
"""The lock that the current task, or the task that started it, holds for a change."""


async def fetch_controller(engine: Engine, lab: str) -> ProcessIdentity | None:
    """Return the process that controls a lab, as recorded on the engine, or None; raises LabError."""
    holder = _VolumeLock(lab, "driver").holder
    return await engine.query("Checking which console controls the lab", holder, engine.api)


def remove_dead_locks(api: Any, lab: str) -> list[str]:
    """Remove a lab's lock volumes whose processes have ended, and return their names; raises the SDK's exceptions."""
    return [name for kind in get_args(LockKind) for name in _VolumeLock(lab, kind).remove_dead(api)]


def remove_released_locks(api: Any) -> None:
    """Remove the volumes of the locks that this process has released; raises the Docker SDK's exceptions.

    This includes locks that were released while the engine was unreachable.
    """
    for name in list(_released):
        _remove_volume(api, name)
        _released.discard(name)


def may_be_stale(lab: str, controller: ProcessIdentity) -> bool:
    """Whether the controller may have ended: its PID cannot be checked and the file lock is free. Raises LabError."""
    return controller.is_elsewhere and _FileLock(lab).holder() is None


def format_unlock_command(lab: str, kind: LockKind = "driver") -> str:
    """Return the shell command with which the user can remove a lock that may be stale."""
    client = find_client_command()
    return f"{client} volume rm $({client} volume ls -q -f label={LOCK_LABEL}={lab}/{kind})"


def _lab_controlled_error(lab: str, holder: ProcessIdentity, fix: str) -> LabError:
    what = f"Another console controls the lab: {holder}."
    if holder.doing == NIGHT:
        what = f"A night is being played in this lab: {holder}."
        fix = "Finish or leave that night first."
    elif holder.doing == WHAT_IF:
        what = f"“What if?” is already open: {holder}."
        fix = "Leave it there first."
    if may_be_stale(lab, holder):
        fix += f" {UNLOCK_ADVICE} {format_unlock_command(lab)}"
    return LabError(what, fix=fix)


def _lab_busy_error(lab: str, other: ProcessIdentity) -> LabError:
    what = f"Another process is changing the lab: {other}, which {other.doing}."
    if other.is_elsewhere:
        command = format_unlock_command(lab, "change")
        return LabError(what, fix=f"Wait until it has finished. {UNLOCK_ADVICE} {command}")
    return LabError(what, fix=f"Wait until it has finished, or stop it: kill {other.pid}")


def _ask_engine(question: Callable[[Any], ProcessIdentity | None]) -> ProcessIdentity | None:
    """Call `question` with a new engine client and return its result; None if there is no engine.

    Raises LockUnknown if the engine times out or the call fails.
    """
    try:
        engine = Engine.connect()
    except LabError as error:
        if error.kind == "engine-timeout":
            raise LockUnknown(error) from error
        log.info("only the file locks the lab: %s", error)
        return None
    with contextlib.closing(engine):
        try:
            return question(engine.api)
        except Exception as error:
            raise LockUnknown(to_lab_error("Using the lab's lock", error, engine.address)) from error


class _FileLock:
    """A lock on a file in the lab's state folder; the file names the process that holds it."""

    MAX_FILE_BYTES = 10_000
    """Largest content that is read, in bytes."""
    MAX_RETRY_SECONDS = 0.2
    """Seconds for which `acquire` retries, because another process's `holder` call briefly locks the file, too."""

    def __init__(self, lab: str) -> None:
        self._path = paths.lab_folder(lab) / "driver.lock"
        self._file: IO[str] | None = None

    def acquire(self, doing: str) -> ProcessIdentity | None:
        """Take the lock and return None, or return the process that holds it; raises LabError."""
        if self._file is not None:
            return None
        paths.state_dir(self._path.parent.name)
        file = self._open()
        deadline = time.monotonic() + self.MAX_RETRY_SECONDS
        while not try_lock(file, fcntl.LOCK_EX):
            if time.monotonic() > deadline:
                with file:
                    return self._read_holder(file)
            time.sleep(0.001)
        try:
            file.truncate(0)
            file.write(this_process(doing).to_json())
            file.flush()
        except OSError:
            # On a full disk, the text stays in the buffer, and Python would print an error about it at its exit.
            file.close()
            raise
        self._file = file
        return None

    def holder(self) -> ProcessIdentity | None:
        """Return the process that holds the lock, which may be this one, or None; raises LabError."""
        if not self._path.exists():
            return None
        with self._open() as file:
            if self._file is None and try_lock(file, fcntl.LOCK_SH):
                return None
            return self._read_holder(file)

    def release(self) -> None:
        """Release the lock."""
        file = self._file
        self._file = None
        if file is not None:
            file.truncate(0)
            file.close()

    def _read_holder(self, file: IO[str]) -> ProcessIdentity:
        file.seek(0)
        # The file is empty if the holder has just taken the lock.
        return ProcessIdentity.from_json(file.read(self.MAX_FILE_BYTES)) or ProcessIdentity(0, "", time.time())

    def _open(self) -> IO[str]:
        flags = os.O_RDWR | os.O_CREAT | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
        try:
            descriptor = os.open(self._path, flags, 0o600)
            try:
                require_regular(os.fstat(descriptor))
            except UnusableFile:
                os.close(descriptor)
                raise
        except (OSError, UnusableFile) as error:
            raise unusable_file(self._path, error) from error
        return os.fdopen(descriptor, "r+", encoding="utf-8", errors="replace")


_released: set[str] = set()
"""The volumes of released locks that still exist."""


class _VolumeLock:
    """A lock in the form of an empty volume; the methods with `api` block and raise the SDK's exceptions."""

    MAX_ATTEMPTS = 20
    """Attempts when several processes take the lock at the same moment."""

    def __init__(self, lab: str, kind: LockKind) -> None:
        self._label = f"{LOCK_LABEL}={lab}/{kind}"
        self._prefix = f"pghalab.{lab}.{kind}."
        self._name = ""
        self._marker: LockMarker | None = None
        self.held = False
        """Whether this object holds the lock."""

    def acquire(self, api: Any, doing: str) -> ProcessIdentity | None:
        """Take the lock and return None, or return the other process that holds it."""
        if self.held:
            return None
        key, _, value = self._label.partition("=")
        labels = {key: value, HOLDER_LABEL: this_process(doing).to_json()}
        # A new name each time, because the volume of a released lock may still exist.
        self._name = self._prefix + secrets.token_hex(6)
        try:
            for _ in range(self.MAX_ATTEMPTS):
                if other := self._find_other_holder(api):
                    return other
                self._marker = LockMarker(self._name)
                self._marker.create()
                # Create the volume first, then check again: of two simultaneous processes, at least one sees the other.
                api.create_volume(self._name, labels=labels)
                other = self._find_other_holder(api)
                if other is None:
                    self.held = True
                    self.remove_dead(api)
                    return None
                self._marker.unlock()
                _remove_volume(api, self._name)
                time.sleep(random.uniform(0.02, 0.2))
        except Exception:
            # The volume may exist. It would lock the lab as long as this process runs.
            self._mark_released()
            raise
        return other

    def holder(self, api: Any) -> ProcessIdentity | None:
        """Return the process that holds the lock, which may be this one, or None."""
        return next((process for name, process in self._list(api) if _is_valid(name, process)), None)

    def release(self) -> None:
        """Mark the lock as released. Other processes see it as held until `remove_released_locks` is called."""
        if self.held:
            self._mark_released()

    def remove_dead(self, api: Any) -> list[str]:
        """Remove the volumes of ended processes and return their names."""
        dead = [name for name, process in self._list(api) if name != self._name and not _is_valid(name, process)]
        for name in dead:
            _remove_volume(api, name)
        return dead

    def _mark_released(self) -> None:
        self.held = False
        _released.add(self._name)
        if self._marker is not None:
            self._marker.unlock()

    def _find_other_holder(self, api: Any) -> ProcessIdentity | None:
        others = ((name, process) for name, process in self._list(api) if name != self._name)
        return next((process for name, process in others if _is_valid(name, process)), None)

    def _list(self, api: Any) -> list[tuple[str, ProcessIdentity]]:
        volumes = api.volumes(filters={"label": self._label})["Volumes"] or []
        return [(str(volume["Name"]), _read_holder(volume.get("Labels") or {})) for volume in volumes]


def _is_valid(name: str, process: ProcessIdentity) -> bool:
    if process.is_elsewhere and LockMarker(name).is_abandoned():
        return False
    return name not in _released and process.is_alive


def _remove_volume(api: Any, name: str) -> None:
    import docker.errors

    try:
        api.remove_volume(name)
    except docker.errors.NotFound:
        log.info("the lock %s was already removed", name)
    LockMarker(name).remove()


def _read_holder(labels: dict[str, str]) -> ProcessIdentity:
    holder = ProcessIdentity.from_json(labels.get(HOLDER_LABEL, ""))
    # The label may come from another version. Treat an unknown holder as alive.
    return holder if holder is not None and holder.machine else ProcessIdentity(0, "", 0.0, machine="unknown")


def refuse_during_night(lab: str) -> None:
    """Raise LabError during an on-call exercise in this lab, because the caller would reveal the incident's cause."""
    holder = LabLock(lab).holder()
    if holder is not None and holder.doing == NIGHT:
        what = "A night is being played in this lab. Until it ends, only its shell shows it."
        fix = f"{UNLOCK_ADVICE} {format_unlock_command(lab)}" if may_be_stale(lab, holder) else ""
        raise LabError(what, fix=fix)
