"""A detour: the presenter shows another lesson, and can then return to the same position in the talk.

Merely showing the other lesson changes nothing in the lab.
"""

from __future__ import annotations

from dataclasses import dataclass

from pghalab.course.models import Lesson, Step
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.status import Phase


@dataclass(frozen=True, slots=True)
class Detour:
    """The position that the presenter has left. A detour ends when they return there, or run a step elsewhere."""

    playlist: Playlist
    """The talk without the lessons that the detour adds."""
    index: int
    phase: Phase
    is_prepared: bool
    """False if preparing the lab for the step to return to has failed."""
    history_length: int

    @property
    def step(self) -> Step:
        """The step to return to."""
        return self.playlist.steps[self.index]

    @property
    def lesson(self) -> Lesson:
        """The lesson to return to."""
        return self.playlist.course.lesson_of(self.step.id)

    def ends_after(self, playlist: Playlist, step: Step) -> bool:
        """Return whether the presentation returns from the detour after this step, the last one of its lesson.

        Return False if that lesson comes later in the planned talk anyway. The talk then continues from there.
        """
        lesson = playlist.course.lesson_of(step.id)
        lessons = self.playlist.lessons
        later = lessons if self.phase == "title" else lessons[lessons.index(self.lesson) + 1 :]
        return step is playlist.list_steps(lesson)[-1] and lesson not in later
