"""One attempt at a night: what has happened so far, and its result."""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from typing import Literal

from pghalab.cluster.models import WriterStatus
from pghalab.course.figures import Figures
from pghalab.course.run import Run
from pghalab.oncall.night import Night

Phase = Literal["evening", "awake", "ending", "counting", "over"]
"""After `ending`, the player is `awake` once more if the phone rings again."""


@dataclass(frozen=True, slots=True)
class Mark:
    """An event on the timeline."""

    at: float
    text: str


@dataclass(slots=True)
class NightAttempt:
    """An attempt at a night. `play` changes it, and a screen can show it meanwhile. Times are `time.time`."""

    night: Night
    after_solution: bool = False
    """The player has seen the solution."""
    phase: Phase = "evening"
    began: float = 0.0
    """When the alert came."""
    deadline: float = 0.0
    """When the player's time is over."""
    time_ran_out: bool = False
    """The player was still awake at the last deadline."""
    rang_again: bool = False
    """The shop did not sell after the ending, so the player had to get up again."""
    hints: int = 0
    """How many hints the player has asked for."""
    shop: WriterStatus | None = None
    """The latest status of the shop; None if the night has none, or if it cannot be read."""
    ending: str = ""
    """The output of the ending so far."""
    commands: list[Run] = field(default_factory=list)
    """What the player typed."""
    marks: list[Mark] = field(default_factory=list)
    """What happened meanwhile. The marks can show the cause, so they are for the debrief."""
    safe: bool = False
    report: str = ""
    """The output of the last step."""
    figures: Figures = field(default_factory=Figures)
    """The lost orders and the seconds of that output, if they are from `shop count`."""
    error: str = ""
    """Why the night could not be judged; empty if it was."""
    still_broken: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)
    """The questions about the cluster that had no answer, each with the reason."""

    @property
    def summary(self) -> str:
        """The result in one line."""
        return self.report.partition("\n")[0]

    @property
    def seconds(self) -> int | None:
        """The seconds without the shop that count against the player; None if the night does not count them."""
        return None if self.figures.outage is None else round(self.figures.outage)

    @property
    def is_clean(self) -> bool:
        """Whether the night is won, and every question about the cluster had a good answer."""
        return self.safe and not self.still_broken and not self.unchecked

    def mark(self, text: str) -> None:
        """Put an event on the timeline."""
        self.marks.append(Mark(time.time(), text))

    def take_hint(self) -> bool:
        """Count the next of the solution's hints, and return whether one was left."""
        total = len(self.night.solution.hints)
        if self.hints >= total:
            return False
        self.hints += 1
        self.mark(f"You phone a colleague: hint {self.hints} of {total}.")
        return True
