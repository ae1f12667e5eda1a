"""The base class of the objects that handle the keys of a lesson."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Step
from pghalab.session.session import Session

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen


class LessonController:
    """Carries out a group of the lesson screen's actions."""

    def __init__(self, screen: LessonScreen) -> None:
        self._screen = screen

    @property
    def _session(self) -> Session:
        return self._screen.console.session

    @property
    def _step(self) -> Step:
        return self._screen.step
