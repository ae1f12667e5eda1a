"""One progress bar for several tasks."""

from __future__ import annotations

from pghalab.lab.types import ProgressLine, Report, ReportLine

PARTS_AFTER_RESTORE = 1
PARTS_AFTER_BUILD = 15
"""Estimates of the progress units that still follow the current task, after a restore and after a build."""


class OverallProgress:
    """Merges the `n of m` progress of successive tasks into one percentage that never falls.

    The number of tasks is unknown, so each gets a share of the remaining range.
    """

    def __init__(self, report: Report, later_parts: int) -> None:
        self._report = report
        self._later_parts = later_parts
        self._last = ProgressLine("", 0, 0, "")
        self._before = 0.0
        self._done = 0.0

    def report(self, line: ReportLine) -> None:
        """Forward a line of a task's output. In a progress line, replace `n of m` by the overall percentage.

        If the progress line is about a lesson's step, its label becomes "setting up the cluster".
        """
        if isinstance(line, ProgressLine):
            if line.of != self._last.of or line.number < self._last.number:
                self._before = self._done
            self._last = line
            self._done = self._before + (100 - self._before) * line.number / (line.of + self._later_parts)
            words = "setting up the cluster" if line.is_step else line.words
            line = ProgressLine(line.text, int(self._done), 100, words)
        self._report(line)
