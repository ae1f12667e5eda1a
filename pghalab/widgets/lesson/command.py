"""Show a shell command with its prompt, wrapped between its options and with a mark on each continuation row.

A placeholder such as `<old_leader>` stands for a value that is not known yet. A remark is a line of prose below the
command.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import accumulate

from rich.cells import cell_len, chop_cells
from textual.content import Content
from textual.geometry import Size
from textual.selection import Selection
from textual.widgets import Static

from pghalab.course.captured_values import describe_placeholder
from pghalab.course.command_lines import split_commands
from pghalab.session.steps.step_command import StepCommand
from pghalab.text import clean
from pghalab.theme import ACCENT, QUIET, WARN

WRAP_MARK = "↪ "
_WORD = re.compile(r"""(?:" "|' '|\S)+\s*|\s+""")
"""A word with the spaces after it. A quoted space is part of its word, because it is invisible at the end of a row."""
_ARGUMENT = r"""(?:"[^"]*"|'[^']*'|\S)+\s*"""
_PHRASE = re.compile(rf"(?:--?\w[\w-]*\s+(?![-|&;<>])|(?:\|\|?|&&)\s+)?{_ARGUMENT}|\s+")
"""An argument, which may be a quoted text, with the option, the pipe or the `&&` before it.

A redirection is not moved to the next row with its file, because `>` would look like a prompt there.
"""
_PART = re.compile(r"[^,/=&]+[,/=&]*\s*|[,/=&]+\s*")
"""A part of a list, a path or an address."""
_UNKNOWN = re.compile(r"<([a-z_]+)>")
"""The placeholder for a value that is not known yet, such as `<old_leader>`."""


def spell_out_placeholders(text: str) -> str:
    """Return a text with its placeholders spelled out: `postgres@<old_leader>` becomes `postgres on the old leader`."""
    return _UNKNOWN.sub(lambda match: describe_placeholder(match[1]), text.replace("@<", " on <"))


def _format_command(text: str, *, has_unknown: bool) -> Content:
    """Return a command whose spelled-out placeholders are highlighted, because they must not be typed literally."""
    pieces = _UNKNOWN.split(text) if has_unknown else [text]
    return Content.assemble(
        *(
            (describe_placeholder(piece), f"italic underline {WARN}") if index % 2 else piece
            for index, piece in enumerate(pieces)
        )
    )


def _format_purpose(purpose: str) -> Content:
    """Return the description of a command's purpose, styled so that it does not look like a command.

    It is shown instead of the command when the learner has to type that command from memory.
    """
    return Content.styled(f"From memory: {clean(purpose)}", f"italic {WARN}")


def wrap_command(line: str, width: int) -> list[str]:
    """Wrap a line into rows that concatenate to the line again. All rows but the first leave room for `WRAP_MARK`."""
    room = max(2, width - len(WRAP_MARK))
    rows = [""]
    for piece in _split_to_fit(line, room, (_PHRASE, _WORD, _PART)):
        limit = room if len(rows) > 1 else width
        if rows[-1] and cell_len((rows[-1] + piece).rstrip()) > limit:
            rows.append("")
        rows[-1] += piece
    return rows


def _split_to_fit(text: str, width: int, patterns: Sequence[re.Pattern[str]]) -> Iterator[str]:
    """Yield the matches of the first pattern. One that is longer than a row is split with the next pattern."""
    if not patterns:
        yield from chop_cells(text, width)
        return
    for piece in patterns[0].findall(text):
        if cell_len(piece.rstrip()) <= width:
            yield piece
        else:
            yield from _split_to_fit(piece, width, patterns[1:])


def _split(command: StepCommand, parts: Sequence[str] = ()) -> list[StepCommand]:
    """Split a command into the parts that are each shown after a separate prompt."""
    if not command.text:
        return []
    if command.asked:
        parts = split_commands(command.text)
    return [replace(command, text=part) for part in parts] or [command]


def _list_lines(command: StepCommand) -> list[Content]:
    sign = "#" if command.who.startswith("root") else "$"
    prompt = clean(f"{spell_out_placeholders(command.who)} {sign} ") if command.who else ""
    if command.text in command.asked:
        text = _format_purpose(command.asked[command.text])
    else:
        text = _format_command(clean(command.text).rstrip("\n"), has_unknown=bool(command.unknown))
    return Content.assemble((prompt, f"bold {ACCENT}"), text).split("\n")


def count_command_rows(command: StepCommand, width: int) -> int:
    """Return the rows of a command in a `CommandView` of this inner width."""
    return sum(len(wrap_command(line.plain, width)) for part in _split(command) for line in _list_lines(part))


def draw_commands(commands: Sequence[StepCommand], width: int) -> list[Content]:
    """Return the rows of commands, each after its prompt, as a `CommandView` of this inner width shows them."""
    rows = _wrap_lines([line for command in commands for line in _list_lines(command)], width)
    return [Content.assemble((mark, QUIET), row.rstrip()) for mark, row in rows]


def _wrap_lines(lines: Sequence[Content], width: int) -> list[tuple[str, Content]]:
    """Return each row with its prefix: `WRAP_MARK` for a continuation row, and nothing for a line's first row."""
    rows = []
    for line in lines:
        ends = list(accumulate(map(len, wrap_command(line.plain, width))))
        rows += [(WRAP_MARK if at else "", row) for at, row in enumerate(line.divide(ends[:-1]))]
    return rows


class CommandView(Static):
    """Shows a command, a remark, or both."""

    DEFAULT_CSS = "CommandView { height: auto; width: 1fr; background: $boost; padding: 0 1; }"

    def __init__(self, *, classes: str | None = None) -> None:
        super().__init__("", classes=classes)
        self._lines: list[Content] = []
        self._remarks: list[Content] = []
        self._shown = Content("")

    def show(self, command: StepCommand | None, remark: Content | None = None, parts: Sequence[str] = ()) -> None:
        """Show the command, or each of its `parts` after a prompt. The remark follows as ordinary text."""
        self.show_all([] if command is None else _split(command, parts), remark)

    def show_all(self, commands: Sequence[StepCommand], remark: Content | None = None) -> None:
        """Show several commands, each after its own prompt."""
        self._lines = [line for command in commands for line in _list_lines(command)]
        self._remarks = [remark] if remark else []
        text = Content("\n").join([*self._lines, *self._remarks])
        if not text.is_same(self._shown):
            self._shown = text
            self.update(text)

    def _list_rows(self, width: int) -> list[tuple[str, Content]]:
        rows = _wrap_lines(self._lines, width)
        return [*rows, *(("", line) for remark in self._remarks for line in remark.split("\n"))]

    def _wrap(self, width: int) -> Content:
        return Content("\n").join(Content.assemble((mark, QUIET), row.rstrip()) for mark, row in self._list_rows(width))

    def render(self) -> Content:
        """Return the rows for the current width."""
        return self._wrap(self.content_size.width)

    def get_content_height(self, container: Size, viewport: Size, width: int) -> int:
        """Return the number of rows at this width."""
        return self._wrap(width).get_height({}, width) if width else 0

    def on_resize(self) -> None:
        """Wrap the command again."""
        self.refresh()

    def get_selection(self, selection: Selection) -> tuple[str, str] | None:
        """Return the selected text without the marks and line breaks of the wrapping, so that it can be pasted."""
        selected = ""
        for number, (mark, row) in enumerate(self._list_rows(self.content_size.width)):
            span = selection.get_span(number)
            if span is None:
                continue
            start = max(0, span[0] - len(mark))
            end = None if span[1] == -1 else max(0, span[1] - len(mark))
            if selected and not mark:
                selected += "\n"
            selected += row.plain[start:end]
        return selected, "\n"
