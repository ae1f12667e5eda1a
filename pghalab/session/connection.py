"""Connect a console's session to a real lab, and take the lab's lock unless another console holds it.

Only the console that holds the lock controls the lab; all others are read-only.
"""

from __future__ import annotations

import asyncio
import importlib
from functools import partial

from pghalab.cluster.monitor import Monitor
from pghalab.course.models import Course
from pghalab.course.parsing.lab_settings import fit_settings
from pghalab.course.progress.lesson_progress import is_swapped
from pghalab.course.running.runner import Runner
from pghalab.lab.host import environment
from pghalab.lab.host.log_file import setup_logging
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import LabLock, LockUnknown, may_be_stale
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from pghalab.session.backend import Backend

_SLOW = ("docker", "asyncssh", "aiohttp", "etcd3")
"""Libraries that take long to import."""


async def connect(lab_name: str, course: Course, *, read_only_reason: str = "") -> Backend:
    """Connect to a lab; raises LabError.

    Slow libraries are imported in a thread. With a `read_only_reason`, the console never takes control of the lab.
    """
    setup_logging()
    await asyncio.to_thread(_import)
    lock = LabLock(lab_name)
    stays_read_only = bool(read_only_reason)
    if not stays_read_only:
        read_only_reason = await asyncio.to_thread(_take_control, lock, lab_name)
    try:
        settings = fit_settings(load_settings(lab_name, read_only=bool(read_only_reason)), course.definition)
        lab = LocalLab(settings, read_only=bool(read_only_reason))
        runner = Runner.open(lab, state_dir(lab_name), course=course, read_only=bool(read_only_reason))
    except BaseException:
        lock.release()
        raise
    return Backend(
        lab=lab,
        runner=runner,
        monitor=partial(Monitor, lab, is_swapped=lambda: is_swapped(runner.progress, course)),
        folder=state_dir(lab_name),
        read_only_reason=read_only_reason,
        is_controlled=lambda: stays_read_only or lock.may_be_held(),
        take_control=lock.acquire_on_engine,
        release_control=lock.release,
    )


def _take_control(lock: LabLock, lab_name: str) -> str:
    """Take the lock, or return why the console is read-only; raises LabError."""
    try:
        other = lock.acquire()
    except LockUnknown as error:
        return error.what
    if other is None:
        return ""
    if may_be_stale(lab_name, other):
        return f"Press D if no other console is open. The lab is locked by {other}."
    return f"Another console controls the lab: {other}."


def _import() -> None:
    """Import the slow libraries, so that the event loop does not wait for them."""
    environment.prepare_grpc()
    for name in _SLOW:
        try:
            importlib.import_module(name)
        except ImportError as error:
            raise LabError(f"the library {name} is missing: {error}", fix="Reinstall pghalab.") from error
