"""The progress of a long task that the user is waiting for, as commands, the console and presentations show it."""

from __future__ import annotations

import time
from collections.abc import Callable

from pghalab.lab.types import ProgressLine, ReportLine
from pghalab.text import one_line, truncate

MAX_SILENCE_SECONDS = 1.5
"""Seconds after which a task's progress is shown. For a shorter task, the line would only flicker."""
MAX_PART_CHARACTERS = 160
SLOW_PROBLEM = "This machine is slow: the nodes have to wait for the processor."
"""The prefix of the warning about CPU overload. `Wait` ignores such a line, because it is not a stage of the task."""


class Wait:
    """The title, the elapsed time and the current stage (`part`) of a long task, such as a snapshot or a restore."""

    def __init__(self, title: str, clock: Callable[[], float] = time.monotonic) -> None:
        self.title = title
        self.part = ""
        self.progress: ProgressLine | None = None
        """The last numbered stage, if the task reports any."""
        self._clock = clock
        self._began = clock()

    @property
    def seconds(self) -> float:
        """The seconds since the task began."""
        return self._clock() - self._began

    @property
    def is_long(self) -> bool:
        """Whether the task has taken long enough for its progress to be shown."""
        return self.seconds >= MAX_SILENCE_SECONDS

    def report(self, line: ReportLine) -> None:
        """Update the current stage from a line of the task's output.

        If the task reports numbered stages, plain lines are ignored until it has reached the last one.
        """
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
        """Return one status line with the title, an optional remark, the elapsed time and the current stage."""
        return " · ".join(filter(None, (f"◐ {self.title}", remark, f"{self.seconds:.0f} s", self.part)))
