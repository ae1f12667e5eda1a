"""The widgets that the audience of a presentation sees.

An output that does not fit is folded: lines that the step's text does not mention are collapsed.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass

from rich.cells import cell_len
from textual.app import ComposeResult
from textual.containers import Vertical, VerticalScroll
from textual.content import Content
from textual.geometry import Size
from textual.message import Message
from textual.widget import Widget
from textual.widgets import Static

from pghalab.course.command_lines import split_commands
from pghalab.course.models import Step, WidgetName
from pghalab.course.quorum_table import format_quorum_table
from pghalab.presenter.pages import describe_action
from pghalab.presenter.recorded_playback import StepRecording
from pghalab.presenter.screens.file_layout import ShownFile, measure_file
from pghalab.presenter.screens.file_view import FileView
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.step_command import StepCommand
from pghalab.theme import QUIET, WARN
from pghalab.widgets.common import replace_children
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.output_layout import OutputRow, OutputSearchTerms, lay_out
from pghalab.widgets.lesson.paging import find_page_starts, is_split, locate_diagrams
from pghalab.widgets.lesson.recorded_failover import RecordedFailover
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.text import plain

MAX_OUTPUT_LINES = 200
"""The number of lines that are kept: the audience sees the end of the output."""


def create_projected_widget(name: WidgetName) -> Widget:
    """Create a step's widget without buttons, because a remote cannot press them and their keys have other effects."""
    if name == "failover":
        return RecordedFailover(has_button=False)
    return LessonText(format_quorum_table())


class AudienceCard(Vertical):
    """Shows the command, progress and output of a step while the projector does not show the step's shell."""

    DEFAULT_CSS = """
    AudienceCard { height: 1fr; padding: 0 2; }
    AudienceCard .command { margin: 0 0 1 0; }
    AudienceCard OutputView { height: auto; max-height: 1fr; display: none; scrollbar-size: 0 0; padding: 0 1; }
    AudienceCard .recorded { height: 1; width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; }
    AudienceCard OutputView.-some { display: block; }
    """
    _output_rows = 0

    def compose(self) -> ComposeResult:
        """Create the command or its file, the progress bar and the output."""
        yield CommandView(classes="command")
        yield FileView()
        yield TaskProgressBar()
        yield Static("", classes="recorded")
        view = OutputView(wraps=False)
        view.can_focus = False
        yield view

    def show(
        self,
        step: Step,
        command: StepCommand,
        run: LiveRun | None,
        recorded: StepRecording | None = None,
        file: ShownFile | None = None,
    ) -> None:
        """Show a step's command with the progress and output of its last run.

        `recorded` is the step's output from an earlier recording. It replaces the output of a run that has not ended
        yet. `file` is the file that the command writes.
        """
        action = describe_action(step)
        command_view = self.query_one(CommandView)
        command_view.show(command, None if command.text else plain(action), split_commands(command.text))
        command_view.display = file is None and bool(command.text or action)
        self.query_one(FileView).show(file)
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
        self._output_rows = min(len(lines), MIN_OUTPUT_ROWS) + mark.display
        self.on_resize()

    def on_resize(self) -> None:
        """Give a file the rows that the end of the output does not need."""
        if self.size.height:
            self.query_one(FileView).fit(self.size.height - self._output_rows)


TEXT_WIDTH = 84
"""The columns of a page of text; see `AudiencePage.DEFAULT_CSS`."""
MIN_OUTPUT_ROWS = 4
"""The rows that an output keeps even if its explanation then needs another page."""


class ExplainedOutput(Widget):
    """Shows a step's output above its explanation. If space is short, only the lines that the step mentions stay."""

    DEFAULT_CSS = """
    ExplainedOutput { background: $boost; padding: 0 1; margin: 0 0 1 0; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def __init__(self, lines: Sequence[str], search_terms: OutputSearchTerms, *, is_wide: bool = False) -> None:
        """`search_terms` select the output lines that the step's text mentions; `is_wide` uses the full width."""
        super().__init__()
        self._lines = lines
        self._mentions = search_terms.find(lines)
        self._max_rows = 0
        self.styles.max_width = "100%" if is_wide else max(TEXT_WIDTH, *(cell_len(line) + 2 for line in lines))

    @property
    def whole_rows(self) -> int:
        """The rows of the whole output."""
        return len(lay_out(self._lines, self.content_size.width))

    def fit(self, rows: int) -> None:
        """Use no more than this many rows, unless the mentioned lines need more."""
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
    return Content.styled(row.text, "bold $text-accent on $foreground 12%") if row.is_marked else Content(row.text)


@dataclass(frozen=True, slots=True)
class PagePlace:
    """A place in content that has several pages. The pages of a file come first, and then the content scrolls."""

    file_page: int = 0
    row: float = 0.0


class AudiencePage(VerticalScroll, can_focus=False):
    """Shows some widgets, centered, one page at a time."""

    DEFAULT_CSS = """
    AudiencePage { height: 1fr; padding: 1 2; align: center middle; scrollbar-size-vertical: 0; }
    /* A result stays where its command was. */
    AudiencePage.-top { padding: 0 2; align: left top; }
    AudiencePage.-top > * { max-width: 96; }
    AudiencePage.-top > CommandView, AudiencePage.-top > FileView { max-width: 100%; }
    AudiencePage > .goals { margin: 0 0 1 0; padding: 0; }
    AudiencePage > * { width: 1fr; max-width: 84; height: auto; }
    AudiencePage > .head { margin: 0 0 1 0; }
    AudiencePage > .-continued { margin: 0; }
    AudiencePage > .asked { margin: 1 0 0 0; }
    AudiencePage > Markdown { margin: 0; padding: 0; background: transparent; }
    AudiencePage > Markdown:last-child > MarkdownBlock:last-child { margin-bottom: 0; }
    AudiencePage > ExplainedOutput:last-child, AudiencePage > .head:last-child, AudiencePage > .goals:last-child
        { margin: 0; }
    AudiencePage > Markdown MarkdownFence { margin: 0 0 1 0; }
    AudiencePage > Markdown MarkdownFence > Label { width: 100%; padding: 0 2; }
    AudiencePage > Markdown MarkdownTableContent { keyline: none; grid-gutter: 0 1; }
    AudiencePage > .correction { margin: 1 0 0 0; border-left: thick $warning; padding: 0 1; }
    """

    _key: object = None
    drawn: object = None
    """The key of the current content."""
    preferred_rows = 0
    """The height at which the content needs one page, with its output unfolded and the map directly below it."""

    least_rows = 0
    """The height at which the content needs one page, with its output folded and its file in columns."""
    is_measured = False
    """False while `preferred_rows` and `least_rows` still describe the previous content."""
    _shows_end = False
    _opening = PagePlace()

    class Measured(Message):
        """Posted when the height that the content needs, `preferred_rows` or `least_rows`, has changed."""

    def expect(self, key: object) -> bool:
        """Note the `key` that identifies the next content; return False if it is the same as in the last call."""
        is_new = key != self._key
        self._key = key
        return is_new

    async def show(
        self, key: object, parts: Sequence[Widget], *, at_top: bool, from_end: bool, place: PagePlace
    ) -> None:
        """Show widgets from a `place`, or `from_end` their last page. They are centered unless `at_top`."""
        await replace_children(self, lambda: parts)
        self.set_class(at_top, "-top")
        self.drawn = key
        self.is_measured = False
        self._shows_end = from_end
        self._opening = place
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
        preferred = used + self.styles.padding.top
        least = preferred
        # A conclusion moves to the next page rather than fold the output.
        needed = used - sum(part.outer_size.height for part in self.query_children(".conclusion"))
        spare = self.scrollable_content_region.height - needed
        # Only the longest output folds. If all did, each would give up the rows that are missing.
        output = max(self.query_children(ExplainedOutput), key=lambda output: output.whole_rows, default=None)
        foldable = 0 if output is None else output.outer_size.height - min(output.whole_rows, MIN_OUTPUT_ROWS)
        least -= foldable
        if (view := self.file_view) is not None and view.file is not None:
            rows = view.outer_size.height
            view.fit(rows + spare + foldable)
            view.show_page(view.pages - 1 if self._shows_end else self._opening.file_page)
            spare -= view.get_content_height(self.size, self.size, view.content_size.width) - rows
            one_column_rows, fewest_rows = measure_file(view.file, view.content_size.width)
            preferred += one_column_rows - rows
            least += fewest_rows - rows
        if output is not None:
            output.fit(output.outer_size.height + spare)
            preferred += output.whole_rows - output.outer_size.height
        if self._shows_end:
            self.scroll_end(animate=False, immediate=True)
        elif self._opening.row:
            self.scroll_to(y=self._opening.row, animate=False, immediate=True)
        self._hide_split_diagrams()
        if not self.is_measured or (preferred, least) != (self.preferred_rows, self.least_rows):
            self.is_measured = True
            self.preferred_rows = preferred
            self.least_rows = least
            self.post_message(self.Measured())

    @property
    def file_view(self) -> FileView | None:
        """The file in the content; None if it has none."""
        return next(iter(self.query_children(FileView)), None)

    @property
    def place(self) -> PagePlace:
        """The place that is shown."""
        view = self.file_view
        return PagePlace(0 if view is None else view.page, self.scroll_y)

    @property
    def diagram_rows(self) -> int:
        """The height at which the highest diagram fits on one page."""
        rows = max(map(len, locate_diagrams(self).values()), default=0)
        return rows + self.styles.padding.top if rows else 0

    def _hide_split_diagrams(self) -> None:
        """Leave out a diagram of which this page has only a part. Another page has it whole."""
        for diagram, rows in locate_diagrams(self).items():
            is_hidden = is_split(rows, round(self.scroll_y), self.scrollable_content_region.height)
            # The block itself stays visible, because an invisible widget has no region to measure.
            for drawing in diagram.children:
                drawing.visible = not is_hidden

    @property
    def _page_starts(self) -> list[int]:
        diagrams = list(locate_diagrams(self).values())
        return find_page_starts(self.max_scroll_y, self.scrollable_content_region.height, diagrams)

    @property
    def pages(self) -> int:
        """The number of pages."""
        view = self.file_view
        return len(self._page_starts) + (0 if view is None else view.pages - 1)

    def turn(self, by: int) -> bool:
        """Show the next page, or the previous one. Return False if there is none."""
        self._shows_end = False
        self._opening = PagePlace(self.place.file_page)
        view = self.file_view
        if view is not None and not self.scroll_y and 0 <= view.page + by < view.pages:
            self._opening = PagePlace(view.page + by)
            view.show_page(self._opening.file_page)
            return True
        starts = self._page_starts
        number = bisect_left(starts, self.scroll_y) + by
        to = starts[min(max(0, number), len(starts) - 1)]
        if to == self.scroll_y:
            return False
        self.scroll_to(y=to, animate=False, immediate=True)
        self._hide_split_diagrams()
        return True
