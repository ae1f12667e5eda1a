"""Let the user end some work, without interrupting the clean-up around it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any


class Interruption:
    """Runs the work as a task of its own, and cancels only that task."""

    def __init__(self) -> None:
        self._is_requested = False
        self._task: asyncio.Task[None] | None = None

    async def run(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Return when the work has ended or was interrupted. After an earlier request, it does not begin."""
        if self._is_requested:
            return
        self._task = asyncio.create_task(work())
        try:
            await self._task
        except asyncio.CancelledError:
            if not self._is_requested:
                raise

    def request(self) -> None:
        """End the work."""
        # A second cancellation would interrupt the work's own clean-up.
        if self._task is not None and not self._is_requested:
            self._task.cancel()
        self._is_requested = True
