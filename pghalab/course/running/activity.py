"""Show what a command is waiting for, so that it is never silent for long."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TextIO

from pghalab.lab.wait import Wait
from pghalab.out import ProgressBar
from pghalab.text import one_line

REPEAT_SECONDS = 4.0
"""Seconds after which a command without a terminal prints again what it is waiting for."""
UPDATE_SECONDS = 0.25


class ActivityBar(ProgressBar):
    """A progress bar that can also show the current activity without a terminal.

    The activity is a text such as `Connecting to the nodes`. Without a terminal, it is printed periodically as a line.
    """

    def __init__(self, total: int | None = None, to: TextIO | None = None, activity: str = "") -> None:
        super().__init__(total, to)
        self.wait = Wait(activity)
        self._printed_at = time.monotonic()

    def describe_activity(self) -> str:
        """Return what the command is doing now."""
        if self.wait.progress is not None:
            return self.wait.progress.words
        return self.wait.part or self.wait.title

    def note_output(self) -> None:
        """Reset the timer for repeating the activity line, because something else was printed."""
        self._printed_at = time.monotonic()

    def print_line(self, text: str) -> None:
        """Print a line above the bar."""
        self.note_output()
        super().print_line(text)

    @asynccontextmanager
    async def show_activity(self) -> AsyncIterator[None]:
        """Show the current activity and its elapsed time beside the bar, or as periodic lines without a terminal."""
        task = asyncio.create_task(self._follow_activity(), name="the activity")
        try:
            yield
        finally:
            task.cancel()
            await asyncio.wait([task])

    async def _follow_activity(self) -> None:
        self._update(visible=True)
        current = Wait(self.describe_activity())
        is_printed = False
        while True:
            if (activity := self.describe_activity()) != current.title:
                current = Wait(activity)
                is_printed = False
            line = f"{current.seconds:.0f} s: {one_line(activity)}"
            self.set_text(line if current.is_long else activity)
            is_due = not is_printed or time.monotonic() - self._printed_at >= REPEAT_SECONDS
            if self._bar is None and current.is_long and is_due:
                self.print_line(f"    {line}")
                is_printed = True
            await asyncio.sleep(UPDATE_SECONDS)
