"""Build the menu of the home screen: where to start or continue, the routes, and the lessons by part."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from pghalab.course.definition import BUILTIN
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.course_progress import count_done, lesson_state, list_lessons
from pghalab.session.state import SessionState
from pghalab.text import format_count

START = "start:"
"""The key of the first line, which starts or continues the course."""


@dataclass(frozen=True, slots=True)
class HomeEntry:
    """A line of the home screen's menu, such as a lesson, a route or a group, with the entries nested in it."""

    key: str
    """Its kind and name: `lesson:failover`, `route:evening`, `group:nights`."""
    title: str
    time: str = ""
    summary: str = ""
    state: str = ""
    """The progress as `lesson_state` returns it, such as `begun` or `done`; empty if the line has none."""
    number: int | None = None
    """The number of a lesson."""
    progress: tuple[int, int] | None = None
    """How many of its lessons are done, and how many it has; None until one is begun."""
    subject: str = ""
    """The title of the lesson that a line such as "Continue" opens; empty if `title` already names the content."""
    about: str = ""
    """A paragraph that introduces it."""
    contents: tuple[HomeEntry, ...] = ()
    """Its lessons or steps. Those of a group are lines of their own when it is unfolded."""
    is_unfolded: bool = False
    """Whether a group is unfolded until the user folds it."""

    @property
    def is_group(self) -> bool:
        """Whether Enter folds and unfolds it."""
        return self.key.startswith("group:")


@dataclass(frozen=True, slots=True)
class ListedNight:
    """A night (on-call exercise) as the menu lists it."""

    name: str
    title: str
    minutes: int
    best: str
    """The best result; empty if the night was never won."""


_ABOUT_NIGHTS = (
    "The cluster is broken, and you have only a shell. A night has nodes of its own: your lab does not change."
)
_PLAY = HomeEntry(
    "play:",
    "What if?",
    summary="Break a cluster, and see why it reacts",
    about="Crash, freeze or cut off a machine while the shop is taking orders. "
    "This cluster has nodes of its own: your lab does not change.",
)
_SEARCH = HomeEntry("search:", "Ask a question", summary="Or paste an error message")


def format_minutes(minutes: int) -> str:
    """Return a planned time: `82 min`, or to the half hour if it is long."""
    return f"{minutes} min" if minutes < 100 else f"{round(minutes / 30) / 2:g} h"


def format_time(lessons: Sequence[Lesson]) -> str:
    """Return the planned time of some lessons."""
    return format_minutes(sum(lesson.minutes for lesson in lessons))


def describe_route(course: Course, name: str) -> str:
    """Return a route's title, size and summary, for a choice between routes. The empty name is the whole course."""
    lessons = course.find_route(name)
    size = f"{format_count(len(lessons), 'lesson')}, {format_time(lessons)}"
    route = course.definition.routes.get(name)
    if route is None:
        return f"Everything: {size}"
    return f"{route.title}: {size}\n  {route.summary}".rstrip()


def begins_with_failure(course: Course) -> bool:
    """Return whether the menu begins with the first failure for new users. Only the built-in course does that."""
    return course.first_failure is not None and course.definition.id == BUILTIN


def has_optional_label(course: Course, lesson: Lesson) -> bool:
    """Return whether the lists of lessons label this one as optional.

    If all lessons of a part are optional, none gets the label, because that part's topic may be the user's main
    interest.
    """
    if not lesson.optional or lesson is course.first_failure:
        return False
    return any(other.part == lesson.part and not other.optional for other in course.lessons)


class HomeMenu:
    """Builds the menu's lines. The course may have only its lessons' titles, while it is still being loaded."""

    def __init__(self, course: Course, state: SessionState) -> None:
        self._course = course
        self._state = state
        self._steps = state.steps
        self._skipped = state.skipped

    def list_sections(
        self,
        *,
        is_new: bool,
        has_routes: bool,
        has_play: bool,
        nights: Sequence[ListedNight],
        other_courses: Mapping[str, str],
    ) -> list[list[HomeEntry]]:
        """Return the lines in sections. Without `has_routes`, no routes are offered."""
        course = self._course
        ways = self._list_route_entries() if has_routes else []
        on_call = [_describe_nights(nights)] if nights else []
        # Its results refer to the built-in lessons.
        play = [_PLAY] if has_play and course.definition.id == BUILTIN else []
        others = [HomeEntry(f"course:{name}", title, summary="Another course") for name, title in other_courses.items()]
        if is_new and has_routes and begins_with_failure(course):
            everything = HomeEntry(
                "group:all",
                "All lessons",
                format_time(course.lessons),
                format_count(len(course.lessons), "lesson"),
                contents=tuple(self._list_parts()),
            )
            failure = replace(ways[0], key=START, number=None)
            return [[failure, *ways[1:], *on_call], [everything, *play, _SEARCH, *others]]
        start = [self._describe_start(is_new=is_new)]
        route = []
        if (chosen := course.definition.routes.get(self._state.route)) is not None:
            group = self._describe_lessons("group:route", chosen.title, course.find_route(self._state.route))
            route = [replace(group, about=chosen.summary, is_unfolded=True)]
            if group.state == "done":
                lines = (_describe_night(night) for night in nights if night.name == chosen.night)
                start += (replace(line, summary=line.summary or "The night that ends the route") for line in lines)
                if (follow_up := self._state.find_follow_up()) is not None:
                    start.append(self._describe_lesson(follow_up))
        # If the first failure is listed with the routes, it is not repeated among the parts.
        parts = self._list_parts(without=course.first_failure if ways else None)
        if ways and not is_new:
            ways = [HomeEntry("group:routes", "Routes", summary="Other ways through the course", contents=tuple(ways))]
        return [start, route, parts, [*ways, *on_call, *play, _SEARCH, *others]]

    def describe_retakes(self, exercises: Sequence[Step]) -> HomeEntry:
        """Return the group that offers to repeat the exercises whose solution the user had to look at."""
        text = self._state.text
        lessons = [self._course.lesson_of(step.id) for step in exercises]
        about = "pghalab sets the exercise up again, and hides its solution. The rest of its lesson stays done."
        return HomeEntry(
            "group:retakes",
            "Try it alone",
            summary=f"{format_count(len(exercises), 'exercise')} needed the solution",
            about=f"{about} This line is here only today.",
            contents=tuple(
                HomeEntry(f"retake:{step.id}", text(step.title), number=lesson.number, about=about)
                for lesson, step in zip(lessons, exercises, strict=True)
            ),
        )

    def _describe_start(self, *, is_new: bool) -> HomeEntry:
        state = self._state
        if not state.is_course_loaded:
            return HomeEntry(START, "Reading the lessons…")
        if not state.course.lessons:
            return HomeEntry(START, "No lesson could be read", summary="Press Enter for details")
        if state.opening:
            return HomeEntry(START, "Finding where you left off…")
        if (place := state.next_step()) is not None:
            lesson, step = place
            return replace(
                self._describe_lesson(lesson),
                key=START,
                title="Start" if is_new else "Continue",
                subject=state.text(lesson.title),
                time="",
                summary=state.text(f"{lesson.title} › {step.title}"),
                state="",
                number=None,
            )
        if (route := state.course.definition.routes.get(state.route)) is not None:
            return HomeEntry(START, "Choose a route", summary=f"“{route.title}” is done")
        return HomeEntry(START, "Review", summary="All lessons are done")

    def _list_route_entries(self) -> list[HomeEntry]:
        """Return lines for the first failure and each route, and for the whole course if the user is on a route."""
        course = self._course
        ways = []
        if (first := course.first_failure) is not None:
            lesson = self._describe_lesson(first)
            summary = "Kill the leader, watch another take over"
            ways.append(replace(lesson, key="failure:", title="See a failover", summary=summary))
        for name, route in course.definition.routes.items():
            ways.append(self._describe_route_entry(name, route.title, route.summary, course.find_route(name)))
        if self._state.route in course.definition.routes:
            ways.append(self._describe_route_entry("", "Everything", "", course.find_route("")))
        return ways

    def _describe_route_entry(self, route: str, title: str, summary: str, lessons: Sequence[Lesson]) -> HomeEntry:
        entry = self._describe_lessons(f"route:{route}", title, lessons)
        return replace(entry, summary=summary or entry.summary, progress=None)

    def _list_parts(self, without: Lesson | None = None) -> list[HomeEntry]:
        """Return a group for each part of the course. The lessons of a course without parts are not grouped."""
        course = self._course
        listed = {lesson.id for lesson in list_lessons(course, self._steps, self._state.route) if lesson is not without}
        parts = [(title, [lesson for lesson in lessons if lesson.id in listed]) for title, lessons in course.parts]
        if len(parts) == 1:
            return [self._describe_lesson(lesson) for lesson in parts[0][1]]
        return [self._describe_lessons(f"group:{lessons[0].id}", title, lessons) for title, lessons in parts if lessons]

    def _describe_lessons(self, key: str, title: str, lessons: Sequence[Lesson]) -> HomeEntry:
        contents = tuple(map(self._describe_lesson, lessons))
        done = count_done(lessons, self._steps, self._skipped)
        group = HomeEntry(key, title, format_time(lessons), format_count(len(lessons), "lesson"), contents=contents)
        if not any(entry.state in ("begun", "done") for entry in contents):
            return group
        return replace(group, state="done" if done == len(lessons) else "begun", progress=(done, len(lessons)))

    def _describe_lesson(self, lesson: Lesson) -> HomeEntry:
        text = self._state.text
        state, label = lesson_state(lesson, self._steps, self._skipped)
        if state in ("unseen", "todo"):
            summary = "optional" if has_optional_label(self._course, lesson) else ""
        elif label == "done":
            summary = ""
        else:
            summary = label
        steps = (
            HomeEntry(f"step:{step.id}", text(step.title), state=self._steps.get(step.id, "")) for step in lesson.pages
        )
        return HomeEntry(
            f"lesson:{lesson.id}",
            text(lesson.title),
            format_minutes(lesson.minutes),
            summary,
            state,
            lesson.number,
            about=text(lesson.intro.partition("\n\n")[0]),
            contents=tuple(steps),
        )


def _describe_nights(nights: Sequence[ListedNight]) -> HomeEntry:
    shortest = min(night.minutes for night in nights)
    longest = max(night.minutes for night in nights)
    return HomeEntry(
        "group:nights",
        "A night on call",
        f"{shortest} min" if shortest == longest else f"{shortest}-{longest} min",
        "An alert, a shell and a clock",
        about=_ABOUT_NIGHTS,
        contents=tuple(map(_describe_night, nights)),
    )


def _describe_night(night: ListedNight) -> HomeEntry:
    state = "done" if night.best else "todo"
    return HomeEntry(
        f"night:{night.name}", night.title, format_minutes(night.minutes), night.best, state, about=_ABOUT_NIGHTS
    )
