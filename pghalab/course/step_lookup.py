"""Find a lesson or a step by the name that a user typed: `9`, `09-patroni-config`, `patroni-config` or a step's id.

It also resolves the references to lessons and steps in `course.yaml` and in answer pages.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

from pghalab.course.definition import Failure, to_local_id
from pghalab.course.models import LESSON_RANGE, Answer, Course, Lesson, Step
from pghalab.course.name_suggestions import find_similar
from pghalab.lab.types import LabError


def find_lesson_or_step(course: Course, name: str) -> Lesson | Step:
    """Return the lesson or the step with this name; raises LabError with similar names."""
    number = re.sub(r"^0+(?=[0-9])", "", name)
    full_id = course.get_full_id(name)
    for lesson in course.lessons:
        if full_id == lesson.id or number in (str(lesson.number), f"{lesson.number}-{to_local_id(lesson.id)}"):
            return lesson
    try:
        return find_typed_step(course, name)
    except KeyError:
        raise _unknown(course, name) from None


def find_typed_step(course: Course, name: str) -> Step:
    """Return the step with this id or alias, which may lack its course's prefix; raises KeyError."""
    own_step = course.find_step(course.to_current_id(course.definition.qualify(name)))
    return own_step or course.step(course.to_current_id(name))


def find_lesson(course: Course, name: str) -> Lesson:
    """Return the lesson with this name, or the one that has the step; raises LabError like `find_lesson_or_step`."""
    place = find_lesson_or_step(course, name)
    return place if isinstance(place, Lesson) else course.lesson_of(place.id)


def find_lessons(course: Course, names: Sequence[str]) -> tuple[Lesson, ...]:
    """Return the lessons that these lessons, steps, routes and ranges such as `7-15` name; raises LabError.

    They are in the order of the course, unless a route is named. Then they keep the given order.
    """
    lessons: list[Lesson] = []
    has_route = False
    for name in names:
        try:
            lessons.append(find_lesson(course, name))
        except LabError as error:
            if route := _find_route(course, name):
                has_route = True
                lessons += course.find_route(route)
            elif ends := LESSON_RANGE.fullmatch(name):
                lessons += _list_range(course, find_lesson(course, ends[1]), find_lesson(course, ends[2]))
            elif routes := ", ".join(course.definition.routes):
                raise LabError(error.what, fix=f"{error.fix}\nRoutes: {routes}") from None
            else:
                raise
    if not has_route:
        lessons.sort(key=course.teaching_order.index)
    return tuple({lesson.id: lesson for lesson in lessons}.values())


def _find_route(course: Course, name: str) -> str:
    """Return the name of the route with this name or title; empty if there is none."""
    routes = course.definition.routes
    if name in routes:
        return name
    return next((key for key, route in routes.items() if route.title.casefold() == name.casefold()), "")


def _list_range(course: Course, first: Lesson, last: Lesson) -> list[Lesson]:
    if first.number > last.number:
        fix = f"Write the lower number first: {last.number}-{first.number}"
        raise LabError(f"The range {first.number}-{last.number} has no lessons.", fix=fix)
    return course.list_range(first.number, last.number)


def find_question_targets(course: Course) -> dict[str, Lesson | Step]:
    """Return the lesson or step that answers each reader's question listed under `questions` in `course.yaml`."""
    return _resolve_names(course, course.definition.questions.items())


def find_practice_step(course: Course, answer: Answer) -> Step | None:
    """Return the step at which a reader can start to practise an answer page's subject; None if there is none."""
    place = _resolve_names(course, [(answer.id, answer.lesson)]).get(answer.id) if answer.lesson else None
    return None if place is None else get_first_step(place)


def find_practice_lesson(course: Course, answer: Answer) -> Lesson | None:
    """Return the lesson in which a reader can practise an answer page's subject; None if the course has none."""
    step = find_practice_step(course, answer)
    return None if step is None else course.lesson_of(step.id)


def get_first_step(place: Lesson | Step) -> Step:
    """Return a lesson's first step, or the step itself."""
    return place.steps[0] if isinstance(place, Lesson) else place


def find_index_entries(course: Course) -> dict[str, Lesson | Step]:
    """Return the lesson or step of each phrase in the course's search index."""
    index = course.definition.index
    return _resolve_names(course, ((phrase, name) for name, phrases in index.items() for phrase in phrases))


def _resolve_names(course: Course, names: Iterable[tuple[str, str]]) -> dict[str, Lesson | Step]:
    """Resolve pairs of a text and a name to lessons or steps.

    Unknown names are skipped; `pghalab lint` reports them.
    """
    places = {}
    for text, name in names:
        with suppress(LabError):
            places[text] = find_lesson_or_step(course, name)
    return places


def find_measuring_steps(course: Course) -> dict[Failure, Step]:
    """For each entry of `failures` in `course.yaml`, return the step that measures its outage and lost rows.

    Unknown steps are left out; `pghalab lint` reports them.
    """
    steps = {}
    for failure in course.definition.failures:
        with suppress(KeyError):
            steps[failure] = course.step(course.get_full_id(failure.measured_by))
    return steps


def is_measuring_step(course: Course, step: Step) -> bool:
    """Return whether a step prints `writer report` for a failure, or is the scoring step of an on-call exercise."""
    lesson = course.lesson_of(step.id)
    if lesson.moments:
        return step is lesson.steps[-1]
    return any(other == step and not failure.outage for failure, other in find_measuring_steps(course).items())


def _unknown(course: Course, name: str) -> LabError:
    lessons = {lesson.id: f"{lesson.number} {lesson.id}" for lesson in course.teaching_order}
    ids = [*lessons, *(step.id for step in course.steps)]
    if similar := find_similar(name, ids):
        fix = f"Similar names: {', '.join(lessons.get(similar_id, similar_id) for similar_id in similar)}"
    else:
        fix = f"Lessons: {', '.join(lessons.values())}"
    return LabError(f"The course has no lesson and no step `{name}`.", fix=fix)
