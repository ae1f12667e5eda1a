"""Save the best result of each night, in the state directory of the nights' lab."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, get_type_hints

from pghalab.course.definition import SEPARATOR, get_course_id, to_local_id
from pghalab.course.models import Lesson
from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.lab.host.files import UnusableFile, read_json, write_atomic
from pghalab.lab.host.paths import lab_folder
from pghalab.suggested_commands import NIGHT_LAB

if TYPE_CHECKING:
    from pghalab.oncall.attempt import NightAttempt


@dataclass(frozen=True, slots=True)
class NightResult:
    """The score of an attempt. `str` returns it as one line."""

    summary: str
    """The first line that the night's last step has printed. It is shown, but not used for ranking."""
    seconds: int | None = None
    """The outage of the shop; None if the night does not measure it."""
    broken: int = 0
    unchecked: int = 0
    hints: int = 0
    after_solution: bool = False

    @classmethod
    def of(cls, attempt: NightAttempt) -> NightResult:
        """Return the score of a finished attempt."""
        return cls(
            summary=attempt.summary,
            seconds=attempt.seconds,
            broken=len(attempt.still_broken),
            unchecked=len(attempt.unchecked),
            hints=attempt.hints,
            after_solution=attempt.after_solution,
        )

    def __str__(self) -> str:
        additions = []
        if self.broken:
            additions.append(f"{self.broken} still broken")
        if self.unchecked:
            additions.append(f"{self.unchecked} not checked")
        if self.hints:
            additions.append("1 hint" if self.hints == 1 else f"{self.hints} hints")
        if self.after_solution:
            additions.append("after the solution")
        return ", ".join([self.summary.rstrip("."), *additions]) if additions else self.summary


SavedResult = NightResult | str
"""A result, or the plain sentence that earlier releases saved without checking for remaining faults."""


def read_results() -> dict[str, SavedResult]:
    """Return the best results. The key is the name of a built-in night, or `course/name` for another course's."""
    try:
        entries = read_json(_file())
    except (OSError, UnusableFile):
        return {}
    if not isinstance(entries, dict):
        return {}
    return {key: result for key, entry in entries.items() if (result := _parse(entry)) is not None}


def describe_best(results: Mapping[str, SavedResult], night: Lesson) -> str:
    """Return the best result of a night in one line; empty if it was never won."""
    return str(results.get(_to_key(night), ""))


def save_results(results: Mapping[str, SavedResult]) -> None:
    """Replace all results."""
    _file().parent.mkdir(parents=True, exist_ok=True)
    write_atomic(_file(), json.dumps(results, default=asdict) + "\n")


def save_if_best(attempt: NightAttempt) -> bool:
    """Save the result of a night that was won, unless a saved one is as good. Return whether it was saved."""
    results = read_results()
    key = _to_key(attempt.night.lesson)
    result = NightResult.of(attempt)
    is_best = attempt.safe and (key not in results or _rank(result) < _rank(results[key]))
    if is_best:
        save_results(results | {key: result})
    return is_best


def _rank(result: SavedResult) -> tuple[int, bool, float, float]:
    """Return a sort key that is lower for a better result.

    It compares the problems that were left broken or unchecked, then the use of the solution and hints, then the
    outage.
    """
    if isinstance(result, str):
        # Below every clean win, and above all others.
        return 0, True, math.inf, math.inf
    seconds = math.inf if result.seconds is None else result.seconds
    return result.broken + result.unchecked, result.after_solution, result.hints, seconds


def _parse(entry: object) -> SavedResult | None:
    """Return the result in an entry of the file, or None if it is damaged."""
    if not isinstance(entry, dict):
        return entry if isinstance(entry, str) else None
    types = get_type_hints(NightResult)
    if all(name in entry and isinstance(entry[name], kind) for name, kind in types.items()):
        return NightResult(**{name: entry[name] for name in types})
    return None


def _to_key(night: Lesson) -> str:
    name = to_local_id(night.id)
    return name if night.path.parent.resolve() == NIGHTS_FOLDER else f"{get_course_id(night.id)}{SEPARATOR}{name}"


def _file() -> Path:
    return lab_folder(NIGHT_LAB) / "nights.json"
