"""Show what a command is waiting for, so that it is never silent for long."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TextIO

from pghalab.out import ProgressBar
from pghalab.text import one_line

MAX_SILENCE_SECONDS = 4.0
"""Seconds after which a command prints what it is doing."""


class ActivityBar(ProgressBar):
    """A progress bar that can also show the current activity without a terminal."""

    def __init__(self, total: int | None = None, to: TextIO | None = None, activity: str = "") -> None:
        super().__init__(total, to)
        self._activity = activity
        self._printed_at = time.monotonic()

    def describe_activity(self) -> str:
        """Return what the command is doing now."""
        return self._activity

    def note_output(self) -> None:
        """Count the silence from now, because something was printed."""
        self._printed_at = time.monotonic()

    def print_line(self, text: str) -> None:
        """Print a line above the bar."""
        self.note_output()
        super().print_line(text)

    @asynccontextmanager
    async def show_activity(self) -> AsyncIterator[None]:
        """Show what is being waited for: beside the bar, or without a terminal in a line after each silence."""

        async def show() -> None:
            began = time.monotonic()
            self._update(visible=True)
            while True:
                activity = self.describe_activity()
                self.set_text(activity)
                if self._bar is None and time.monotonic() - self._printed_at >= MAX_SILENCE_SECONDS:
                    self.print_line(f"    {time.monotonic() - began:.0f} s: {one_line(activity)}")
                await asyncio.sleep(MAX_SILENCE_SECONDS / 8)

        task = asyncio.create_task(show(), name="the activity")
        try:
            yield
        finally:
            task.cancel()
            await asyncio.wait([task])
