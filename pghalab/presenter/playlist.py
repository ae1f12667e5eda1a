"""The steps that a presentation shows, with their planned time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from pghalab.course.models import Course, Lesson, Step
from pghalab.course.places import find_lesson
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.reading.timing import plan_times
from pghalab.course.steps import EVERY_NODE, is_page
from pghalab.lab.types import LabError


@dataclass(frozen=True)
class Playlist:
    """The lessons of a presentation."""

    course: Course
    lessons: tuple[Lesson, ...]

    @cached_property
    def steps(self) -> tuple[Step, ...]:
        """All steps, in order."""
        return tuple(step for lesson in self.lessons for step in lesson.steps)

    @cached_property
    def _page_ids(self) -> frozenset[str]:
        return frozenset(step.id for lesson in self.lessons for step in list_pages(lesson))

    def is_page(self, step: Step) -> bool:
        """Return whether a step of the playlist has a page of its own."""
        return step.id in self._page_ids

    def find_page(self, at: int) -> Step | None:
        """Return the first page from this index on; None if only stage work is left."""
        return next(filter(self.is_page, self.steps[at:]), None)

    def has_text_page(self, step: Step) -> bool:
        """Return whether a step begins with a page to read. One that would have only a title begins with its work."""
        if not step.kind.acts or step.kind.exercise or step.widget:
            return True
        return bool(list_texts(self.course.lesson_of(step.id), step))

    def describe_position(self, lesson: Lesson) -> str:
        """Return the place of a lesson in the presentation, such as `2 of 3`; empty if it is the only one."""
        if len(self.lessons) == 1:
            return ""
        return f"{self.lessons.index(lesson) + 1} of {len(self.lessons)}"

    @cached_property
    def _planned(self) -> dict[str, float]:
        return {step: seconds for lesson in self.lessons for step, seconds in plan_times(lesson).items()}

    def planned_from(self, at: int) -> float:
        """Return the planned seconds from the step at this index to the end."""
        return sum(self._planned[step.id] for step in self.steps[at:])

    def is_consecutive(self, at: int) -> bool:
        """Return whether a step directly follows the previous one in the course too."""
        steps = self.course.steps
        return at > 0 and steps.index(self.steps[at]) == steps.index(self.steps[at - 1]) + 1

    def with_lesson(self, lesson: Lesson) -> Playlist:
        """Return a playlist with one more lesson."""
        lessons = (*self.lessons, lesson)
        return Playlist(self.course, tuple(lesson for lesson in self.course.lessons if lesson in lessons))


def create_playlist(course: Course, names: Sequence[str]) -> Playlist:
    """Return the playlist of these lessons, by default all; raises LabError for an unknown name."""
    requested = [find_lesson(course, name) for name in names]
    lessons = tuple(lesson for lesson in course.lessons if lesson in requested or not names)
    if not lessons:
        raise LabError("No lesson could be read.", todo="Run pghalab lint to see the errors.", kind="bad-value")
    return Playlist(course, lessons)


def playlist_from(course: Course, step: Step) -> Playlist:
    """Return the playlist from the lesson of a step to the end of the course."""
    at = course.lessons.index(course.lesson_of(step.id))
    return Playlist(course, course.lessons[at:])


def list_pages(lesson: Lesson) -> Sequence[Step]:
    """Return the steps of a lesson that are pages. A lesson of mere stage work shows all, for its introduction."""
    return [step for step in lesson.steps if is_page(step)] or lesson.steps


def list_texts(lesson: Lesson, step: Step) -> list[str]:
    """Return the texts before a step's command. The first page of a lesson begins with its introduction."""
    texts = (lesson.intro if step is list_pages(lesson)[0] else "", step.prose)
    return [text for text in texts if text.strip()]


def has_result(step: Step, status: StepStatus) -> bool:
    """Return whether a presentation can show a step as done without running it: its checks pass now.

    The audience came to see the output, so a step that prints something always runs.
    """
    return bool(status.results) and all(result.ok for result in status.results) and not step.reads_output


def only_reports(step: Step) -> bool:
    """Return whether a step is stage work that reports a result, and changes nothing that the audience must expect.

    Stage work sets up a failure, also if it is not marked as a disruption, if its effect lasts or if it keeps a value
    without explaining anything.
    """
    sets_stage = step.disrupts or bool(step.needed_until) or bool(step.keeps and not step.after)
    return step.kind.stage_work and step.reads_output and not sets_stage


def is_typed(step: Step) -> bool:
    """Return whether a step's command is typed in a shell.

    The console itself runs commands for every node and actions on the lab.
    """
    card = step.kind.card
    return card is not None and card.copyable and step.kind.target.node != EVERY_NODE
