"""Open a recording in place of a lab, for `pghalab replay` and for the console."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pghalab.course.parsing.discovery import use_recorded_course
from pghalab.course.recording import SHIPPED, read_recording
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import recorded_backend
from pghalab.session.backend import Connect


@contextmanager
def use_recording(path: Path | None) -> Iterator[tuple[PlaybackPosition, Connect]]:
    """Select a recording's course, and yield its playback position and the function that opens it; raises LabError.

    Without a path, the bundled recording of the whole course is used.
    """
    position = PlaybackPosition(read_recording(path or SHIPPED))
    with use_recorded_course(position.recorded.course_id):
        yield position, recorded_backend(position)
