"""Find out why a preparation makes no progress, while it continues to wait."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.running.runner import Runner
from pghalab.course.running.waiting import STOPS_CLUSTER, select_obstacle

log = logging.getLogger(__name__)

STALL_SECONDS: Final = 8.0
"""Seconds without progress before each diagnosis. A quick preparation needs none."""


@asynccontextmanager
async def watch_causes(
    runner: Runner,
    get_activity: Callable[[], str | None],
    show: Callable[[Diagnosis | None], object],
    effects: frozenset[str] = STOPS_CLUSTER,
) -> AsyncIterator[None]:
    """Call `show` with the result of `select_obstacle` whenever it changes.

    The lab is checked only while the activity stays the same. It is None while a step causes a fault on purpose.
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

    task = asyncio.create_task(watch(), name="the search for causes")
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])
        # A defect in the search must not fail the preparation.
        if not task.cancelled():
            log.error("the search for causes failed", exc_info=task.exception())
        show(None)
