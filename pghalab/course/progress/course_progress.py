"""The state of each lesson, the next step, and the pages that are left."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Mapping
from itertools import dropwhile

from pghalab.course.models import Course, Lesson, Step, StepState
from pghalab.course.steps import ActionStep
from pghalab.text import format_ordinal

States = Mapping[str, StepState]


def exclude_prepared_steps(course: Course, states: States, prepared: Collection[str]) -> States:
    """Return the step states in which only the user's work counts as done.

    `prepared` are the steps that pghalab ran to prepare the lab; they become `todo`. Setup steps and lab commands are
    the exception in a lesson that the user has begun, because pghalab always runs those.
    """
    own = dict(states)
    if not prepared:
        return own
    for lesson in course.lessons:
        is_begun = any(states.get(step.id) == "done" and step.id not in prepared for step in lesson.steps)
        for step in lesson.steps:
            if step.id in prepared and not (is_begun and (step.kind.is_setup or isinstance(step.kind, ActionStep))):
                own[step.id] = "todo"
    return own


def lesson_state(lesson: Lesson, states: States, skipped: Container[str] = ()) -> tuple[str, str]:
    """Return a lesson's state and its label.

    The state is `unseen`, `todo`, `begun`, `done` or `skipped`. `unseen` means that `states` has none of the lesson's
    steps, as before the progress is loaded. Steps in `skipped` are skipped unless they are done.
    """
    if not any(step.id in states for step in lesson.steps):
        return "unseen", "…"
    skipped_steps = [step for step in lesson.steps if step.id in skipped and states.get(step.id) != "done"]
    required = [step for step in lesson.steps if not step.optional and step not in skipped_steps]
    done = sum(states.get(step.id) == "done" for step in required)
    if skipped_steps and not required and not any(states.get(step.id) == "done" for step in lesson.steps):
        return "skipped", "skipped"
    word = "new" if all(step.added for step in skipped_steps) else "skipped"
    # Only pages count, as in the heading above a step.
    skipped_pages = sum(step in lesson.pages for step in skipped_steps)
    suffix = f", {skipped_pages} {word}" if skipped_pages else ""
    if (required or skipped_steps) and done == len(required):
        return "done", f"done{suffix}"
    if not done:
        return "todo", "to do"
    done_pages = sum(states.get(step.id) == "done" for step in lesson.pages)
    return "begun", f"{done_pages} of {len(lesson.pages)} done{suffix}"


def find_open_step(lesson: Lesson, states: States) -> Step:
    """Return a lesson's first step that is not done, or else its first step."""
    return next((step for step in lesson.steps if states.get(step.id) != "done"), lesson.steps[0])


def describe_lesson_position(course: Course, route: str, lesson: Lesson) -> str:
    """Return a lesson's position, such as `2nd of 17 lessons`, on the route or else in the whole course.

    The result is empty if the lesson is not on the route, or is the only one.
    """
    lessons = course.find_route(route)
    if lesson not in lessons or len(lessons) == 1:
        return ""
    return f"{format_ordinal(lessons.index(lesson) + 1)} of {len(lessons)} lessons"


def count_done(lessons: Iterable[Lesson], states: States, skipped: Container[str] = ()) -> int:
    """Return how many of these lessons are done."""
    return sum(lesson_state(lesson, states, skipped)[0] == "done" for lesson in lessons)


def has_begun(states: States) -> bool:
    """Return whether any step is done."""
    return "done" in states.values()


def list_lessons(course: Course, states: States, route: str) -> tuple[Lesson, ...]:
    """Return the lessons to show. The introductory `first_failure` is left out for users who began without it."""
    first = course.first_failure
    done = {step for step, state in states.items() if state == "done"}
    if first is None or not done or first in course.find_route(route) or done & {step.id for step in first.steps}:
        return course.teaching_order
    return course.find_route("")


def next_step(
    course: Course, states: States, last: str, skipped: Container[str], route: str = ""
) -> tuple[Lesson, Step] | None:
    """Return the lesson and step at which the user continues; None if all is done.

    That is `last`, the step that they last opened, unless it is finished and other required steps are still to do. Even
    a finished `last` is returned while no later step is done, because its result may be unread. On a route, no lesson
    is optional.
    """
    on_route = route in course.definition.routes
    places = [(lesson, step) for lesson in course.find_route(route) for step in lesson.steps]

    def is_open(step: Step) -> bool:
        return not step.optional and step.id not in skipped and states.get(step.id) != "done"

    next_open = next((place for place in places if (on_route or not place[0].optional) and is_open(place[1])), None)
    position = next((index for index, (_, step) in enumerate(places) if step.id == last), None)
    if position is None:
        # If the user is in a lesson that is not on the route, they finish that lesson first.
        beside = next((lesson for lesson in course.lessons if last in [step.id for step in lesson.steps]), None)
        if beside is not None:
            for step in dropwhile(lambda step: step.id != last, beside.steps):
                if is_open(step):
                    return beside, step
    if position is not None and last not in skipped:
        newest = next_open is not None and all(states.get(step.id) != "done" for _, step in places[position + 1 :])
        if states.get(last) != "done" or newest:
            return places[position]
        # An optional lesson is finished first; then the next one follows.
        current = places[position][0]
        following = (
            place for place in places[position + 1 :] if place[0] is current or (current.optional and not on_route)
        )
        next_open = next((place for place in following if is_open(place[1])), next_open)
    if next_open is not None:
        return next_open
    # Only optional lessons are left. Those that the user has passed over come last.
    start = 0 if position is None else position + 1
    return next((place for place in [*places[start:], *places[:start]] if is_open(place[1])), None)


def count_remaining_pages(course: Course, states: States) -> int:
    """Return the number of required pages that are not done."""
    return sum(
        states.get(step.id) != "done"
        for lesson in course.lessons
        for step in lesson.pages
        if not lesson.optional and not step.optional
    )
