"""The apps for which the user can leave the console."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class OpenCourse:
    """Open the console of the same lab with another course."""

    name: str


@dataclass(frozen=True, slots=True)
class OpenNight:
    """Play a night, and return to the console."""

    name: str


@dataclass(frozen=True, slots=True)
class OpenPlayground:
    """Open "What if?", and return to the console."""


@dataclass(frozen=True, slots=True)
class OpenRecording:
    """Open the recorded course instead of the lab."""

    step_id: str = ""
    """The step at which it opens; empty for the home screen."""


NextApp = OpenCourse | OpenNight | OpenPlayground | OpenRecording
