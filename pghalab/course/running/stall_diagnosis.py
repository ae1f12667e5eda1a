"""Diagnose the lab in the background while a step, or the preparation of the lab for a lesson, makes no progress."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Final

from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.models import Step
from pghalab.course.running.diagnostician import SETTING_ERRORS
from pghalab.course.running.runner import Runner
from pghalab.course.running.waiting import STOPS_CLUSTER, explains_stop, select_obstacle

log = logging.getLogger(__name__)

STALL_SECONDS: Final = 8.0
"""Seconds without progress before each diagnosis. A quick preparation needs none."""
ERROR_INTERVAL: Final = 3.0
"""Seconds between two polls of the programs' logs while a step is waiting."""
QUIET_FACTOR: Final = 3
"""The interval is this many times as long once the logs have had no error for `SILENT_SECONDS`."""
LASTING_SECONDS: Final = 12.0
"""Seconds for which an error must persist to be shown. Errors of a normal start end with Patroni's next HA loop."""
SILENT_SECONDS: Final = 15.0
"""Seconds after which a waiting step shows the files that differ, even if no program has logged an error."""


@asynccontextmanager
async def watch_causes(
    runner: Runner,
    get_activity: Callable[[], str | None],
    show: Callable[[Diagnosis | None], object],
    effects: frozenset[str] = STOPS_CLUSTER,
) -> AsyncIterator[None]:
    """During the block, call `show` with the mistake that blocks progress, or None, whenever that changes.

    `get_activity` returns a label of the current work, or None while a step causes a fault on purpose. The lab is
    diagnosed only while that label stays the same. `effects` are kinds of cluster problems, such as a member that is
    down. Only mistakes that explain one of them count.
    """

    async def watch() -> None:
        shown: Diagnosis | None = None
        while True:
            activity = get_activity()
            await asyncio.sleep(STALL_SECONDS)
            cause = None
            if activity is not None and get_activity() == activity:
                lab = await runner.diagnose_lab()
                cause = select_obstacle(lab, effects)
                if (cause is None and lab.unchecked) or get_activity() != activity:
                    continue  # This check proves nothing.
            if cause != shown:
                shown = cause
                show(shown)

    try:
        async with poll_in_background(watch()):
            yield
    finally:
        show(None)


async def follow_errors(
    runner: Runner,
    step: Step,
    is_waiting: Callable[[], bool],
    show: Callable[[Diagnosis], object],
    clear: Callable[[], object] = lambda: None,
    *,
    with_settings: bool = False,
) -> None:
    """While a step waits, call `show` once for each error that etcd, Patroni or PostgreSQL logs, until cancelled.

    `clear` is called whenever the logs show no error. `with_settings` also reports mistakes with which
    `patronictl edit-config` still succeeds, such as an ignored setting. It is meant for commands that the user has
    typed in a shell.
    """
    shown: set[tuple[str, tuple[str, ...]]] = set()
    first_seen: dict[tuple[str, tuple[str, ...]], float] = {}
    since = time.monotonic()
    is_quiet = False
    while True:
        await asyncio.sleep(QUIET_FACTOR * ERROR_INTERVAL if is_quiet else ERROR_INTERVAL)
        if not is_waiting():
            since = time.monotonic()
            is_quiet = False
            continue
        is_silent = time.monotonic() - since >= SILENT_SECONDS
        diagnoses = await runner.diagnostician.find_program_errors(
            step, with_settings=with_settings, with_differences=is_silent or bool(shown)
        )
        if not diagnoses and not first_seen:
            clear()
        is_quiet = is_silent and not diagnoses and not first_seen
        current = {(diagnosis.name, diagnosis.nodes): diagnosis for diagnosis in diagnoses}
        now = time.monotonic()
        first_seen = {key: first_seen.get(key, now) for key in current}
        for key, diagnosis in current.items():
            is_certain = diagnosis.has_drift or explains_stop(diagnosis) or diagnosis.name in SETTING_ERRORS
            is_lasting = is_certain or now - first_seen[key] >= LASTING_SECONDS
            if is_lasting and key not in shown and is_waiting():
                shown.add(key)
                show(diagnosis)


@asynccontextmanager
async def poll_in_background(search: Coroutine[None, None, None]) -> AsyncIterator[None]:
    """Run a polling coroutine as a background task during the block. Its exceptions are logged, not raised."""
    task = asyncio.create_task(search, name="the search for causes")
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error("the search for causes failed", exc_info=error)
