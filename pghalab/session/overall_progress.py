"""One progress bar for several tasks."""

from __future__ import annotations

from pghalab.lab.types import ProgressLine, Report, ReportLine

PARTS_AFTER_RESTORE = 1
PARTS_AFTER_BUILD = 15
"""Guesses at the parts that follow any task, for the progress bar."""


class OverallProgress:
    """Turns the parts of several tasks into percent that only rise. Each task gets a share of what is left."""

    def __init__(self, report: Report, later_parts: int) -> None:
        self._report = report
        self._later_parts = later_parts
        self._last = ProgressLine("", 0, 0, "")
        self._before = 0.0
        self._done = 0.0

    def report(self, line: ReportLine) -> None:
        """Pass a line on, with the overall progress in place of its task's, and without the title of a step."""
        if isinstance(line, ProgressLine):
            if line.of != self._last.of or line.number < self._last.number:
                self._before = self._done
            self._last = line
            self._done = self._before + (100 - self._before) * line.number / (line.of + self._later_parts)
            words = "setting up the cluster" if line.is_step else line.words
            line = ProgressLine(line.text, int(self._done), 100, words)
        self._report(line)
