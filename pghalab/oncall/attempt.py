"""The state and the result of one attempt at a night.

The player gets an alert, and repairs the cluster until they "go to bed" or time runs out. Then the ending tests the
repair, and the last step counts the damage.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from typing import Literal

from pghalab.cluster.models import WriterStatus
from pghalab.course.figures import Figures
from pghalab.course.run import Run
from pghalab.oncall.night import Night

Phase = Literal["preparing", "awake", "ending", "counting", "over"]
"""`preparing` is the time before the alert, and `awake` is the player's time to work.

After `ending`, the phase is `awake` a second time if the shop does not recover.
"""


@dataclass(frozen=True, slots=True)
class Mark:
    """An event of the night, such as a hint or the start of an outage, for the timeline that is shown afterwards."""

    at: float
    text: str


@dataclass(slots=True)
class NightAttempt:
    """An attempt at a night. `play` changes it, and a screen can show it meanwhile. Times are `time.time`."""

    night: Night
    after_solution: bool = False
    """The player has seen the solution."""
    phase: Phase = "preparing"
    began: float = 0.0
    """When the alert came."""
    deadline: float = 0.0
    """When the player's time is over."""
    time_ran_out: bool = False
    """The player was still working when the last deadline passed."""
    rang_again: bool = False
    """The shop took no orders after the ending, so the player was alerted a second time."""
    hints: int = 0
    """How many hints the player has asked for."""
    shop: WriterStatus | None = None
    """The latest status of the shop; None if the night has none, or if it cannot be read."""
    ending: str = ""
    """The output of the ending so far."""
    commands: list[Run] = field(default_factory=list)
    """What the player typed."""
    marks: list[Mark] = field(default_factory=list)
    """The events during the night. They can reveal the cause, so only the debrief shows them."""
    safe: bool = False
    report: str = ""
    """The output of the last step."""
    figures: Figures = field(default_factory=Figures)
    """The lost orders and the outage that the last step has measured, if it runs `shop count`."""
    error: str = ""
    """Why the night could not be judged; empty if it was."""
    still_broken: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)
    """The checks of the cluster that got no answer, each with the reason."""

    @property
    def summary(self) -> str:
        """The result in one line."""
        return self.report.partition("\n")[0]

    @property
    def seconds(self) -> int | None:
        """The shop's outage in seconds, as the last step has measured it; None if the night does not measure it."""
        return None if self.figures.outage is None else round(self.figures.outage)

    @property
    def is_clean(self) -> bool:
        """Whether the night is won, nothing is still broken, and every check of the cluster got an answer.

        A night is won if the checks of its last step pass.
        """
        return self.safe and not self.still_broken and not self.unchecked

    def mark(self, text: str) -> None:
        """Put an event on the timeline."""
        self.marks.append(Mark(time.time(), text))

    def take_hint(self) -> bool:
        """Use up the next hint and add that to the timeline; return False if no hint is left."""
        total = len(self.night.solution.hints)
        if self.hints >= total:
            return False
        self.hints += 1
        self.mark(f"You phone a colleague: hint {self.hints} of {total}.")
        return True
