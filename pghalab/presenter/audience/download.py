"""The handout that viewers download from the audience's page.

The console only names the lessons. `pghalab serve` builds the file, so that this cannot delay the projector.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from pghalab.course.parsing.loader import load_course
from pghalab.course.step_lookup import find_lesson
from pghalab.presenter.handout import to_participants_copy
from pghalab.presenter.playlist import Playlist

FILE_NAME = "handout.html"


@dataclass(frozen=True, slots=True)
class HandoutOffer:
    """The lessons that the audience has seen to their end, so that their answers are no secret any more."""

    course_folder: str = ""
    lessons: tuple[str, ...] = ()
    """Their ids, in the order in which they were shown."""
    has_optional: bool = True


class HandoutDownload:
    """Builds the participants' copy at the first request, and once for all viewers."""

    def __init__(self, redact: Callable[[str], str] = str) -> None:
        self._redact = redact
        self._lock = asyncio.Lock()
        self._built: tuple[HandoutOffer, bytes] | None = None

    async def get(self, offer: HandoutOffer) -> bytes:
        """Return the HTML file; raises LabError if the course or one of the lessons cannot be read."""
        async with self._lock:
            if self._built is None or self._built[0] != offer:
                self._built = offer, await asyncio.to_thread(self._build, offer)
            return self._built[1]

    def _build(self, offer: HandoutOffer) -> bytes:
        course = load_course(Path(offer.course_folder))
        lessons = tuple(find_lesson(course, name) for name in offer.lessons)
        return to_participants_copy(Playlist(course, lessons, offer.has_optional), self._redact).encode()
