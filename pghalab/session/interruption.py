"""Let the user cancel a coroutine without cancelling its caller, whose clean-up must still run."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any


class Interruption:
    """Runs a coroutine in a separate asyncio task, and cancels only that task."""

    def __init__(self) -> None:
        self._is_requested = False
        self._task: asyncio.Task[None] | None = None

    async def run(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run `work` until it ends or is cancelled by `request`. If `request` came first, it does not begin."""
        if self._is_requested:
            return
        self._task = asyncio.create_task(work())
        try:
            await self._task
        except asyncio.CancelledError:
            if not self._is_requested:
                raise

    def request(self) -> None:
        """Cancel the work. Further calls have no effect."""
        # A second cancellation would interrupt the work's own clean-up.
        if self._task is not None and not self._is_requested:
            self._task.cancel()
        self._is_requested = True
