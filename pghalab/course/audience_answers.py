"""The answers of an audience or a class: votes, and estimates beside the measured value."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pghalab.course.estimates import format_value

MAX_VALUES = 12
"""The most distinct estimates that are listed on each side of the measured value. The closest ones are chosen."""


@dataclass(frozen=True, slots=True)
class ValueCount:
    """A value, and how many viewers estimated it."""

    text: str
    """The value with its unit, such as `30 s`. `less` and `more` stand for all estimates that are not listed."""
    count: int
    """The number of viewers; 0 marks the entry of the measured value."""


@dataclass(frozen=True, slots=True)
class AudienceAnswers:
    """All viewers' votes or estimates for the question that one step of a lesson asks."""

    step: str
    votes: tuple[int, ...] = ()
    """The number of votes for each choice; empty if the question asks for an estimate."""
    estimates: tuple[float, ...] = ()
    """The viewers' estimates in ascending order."""
    measured: float | None = None
    """The measured value; the median if several labs measured it."""


def compare_estimates(estimates: Sequence[float], measured: float, unit: str) -> tuple[ValueCount, ...]:
    """Return the estimates in ascending order, with the measured value between them; empty if there are none."""
    if not estimates:
        return ()
    lower = count_estimates((value for value in estimates if value < measured), unit)
    higher = count_estimates((value for value in estimates if value >= measured), unit)
    return (
        *_sum("less", lower[:-MAX_VALUES]),
        *lower[-MAX_VALUES:],
        ValueCount(format_value(measured, unit), 0),
        *higher[:MAX_VALUES],
        *_sum("more", higher[MAX_VALUES:]),
    )


def count_estimates(estimates: Iterable[float], unit: str) -> tuple[ValueCount, ...]:
    """Return how often each value was estimated, in ascending order."""
    counts = Counter(format_value(value, unit) for value in sorted(estimates))
    return tuple(ValueCount(text, count) for text, count in counts.items())


def _sum(text: str, values: Sequence[ValueCount]) -> list[ValueCount]:
    return [ValueCount(text, sum(value.count for value in values))] if values else []
