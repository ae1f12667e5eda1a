"""The home screen: the health of the lab, where to start or continue, and the lessons.

The "first failure" is the introductory lesson in which the user kills a leader.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date
from functools import partial
from typing import ClassVar

from textual import on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.widgets import OptionList, Static

from pghalab.course.definition import BUILTIN
from pghalab.course.models import Course, Step
from pghalab.course.parsing.discovery import list_other_courses
from pghalab.course.parsing.titles import read_titles
from pghalab.course.progress.course_progress import find_open_step, has_begun, next_step
from pghalab.lab.host.paths import lab_folder
from pghalab.oncall.listing import list_playable_nights
from pghalab.screens.base import FREQUENT_EVENTS, ActivityLine, ConsoleScreen, SessionMessage, on_session_event
from pghalab.screens.restart_dialog import offer_lab_reset
from pghalab.screens.routes import ask_for_route, follow_route
from pghalab.session.events import (
    ClusterUpdated,
    ControlChanged,
    CourseRead,
    LabCommandFinished,
    LabErrorChanged,
    LabOpened,
    NoticesChanged,
    RunFinished,
    SessionEvent,
    StatesChanged,
)
from pghalab.session.home.home_menu import START, HomeMenu, ListedNight, begins_with_failure
from pghalab.session.repair import Repair, find_repair
from pghalab.session.steps.retake import offer_retakes
from pghalab.theme import ACCENT, QUIET, WARN
from pghalab.widgets.banner import describe_problem
from pghalab.widgets.common import StableStatic
from pghalab.widgets.headline import Headline
from pghalab.widgets.home_list import HomeList, Preview
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.text import plain

MAX_NOTICES = 3
TAGLINE = "PostgreSQL high availability, on a real cluster"
CREDIT = "Follows the training by Jorge Torralba, postgressolutions.com"
_LOGO = (
    ("      ", "╷     ", "╷    ╷  "),
    ("╭─╮╭─╮", "├─╮╭─╮", "│ ╭─╮├─╮"),
    ("├─╯╰─┤", "╵ ╵╰─┴", "╰ ╰─┴╰─╯"),
    ("╵  ╰─╯", "      ", "        "),
)
"""The rows of `pg`, `ha` and `lab`."""


class HomeScreen(ConsoleScreen):
    """The first screen of the console."""

    VERTICAL_BREAKPOINTS: list[tuple[int, str]] | None = [  # noqa: RUF012
        (0, "-low"),
        (18, "-high"),
        (32, "-tall"),
        (46, "-huge"),
    ]
    BINDINGS: ClassVar[list[BindingType]] = bindings("home")
    SKIPPED_WHEN_COVERED = (*FREQUENT_EVENTS, StatesChanged, NoticesChanged, RunFinished, LabCommandFinished)

    def __init__(self) -> None:
        super().__init__()
        self._postponed: Callable[[], object] | None = None
        """The last action that the user chose before the console had finished loading.

        It is retried on the next event.
        """
        self._titles = Course((), ())
        self._repair: Repair | None = None
        """The problem of the lab that was shown last."""
        self._without_engine = False
        self._other_courses: dict[str, str] = {}
        """The titles of the courses that the user can open instead, by name."""
        self._nights: Sequence[ListedNight] = ()
        self._has_chosen = False
        """Whether the user has chosen a route on this screen.

        The session's state cannot tell, because an empty route means both "no choice" and "the whole course".
        """
        self._previous_line = 0
        """The index of the line on which the cursor was before it jumped to the first line."""

    def compose(self) -> ComposeResult:
        """Create the header, the list with its preview, and the key bar."""
        with Vertical(id="page"):
            with Vertical(id="head"):
                yield StableStatic(_render_logo(TAGLINE), id="logo")
                yield StableStatic(_render_name(TAGLINE), id="name")
                yield Headline(id="condition")
                yield ActivityLine()
                yield Static("", id="notices")
            with Vertical(id="menu"):
                yield HomeList()
                yield Preview()
            yield StableStatic(plain(CREDIT, QUIET), id="credit")
        yield KeyLine()

    def on_mount(self) -> None:
        """Read only the titles of the lessons, so that the list can show them until the lessons are fully loaded."""
        self._titles = read_titles(self.console.lessons_folder)
        self.query_one(HomeList).focus()

    @on_session_event(LabOpened)
    def _lab_opened(self, _: SessionMessage[SessionEvent]) -> None:
        # A recording and a class both fix the course, so no other courses or nights are offered there.
        if self.console.recorded is None and self.console.policy.is_users_machine:
            self._find_other_courses()
            self._find_nights()

    @on_session_event(
        CourseRead,
        LabOpened,
        ControlChanged,
        LabErrorChanged,
        StatesChanged,
        NoticesChanged,
        RunFinished,
        LabCommandFinished,
    )
    def _changed(self, _: SessionMessage[SessionEvent]) -> None:
        # Textual's `is_current` is also true for the screen below the current one.
        if not self.is_covered:
            self._show()
            postponed = self._postponed
            self._postponed = None
            if postponed is not None:
                postponed()

    @on_session_event(ClusterUpdated)
    def _cluster_updated(self, _: SessionMessage[ClusterUpdated]) -> None:
        self._show_headline()
        state = self.console.state
        if (self._repair, self._without_engine) != (find_repair(state), state.without_engine):
            self._show()

    def on_screen_resume(self) -> None:
        """Show the current state, at the start and after another screen."""
        self._postponed = None
        self._show()

    @property
    def _listed_course(self) -> Course:
        state = self.console.state
        return state.course if state.is_course_loaded else self._titles

    def _show(self) -> None:
        state = self.console.state
        course = self._listed_course
        self._repair = find_repair(state)
        self._without_engine = state.without_engine
        self._show_headline()
        self._show_notices()
        if course.definition.id != BUILTIN:
            self.query_one("#logo", StableStatic).set_text(_render_logo(course.definition.title))
            self.query_one("#name", StableStatic).set_text(_render_name(course.definition.title))
            self.query_one("#credit", StableStatic).set_text(plain(course.definition.credit, QUIET))
        menu = HomeMenu(course, state)
        sections = menu.list_sections(
            is_new=self._is_new,
            has_routes=self.console.policy.allows("home.route"),
            has_play=self.console.offers_play,
            nights=self._nights,
            other_courses=self._other_courses,
        )
        # Repeating an exercise is offered on one day only, so the screen must be visible. In a class, the instructor
        # decides what comes next.
        if (
            not self.is_covered
            and self.console.policy.is_users_machine
            and (retakes := offer_retakes(state, date.today()))
        ):
            sections[0].append(menu.describe_retakes(retakes))
        self.query_one(HomeList).show(sections)
        self._show_preview()

    @on(OptionList.OptionHighlighted)
    def _show_preview(self) -> None:
        self.query_one(Preview).show(self.query_one(HomeList).selected)

    def _show_notices(self) -> None:
        state = self.console.state
        problem = describe_problem(self, state)
        lines = [problem] if problem else []
        lines += [plain(f"! {line}", WARN) for line in state.notices]
        if self._without_engine and self.console.policy.allows("home.recorded"):
            lines.insert(
                0, link_keys(self, "No container engine. Press {home.recorded} for the recorded course.", WARN)
            )
        if state.read_only:
            lines.insert(0, plain(f"‖ Read-only. {state.read_only_reason}", WARN))
        if len(lines) > MAX_NOTICES:
            more = len(lines) - MAX_NOTICES + 1
            lines = [*lines[: MAX_NOTICES - 1], link_keys(self, f"… {more} more; {{home.doctor}} lists all", WARN)]
        notices = self.query_one("#notices", Static)
        notices.display = bool(lines)
        notices.update(Content("\n").join(lines))

    @work(group="courses", thread=True, exit_on_error=False)
    def _find_other_courses(self) -> None:
        """List the installed courses, once the lessons are shown."""
        self._other_courses = list_other_courses()
        if self._other_courses:
            self.app.call_from_thread(self._show)

    @work(group="nights", thread=True, exit_on_error=False)
    def _find_nights(self) -> None:
        """List the on-call exercises, once the lessons are shown."""
        self._nights = list_playable_nights(self.console.state.course)
        self.app.call_from_thread(self._show)

    def _show_headline(self) -> None:
        self.query_one(Headline).show(self.build_headline())

    def action_go_on(self) -> None:
        """Open the next step."""
        state = self.console.state
        if state.is_course_loaded and not state.course.lessons:
            self.call_later(self.run_action, "app.doctor")
            return
        if state.opening:
            self._postponed = self.action_go_on
            return
        place = state.next_step()
        if place is None and state.route in state.course.definition.routes:
            self.action_route()
        else:
            self._start_at(place[1] if place else state.course.lessons[0].steps[0])

    def _open_step(self, step: Step) -> None:
        # Back on this screen, Enter continues.
        self.query_one(HomeList).action_first()
        self.console.open_step(step.id)

    def _start_at(self, step: Step) -> None:
        """Open the step at which the user starts or continues.

        At the start of the "first failure" lesson, also build that lesson's cluster in the background.
        """
        state = self.console.state
        self.console.session.progress_actions.set_position(step.id)
        self._open_step(step)
        first = state.course.first_failure
        if first is None or step is not first.steps[0] or state.is_done(first.steps[-1].id):
            return
        if state.backend is not None and not state.read_only and self.console.policy.allows("home.first-failure"):
            self.console.prepare_lesson(first)

    @property
    def _is_new(self) -> bool:
        """Whether the user is new: they have neither chosen a route nor begun a lesson."""
        state = self.console.state
        if self._has_chosen or state.route in self._listed_course.definition.routes:
            return False
        if state.opening:
            # A guess, so that the first screen seldom changes when the progress is read.
            return not state.route and not (lab_folder(state.lab_name) / "progress.json").exists()
        return not state.place and not has_begun(state.steps)

    def _start(self) -> None:
        """Start or continue the course, as the list's first line offers. Wait until the user's progress is loaded."""
        state = self.console.state
        if not state.is_course_loaded or (state.opening and state.course.lessons):
            self._postponed = self._start
        elif self._is_new and self.console.policy.allows("home.route") and begins_with_failure(state.course):
            self.action_first_failure()
        else:
            self.action_go_on()

    def action_first_failure(self) -> None:
        """Open the lesson in which the user kills a leader, and build its cluster meanwhile."""
        state = self.console.state
        course = state.course
        if state.opening:
            self._postponed = self.action_first_failure
            return
        if (lesson := course.first_failure) is None:
            self.notify("This course has no such lesson.", markup=False)
        elif self.console.offers_recording:
            self.console.offer_recording(lesson)
        else:
            self._start_at(lesson.steps[0])

    def action_route(self) -> None:
        """Ask for the route to follow, which decides the step that the list's Continue line opens."""
        state = self.console.state
        if not state.is_course_loaded:
            self._postponed = self.action_route
            return
        ask_for_route(self.console, ["", *state.course.definition.routes], self._show_route)

    def _show_route(self) -> None:
        self._has_chosen = True
        self._show()
        self.query_one(HomeList).action_first()

    def _take_route(self, name: str) -> None:
        """Follow a route, and open its first step that is not done."""
        state = self.console.state
        if state.opening:
            self._postponed = partial(self._take_route, name)
            return
        follow_route(self.console, name)
        self._show_route()
        if (place := next_step(state.course, state.steps, "", state.skipped, name)) is not None:
            self._start_at(place[1])

    def action_find(self) -> None:
        """Search the course's help articles ("answers") and lessons."""
        if not self.console.state.is_course_loaded:
            self._postponed = self.action_find
            return
        self.console.open_search()

    def action_choose(self) -> None:
        """Move the cursor to the list's first line, or from there back to its previous line."""
        lines = self.query_one(HomeList)
        if lines.highlighted:
            self._previous_line = lines.highlighted
            lines.action_first()
        elif 0 < self._previous_line < lines.option_count and not lines.options[self._previous_line].disabled:
            lines.highlighted = self._previous_line
        else:
            lines.action_cursor_down()

    def action_choose_from(self, index: int | None = None) -> None:
        """Move the cursor down, or to the first (0) or last (-1) line."""
        lines = self.query_one(HomeList)
        if index is None:
            lines.action_cursor_down()
        elif index == 0:
            lines.action_first()
        else:
            lines.action_last()

    @on(OptionList.OptionSelected)
    def _opened(self, event: OptionList.OptionSelected) -> None:
        lines = self.query_one(HomeList)
        if (entry := lines.get_entry(event.option)) is None:
            return
        kind, _, key = entry.key.partition(":")
        if entry.key == START:
            self._start()
        elif entry.is_group:
            lines.toggle_group(entry.key)
        elif kind == "failure":
            self.action_first_failure()
        elif kind == "search":
            self.action_find()
        elif kind == "route":
            self._take_route(key)
        elif kind == "lesson":
            self._open_lesson(key)
        elif kind == "retake":
            self._ask_to_retake(key)
        elif kind == "play":
            self.call_later(self.run_action, "app.play")
        elif kind == "night":
            self.call_later(self.run_action, f"app.play_night({key!r})")
        elif kind == "course":
            self.call_later(self.run_action, f"app.open_course({key!r}, {self._other_courses[key]!r})")

    def _ask_to_retake(self, step_id: str) -> None:
        session = self.console.session
        course = session.state.course
        step = course.step(step_id)
        lesson = course.lesson_of(step_id)

        def retake() -> None:
            if session.operations.retake_exercise(step):
                self._open_step(step)

        question = (
            f"Take “{session.state.text(step.title)}” again? pghalab first repeats the steps of lesson {lesson.number} "
            "before it, with their failures. That can take some minutes."
        )
        self.console.confirm(
            f"{question}\n\n{session.describe_pending_cleanup(lesson)}".rstrip(), "Take it again", retake
        )

    def _open_lesson(self, key: str) -> None:
        state = self.console.state
        if not state.is_course_loaded:
            self._postponed = partial(self._open_lesson, key)
            return
        lesson = next((lesson for lesson in state.course.lessons if lesson.id == key), None)
        if lesson is not None:
            step = find_open_step(lesson, state.steps)
            self._open_step(step)
            offer_lab_reset(self.console, step, again=True)


def _render_name(title: str) -> Content:
    return Content.assemble(
        ("pg", "bold $text-primary"), ("ha", f"bold {ACCENT}"), ("lab  ", "bold $text-primary"), plain(title)
    )


def _render_logo(title: str) -> Content:
    rows = [Content.assemble((pg, "$text-primary"), (ha, ACCENT), (lab, "$text-primary")) for pg, ha, lab in _LOGO]
    rows[2] += plain(f"   {title}", "bold")
    return Content("\n").join(rows)
