"""One progress bar for several tasks."""

from __future__ import annotations

from pghalab.lab.types import ProgressText, Report

PARTS_AFTER_RESTORE = 1
PARTS_AFTER_BUILD = 15
"""Guesses at the parts that follow any task, for the progress bar."""


class OverallProgress:
    """Turns the parts of several tasks into percent that only rise. Each task gets a share of what is left."""

    def __init__(self, report: Report, later_parts: int) -> None:
        self._report = report
        self._later_parts = later_parts
        self._last = ProgressText("", 0, 0, "")
        self._before = 0.0
        self._done = 0.0

    def report(self, text: str) -> None:
        """Pass a line on, with the overall progress in place of its task's."""
        if isinstance(text, ProgressText):
            if text.of != self._last.of or text.number < self._last.number:
                self._before = self._done
            self._last = text
            self._done = self._before + (100 - self._before) * text.number / (text.of + self._later_parts)
            text = ProgressText(text, int(self._done), 100, text.words)
        self._report(text)
