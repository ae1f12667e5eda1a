"""Fit a command's output into limited space: wrap long lines, and fold the lines and columns that do not matter.

To fold is to replace with `⋯`. The parts that matter are mentions: those that the step's text, its checks or its `mark`
key refer to. `mark` lists strings whose lines the author wants highlighted. A line is a line of the output, and a row
is a row of the screen.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise, takewhile

import regex
from rich.cells import cell_len, set_cell_size

from pghalab.course.captured_values import TIMEOUT_SECONDS
from pghalab.course.diagrams import remove_diagrams
from pghalab.course.models import Lesson, Step
from pghalab.course.steps import EstimateStep
from pghalab.session.output_buffer import MAX_SHOWN_LINES
from pghalab.text import clean

MAX_UNFOLDED_GAP_ROWS = 2
"""A gap of up to this many rows is not folded, because the row that replaces it would hardly save room."""
MAX_MENTIONS = 6
"""If a word occurs in more lines than this, only the first counts as a mention: the text cannot mean all of them."""
MARKED_SHARE = 2 / 3
"""The share of a folded output's height that may be filled from its first mention down, if it has highlighted lines.

The explanation follows the output, so each further row pushes it away from the lines that it explains.
"""
FOLD = "⋯"
_CODE = re.compile(r"(?<!`)(`+)(?!`)(.+?)(?<!`)\1(?!`)", re.DOTALL)
_LABEL = re.compile(r"\s*([A-Za-z][\w-]*(?: [\w-]+)*)(?=:| {2}|\t)")
_WORD = re.compile(r"[\w-]+")
_HEADING = re.compile(r"--- \S|==> .* <==")
_CELL = re.compile(r"[^|\s][^|]*?(?= *(?:\||$))")


@dataclass(frozen=True, slots=True)
class Mention:
    """A range of characters in one line of an output that the step refers to."""

    line: int
    start: int
    end: int
    is_marked: bool = False
    """Whether it matches the step's `mark` key, so that its line is highlighted."""


@dataclass(frozen=True, slots=True)
class OutputSearchTerms:
    """The search terms with which a step refers to parts of its output."""

    words: tuple[str, ...] = ()
    patterns: tuple[str, ...] = ()
    text: str = ""
    """The words of the step's text, in lowercase. The line `lost rows   0` is a mention if they include `lost rows`."""
    marks: tuple[str, ...] = ()
    """The strings of the step's `mark` key. If the output contains one of them, the other terms are ignored."""

    def find(self, lines: Sequence[str]) -> tuple[Mention, ...]:
        """Return the parts of an output that the step refers to."""
        if marked := tuple(self._find_marks(lines)):
            return (*marked, *_find_headings(lines))
        return (
            *self._find_words(lines),
            *self._find_patterns(lines),
            *self._find_labels(lines),
            *self.find_columns(lines),
            *_find_headings(lines),
        )

    def _find_marks(self, lines: Sequence[str]) -> Iterator[Mention]:
        """Yield the column headers that equal a mark, and for every other mark the lines that contain it."""
        heads = list(_list_column_heads(lines))
        for mark in self.marks:
            if columns := [head for name, head in heads if name == mark]:
                yield from columns
                continue
            for at, line in enumerate(lines):
                if (start := line.find(mark)) >= 0:
                    yield Mention(at, start, start + len(mark), is_marked=True)

    def _find_words(self, lines: Sequence[str]) -> Iterator[Mention]:
        for word in self.words:
            starts = [(at, line.find(word)) for at, line in enumerate(lines) if word in line]
            if len(starts) > MAX_MENTIONS:
                starts = starts[:1]
            for at, start in starts:
                yield Mention(at, start, start + len(word))

    def _find_patterns(self, lines: Sequence[str]) -> Iterator[Mention]:
        """Yield the first match of each regex. Of a multi-line match, only the first and the last line count."""
        text = "\n".join(lines)
        for pattern in self.patterns:
            try:
                match = regex.search(pattern, text, regex.MULTILINE, timeout=TIMEOUT_SECONDS)
            except (TimeoutError, regex.error):
                continue  # The check or the estimate that has the pattern reports this.
            if match is None or not match[0]:
                continue
            for place in {match.start(), match.end() - 1}:
                at = text.count("\n", 0, place)
                begin = text.rfind("\n", 0, place) + 1
                line = lines[at]
                start = match.start() - begin
                end = match.end() - begin
                if "\n" in match[0]:
                    start = place - begin
                    end = place - begin + 1
                if not _BORDER.fullmatch(line):
                    yield Mention(at, start, end)

    def _find_labels(self, lines: Sequence[str]) -> Iterator[Mention]:
        places: dict[str, list[int]] = {}
        for at, line in enumerate(lines):
            label = _LABEL.match(line) if "|" not in line else None
            if label is not None and f" {label[1].lower()} " in self.text:
                places.setdefault(label[1], []).append(at)
        for line_numbers in places.values():
            if len(line_numbers) > MAX_MENTIONS:
                line_numbers = line_numbers[:1]
            for at in line_numbers:
                yield Mention(at, 0, len(lines[at]))

    def find_columns(self, lines: Sequence[str]) -> Iterator[Mention]:
        """Yield the column headers of several words, such as “new leader”, that occur in the step's text.

        Single words, such as “state”, are in most texts without referring to a column. If not all columns fit, these
        have a lower priority than the other mentions.
        """
        for name, head in _list_column_heads(lines):
            if " " in name and f" {name.lower()} " in self.text:
                yield head


def _list_column_heads(lines: Sequence[str]) -> Iterator[tuple[str, Mention]]:
    """Yield the name and the position of each column header."""
    for at, (line, below) in enumerate(pairwise(lines)):
        if _BORDER.fullmatch(below):
            yield from ((cell[0], Mention(at, *cell.span())) for cell in _CELL.finditer(line))


def _find_headings(lines: Sequence[str]) -> list[Mention]:
    """Return the headings that name a node or a file.

    If one were folded, its lines would seem to be of the previous one.
    """
    headings = [Mention(at, 0, len(line)) for at, line in enumerate(lines) if _HEADING.match(line)]
    return headings if len(headings) <= MAX_MENTIONS else []


def find_search_terms(lesson: Lesson, step: Step, text: Callable[[str], str] = str) -> OutputSearchTerms:
    """Return the search terms from a step's text, its `output` checks, and the lesson's estimate questions.

    `text` fills in the actual node names.
    """
    prose = text(remove_diagrams(f"{step.prose}\n{step.after}"))
    words = {" ".join(match[2].split()) for match in _CODE.finditer(prose)}
    specs = [spec.params for spec in step.checks if spec.name == "output"]
    words.update(text(str(word)) for params in specs for word in params.get("contains", ()))
    patterns = [str(params["matches"]) for params in specs if params.get("matches")]
    questions = [lesson_step.kind for lesson_step in lesson.steps if isinstance(lesson_step.kind, EstimateStep)]
    patterns += [question.pattern for question in questions if question.measured_by == step.id]
    return OutputSearchTerms(
        tuple(sorted(words - {""})),
        tuple(text(pattern) for pattern in patterns),
        f" {' '.join(_WORD.findall(clean(prose).lower()))} ",
        tuple(map(text, step.mark)),
    )


@dataclass(frozen=True, slots=True)
class OutputRow:
    """A row of the screen."""

    text: str
    continues: bool = False
    """Whether it continues the line of the row before."""
    line: int = -1
    """The index of its line in the output; -1 for a row that stands for folded rows."""
    start: int = 0
    """The column of the line at which it begins."""
    is_marked: bool = False


def lay_out(
    lines: Sequence[str],
    width: int,
    *,
    height: int = 0,
    mentions: Collection[Mention] = (),
    key: str = "",
    fills: bool = False,
) -> list[OutputRow]:
    """Return the screen rows that show these lines.

    If there are more than `height` rows, and `height` is not 0, rows without a mention are folded. `key` is the hint
    for the key that shows all rows. Set `fills` if the explanation is shown elsewhere, so that `MARKED_SHARE` does not
    apply.
    """
    tables = _fold_tables(lines, width, mentions)
    marked = {mention.line for mention in mentions if mention.is_marked}
    rows = []
    for number, line in enumerate(lines):
        start = 0
        texts = (tables[number],) if number in tables else wrap_line(line, width)
        for text in texts:
            rows.append(OutputRow(text, continues=start > 0, line=number, start=start, is_marked=number in marked))
            start += len(text)
    if not height or len(rows) <= height:
        return rows
    mentioned = {mention.line for mention in mentions}
    named = [
        at
        for at, row in enumerate(rows)
        if row.line in mentioned and (row.line in tables or any(_is_in_row(mention, row) for mention in mentions))
    ]
    # A table makes no sense without its header.
    named += [at for at, row in enumerate(rows) if not row.continues and _is_head(lines, row.line, mentioned)]
    return _fold_rows(rows, height, named, key, fills=fills)


def _is_head(lines: Sequence[str], at: int, mentioned: Collection[int]) -> bool:
    """Return whether a line is the header of a table in which a line is mentioned."""
    if at + 1 == len(lines) or not _BORDER.fullmatch(lines[at + 1]):
        return False
    body = takewhile(lambda number: "|" in lines[number], range(at + 2, len(lines)))
    return any(number in mentioned for number in body)


def _is_in_row(mention: Mention, row: OutputRow) -> bool:
    return mention.line == row.line and mention.start < row.start + len(row.text) and row.start < mention.end


def _fold_rows(
    rows: Sequence[OutputRow], height: int, named: Collection[int], key: str, *, fills: bool
) -> list[OutputRow]:
    """Fold the rows to about `height`, and always keep those whose indexes are in `named`.

    Remaining room goes to the neighbours of highlighted rows, or without highlights to the first and last rows.
    """
    last = len(rows) - 1
    marked = [at for at in named if rows[at].is_marked]
    if marked:
        visible = set(named)
        # In a file, the lines below a key are its values.
        others = sorted(range(len(rows)), key=lambda at: min((at < mark, abs(at - mark)) for mark in marked))
    else:
        visible = {*named, 0, last}
        # Take rows from the top and from the bottom in turn.
        others = [at // 2 + 1 if at % 2 else last - at // 2 for at in range(1, last)]
    first = min(visible)
    is_share_used = False
    for at in others:
        # One more row can also need a row for the gap behind it.
        if len(visible) + _count_gaps(visible, last) >= height:
            break
        if marked and not fills and at > first and not rows[at].is_marked:
            is_share_used = is_share_used or _count_rows({*visible, at}, first, last) > height * MARKED_SHARE
            if is_share_used:
                continue
        visible.add(at)
    result: list[OutputRow] = []
    for before, at in pairwise([-1, *sorted(visible), len(rows)]):
        gap = at - before - 1
        if gap > MAX_UNFOLDED_GAP_ROWS:
            result.append(OutputRow(f"{FOLD} {gap} more lines{key} {FOLD}"))
        else:
            result += rows[before + 1 : at]
        if at <= last:
            result.append(rows[at])
    return result


def _count_rows(visible: Collection[int], first: int, last: int) -> int:
    """Return the height of the rows `first` to `last` after the gaps between the `visible` rows are folded."""
    shown = sorted(at for at in visible if at >= first)
    gaps = (after - before - 1 for before, after in pairwise([*shown, last + 1]))
    return len(shown) + sum(1 if gap > MAX_UNFOLDED_GAP_ROWS else gap for gap in gaps)


def _count_gaps(visible: Collection[int], last: int) -> int:
    """Return the number of gaps that the `visible` indexes leave in the range from 0 to `last`."""
    return sum(after - before > 1 for before, after in pairwise([-1, *sorted(visible), last + 1]))


@lru_cache(maxsize=2 * MAX_SHOWN_LINES)
def wrap_line(line: str, width: int) -> tuple[str, ...]:
    """Wrap a line, if possible after a comma, after a space or between the parts of an address."""
    if width < 1 or len(line) <= width // 2 or _is_framed(line):
        return (line,)
    rows = []
    while cell_len(line) > width:
        cut = _find_line_break(line, width)
        rows.append(line[:cut])
        line = line[cut:]
    return (*rows, line)


def _find_line_break(line: str, width: int) -> int:
    """Return how many characters of a long line belong in its first row."""
    if not line.isascii():
        return max(1, len(set_cell_size(line, width).rstrip()))
    # In a list, the words of an item belong together.
    if (comma := line.rfind(", ", width - width // 4, width)) >= 0:
        return comma + len(", ")
    for separators in (" ", "&,/:"):
        position = max(line.rfind(separator, width // 2, width) for separator in separators)
        if position >= 0:
            return position + 1
    return width


def _is_framed(line: str) -> bool:
    """Return whether a line belongs to a table with a frame, which stays whole so that its columns are aligned."""
    return line.startswith(("| ", "+-", "+ "))


# Tables

_BORDER = re.compile(r"\+?-+(?:\+-+)+\+?")
"""The line below the header of a table of `patronictl`, `etcdctl` or `psql`."""


def has_table(output: str) -> bool:
    """Return whether an output contains a table."""
    return any(map(_BORDER.fullmatch, output.splitlines()))


def _fold_tables(lines: Sequence[str], width: int, mentions: Collection[Mention]) -> dict[int, str]:
    """Return the lines of the tables that are wider than `width`, by line index.

    If a mentioned column would be cut off, other columns are folded.
    """
    table_lines: dict[int, str] = {}
    for at, border in enumerate(lines):
        if at in table_lines or len(border) <= width or not _BORDER.fullmatch(border):
            continue
        bounds = [index for index, char in enumerate(border) if char == "+"]
        if border[0] != "+":
            bounds = [-1, *bounds, len(border)]
        first = last = at
        while first > 0 and _is_row(lines[first - 1], bounds):
            first -= 1
        while last + 1 < len(lines) and _is_row(lines[last + 1], bounds):
            last += 1
        table_mentions = [mention for mention in mentions if first <= mention.line <= last]
        columns = None
        if any(mention.end > width for mention in table_mentions):
            columns = _choose_columns(bounds, width, table_mentions)
        for number in range(first, last + 1):
            line = lines[number]
            table_lines[number] = line if columns is None else _fold_columns(line, border, bounds, columns)
    return table_lines


def _is_row(line: str, bounds: Sequence[int]) -> bool:
    """Return whether a line belongs to the table with column borders at `bounds`. A title line covers some borders."""
    inner = [at for at in bounds if 0 <= at < len(line)]
    return _is_title(line) or (len(inner) > 1 and all(line[at] in "|+" for at in inner))


def _is_title(line: str) -> bool:
    return line.startswith("+ ")


def _choose_columns(bounds: Sequence[int], width: int, mentions: Collection[Mention]) -> list[int]:
    """Return the numbers of the columns that fit: the first one, then mentioned ones, then others from the left."""
    columns = list(pairwise(bounds))
    named = [
        number
        for mention in mentions
        for number, (start, end) in enumerate(columns)
        if mention.start < end and start < mention.end
    ]
    fitting: list[int] = []
    for column in dict.fromkeys([0, *named, *range(len(columns))]):
        candidates = sorted([*fitting, column])
        widths = [columns[number][1] - columns[number][0] for number in candidates]
        # A folded part takes its sign and a border.
        if 1 + sum(widths) + 2 * _count_gaps(candidates, len(columns) - 1) <= width:
            fitting = candidates
    return fitting


def _fold_columns(line: str, border: str, bounds: Sequence[int], columns: Sequence[int]) -> str:
    """Return a line of a table with the chosen columns."""
    source = border if _is_title(line) else line.ljust(len(border))
    fold = "-" if _BORDER.fullmatch(source) else FOLD
    text = source[: bounds[0] + 1]
    for before, column in pairwise([-1, *columns, len(bounds) - 1]):
        if column - before > 1:
            text += fold + source[bounds[column] : bounds[column] + 1]
        if column < len(bounds) - 1:
            text += source[bounds[column] + 1 : bounds[column + 1] + 1]
    if _is_title(line):
        title = f"{line.rstrip('-+ ')} "
        text = title + text[len(title) :]
    return text.rstrip()
