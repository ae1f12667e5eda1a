"""The base class of the objects that handle the keys of a lesson."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pghalab.course.models import Step
from pghalab.session.session import Session

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen


class LessonController:
    """Handles some keys of the lesson screen, each in a method `action_<name>`."""

    def __init__(self, screen: LessonScreen) -> None:
        self._screen = screen
        # Textual looks for an action only on the node that has its binding.
        for name in dir(type(self)):
            if name.startswith("action_"):
                setattr(screen, name, getattr(self, name))

    @property
    def _session(self) -> Session:
        return self._screen.console.session

    @property
    def _step(self) -> Step:
        return self._screen.step
