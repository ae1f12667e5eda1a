"""Save the best result of each night, in the state directory of the nights' lab."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pghalab.codec import from_json, to_json
from pghalab.course.definition import SEPARATOR, get_course_id, to_local_id
from pghalab.course.models import Lesson
from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.lab.host.files import NewerFile, format_versioned, read_versioned, unusable_file, write_atomic
from pghalab.lab.host.paths import lab_folder
from pghalab.suggested_commands import NIGHT_LAB

if TYPE_CHECKING:
    from pghalab.oncall.attempt import NightAttempt

VERSION = 2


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
    is_scored: bool = True
    """False if only the summary is known."""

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


def read_results() -> dict[str, NightResult]:
    """Return the best results; raises LabError for the file of a newer pghalab.

    The key is the name of a built-in night, or `course/name` for another course's. Damaged entries are left out.
    """
    try:
        entries = dict(_migrate(read_versioned(_file(), VERSION))["results"])
    except NewerFile as error:
        raise unusable_file(_file(), error) from error
    except (OSError, ValueError, TypeError, KeyError):
        return {}
    results = {}
    for key, entry in entries.items():
        with suppress(ValueError):
            results[key] = from_json(NightResult, entry)
    return results


def _migrate(data: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a file in the current version. Version 1 has only results, some as a plain sentence."""
    if data.pop("version") > 1:
        return data
    sentences = {key: {"summary": entry, "is_scored": False} for key, entry in data.items() if isinstance(entry, str)}
    return {"results": data | sentences}


def describe_best(results: Mapping[str, NightResult], night: Lesson) -> str:
    """Return the best result of a night in one line; empty if it was never won."""
    return str(results.get(_to_key(night), ""))


def save_results(results: Mapping[str, NightResult]) -> None:
    """Replace all results."""
    write_atomic(_file(), format_versioned(VERSION, {"results": to_json(results)}))


def save_if_best(attempt: NightAttempt) -> bool:
    """Save the result of a night that was won, unless a saved one is as good. Return whether it was saved."""
    results = read_results()
    key = _to_key(attempt.night.lesson)
    result = NightResult.of(attempt)
    is_best = attempt.safe and (key not in results or _rank(result) < _rank(results[key]))
    if is_best:
        save_results(results | {key: result})
    return is_best


def _rank(result: NightResult) -> tuple[int, bool, float, float]:
    """Return a sort key that is lower for a better result.

    It compares the problems that were left broken or unchecked, then the use of the solution and hints, then the
    outage.
    """
    if not result.is_scored:
        # Below every clean win, and above all others.
        return 0, True, math.inf, math.inf
    seconds = math.inf if result.seconds is None else result.seconds
    return result.broken + result.unchecked, result.after_solution, result.hints, seconds


def _to_key(night: Lesson) -> str:
    name = to_local_id(night.id)
    return name if night.path.parent.resolve() == NIGHTS_FOLDER else f"{get_course_id(night.id)}{SEPARATOR}{name}"


def _file() -> Path:
    return lab_folder(NIGHT_LAB) / "nights.json"
