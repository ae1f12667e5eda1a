"""Show the progress of a drill: live on a terminal, otherwise as a line for each change.

A trial is drawn as strips: rows with a cell for each second, green if a write succeeded in that second and red if none
did.
"""

from __future__ import annotations

import math
import time
from collections.abc import Sequence

from rich.text import Text

from pghalab.course.running.activity import REPEAT_SECONDS
from pghalab.drill.models import Outcome
from pghalab.drill.trial import Trial
from pghalab.lab.types import ProgressLine, ReportLine, StallReason
from pghalab.out import LiveLines, say_error, supports_utf8
from pghalab.text import one_line

SECONDS_BEFORE_FAILURE = 3
"""Seconds before the failure that a strip shows."""
DELAY_SECONDS = 1.0
"""Writes are reported late, so a strip ends this many seconds before the present."""
LABEL_WIDTH = 11


def draw_strip(times: Sequence[float], begin: float, end: float, width: int) -> Text:
    """Return a strip from `begin` to `end` that marks the `times` of writes.

    A cell stands for one second, or for several if the strip would be wider than `width`.
    """
    step = max(1, math.ceil((end - begin) / width))
    written = {math.floor((at - begin) / step) for at in times}
    full = "█" if supports_utf8() else "#"
    empty = "×" if supports_utf8() else "x"
    cells = range(int((end - begin) / step))
    return Text.assemble(*((full, "green") if cell in written else (empty, "red") for cell in cells))


def draw_trial(trial: Trial, width: int) -> Text:
    """Return the name of a failure, and the writes of the cluster and of the program."""
    name = trial.failure.replace("-", " ")
    now = trial.context.log.now()
    if trial.failed_at is None:
        return Text(f"{name}: {_describe_start(trial)}, {now - trial.started:.0f} s")
    strips = {"cluster": trial.cluster_writes}
    if trial.supervisor is not None:
        strips["program"] = trial.supervisor.work_times
    lines = [Text.assemble((name, "bold"), f"  {now - trial.failed_at:.0f} s")]
    for label, times in strips.items():
        strip = draw_strip(
            times, trial.failed_at - SECONDS_BEFORE_FAILURE, now - DELAY_SECONDS, max(1, width - LABEL_WIDTH)
        )
        lines.append(Text(f"  {label}".ljust(LABEL_WIDTH)) + strip)
    return Text("\n").join(lines)


def _describe_start(trial: Trial) -> str:
    if trial.supervisor is None:
        return "waiting for the cluster to work"
    return "learning what your program does" if trial.supervisor.work_times else "waiting for your program to work"


class DrillDisplay:
    """Shows the progress of a drill on standard error, apart from its report."""

    def __init__(self) -> None:
        self._activity = ""
        self._since = time.monotonic()
        self._trial: Trial | None = None
        self.lines = LiveLines(self._draw)
        """Enter this context while the drill runs."""

    def report(self, line: ReportLine) -> None:
        """Show a progress line of the lab command that prepares the cluster."""
        is_due = self.lines.is_shown or time.monotonic() - self._since > REPEAT_SECONDS
        if isinstance(line, StallReason):
            self.show_activity(
                f"The cluster is not ready. {one_line(line.text)}" if line.text else "Preparing the cluster"
            )
        elif isinstance(line, ProgressLine) and is_due:
            part = "" if line.is_step else f": {one_line(line.words)}"
            self.show_activity(f"Preparing the cluster, {line.number}/{line.of}{part}")

    def show_activity(self, text: str) -> None:
        """Show what the drill does between two trials."""
        if text != self._activity and not self.lines.is_shown:
            say_error(text)
        self._activity = text
        self._since = time.monotonic()
        self._trial = None

    def show_trial(self, trial: Trial) -> None:
        """Show a trial live until it ends."""
        self.show_activity(f"Trying: {trial.failure}")
        self._trial = trial

    def show_outcome(self, outcome: Outcome) -> None:
        """Leave the strips of the trial on the screen."""
        self.lines.keep()
        self._trial = None
        self._activity = ""

    def _draw(self, width: int) -> Text:
        if (trial := self._trial) is not None:
            return draw_trial(trial, width)
        if not self._activity:
            return Text()
        return Text(f"{self._activity}, {time.monotonic() - self._since:.0f} s")
