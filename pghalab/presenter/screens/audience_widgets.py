"""The widgets that the audience of a presentation sees."""

from __future__ import annotations

import asyncio
import math
import re
from collections.abc import Callable, Sequence

from rich.cells import cell_len
from textual.app import ComposeResult
from textual.containers import Vertical, VerticalScroll
from textual.content import Content
from textual.geometry import Size
from textual.message import Message
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import Static

from pghalab.course.command_lines import break_lines, split_commands
from pghalab.course.goals import list_goals
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import EstimateStep, QuestionStep, ReadStep
from pghalab.lab.types import LabError, Listener, User
from pghalab.presenter.measurements import Measurement
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.recorded_playback import StepRecording
from pghalab.presenter.screens.goals import render_goals
from pghalab.presenter.screens.measurement_view import FiguresView, format_guess
from pghalab.presenter.screens.redaction import OutputRedactor
from pghalab.presenter.status import GoalStatus
from pghalab.session.live_run import LiveRun
from pghalab.session.shells.open_shells import Shell
from pghalab.session.state import SessionState
from pghalab.session.steps.step_command import StepCommand
from pghalab.theme import ACCENT, OK, QUIET, WARN
from pghalab.widgets.common import replace_children
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.output_layout import OutputRow, OutputWords, find_output_words, lay_out
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.lesson.step_widgets import create_widget
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import paragraph, plain

MAX_OUTPUT_LINES = 200
"""The number of lines that are kept: the audience sees the end of the output."""


class AudienceCard(Vertical):
    """The card of a step without the parts that only the presenter needs."""

    DEFAULT_CSS = """
    AudienceCard { height: 1fr; padding: 0 2; }
    AudienceCard .command { margin: 0 0 1 0; }
    AudienceCard OutputView { height: auto; max-height: 1fr; display: none; scrollbar-size: 0 0; padding: 0 1; }
    AudienceCard .recorded { height: 1; width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; }
    AudienceCard OutputView.-some { display: block; }
    """

    def compose(self) -> ComposeResult:
        """Create the command, the progress bar and the output."""
        yield CommandView(classes="command")
        yield TaskProgressBar()
        yield Static("", classes="recorded")
        view = OutputView(wraps=False)
        view.can_focus = False
        yield view

    def show(
        self, step: Step, command: StepCommand, run: LiveRun | None, recorded: StepRecording | None = None
    ) -> None:
        """Show a step's command with its last run. While that is running, `recorded` can replace its output."""
        card = step.kind.card
        if card is None:
            return
        self.query_one(CommandView).show(
            command, None if command.text else plain(card.text), split_commands(command.text)
        )
        self.query_one(TaskProgressBar).show(run.progress if run is not None and run.active else None)
        mark = self.query_one(".recorded", Static)
        mark.display = recorded is not None
        if recorded is not None:
            # Put the remark before the versions, which may be cut off.
            label = recorded.title.replace(" · ", " · the real step is still running · ", 1)
            mark.update(Content.styled(label, f"bold {WARN}"))
            lines: Sequence[str] = recorded.lines[-MAX_OUTPUT_LINES:]
        else:
            lines = run.buffer.lines[-MAX_OUTPUT_LINES:] if run is not None else []
        view = self.query_one(OutputView)
        view.set_class(bool(lines), "-some")
        view.show(lines)
        # The audience cannot scroll, and the checks below reduce the height.
        view.call_after_refresh(view.scroll_end, animate=False, x_axis=False)


TEXT_WIDTH = 84
"""The columns of a page of text; see `AudiencePage.DEFAULT_CSS`."""
MIN_OUTPUT_ROWS = 4
"""The rows that an output keeps even if its explanation then needs another page."""


class ExplainedOutput(Widget):
    """Shows a step's output above its explanation. Where room is short, only the lines that the step names stay."""

    DEFAULT_CSS = """
    ExplainedOutput { background: $boost; padding: 0 1; margin: 0 0 1 0; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def __init__(self, lines: Sequence[str], words: OutputWords) -> None:
        super().__init__()
        self._lines = lines
        self._mentions = words.find(lines)
        self._max_rows = 0
        self.styles.max_width = max(TEXT_WIDTH, *(cell_len(line) + 2 for line in lines))

    @property
    def line_count(self) -> int:
        """The number of lines of the whole output."""
        return len(self._lines)

    def fit(self, rows: int) -> None:
        """Use no more than this many rows, as far as the named lines allow it."""
        if (rows := max(MIN_OUTPUT_ROWS, rows)) != self._max_rows:
            self._max_rows = rows
            self.refresh(layout=True)

    def _list_rows(self, width: int) -> list[Content]:
        rows = lay_out(self._lines, width, height=self._max_rows, mentions=self._mentions, fills=True)
        if len(rows) > self._max_rows > MIN_OUTPUT_ROWS:
            # Small gaps are not folded, which here would cost the text another page.
            rows = lay_out(self._lines, width, height=self._max_rows - 1, mentions=self._mentions, fills=True)
        return [_format_row(row) for row in rows]

    def render(self) -> Content:
        """Return the rows for the current width."""
        return Content("\n").join(self._list_rows(self.content_size.width))

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the number of rows at this width."""
        return len(self._list_rows(width))


def _format_row(row: OutputRow) -> Content:
    if row.line < 0:
        return Content.styled(row.text, QUIET)
    return Content.styled(row.text, "bold on $accent 25%") if row.is_marked else Content(row.text)


REPEATED_ROWS = 2
"""The rows of one page that the next page repeats."""


class AudiencePage(VerticalScroll, can_focus=False):
    """Shows some widgets, centered, one page at a time."""

    DEFAULT_CSS = """
    AudiencePage { height: 1fr; padding: 1 2; align: center middle; scrollbar-size-vertical: 0; }
    AudiencePage > * { width: 1fr; max-width: 84; height: auto; }
    AudiencePage > .head { margin: 0 0 1 0; }
    AudiencePage > .asked { margin: 1 0 0 0; }
    AudiencePage > Markdown { margin: 0; padding: 0; background: transparent; }
    AudiencePage > Markdown:last-child > MarkdownBlock:last-child { margin-bottom: 0; }
    AudiencePage > ExplainedOutput:last-child, AudiencePage > .head:last-child { margin: 0; }
    AudiencePage > Markdown MarkdownFence { margin: 0 0 1 0; }
    AudiencePage > Markdown MarkdownFence > Label { width: 100%; padding: 0 2; }
    AudiencePage > Markdown MarkdownTableContent { keyline: none; grid-gutter: 0 1; }
    AudiencePage > .correction { margin: 1 0 0 0; border-left: thick $warning; padding: 0 1; }
    """

    _key: object = None
    drawn: object = None
    """The key of the current content."""
    wanted_rows = 0
    """The height at which the content needs one page, with its output unfolded and the map directly below it."""

    class Measured(Message):
        """The wanted rows have changed."""

    async def show(self, key: object, parts: Callable[[], Sequence[Widget]]) -> None:
        """Show these widgets from the top, unless the content with this key is shown already."""
        self._key = key
        await replace_children(self, parts)
        self.drawn = key
        self.scroll_home(animate=False, immediate=True)
        self.call_after_refresh(self._fit_output)

    def on_resize(self) -> None:
        """Divide the new height between the output and the text."""
        self.call_after_refresh(self._fit_output)

    def watch_virtual_size(self) -> None:
        """Divide the height again: a text gets its height only after it was mounted."""
        self.call_after_refresh(self._fit_output)

    def _fit_output(self) -> None:
        if not self.children or not self.display:
            return
        used = self.children[-1].virtual_region.bottom - self.children[0].virtual_region.y
        rows = used + self.styles.padding.top
        for output in self.query_children(ExplainedOutput):
            output.fit(self.scrollable_content_region.height - used + output.outer_size.height)
            rows += output.line_count - output.outer_size.height
        if rows != self.wanted_rows:
            self.wanted_rows = rows
            self.post_message(self.Measured())

    def shows(self, key: object) -> bool:
        """Return whether the content with this key is shown or about to be."""
        return self._key == key

    @property
    def pages(self) -> int:
        """The number of pages."""
        step = max(1, self.scrollable_content_region.height - REPEATED_ROWS)
        return 1 + math.ceil(self.max_scroll_y / step)

    def turn(self, by: int) -> bool:
        """Show the next page, or the previous one. Return False if there is none."""
        step = by * max(1, self.scrollable_content_region.height - REPEATED_ROWS)
        to = min(max(0, self.scroll_y + step), self.max_scroll_y)
        if to == self.scroll_y:
            return False
        self.scroll_to(y=to, animate=False, immediate=True)
        return True


def format_step_title(step: Step, state: SessionState) -> Content:
    """Return the title above a step's command or its result. That of an exercise is marked as the solution."""
    title = plain(state.text(step.title), f"bold {ACCENT}")
    return _add_badge("SOLUTION", title) if step.kind.exercise else title


def _add_badge(badge: str, title: Content) -> Content:
    return Content.assemble((f" {badge} ", f"bold reverse {ACCENT}"), " ", title)


def _format_lesson_title(playlist: Playlist, lesson: Lesson, state: SessionState) -> Content:
    position = playlist.describe_position(lesson)
    return Content.assemble(plain(state.text(lesson.title)), (f" · {position}" if position else "", QUIET))


def build_text(
    playlist: Playlist, step: Step, state: SessionState, remark: str = "", *, with_correction: bool = False
) -> list[Widget]:
    """Return the text of a step before its command, with an optional remark below its title.

    Only the first page of a lesson is headed by the lesson's title. On the others, the bottom line has it.
    """
    lesson = playlist.course.lesson_of(step.id)
    parts: list[Widget] = []
    if playlist.begins_lesson(step):
        parts.append(Static(_format_lesson_title(playlist, lesson, state).stylize("bold"), classes="head"))
    title = plain(state.text(step.title), f"bold {ACCENT}")
    parts.append(Static(_add_badge("EXERCISE", title) if step.kind.exercise else title, classes="head"))
    if remark:
        parts.append(Static(plain(remark, QUIET), classes="head"))
    parts += [LessonText(state.text(text)) for text in playlist.list_texts(step)]
    if step.widget:
        parts.append(create_widget(step.widget))
    if isinstance(step.kind, EstimateStep):
        parts.append(Static(paragraph(state.text(step.kind.text)).stylize("bold"), classes="asked"))
    if with_correction and isinstance(step.kind, ReadStep) and step.correction:
        parts.append(_build_correction(step, state))
    if step.kind.exercise:
        goals = [GoalStatus(state.text(goal.text), reached=False) for goal in list_goals(step, StepStatus())]
        parts.append(Static(render_goals(goals) or plain("Solve this yourself.", QUIET)))
    return parts


def has_explanation(step: Step, *, with_correction: bool) -> bool:
    """Return whether a step has a text to show after its command."""
    return bool(step.after.strip() or (with_correction and step.correction))


def build_result(
    lesson: Lesson, step: Step, state: SessionState, measurement: Measurement, run: LiveRun | None
) -> list[Widget]:
    """Return the figures that a step has measured, the guesses, and the output of its `run`."""
    parts = [Static(format_step_title(step, state), classes="head"), FiguresView(measurement.figures)]
    parts += [Static(format_guess(guess, state.text), classes="head") for guess in measurement.guesses]
    return [*parts, *_build_output(lesson, step, state, run)]


def build_explanation(
    lesson: Lesson, step: Step, state: SessionState, run: LiveRun | None, *, with_correction: bool
) -> list[Widget]:
    """Return the output of a step's `run` with its explanation and correction."""
    parts = [Static(format_step_title(step, state), classes="head"), *_build_output(lesson, step, state, run)]
    if step.after.strip():
        parts.append(LessonText(state.text(step.after)))
    if with_correction and step.correction:
        parts.append(_build_correction(step, state))
    return parts


def _build_output(lesson: Lesson, step: Step, state: SessionState, run: LiveRun | None) -> list[Widget]:
    printed = "\n".join(run.buffer.lines[-MAX_OUTPUT_LINES:]).strip("\n") if run is not None else ""
    # A silent command prints nothing, but its shell may print the number of a job.
    if step.silent or not printed.strip():
        return []
    return [ExplainedOutput(printed.split("\n"), find_output_words(lesson, step, state.text))]


def build_waiting_page(playlist: Playlist, lesson: Lesson, state: SessionState, repair: str) -> list[Widget]:
    """Return the page that is shown while the lab is prepared for a lesson; `repair` announces a repair."""
    head = _format_lesson_title(playlist, lesson, state).stylize(f"bold {ACCENT}")
    message = plain(repair) if repair else Content.styled("Preparing the cluster…", QUIET)
    return [Static(head, classes="head"), Static(message), TaskProgressBar()]


def build_end_page(course: Course) -> list[Widget]:
    """Return the page after the last step."""
    credit = plain(course.definition.credit, QUIET)
    return [Static(Content.styled("Thank you", f"bold {ACCENT}"), classes="head"), Static(credit)]


def _build_correction(step: Step, state: SessionState) -> Static:
    head = ("The tutorial is wrong here\n", f"bold {WARN}")
    return Static(Content.assemble(head, paragraph(state.text(step.correction))), classes="correction")


MAX_BAR_COLUMNS = 20
"""The length of the longest bar in columns."""


class AudienceQuestion(Static):
    """Shows a question to the audience."""

    DEFAULT_CSS = "AudienceQuestion { height: auto; margin: 1 0 0 0; }"

    def __init__(self, question: QuestionStep, state: SessionState) -> None:
        super().__init__("")
        self._question = question
        self._state = state

    def show(self, votes: Sequence[int], *, revealed: bool) -> None:
        """Show the choices. Once `revealed`, mark the right one and show the votes."""
        question = self._question
        text = self._state.text
        lines = [paragraph(text(question.text)).stylize("bold"), Content("")]
        for index, choice in enumerate(question.choices):
            right = revealed and index == question.right
            letter = (f"{'✓' if right else ' '} {'abcd'[index]}  ", f"bold {OK if right else ACCENT}")
            label = paragraph(text(choice))
            lines.append(Content.assemble(letter, label.stylize("bold") if right else label))
            if revealed and any(votes):
                lines.append(_draw_bar(votes[index] if index < len(votes) else 0, sum(votes)))
            lines.append(Content(""))
        if revealed:
            lines.append(paragraph(text(question.explain[question.right])))
        self.update(Content("\n").join(lines))


def _draw_bar(count: int, whole: int) -> Content:
    length = round(MAX_BAR_COLUMNS * count / whole) if whole else 0
    return Content.assemble("     ", ("█" * length, ACCENT), (f" {count}", QUIET))


_CLEAR_SCREEN = b"\x0c"
"""Ctrl+L clears the screen, so that the audience sees only this step."""
_ERASE_HISTORY = b"\x1b[H\x1b[2J\x1b[3J"
"""A terminal that gets more rows would fill them with the lines of earlier steps."""
_CLEAR_INPUT = b"\x03"
_ENTER = b"\r"
_PIECE = re.compile(r"[^\x00-\x1f\x7f]+|[\x00-\x1f\x7f]+")


class AudienceShells(ShellPane):
    """Shows one shell. It gets the presenter's keys only while the presenter has taken it over."""

    DEFAULT_CSS = """
    AudienceShells #shell-tabs { display: none; }
    """
    ALLOW_MAXIMIZE = False
    QUIET = True
    PROMPT_LIMIT = None
    redactor: OutputRedactor | None = None
    """Removes private data from the output."""
    _own_number = 0
    """The number of the presenter's own shell."""
    _presented_number = 0
    """The number of the shell that the presentation types into."""
    _has_keys = False
    _lesson = ""
    """The lesson for which the presentation's shells were opened."""

    def output_listener(self, view: TerminalView) -> Listener:
        """Return a listener that draws the output without private data."""
        view.watched = True
        return view.receive if self.redactor is None else self.redactor.wrap(view.receive, view.feed)

    def select_shell(self, number: int) -> None:
        """Show a shell without giving it the focus."""
        self._selected = number
        self._update_tabs()
        for other, view in self._views.items():
            view.can_focus = self._has_keys and other == number
            if view.can_focus:
                view.focus()

    # Controlled by the presentation

    async def prepare_shell(self, lesson: str, node: str, user: User) -> None:
        """Show a shell that waits at its prompt; raises LabError.

        Each lesson gets new shells: older ones do not know what the previous lesson added to the profile.
        """
        if lesson != self._lesson:
            self._lesson = lesson
            await self._close_idle()
        idle = self._find_idle(node, user)
        if idle is not None:
            self._presented_number = idle.number
            self.select_shell(idle.number)
        else:
            opened = await self.open(node, "root")
            self._presented_number = opened.number
            await self.become(user, opened)
        shell = self.presented_shell
        view = self._views.get(self._presented_number)
        if shell is None or view is None:
            raise LabError("the shell was closed.", node=node)
        await self.wait_until(shell, view, lambda: shell.is_idle and view.accepts_pastes)
        view.feed(_ERASE_HISTORY)
        view.send_input(_CLEAR_SCREEN)

    async def _close_idle(self) -> None:
        """Close shells in which nothing is running. Background processes continue."""
        idle = [tab.shell for number, tab in self._tabs.items() if number != self._own_number and tab.shell.is_idle]
        await asyncio.gather(*(shell.close() for shell in idle))

    def _find_idle(self, node: str, user: User) -> Shell | None:
        fits = (tab.shell for number, tab in self._tabs.items() if number != self._own_number)
        return next((shell for shell in fits if shell.location == (node, user) and shell.is_idle), None)

    def fit_command(self, command: str) -> str:
        """Return the command with line breaks between its words, if it is too long for the row of the prompt."""
        view = self._views.get(self._presented_number)
        shell = self.presented_shell
        if view is None or view.terminal is None or shell is None:
            return command
        node, user = shell.location
        # The view has no size while a page of text covers it, but its terminal keeps one.
        return break_lines(command, view.terminal.screen.columns, len(f"{user}@{node}:~$ "))

    def type_text(self, text: str) -> None:
        """Type at the prompt. Control characters such as a newline are pasted, so that they do not run the command."""
        view = self._views.get(self._presented_number)
        if view is None or view.terminal is None:
            return
        view.scroll_to_end()
        for piece in _PIECE.findall(text):
            view.send_input(piece.encode() if piece.isprintable() else view.terminal.encoder.paste(piece))

    def enter(self) -> None:
        """Press Enter."""
        self._press(_ENTER)

    def clear_input(self) -> None:
        """Delete typed text that was not entered."""
        self._press(_CLEAR_INPUT)

    def _press(self, key: bytes) -> None:
        if (view := self._views.get(self._presented_number)) is not None:
            view.send_input(key)

    @property
    def presented_shell(self) -> Shell | None:
        """The shell that the presentation types into."""
        tab = self._tabs.get(self._presented_number)
        return tab.shell if tab is not None else None

    @property
    def problem(self) -> str:
        """Why the shell cannot be used; empty if it can."""
        shell = self.presented_shell
        return "The shell was closed." if shell is None else shell.problem

    # Controlled by the presenter

    async def lend_keys(self, node: str, user: User, *, own_shell: bool) -> None:
        """Give the keys to the presenter's own shell or to the shell of the presentation; raises LabError."""
        self._has_keys = True
        if not own_shell and self._presented_number in self._tabs:
            self.select_shell(self._presented_number)
        elif self._own_number in self._tabs and self._tabs[self._own_number].shell.state != "closed":
            self.select_shell(self._own_number)
        else:
            self._own_number = (await self.open(node, user)).number

    def return_keys(self) -> None:
        """Return the keys to the presentation, and show its shell."""
        self._has_keys = False
        self.select_shell(self._presented_number if self._presented_number in self._tabs else self._selected)
        screen: Screen[object] = self.screen
        screen.set_focus(None)

    @property
    def has_keys(self) -> bool:
        """Whether the presenter has the keys."""
        return self._has_keys
