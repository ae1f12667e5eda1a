"""The summary after the last lesson."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.widgets import Static

from pghalab.course.failures import MeasuredFailure
from pghalab.course.models import Course, Lesson
from pghalab.course.nights.results import read_results
from pghalab.course.progress.course_progress import Summary, list_answered_questions, list_lessons, summary
from pghalab.screens.base import ConsoleScreen, on_session_event
from pghalab.session.events import StatesChanged
from pghalab.theme import ACCENT, QUIET, state_symbol
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.estimate import format_predictions
from pghalab.widgets.keys import KeyLine, bindings, find_named_actions, format_keys
from pghalab.widgets.text import plain

_NEXT_STEPS = (
    ("{end.live}", "watch the cluster"),
    ("{end.shell}", "break it in a shell"),
    ("{end.home}", "the list of lessons; you can repeat every step"),
)
_ON_OWN_MACHINE = (
    ("pghalab night", "you are on call: famous outages, on a real cluster"),
    ("pghalab drill", "does your own application survive a failover?"),
    ("pghalab export --real", "this cluster for your own three machines, with TLS, backups and alerts"),
    ("{app.lab} › Export lab", "this deployment as a compose file and a script, to be used without pghalab"),
    ("pghalab journal export", "what you did; with --format html it is a handout to keep or print"),
    ("  --format failures", "one table for your boss: outage, loss, and the setting that changes them"),
    ("pghalab lint", "checks lessons of your own; they are Markdown files like these"),
)


class CourseEndScreen(ConsoleScreen):
    """Shows what the user built, measured outages and next steps."""

    DEFAULT_CSS = """
    CourseEndScreen Static { height: auto; width: 1fr; max-width: 110; padding: 0 1; }
    CourseEndScreen .head { text-style: bold; background: $panel; max-width: 100%; }
    CourseEndScreen .part { margin: 1 0 0 0; }
    CourseEndScreen #predicted { padding: 0 1 0 3; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("end")

    def compose(self) -> ComposeResult:
        """Create the parts."""
        course, route_id = self.console.session.state.course, self.console.session.state.route
        route = course.definition.routes.get(route_id) if course is not None else None
        yield Static(
            plain(f"The end of the route “{route.title}”" if route else "The end of the course"), classes="head"
        )
        with KeyScroll(can_focus=True):
            yield Static("", id="answered", classes="part")
            yield Static("", id="learned", classes="part")
            yield Static(Content.styled("What you predicted", "bold"), classes="part predicted")
            yield Static("", id="predicted", classes="predicted")
            yield Static("", id="failures", classes="part")
            yield Static("", id="measured", classes="part")
            if self.console.policy.own_machine:
                yield Static(_describe_nights(read_results()), classes="part")
            if course is not None and course.definition.at_work:
                tasks = [*course.definition.at_work.items()]
                yield Static(_format_list("On Monday, on your own cluster", tasks), classes="part")
            yield Static(_format_list("Next steps", self._choose_next_steps()), classes="part")
        yield KeyLine()

    def _choose_next_steps(self) -> list[tuple[str, str]]:
        policy = self.console.policy
        steps = [*_NEXT_STEPS, *(_ON_OWN_MACHINE if policy.own_machine else ())]
        allowed = [
            (format_keys(self, key), words) for key, words in steps if all(map(policy.allows, find_named_actions(key)))
        ]
        course = self.console.session.state.course
        return [*allowed, *(course.definition.links.items() if course is not None else ())]

    def on_mount(self) -> None:
        """Fill in the summary."""
        self.query_one(KeyScroll).focus()
        self._show()

    @on_session_event(StatesChanged)
    def _show(self) -> None:
        state = self.console.session.state
        if state.course is None:
            return
        answered = list_answered_questions(state.course, state.steps, state.skipped)
        self.query_one("#answered").display = bool(answered)
        self.query_one("#answered", Static).update(_describe_answers(answered, len(state.course.definition.questions)))
        course_summary = summary(state.course, state.steps, state.cluster.events, state.skipped)
        self.query_one("#learned", Static).update(
            _describe_lessons(state.course, course_summary, list_lessons(state.course, state.steps, state.route))
        )
        predictions = [prediction for lesson in state.course.lessons for prediction in state.predictions(lesson)]
        given = [prediction for prediction in predictions if prediction.estimate is not None]
        self.query(".predicted").set(display=bool(given))
        self.query_one("#predicted", Static).update(format_predictions(given, state.text))
        failures = [failure for failure in state.failures if failure.is_measured]
        self.query_one("#failures").display = bool(failures)
        self.query_one("#failures", Static).update(_describe_failures(failures))
        self.query_one("#measured", Static).update(_describe_measurements(course_summary))

    def action_home(self) -> None:
        """Return to the home screen."""
        self.console.go_home()


def _describe_answers(answered: Sequence[str], total: int) -> Content:
    sign, style = state_symbol("done")
    lines = [Content.styled("You can now answer the questions that your team will ask", "bold")]
    lines += [Content.assemble((f"  {sign} ", style), plain(question)) for question in answered]
    if left := total - len(answered):
        words = "One question is" if left == 1 else f"{left} questions are"
        lines.append(Content.styled(f"  {words} left. Find them on the first screen.", QUIET))
    return Content("\n").join(lines)


def _describe_lessons(course: Course, course_summary: Summary, listed: Sequence[Lesson]) -> Content:
    """Return how many of the listed lessons are done in each part, and how many steps are left."""
    lines = [Content.styled("What you built and repaired", "bold")]
    words = {lesson.id: word for lesson, word, _ in course_summary.lessons}
    for heading, part_lessons in course.parts:
        lessons = [lesson for lesson in part_lessons if lesson in listed]
        if not lessons:
            continue
        done = sum(words[lesson.id] == "done" for lesson in lessons)
        sign, style = state_symbol("done" if done == len(lessons) else "begun" if done else "todo")
        text = f"{heading}: {done} of {len(lessons)} lessons" if heading else f"{done} of {len(lessons)} lessons"
        lines.append(Content.assemble((f"  {sign} ", style), plain(text)))
    if left := course_summary.left:
        count = "One step is" if left == 1 else f"{left} steps are"
        lines.append(Content.styled(f"  {count} left. Go home to continue.", QUIET))
    return Content("\n").join(lines)


def _describe_failures(failures: Sequence[MeasuredFailure]) -> Content:
    lines = [Content.assemble(("Outage".rjust(14), "bold"), ("Lost".rjust(14), "bold"), ("  Failure", "bold"))]
    for failure in failures:
        name, _, outage, lost, _ = failure.format_cells()
        lines.append(plain(f"{outage:>14}{lost:>14}  {name}"))
    return Content("\n").join([Content.styled("What each failure cost", "bold"), *lines])


def _describe_measurements(summary: Summary) -> Content:
    lines = [Content.styled("What this console measured on your cluster", "bold")]
    if summary.leaders:
        lines.append(Content(f"  A leader was elected {summary.leaders} times."))
    if summary.gaps:
        lines.append(Content(f"  {describe_outages(summary.gaps)}"))
        words = "  Measured about once a second. For exact times, run a writer as in the lessons."
        lines.append(Content.styled(words, QUIET))
    if len(lines) == 1:
        lines.append(Content.styled("  No write outage so far.", QUIET))
    return Content("\n").join(lines)


def describe_outages(gaps: Sequence[float]) -> str:
    """Return the number of write outages and their lengths, from the seconds of each."""
    shortest, longest = (f"about {gap:.0f} s" if gap >= 1 else "less than a second" for gap in (min(gaps), max(gaps)))
    if len(gaps) == 1:
        return f"One write outage, which lasted {longest}."
    return f"{len(gaps)} write outages: the shortest lasted {shortest}, the longest {longest}."


def _describe_nights(results: Mapping[str, str]) -> Content:
    lines = [Content.styled("Your nights on call", "bold")]
    lines += [plain(f"  {name}: {summary}") for name, summary in results.items()]
    return Content("\n").join(
        lines
        if results
        else [*lines, Content.styled("  None so far. Choose one below the lessons, or run: pghalab night", QUIET)]
    )


def _format_list(title: str, ways: Sequence[tuple[str, str]]) -> Content:
    width = max(len(key) for key, _ in ways)
    lines = [Content.styled(title, "bold")]
    lines += [Content.assemble(("  " + key.ljust(width + 2), f"bold {ACCENT}"), plain(words)) for key, words in ways]
    return Content("\n").join(lines)
