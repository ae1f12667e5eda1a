"""The requests with which the console exits so that another app, or another course, is opened."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class OpenCourse:
    """Open the console of the same lab with another course."""

    name: str


@dataclass(frozen=True, slots=True)
class OpenNight:
    """Run a night, and then return to the console."""

    name: str


@dataclass(frozen=True, slots=True)
class OpenPlayground:
    """Open "What if?", the sandbox for injecting failures, and then return to the console."""


@dataclass(frozen=True, slots=True)
class OpenRecording:
    """Open the console on a recording, which replays saved outputs and cluster states and needs no containers."""

    step_id: str = ""
    """The step at which it opens; empty for the home screen."""


NextApp = OpenCourse | OpenNight | OpenPlayground | OpenRecording
