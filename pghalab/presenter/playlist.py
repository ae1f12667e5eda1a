"""The steps that a presentation shows, with their planned time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from pghalab.course.asides import split_text
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.parsing.step_durations import plan_times
from pghalab.course.progress.lesson_progress import list_needed_lessons, uses_nodes
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.step_lookup import find_lessons
from pghalab.course.steps import is_page
from pghalab.lab.types import LabError
from pghalab.presenter.pages import get_caption


def shown_steps(lesson: Lesson, *, optional: bool) -> tuple[Step, ...]:
    """Return a lesson's steps, with or without the `optional` ones. A lesson that has no others is shown whole."""
    return tuple(step for step in lesson.steps if optional or not step.optional) or lesson.steps


@dataclass(frozen=True)
class Playlist:
    """The lessons of a presentation."""

    course: Course
    lessons: tuple[Lesson, ...]
    has_optional: bool = True
    """Whether optional steps are presented."""
    slot_minutes: int | None = None
    """The length of the presenter's time slot; None if it was not given."""

    @cached_property
    def steps(self) -> tuple[Step, ...]:
        """All steps, in order."""
        return tuple(step for lesson in self.lessons for step in self.list_steps(lesson))

    @property
    def credits(self) -> tuple[str, ...]:
        """The sources of the lessons, each once."""
        definition = self.course.definition
        lines = [definition.credit] if definition.credit else []
        if definition.extends or not lines:
            # The built-in lessons in another course have a source of their own.
            lines += [lesson.credit for lesson in self.lessons if lesson.credit]
        return tuple(dict.fromkeys(lines))

    def list_steps(self, lesson: Lesson) -> Sequence[Step]:
        """Return the presented steps of a lesson."""
        return shown_steps(lesson, optional=self.has_optional)

    def list_pages(self, lesson: Lesson) -> Sequence[Step]:
        """Return the steps of a lesson that are pages.

        If it has only setup steps, all of them count as pages, so that its introduction is shown.
        """
        steps = self.list_steps(lesson)
        return [step for step in steps if is_page(step)] or steps

    def begins_lesson(self, step: Step) -> bool:
        """Return whether a step is the first page of its lesson."""
        return step is self.list_pages(self.course.lesson_of(step.id))[0]

    def ends_lesson(self, step: Step) -> bool:
        """Return whether a step is the last page of its lesson."""
        return step is self.list_pages(self.course.lesson_of(step.id))[-1]

    def list_texts(self, step: Step) -> list[str]:
        """Return the texts of the page before a step's command. The first page of a lesson has its introduction."""
        intro = self.course.lesson_of(step.id).intro if self.begins_lesson(step) else ""
        prose = "" if get_caption(step) else split_text(step).prose
        return [text for text in (intro, prose) if text.strip()]

    def locate(self, step: Step) -> int:
        """Return the index of a step of a presented lesson.

        For a step that is left out, return the index of the next presented step.
        """
        lesson = self.course.lesson_of(step.id)
        presented = self.list_steps(lesson)
        earlier = sum(other in presented for other in lesson.steps[: lesson.steps.index(step)])
        return min(self.steps.index(presented[0]) + earlier, len(self.steps) - 1)

    @cached_property
    def _page_ids(self) -> frozenset[str]:
        return frozenset(step.id for lesson in self.lessons for step in self.list_pages(lesson))

    def is_page(self, step: Step) -> bool:
        """Return whether a step of the playlist is a page."""
        return step.id in self._page_ids

    def find_page(self, at: int) -> Step | None:
        """Return the first page from this index on; None if only setup steps are left."""
        return next(filter(self.is_page, self.steps[at:]), None)

    def has_text_page(self, step: Step) -> bool:
        """Return whether a step begins with a page of text.

        If that page would have only a title, the step begins with its command.
        """
        if not step.kind.acts or step.kind.exercise or step.widget:
            return True
        return bool(self.list_texts(step))

    def describe_position(self, lesson: Lesson) -> str:
        """Return the position of a lesson in the presentation, such as `2 of 3`; empty if it is the only one."""
        if len(self.lessons) == 1:
            return ""
        return f"{self.lessons.index(lesson) + 1} of {len(self.lessons)}"

    @cached_property
    def _planned(self) -> dict[str, float]:
        return {step: seconds for lesson in self.lessons for step, seconds in plan_times(lesson).items()}

    def planned_seconds_from(self, at: int) -> float:
        """Return the planned seconds from the step at this index to the end."""
        return sum(self._planned[step.id] for step in self.steps[at:])

    def planned_seconds_for(self, lesson: Lesson) -> float:
        """Return the planned seconds of a lesson's presented steps."""
        return sum(self._planned[step.id] for step in self.list_steps(lesson))

    def is_consecutive(self, at: int) -> bool:
        """Return whether the step at this index follows the previous step without skipping a lesson of the course."""
        if at == 0:
            return False
        previous, current = (self.course.lesson_of(step.id) for step in self.steps[at - 1 : at + 1])
        return self.course.lessons.index(current) - self.course.lessons.index(previous) in (0, 1)

    def builds_again_after(self, lesson: Lesson) -> bool:
        """Return whether the next lesson on the nodes builds a cluster that `lesson` already needed, as in `0-15`."""
        following = next(filter(uses_nodes, self.lessons[self.lessons.index(lesson) + 1 :]), None)
        return following in list_needed_lessons(self.course, lesson)

    def including(self, step: Step) -> Playlist:
        """Return a playlist that has the lesson of a step. A new lesson follows the last one with a lower number."""
        lesson = self.course.lesson_of(step.id)
        if lesson in self.lessons:
            return self
        at = max((at for at, other in enumerate(self.lessons, 1) if other.number < lesson.number), default=0)
        return replace(self, lessons=(*self.lessons[:at], lesson, *self.lessons[at:]))


def create_playlist(
    course: Course, names: Sequence[str], *, has_optional: bool = True, slot_minutes: int | None = None
) -> Playlist:
    """Return the playlist of the named lessons, by default of all; raises LabError.

    A name can also be a range of lessons, or a route. The default leaves out lesson 0, which would build the cluster
    before the lessons that show how.
    """
    lessons = find_lessons(course, names) if names else course.find_route("")
    if not lessons:
        raise LabError("No lesson could be read.", fix="Run pghalab lint to see the errors.")
    return Playlist(course, lessons, has_optional, slot_minutes)


def playlist_from(course: Course, step: Step) -> Playlist:
    """Return the playlist from the lesson of a step to the end of the course."""
    at = course.teaching_order.index(course.lesson_of(step.id))
    return Playlist(course, course.teaching_order[at:])


def can_skip_run(step: Step, status: StepStatus) -> bool:
    """Return whether a presentation can show a step as done without running it: its checks pass now.

    The audience came to see the output, so a step that prints something always runs.
    """
    return bool(status.results) and all(result.ok for result in status.results) and not step.reads_output
