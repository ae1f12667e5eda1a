"""Show a file on the projector: one that a step writes, or a long listing in a step's text."""

from __future__ import annotations

import re
from pathlib import PurePosixPath

from textual.content import Content
from textual.geometry import Size
from textual.widget import Widget

from pghalab.course.models import Course, Step
from pghalab.markdown import is_diagram
from pghalab.presenter.pages import MAX_SHORT_TEXT_ROWS, MAX_TEXT_ROWS, count_text_rows
from pghalab.presenter.screens.file_layout import Page, ShownFile, lay_out_file
from pghalab.presenter.written_files import find_new_lines, find_written_file
from pghalab.session.steps.step_command import StepCommand
from pghalab.widgets.lesson.lesson_text import LessonText

FILE_PADDING = 2
_ANY_HEIGHT = 1000
_FENCE = re.compile(r"^```(?P<language>.*)\n(?P<code>(?s:.*?))\n```$", re.MULTILINE)


def build_shown_file(course: Course, step: Step, command: StepCommand, *, needs_commands: bool) -> ShownFile | None:
    """Return the file that a step's command writes; None if it writes none."""
    file = find_written_file(command.text)
    if file is None:
        return None
    return ShownFile(
        lines=file.lines,
        language=PurePosixPath(file.path).suffix.removeprefix(".") or "text",
        new_lines=find_new_lines(course, step),
        who=command.who,
        before=file.before,
        opening=file.opening,
        delimiter=file.delimiter,
        after=file.after,
        needs_commands=needs_commands,
    )


def build_text_parts(markdown: str) -> list[Widget]:
    """Return the widgets of a text. A long code block with little text around it is shown as a file."""
    for fence in _FENCE.finditer(markdown):
        lines = tuple(fence["code"].split("\n"))
        before = markdown[: fence.start()].strip()
        after = markdown[fence.end() :].strip()
        has_room = max(count_text_rows(before), count_text_rows(after)) <= MAX_SHORT_TEXT_ROWS
        if len(lines) > MAX_TEXT_ROWS and has_room and not is_diagram(fence["language"]):
            parts: list[Widget] = [LessonText(before)] if before else []
            parts.append(FileView(ShownFile(lines, fence["language"] or "text"), classes="head"))
            if after:
                parts.append(LessonText(after))
            return parts
    return [LessonText(markdown)]


class FileView(Widget):
    """Shows a file in the rows that it is given, one page at a time if they are too few."""

    DEFAULT_CSS = """
    FileView { height: auto; width: 1fr; background: $boost; padding: 0 1; text-wrap: nowrap; text-overflow: ellipsis; }
    """

    def __init__(self, file: ShownFile | None = None, *, classes: str | None = None) -> None:
        super().__init__(classes=classes)
        self.file = file
        self._max_rows = _ANY_HEIGHT
        self._page = 0

    def show(self, file: ShownFile | None) -> None:
        """Show another file, or hide the view."""
        self.display = file is not None
        if file != self.file:
            self.file = file
            self.refresh(layout=True)

    def fit(self, rows: int) -> None:
        """Use no more than this many rows."""
        if rows != self._max_rows:
            self._max_rows = rows
            self.refresh(layout=True)

    @property
    def pages(self) -> int:
        """The number of pages."""
        return len(self._lay_out(self.content_size.width))

    @property
    def page(self) -> int:
        """The index of the page that is shown."""
        return min(self._page, self.pages - 1)

    def show_page(self, index: int) -> None:
        """Show a page, or the last one if there are fewer."""
        if index != self._page:
            self._page = index
            self.refresh(layout=True)

    def _lay_out(self, width: int) -> tuple[Page, ...]:
        return ((),) if self.file is None or width < 1 else lay_out_file(self.file, width, self._max_rows)

    def render(self) -> Content:
        """Return the rows of the page."""
        return Content("\n").join(self._lay_out(self.content_size.width)[self.page])

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the rows of the highest page, so that the text below the file stays in its place."""
        return max(map(len, self._lay_out(width)))
