"""Save the position at which each presentation ended, so that the next one of the same lessons resumes there.

The positions are in a JSON file in the lab's state folder.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from pghalab.codec import from_json, to_json
from pghalab.course.models import Course, Lesson, Step
from pghalab.lab.host.files import format_versioned, read_versioned, write_atomic
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.polls import Polls
from pghalab.presenter.position import Position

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
    votes_by_step: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    estimates_by_step: Mapping[str, tuple[float, ...]] = field(default_factory=dict)


def to_saved_position(position: Position, first: Step, elapsed: float, polls: Polls) -> SavedPosition | None:
    """Return where the next presentation continues: at the current step, or after it once its result was shown.

    Return None if that is the `first` step of the talk, or if no page is left.
    """
    playlist = position.playlist
    index = position.first_unseen_index
    entered = time.time() if position.phase == "running" else 0.0
    if playlist.find_page(index) is None or (playlist.steps[index] is first and not entered):
        return None
    return SavedPosition(
        playlist.steps[index].id, elapsed, entered, dict(polls.votes_by_step), dict(polls.estimates_by_step)
    )


class SavedPositions:
    """The saved position of each presentation, keyed by its set of lessons; changes are written at once."""

    def __init__(self, folder: Path, course: Course) -> None:
        """`folder` is the lab's state folder."""
        self._path = folder / NAME
        self._positions = _read(self._path, course)

    def get(self, lessons: Sequence[Lesson]) -> SavedPosition | None:
        """Return where a presentation of exactly these lessons continues; None for the beginning."""
        return self._positions.get(_key(lessons))

    def find_resumable(self, playlist: Playlist, last_step: str) -> SavedPosition | None:
        """Return where a playlist continues, if that step still exists. `last_step` is the step opened last."""
        saved = self.get(playlist.lessons)
        if saved is None or (step := playlist.course.find_step(saved.step)) is None:
            return None
        if playlist.course.lesson_of(step.id) not in playlist.lessons:
            return None
        is_presented = playlist.has_optional or not step.optional
        # After other work on the lab, the checks could pass for another reason.
        return saved if step.id == last_step and is_presented else replace(saved, entered=0.0)

    def set(self, lessons: Sequence[Lesson], saved: SavedPosition | None) -> None:
        """Save where the presentation of these lessons continues; None for the beginning."""
        self._positions.pop(_key(lessons), None)
        if saved is not None:
            self._positions[_key(lessons)] = saved
        try:
            write_atomic(self._path, format_versioned(VERSION, {"places": to_json(self._positions)}))
        except OSError as error:
            # The presentation itself does not need the file.
            _log.warning("%s cannot be written: %s", self._path, error.strerror)


def _key(lessons: Sequence[Lesson]) -> str:
    # The ids are sorted, because a release may change the order of the lessons.
    return " ".join(sorted(lesson.id for lesson in lessons))


def _migrate_key(key: str, course: Course) -> str:
    """Return the current key of a talk. Release 0.9.0 listed its lessons in the order of the talk."""
    ids = key.split()
    if ids == sorted(ids):
        return key
    if set(ids) == {lesson.id for lesson in course.lessons}:
        # A talk of the whole course had lesson 0 among its later lessons.
        return _key(course.find_route(""))
    return " ".join(sorted(ids))


def _read(path: Path, course: Course) -> dict[str, SavedPosition]:
    """Read the file, with the current step ids. Without a usable one, presentations start at their beginning."""
    try:
        positions = from_json(Mapping[str, SavedPosition], read_versioned(path, VERSION).get("places"))
    except FileNotFoundError:
        return {}
    except (OSError, ValueError) as error:
        _log.warning("%s cannot be used: %s", path, error)
        return {}
    return {
        _migrate_key(key, course): replace(saved, step=course.to_current_id(saved.step))
        for key, saved in positions.items()
    }
