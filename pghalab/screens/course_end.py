"""The summary screen after the last lesson of the course or of a route.

A route can end with a night, or offer a further lesson.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widgets import Static

from pghalab.course.definition import Route
from pghalab.course.failures import MeasuredFailure, describe_unmeasured
from pghalab.course.models import Course, Lesson
from pghalab.course.progress.answered_questions import list_answered_questions
from pghalab.course.progress.course_progress import (
    count_done,
    count_remaining_pages,
    find_open_step,
    list_lessons,
    next_step,
)
from pghalab.course.progress.exercises import LABELS, count_solved, list_solved
from pghalab.course.progress.progress import Progress
from pghalab.oncall.listing import list_playable_nights
from pghalab.oncall.results import NightResult, read_results
from pghalab.screens.base import ConsoleScreen, on_session_event
from pghalab.session.events import RunFinished, StatesChanged, TaskStarted
from pghalab.session.home.home_menu import ListedNight
from pghalab.session.state import SessionState
from pghalab.theme import ACCENT, OK, QUIET, WARN, state_symbol
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import KeyLine, bindings, find_named_actions, format_keys
from pghalab.widgets.lesson.estimate import format_predictions
from pghalab.widgets.text import plain

MAX_STEPS_AFTER_ROUTE = 5
"""The maximum number of suggestions under “Next steps” after a route, whose user wanted only a part of the course."""
_HOME = ("{end.home}", "the list of lessons; you can repeat every step")
_DRILL = ("pghalab drill", "does your own application survive a failover?")
_HANDOUT = ("pghalab journal export", "what you did; with --format html, as a handout")
_SHEET = "pghalab journal export --format sheet sheet.html"
_NEXT_STEPS = (("{end.live}", "watch the cluster"), ("{end.shell}", "break it in a shell"), _HOME)
_ON_OWN_MACHINE = (
    ("pghalab night", "you are on call: famous outages, on a real cluster"),
    _DRILL,
    ("pghalab export --real", "this cluster for your own three machines, with TLS, backups and alerts"),
    ("{app.lab} › Export lab", "this deployment as a compose file and a script, to be used without pghalab"),
    _HANDOUT,
    ("  --format failures", "one table for your boss: outage, loss, and the setting that changes them"),
    ("pghalab lint", "checks lessons of your own; they are Markdown files like these"),
)


class CourseEndScreen(ConsoleScreen):
    """Shows what the user has done, measured outages and next steps."""

    DEFAULT_CSS = """
    CourseEndScreen Static { height: auto; width: 1fr; max-width: 110; padding: 0 1; }
    CourseEndScreen Horizontal, CourseEndScreen Vertical { height: auto; }
    CourseEndScreen Static.key { width: auto; }
    CourseEndScreen .head { text-style: bold; background: $panel; max-width: 100%; }
    CourseEndScreen .part { margin: 1 0 0 0; }
    CourseEndScreen #predicted { padding: 0 1 0 3; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("end")

    _night: ListedNight | None = None
    """The on-call exercise with which the route ends; None unless it can be played in this console."""

    @property
    def _route(self) -> Route | None:
        state = self.console.session.state
        return state.course.definition.routes.get(state.route)

    def compose(self) -> ComposeResult:
        """Create the parts."""
        course = self.console.session.state.course
        yield Static("", id="head", classes="head")
        with KeyScroll(can_focus=True):
            yield Static("", id="learned", classes="part")
            yield Static("", id="night", classes="part")
            yield Static("", id="follow-up", classes="part")
            yield Static("", id="exercises", classes="part")
            yield Static("", id="answered", classes="part")
            yield Static(Content.styled("What you predicted", "bold"), classes="part predicted")
            yield Static("", id="predicted", classes="predicted")
            yield Static("", id="failures", classes="part")
            if self.console.policy.is_users_machine and self._route is None:
                yield Static(_describe_nights(read_results()), classes="part")
            if course.definition.sheet and self.console.policy.is_users_machine:
                title = "One sheet to keep, with the commands of your lessons"
                yield _create_list(title, [(format_keys(self, _SHEET), "")], id="sheet")
            if course.definition.at_work:
                tasks = [*course.definition.at_work.items()]
                yield _create_list("On Monday, on your own cluster", tasks, id="at-work")
            yield _create_list("Next steps", self._choose_next_steps(), id="next")
        yield KeyLine()

    def _choose_next_steps(self) -> list[tuple[str, str]]:
        policy = self.console.policy
        course = self.console.session.state.course
        offers = list(_NEXT_STEPS) if self._route is None else [_HOME]
        if policy.is_users_machine and self._route is None:
            offers += _ON_OWN_MACHINE
        elif policy.is_users_machine:
            offers += [_HANDOUT, _DRILL]
        steps = [
            (format_keys(self, key), description)
            for key, description in offers
            if all(map(policy.allows, find_named_actions(key)))
        ]
        steps += course.definition.links.items()
        return steps if self._route is None else steps[:MAX_STEPS_AFTER_ROUTE]

    def on_mount(self) -> None:
        """Fill in the summary."""
        self.query_one(KeyScroll).focus()
        self._show()
        course = self.console.session.state.course
        route = self._route
        can_play = self.console.recorded is None and self.console.policy.allows("end.night")
        if route is not None and route.night and can_play:
            self._find_night(course, route.night)

    @work(group="night", exit_on_error=False)
    async def _find_night(self, course: Course, name: str) -> None:
        nights = await asyncio.to_thread(list_playable_nights, course)
        self._night = next((night for night in nights if night.name == name), None)
        self._show()

    @property
    def _has_finished_route(self) -> bool:
        state = self.console.session.state
        if self._route is None:
            return False
        return next_step(state.course, state.steps, "", state.skipped, state.route) is None

    @property
    def _offered_night(self) -> ListedNight | None:
        """The route's on-call exercise, once the user has finished the route's lessons; else None."""
        return self._night if self._has_finished_route else None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Hide the keys of the on-call exercise and of the further lesson, unless those are offered."""
        if action == "follow_up":
            return self.console.session.state.find_follow_up() is not None
        return action != "night" or self._offered_night is not None

    def _show_part(self, name: str, text: Content | None) -> None:
        part = self.query_one(f"#{name}", Static)
        part.display = text is not None
        part.update(text or "")

    def _show_lessons(self, course: Course) -> None:
        """Show which lessons are finished, and the on-call exercise or the lesson that follows the route."""
        state = self.console.session.state
        route = self._route
        is_finished = self._has_finished_route
        if route is None:
            head = "The end of the course"
            lessons = _describe_lessons(state)
        else:
            head = f"{'You have finished' if is_finished else 'The end of'} the route “{route.title}”"
            lessons = _describe_route(state, course.find_route(state.route), is_finished=is_finished)
        self._show_part("head", plain(head))
        self._show_part("learned", lessons)
        night = self._offered_night
        self._show_part("night", None if night is None else self._describe_night(night))
        follow_up = state.find_follow_up()
        self._show_part("follow-up", None if follow_up is None else self._describe_follow_up(follow_up))
        self.refresh_bindings()

    def _describe_follow_up(self, lesson: Lesson) -> Content:
        text = self.console.session.state.text
        lines = [
            plain(f"If you like, continue with lesson {lesson.number}: “{text(lesson.title)}”", "bold"),
            Content(f"  It takes about {lesson.minutes} minutes. ")
            + link_keys(self, "Press {end.follow-up} to open it.", f"bold {ACCENT}"),
        ]
        return Content("\n").join(lines)

    def _describe_night(self, night: ListedNight) -> Content:
        lines = [
            plain(f"The route ends with a night on call: “{night.title}”", "bold"),
            Content(f"  An alert, a shell and a clock, for {night.minutes} minutes. ")
            + link_keys(self, "Press {end.night} to play it.", f"bold {ACCENT}"),
        ]
        if night.best:
            lines.append(plain(f"  Your best result: {night.best}", QUIET))
        return Content("\n").join(lines)

    def _show_exercises_and_answers(self, course: Course, progress: Progress) -> None:
        """Show how much help each exercise needed, and which how-to questions the user can now answer.

        The course's definition lists these questions, each with the lesson or step that answers it.
        """
        state = self.console.session.state
        lessons = course.teaching_order if self._route is None else course.find_route(state.route)
        self._show_part("exercises", _describe_exercises(progress, lessons, state.text))
        answered = list_answered_questions(course, progress, state.steps, state.skipped)
        self._show_part("answered", _describe_answers(answered, len(course.definition.questions)))

    @on_session_event(StatesChanged, TaskStarted, RunFinished)
    def _show(self) -> None:
        state = self.console.session.state
        self._show_lessons(state.course)
        if state.backend is not None:
            self._show_exercises_and_answers(state.course, state.backend.runner.progress)
        outcomes = [outcome for lesson in state.course.lessons for outcome in state.estimate_outcomes(lesson)]
        given = [outcome for outcome in outcomes if outcome.estimate is not None]
        self.query(".predicted").set(display=bool(given))
        self.query_one("#predicted", Static).update(format_predictions(given, state.text))
        self._show_part("failures", _describe_failures(state.failures))

    def action_night(self) -> None:
        """Start the route's on-call exercise, after confirmation."""
        if (night := self._offered_night) is not None:
            self.call_later(self.run_action, f"app.play_night({night.name!r})")

    def action_follow_up(self) -> None:
        """Open the lesson that follows the route."""
        state = self.console.session.state
        if (lesson := state.find_follow_up()) is not None:
            self.console.open_step(find_open_step(lesson, state.steps).id)

    def action_home(self) -> None:
        """Return to the home screen."""
        self.console.go_home()


def _describe_remaining_work(state: SessionState) -> str:
    """Return a sentence that names the running step, or else tells the user how to continue.

    The screen can open while the last lesson is still reverting its changes.
    """
    if state.running_step:
        return f"Still running: {state.text(state.course.step(state.running_step).title)}."
    return "Go home to continue."


def _describe_route(state: SessionState, lessons: Sequence[Lesson], *, is_finished: bool) -> Content:
    sign, style = state_symbol("done" if is_finished else "begun")
    done = count_done(lessons, state.steps, state.skipped)
    line = Content.assemble((f"{sign} ", style), f"{done} of {len(lessons)} lessons done.")
    return line if is_finished else line + Content.styled(f" {_describe_remaining_work(state)}", QUIET)


def _describe_exercises(progress: Progress, lessons: Sequence[Lesson], text: Callable[[str], str]) -> Content | None:
    counts = [f"{count} {LABELS[solved]}" for solved, count in count_solved(progress, lessons).items() if count]
    if not counts:
        return None
    lines = [Content.styled(f"Your exercises: {', '.join(counts)}", "bold")]
    width = max(map(len, LABELS.values()))
    for lesson, step, solved in list_solved(progress, lessons):
        label = (f"  {LABELS[solved]:<{width}}  ", WARN if solved == "solution" else OK)
        lines.append(Content.assemble(label, (f"{lesson.number:>2} ", QUIET), plain(text(step.title))))
    return Content("\n").join(lines)


def _describe_answers(answered: Sequence[str], total: int) -> Content | None:
    if not answered:
        return None
    sign, style = state_symbol("done")
    lines = [Content.styled("You can now answer these questions of your team", "bold")]
    lines += [Content.assemble((f"  {sign} ", style), plain(question)) for question in answered]
    if left := total - len(answered):
        remaining = "one more" if left == 1 else f"{left} more"
        lines.append(
            Content.styled(f"  The course answers {remaining}. The search on the first screen lists them.", QUIET)
        )
    return Content("\n").join(lines)


def _describe_lessons(state: SessionState) -> Content:
    """Return how many of the listed lessons are done in each part of the course, and how many steps are left."""
    lines = [Content.styled("Your lessons", "bold")]
    listed = list_lessons(state.course, state.steps, state.route)
    for heading, part_lessons in state.course.parts:
        lessons = [lesson for lesson in part_lessons if lesson in listed]
        if not lessons:
            continue
        done = count_done(lessons, state.steps, state.skipped)
        if done == len(lessons):
            sign, style = state_symbol("done")
        elif done:
            sign, style = state_symbol("begun")
        else:
            sign, style = state_symbol("todo")
        text = f"{heading}: {done} of {len(lessons)} lessons" if heading else f"{done} of {len(lessons)} lessons"
        lines.append(Content.assemble((f"  {sign} ", style), plain(text)))
    if left := count_remaining_pages(state.course, state.steps):
        count = "One step is" if left == 1 else f"{left} steps are"
        lines.append(Content.styled(f"  {count} left. {_describe_remaining_work(state)}", QUIET))
    return Content("\n").join(lines)


def _describe_failures(failures: Sequence[MeasuredFailure]) -> Content | None:
    """Return a table of the measured failures, and the lessons of the others; None if none is measured."""
    measured = [failure for failure in failures if failure.is_measured]
    if not measured:
        return None
    lines = [Content.assemble(("Outage".rjust(14), "bold"), ("Lost".rjust(14), "bold"), ("  Failure", "bold"))]
    for failure in measured:
        name, _, outage, lost, _ = failure.format_cells()
        lines.append(plain(f"{outage:>14}{lost:>14}  {name}"))
    if unmeasured := describe_unmeasured(failures):
        lines.append(plain(f"  {unmeasured}", QUIET))
    return Content("\n").join([Content.styled("What each failure cost", "bold"), *lines])


def _describe_nights(results: Mapping[str, NightResult]) -> Content:
    lines = [Content.styled("Your nights on call", "bold")]
    lines += [plain(f"  {name}: {summary}") for name, summary in results.items()]
    if not results:
        lines.append(Content.styled("  None so far. Choose one below the lessons, or run: pghalab night", QUIET))
    return Content("\n").join(lines)


def _create_list(title: str, entries: Sequence[tuple[str, str]], *, id: str) -> Vertical:  # noqa: A002
    """Return a list of keys or commands with their explanations, which wrap within the second column."""
    width = max(len(key) for key, _ in entries)
    rows = [
        Horizontal(Static(plain(f"  {key:<{width}}", f"bold {ACCENT}"), classes="key"), Static(plain(description)))
        for key, description in entries
    ]
    return Vertical(Static(Content.styled(title, "bold")), *rows, id=id, classes="part")
