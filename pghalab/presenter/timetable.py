"""A plan for the day: the lessons with their planned minutes, and breaks between them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from pghalab.course.handout.document import format_lesson_number
from pghalab.course.models import Lesson
from pghalab.presenter.playlist import Playlist

HEADINGS = ("Time", "Min", "", "Lesson")
LUNCH_TIME = 12 * 60 + 30
"""The time around which lunch begins, in minutes after midnight."""
LUNCH_MINUTES = 60
NEAR_LUNCH_MINUTES = 30
"""Minutes before lunch in which there is no other break: lunch begins instead."""
BREAK_MINUTES = 15
WORK_MINUTES = 90
"""Minutes between two breaks."""


@dataclass(frozen=True, slots=True)
class TimetableEntry:
    """A lesson or a break."""

    minutes: int
    title: str
    number: str = ""
    """The lesson's number as the handout prints it; empty for a break."""
    begin: int = 0
    """In minutes after midnight."""

    @property
    def end(self) -> int:
        """The time at which the lesson or break ends, in minutes after midnight."""
        return self.begin + self.minutes

    def format_cells(self) -> tuple[str, ...]:
        """Return the entry's row in the table, with one cell for each of `HEADINGS`."""
        return (format_time(self.begin), str(self.minutes), self.number, self.title)


def plan_day(playlist: Playlist, start: int, plan: Callable[[Lesson], Mapping[str, float]]) -> list[TimetableEntry]:
    """Return the timetable of a playlist. `plan` returns the seconds of each step, for a talk or for a class.

    A lesson without its optional steps gets only the time of the others.
    """
    lessons = []
    for lesson in playlist.lessons:
        planned = plan(lesson)
        minutes = max(1, round(sum(planned[step.id] for step in playlist.list_steps(lesson)) / 60))
        title = f"{lesson.title} (optional)" if lesson.optional else lesson.title
        lessons.append(TimetableEntry(minutes, title, format_lesson_number(playlist.course, lesson)))
    return list(build_timetable(lessons, start))


def describe_end(entries: Sequence[TimetableEntry]) -> str:
    """Return the line below a timetable."""
    return f"End: {format_time(entries[-1].end)}, if each lesson takes the minutes that it plans"


def build_timetable(lessons: Iterable[TimetableEntry], start: int) -> Iterator[TimetableEntry]:
    """Yield lessons and breaks, from `start` in minutes after midnight.

    A break never splits a lesson: it begins at the boundary between lessons that is nearest to its due time.
    """
    now = start
    working_since = start
    has_eaten = start >= LUNCH_TIME
    for lesson in lessons:
        is_break_due = _is_due_before_lesson(now, lesson.minutes, working_since + WORK_MINUTES)
        is_lunch_due = _is_due_before_lesson(now, lesson.minutes, LUNCH_TIME) or (
            is_break_due and now >= LUNCH_TIME - NEAR_LUNCH_MINUTES
        )
        if now > start and not has_eaten and is_lunch_due:
            yield TimetableEntry(LUNCH_MINUTES, "Lunch", begin=now)
            now += LUNCH_MINUTES
            working_since = now
            has_eaten = True
        elif now > working_since and is_break_due:
            yield TimetableEntry(BREAK_MINUTES, "Break", begin=now)
            now += BREAK_MINUTES
            working_since = now
        yield replace(lesson, begin=now)
        now += lesson.minutes


def _is_due_before_lesson(now: int, minutes: int, due: int) -> bool:
    """Return whether the time `due` is nearer to the start of a lesson, `now`, than to its end, `minutes` later."""
    return now >= due or due - now < now + minutes - due


def format_time(minutes: int) -> str:
    """Return minutes after midnight as a time: `9:05`."""
    return f"{minutes // 60 % 24}:{minutes % 60:02}"
