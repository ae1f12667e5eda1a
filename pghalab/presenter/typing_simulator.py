"""Simulate how a person types a command."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

CHARACTERS_PER_SECOND = 10.0
"""Characters per second at speed 1."""
MAX_COMMAND_SECONDS = 2.0
"""Maximum seconds at speed 1; longer commands are typed faster. Only the first command of a step is typed."""
MAX_SPEED_FACTOR = 8.0
MIN_SPEED_FACTOR = 0.25
SPEED_STEP_FACTOR = 1.25
"""Factor by which one key press changes the speed."""
_SPREAD = 0.7
"""Standard deviation of the logarithm of a delay, at jitter 1."""


@dataclass(frozen=True, slots=True)
class TypingSpeed:
    """The speed of typing and pauses."""

    speed: float = 1.0
    """1 is normal, 2 is twice as fast."""
    jitter: float = 0.5
    """From 0, perfectly regular, to 1, very irregular."""
    instant: bool = False
    """Commands appear at once, and there are no pauses."""

    def faster(self, by: int) -> TypingSpeed:
        """Return a speed that is `by` levels faster, or slower if `by` is negative.

        Each level multiplies the speed by `SPEED_STEP_FACTOR`, and is one press of the presenter's speed key.
        """
        speed = min(MAX_SPEED_FACTOR, max(MIN_SPEED_FACTOR, self.speed * SPEED_STEP_FACTOR**by))
        return TypingSpeed(speed, self.jitter, self.instant)


def simulate_delays(text: str, jitter: float, random: Random) -> list[float]:
    """Return the delay in seconds before each character, at the normal typing speed."""
    delays = [_spread(jitter, random) / CHARACTERS_PER_SECOND for _ in text]
    total = sum(delays)
    return [delay * MAX_COMMAND_SECONDS / total for delay in delays] if total > MAX_COMMAND_SECONDS else delays


def _spread(jitter: float, random: Random) -> float:
    """Return a random factor with a mean of 1: a few keys take much longer than the others."""
    spread = _SPREAD * jitter
    return math.exp(random.gauss(-spread * spread / 2, spread)) if spread else 1.0


class TypingSimulator:
    """Types a text character by character."""

    def __init__(self, text: str, delays: Sequence[float]) -> None:
        """`delays` are the seconds before each character."""
        self._text = text
        self._delays = delays
        self._position = 0
        self._elapsed = 0.0
        """Seconds since the last character."""

    @property
    def left(self) -> int:
        """The number of characters that remain."""
        return len(self._text) - self._position

    @property
    def seconds_left(self) -> float:
        """Seconds until the next character; 0 if there is none."""
        return max(0.0, self._delays[self._position] - self._elapsed) if self.left else 0.0

    def advance(self, seconds: float) -> str:
        """Advance the time and return the characters typed meanwhile."""
        start = self._position
        self._elapsed += seconds
        while self.left and self._elapsed >= self._delays[self._position]:
            self._elapsed -= self._delays[self._position]
            self._position += 1
        return self._text[start : self._position]

    def type_next(self, count: int | None = None) -> str:
        """Return the next characters at once, by default all that remain."""
        start = self._position
        self._position = len(self._text) if count is None else min(len(self._text), self._position + count)
        self._elapsed = 0.0
        return self._text[start : self._position]
