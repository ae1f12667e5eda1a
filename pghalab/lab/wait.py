"""What the user is waiting for, and for how long. Commands, the console and presentations all show this."""

from __future__ import annotations

import time
from collections.abc import Callable

from pghalab.lab.types import ProgressLine, ReportLine
from pghalab.text import one_line, truncate

MAX_SILENCE_SECONDS = 1.5
"""Seconds after which a wait is shown. The line for a shorter one would only flicker."""
MAX_PART_CHARACTERS = 160
SLOW_PROBLEM = "This machine is slow: the nodes have to wait for the processor."
"""Begins a line that explains the whole wait, and is not a part of it."""


class Wait:
    """A task, such as a snapshot, a restore or a preparation, with the part that it has reported last."""

    def __init__(self, title: str, clock: Callable[[], float] = time.monotonic) -> None:
        self.title = title
        self.part = ""
        self.progress: ProgressLine | None = None
        """The last numbered part, if the task reports any."""
        self._clock = clock
        self._began = clock()

    @property
    def seconds(self) -> float:
        """Seconds since it began."""
        return self._clock() - self._began

    @property
    def is_long(self) -> bool:
        """Whether the user would wonder what is happening."""
        return self.seconds >= MAX_SILENCE_SECONDS

    def report(self, line: ReportLine) -> None:
        """Take the task's output. Other lines do not replace a numbered part before the last one."""
        text = str(line)
        if text.startswith(SLOW_PROBLEM):
            return
        if isinstance(line, ProgressLine):
            self.progress = line
            self._set_part(f"{line.number} of {line.of}: {line.words}")
        elif text.strip() and (self.progress is None or self.progress.number >= self.progress.of):
            self._set_part(text.strip().splitlines()[-1])

    def _set_part(self, part: str) -> None:
        self.part = truncate(one_line(part), MAX_PART_CHARACTERS)

    def describe(self, remark: str = "") -> str:
        """Return the title, a remark on it, the time so far and the current part in one line."""
        return " · ".join(filter(None, (f"◐ {self.title}", remark, f"{self.seconds:.0f} s", self.part)))
