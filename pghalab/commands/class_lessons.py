"""`pghalab class prepare` and `pghalab class plan`: the lessons of a class, before it begins or while it runs.

In a class, each participant has a lab. `prepare` builds the cluster for a lesson in advance, and `plan` prints a
timetable. A route is a named selection of lessons.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import dropwhile

from pghalab.classroom.labs.engine_labs import choose_group
from pghalab.classroom.labs.lesson_snapshots import prepare_lesson
from pghalab.classroom.models import Classroom
from pghalab.classroom.store import load_classroom
from pghalab.classroom.timetable import build_timetable, format_time
from pghalab.commands.course_loading import open_course
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.discovery import use_course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.types import LabError, ReportLine
from pghalab.out import ProgressBar, can_draw, say, say_table


async def prepare_lessons(names: Sequence[str]) -> int:
    """Save a snapshot of each lesson's starting state, which the labs can restore in seconds; raises LabError."""
    classroom = load_classroom()
    with use_course(_get_course_name(classroom)):
        course = open_course()
        lessons = [find_lesson(course, name) for name in names]
        group = classroom.group if classroom is not None else await choose_group()
        with ProgressBar(len(lessons)) as bar:

            def report(line: ReportLine) -> None:
                text = str(line).strip()
                bar.set_text(text)
                if not can_draw():
                    say(text)

            for lesson in lessons:
                await prepare_lesson(lesson.id, report, group)
                bar.print_line(f"Lesson {lesson.number} is prepared.")
                bar.advance()
    if classroom is None:
        say("`pghalab class start` uses the prepared lessons. To delete them: pghalab class stop")
    return 0


def print_plan(start: str, first: str, route: str) -> int:
    """Print the lessons of a day with their times and breaks; raises LabError."""
    begin = re.fullmatch(r"(\d{1,2})(?:[:.](\d\d))?", start)
    if begin is None or int(begin[1]) > 23 or int(begin[2] or 0) > 59:
        raise LabError(
            f"`{start}` is not a time.", fix="For example: pghalab class plan --start 9:00", kind="bad-value"
        )
    classroom = load_classroom()
    with use_course(_get_course_name(classroom)):
        course = open_course()
    lessons = _list_lessons(course, route)
    if first:
        lesson = find_lesson(course, first)
        if lesson not in lessons:
            numbers = ", ".join(str(other.number) for other in lessons)
            raise LabError(
                f"Lesson {lesson.number} is not on the route `{route}`.",
                fix=f"Its lessons: {numbers}",
                kind="bad-value",
            )
        lessons = lessons[lessons.index(lesson) :]
    elif classroom is not None:
        order = [lesson.id for lesson in course.teaching_order]
        finished = order[: order.index(classroom.lesson)] if classroom.lesson in order else []
        lessons = tuple(dropwhile(lambda lesson: lesson.id in finished, lessons))
    if not lessons:
        say("The class is past all these lessons. To plan from an earlier one, add `--lesson`.")
        return 0
    entries = tuple(build_timetable(lessons, 60 * int(begin[1]) + int(begin[2] or 0)))
    rows = []
    for entry in entries:
        number = str(entry.lesson.number) if entry.lesson else ""
        title = f"{entry.title} (optional)" if entry.lesson and entry.lesson.optional else entry.title
        rows.append((format_time(entry.begin), str(entry.minutes), number, title))
    say_table([("TIME", "MIN", "", "LESSON"), *rows])
    say(f"End: {format_time(entries[-1].end)}, if each lesson takes the minutes that it plans")
    return 0


def _get_course_name(classroom: Classroom | None) -> str | None:
    if classroom is None or not classroom.course:
        return None
    return classroom.course


def _list_lessons(course: Course, route: str) -> tuple[Lesson, ...]:
    """Return the lessons of a route, by default all; raises LabError for an unknown one."""
    routes = course.definition.routes
    if route and route not in routes:
        fix = f"Routes: {', '.join(routes)}" if routes else "The course has none. Omit `--route`."
        raise LabError(f"There is no route `{route}`.", fix=fix, kind="bad-value")
    return course.find_route(route) if route else course.teaching_order
