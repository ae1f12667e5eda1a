"""Run background tasks for the duration of an `async with` block."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Coroutine
from contextlib import asynccontextmanager
from typing import Any


@asynccontextmanager
async def run_in_background(*work: Coroutine[Any, Any, object]) -> AsyncGenerator[None]:
    """Run coroutines as background tasks, and cancel them when the block exits. If one fails, the block is cancelled.

    The first exception is raised directly instead of in an ExceptionGroup, so that a LabError reaches the user.
    """
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(coroutine) for coroutine in work]
            yield
            for task in tasks:
                task.cancel()
    except ExceptionGroup as errors:
        first = errors.exceptions[0]
        raise first from first.__cause__
