"""Find out why a preparation makes no progress, while it continues to wait."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.running.preparation import REBUILT
from pghalab.course.running.runner import Runner

log = logging.getLogger(__name__)

STALL_SECONDS: Final = 8.0
"""Seconds without progress before each diagnosis. A quick preparation needs none."""
_STAGES: Final = (
    *REBUILT, "node-stopped", "folders-owner", "etcd-yaml-owner", "patroni-yaml-owner", "etcd-ended", "etcd-waits",
    "patroni-ended", "patroni-no-majority", "nobody-writes",
)  # fmt: skip
"""The mistakes that a normal start or build passes through."""
STOPS_LEADER: Final = frozenset(
    {"leader", "leader-read-only", "leader-silent", "patroni-ended", "quorum", "etcd-alarm"}
)
STOPS_CLUSTER: Final = STOPS_LEADER | {"member", "replica", "etcd-member"}
"""The alerts and mistakes for whose end a preparation waits."""


async def find_obstacle(runner: Runner, effects: frozenset[str] = STOPS_CLUSTER) -> Diagnosis | None:
    """Return the most severe mistake that has one of these effects, and is no stage of a normal start."""
    causes = [cause for cause in (await runner.diagnose_lab()).diagnoses if cause.severity != "notice"]
    return next((cause for cause in causes if cause.name not in _STAGES and effects & {*cause.explains}), None)


@asynccontextmanager
async def watch_causes(
    runner: Runner,
    get_activity: Callable[[], str | None],
    show: Callable[[Diagnosis | None], object],
    effects: frozenset[str] = STOPS_CLUSTER,
) -> AsyncIterator[None]:
    """Call `show` with the result of `find_obstacle` whenever it changes.

    The lab is checked only while the activity stays the same. It is None while a step causes a fault on purpose.
    """

    async def watch() -> None:
        shown: Diagnosis | None = None
        earlier: Diagnosis | None = None
        while True:
            activity = get_activity()
            await asyncio.sleep(STALL_SECONDS)
            is_due = activity is not None and (earlier is not None or get_activity() == activity)
            cause = await find_obstacle(runner, effects) if is_due else None
            # Only a second sight counts, because Patroni corrects some mistakes, and restarts a failing server.
            if cause == earlier != shown and get_activity() is not None:
                shown = cause
                show(cause)
            earlier = cause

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
