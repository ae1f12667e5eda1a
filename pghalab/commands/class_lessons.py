"""`pghalab class prepare` and `pghalab class plan`: the lessons of a class, before it begins or while it runs.

`prepare` builds the cluster for a lesson in advance, and `plan` prints a timetable.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import dropwhile

from pghalab.classroom.labs.engine_labs import choose_group
from pghalab.classroom.labs.lesson_snapshots import prepare_lesson
from pghalab.classroom.models import Classroom
from pghalab.classroom.store import load_classroom
from pghalab.commands.course_loading import open_course
from pghalab.commands.lesson_selection import parse_start_time, select_lessons
from pghalab.course.models import Course, Lesson
from pghalab.course.parsing.discovery import use_course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.types import LabError, ReportLine
from pghalab.out import ProgressBar, can_draw, say, say_table
from pghalab.presenter.class_durations import plan_class_times
from pghalab.presenter.timetable import HEADINGS, describe_end, plan_day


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


def print_plan(names: Sequence[str], *, route: str, first: str, start: str | None, has_optional: bool) -> int:
    """Print the lessons of a day with their times and breaks; raises LabError.

    `names` or `route` select the lessons, and `first` is the one to begin with.
    """
    begin = parse_start_time(start)
    classroom = load_classroom()
    with use_course(_get_course_name(classroom)):
        course = open_course()
    playlist = select_lessons(course, names, has_optional=has_optional)
    lessons = _list_route(course, route) if route else playlist.lessons
    if first:
        lesson = find_lesson(course, first)
        if lesson not in lessons:
            numbers = ", ".join(str(other.number) for other in lessons)
            place = f"on the route `{route}`" if route else "in the selection"
            raise LabError(f"Lesson {lesson.number} is not {place}.", fix=f"Its lessons: {numbers}")
        lessons = lessons[lessons.index(lesson) :]
    elif classroom is not None and not names:
        order = [lesson.id for lesson in course.teaching_order]
        finished = order[: order.index(classroom.lesson)] if classroom.lesson in order else []
        lessons = tuple(dropwhile(lambda lesson: lesson.id in finished, lessons))
    if not lessons:
        say("The class is past all these lessons. To plan from an earlier one, add `--lesson`.")
        return 0
    entries = plan_day(replace(playlist, lessons=lessons), begin, plan_class_times)
    say_table([tuple(map(str.upper, HEADINGS)), *(entry.format_cells() for entry in entries)])
    say(describe_end(entries))
    return 0


def _get_course_name(classroom: Classroom | None) -> str | None:
    return None if classroom is None else classroom.course


def _list_route(course: Course, route: str) -> tuple[Lesson, ...]:
    """Return the lessons of a route; raises LabError for an unknown one."""
    routes = course.definition.routes
    if route not in routes:
        fix = f"Routes: {', '.join(routes)}" if routes else "The course has none. Omit `--route`."
        raise LabError(f"There is no route `{route}`.", fix=fix)
    return course.find_route(route)
