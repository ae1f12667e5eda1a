"""Save the position at which each presentation ended, so that the next one of the same lessons resumes there.

The positions are in a JSON file in the lab's state folder.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pghalab import __version__
from pghalab.codec import from_json, to_json
from pghalab.course.models import Lesson
from pghalab.lab.host.files import UnusableFile, read_json, write_atomic

NAME = "presentations.json"
VERSION = 1
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class SavedPosition:
    """The position at which a presentation ended."""

    step: str
    """The id of the step to continue with."""
    elapsed: float
    """Seconds for which the presentation has run so far."""
    entered: float = 0.0
    """When the step's command was entered, as `time.time`; 0 if it was not."""


class SavedPositions:
    """The saved position of each presentation, keyed by its list of lessons; changes are written at once."""

    def __init__(self, folder: Path) -> None:
        """`folder` is the lab's state folder."""
        self._path = folder / NAME
        self._places = _read(self._path)

    def get(self, lessons: Sequence[Lesson]) -> SavedPosition | None:
        """Return where a presentation of exactly these lessons continues; None for the beginning."""
        return self._places.get(_key(lessons))

    def set(self, lessons: Sequence[Lesson], place: SavedPosition | None) -> None:
        """Save where the presentation of these lessons continues; None for the beginning."""
        self._places.pop(_key(lessons), None)
        if place is not None:
            self._places[_key(lessons)] = place
        data = {"version": VERSION, "pghalab": __version__, "places": to_json(self._places)}
        try:
            write_atomic(self._path, json.dumps(data) + "\n")
        except OSError as error:
            # The presentation itself does not need the file.
            _log.warning("%s cannot be written: %s", self._path, error.strerror)


def _key(lessons: Sequence[Lesson]) -> str:
    return " ".join(lesson.id for lesson in lessons)


def _read(path: Path) -> dict[str, SavedPosition]:
    """Read the file; without a usable one, presentations start at their beginning."""
    try:
        data = read_json(path)
        if isinstance(data, dict) and data.get("version") == VERSION:
            return dict(from_json(Mapping[str, SavedPosition], data.get("places")))
    except FileNotFoundError:
        pass
    except (OSError, UnusableFile, ValueError) as error:
        _log.warning("%s cannot be used: %s", path, error)
    return {}
