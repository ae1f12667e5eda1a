"""Compare an output with the expected one, line by line, and tables cell by cell.

`difflib` aligns the lines. Rows of tables are compared by column, because a cell's column decides whether it may
differ, and because a different width of one column changes every line.

A *value* is a part of a line that may vary between labs, such as a timestamp or an LSN. A step's `match` rules can
allow further differences.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from difflib import SequenceMatcher
from functools import cache
from itertools import takewhile

from pghalab.cluster.models import NodeHealth
from pghalab.course.models import Step
from pghalab.course.output_diff.explanations import explain_difference
from pghalab.course.output_diff.models import FITTING, DiffRow, OutputComparison, OutputDifference, RowVerdict
from pghalab.course.output_diff.rules import AUTOMATIC, TYPES, VOLATILE_COLUMNS, MatchRules, mask_values
from pghalab.course.steps.base import EVERY_NODE
from pghalab.course.templating import LabNames
from pghalab.text import clean

MAX_LINES = 400
"""The most lines that are compared."""
MAX_LINE_CHARACTERS = 600
"""The most characters of a line that are compared."""
MIN_SIMILARITY = 0.5
"""The least similarity (0 to 1) of two different lines that are put side by side."""
MAX_DISTANCE_LINES = 50
"""The most lines that are searched for a similar one."""

_DASHES = re.compile(r"\+?-{2,}(?:\+-+)*\+?")
"""The border of a table, or the line below its headings."""
MEMBER_LINE = re.compile(r"[0-9a-f]{8,16}, (?:un)?started, ")
"""The start of a line of `etcdctl member list`."""
_MEMBER_COLUMNS = ("ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER")
_TABLES = {"ENDPOINT": "etcd", "ID": "members", "Member": "patroni"}
"""Known tables by their first column."""
_LEADER_COLUMNS = (("IS LEADER", "true", "false"), ("Role", "Leader", "Replica"))
"""Columns that show the leader, with the values of the leader and of the others."""
_STANDBY_LEADER_COLUMN = ("Role", "Standby Leader", "Replica")
"""Counts as one of `_LEADER_COLUMNS` if the step's rules allow the names of the members to differ."""
_WORD = re.compile(r"[\w./-]+|\0\w+\0")
_PART = re.compile(r"\w+|\s+|[^\w\s]")


@dataclass(frozen=True, slots=True)
class OutputLine:
    """A line of an output. If it is the row of a table, it has cells."""

    text: str
    section: str = ""
    """The heading before the output of a node, such as `--- pgha4`."""
    columns: tuple[str, ...] = ()
    cells: tuple[str, ...] = ()
    is_border: bool = False
    """Whether the line is only a border, or the dashes below headings."""
    headings: tuple[str, ...] = ()
    """The names of the columns, if this line is a table's header."""

    @property
    def table(self) -> str:
        """The kind of the line's table: `etcd` (endpoints), `members` (of etcd) or `patroni`; else empty."""
        return _TABLES.get(self.columns[0], "") if self.columns else ""

    @property
    def name(self) -> str:
        """The cell that identifies the row."""
        if not self.cells:
            return ""
        if self.table == "members":
            # The ids of etcd's members are different in each lab.
            return self.cells[_MEMBER_COLUMNS.index("PEER ADDRS")]
        return self.cells[0]


def parse_lines(texts: Sequence[str]) -> Iterator[OutputLine]:
    """Yield all lines that are not empty, with the cells of the tables of etcdctl, patronictl and psql."""
    section = ""
    columns: tuple[str, ...] = ()
    for text, following in zip(texts, [*texts[1:], ""], strict=False):
        if text.startswith("--- "):
            section = text
        headings = tuple(cell.strip() for cell in _strip_border(text).split("|"))
        separators = following.strip().strip("+").count("+") if _DASHES.fullmatch(following.strip()) else None
        if MEMBER_LINE.match(text):
            yield OutputLine(text, section, _MEMBER_COLUMNS, _split_cells(text, len(_MEMBER_COLUMNS), ", "))
        elif text.startswith(" " if columns else (" ", "|")) and separators == len(headings) - 1:
            columns = headings
            yield OutputLine(text, section, headings=headings)
        elif _DASHES.fullmatch(text.strip()) and (columns or text.startswith("+")):
            if not text.startswith("-") and not following.startswith("|"):
                columns = ()
            yield OutputLine(text, section, is_border=True)
        elif len(headings) >= len(columns) > 0 and text[:1] in ("", " ", "|"):
            yield OutputLine(text, section, columns, _split_cells(_strip_border(text), len(columns), "|"))
        else:
            # A title, or the number of rows.
            if text.startswith(("+", "(")):
                columns = ()
            if text:
                yield OutputLine(text, section)


def _strip_border(text: str) -> str:
    return text.removeprefix("|").removesuffix("|") if text.startswith("|") else text


def _split_cells(text: str, columns: int, separator: str) -> tuple[str, ...]:
    return tuple(cell.strip() for cell in text.split(separator, columns - 1))


def normalize_spacing(line: str) -> str:
    """Reduce spaces and borders to the least width. The title of patronictl's table replaces a part of its border."""
    line = " ".join(line.split())
    if line.startswith("+ Cluster: "):
        line = line.rstrip("-+ ")
    return re.sub(r"-{2,}", "--", line)


class _Comparer:
    """Aligns and compares two outputs by the rules of a step."""

    def __init__(self, rules: MatchRules, names: LabNames) -> None:
        self._rules = rules
        self._mask = cache(lambda text, types: mask_values(text, types, names))
        self._elections: list[tuple[str, set[str]]] = []
        """The role columns in which both outputs have equally many leaders, each with the two values that may swap."""

    def compare(self, expected: Sequence[OutputLine], printed: Sequence[OutputLine]) -> Iterator[DiffRow]:
        """Yield the lines of both outputs side by side."""
        leader_columns = list(_LEADER_COLUMNS)
        if "node" in self._rules.types("", "Member"):
            leader_columns.append(_STANDBY_LEADER_COLUMN)
        self._elections = [
            (column, {leader, other})
            for column, leader, other in leader_columns
            if _get_cells(expected, column).count(leader) == _get_cells(printed, column).count(leader)
        ]
        for expected_line, printed_line in self._align(expected, self._sort(expected, printed)):
            if expected_line and printed_line:
                yield self._compare_pair(expected_line, printed_line)
            elif (line := expected_line or printed_line) and not line.is_border:
                yield self._to_lone_row(line, is_expected=expected_line is not None)

    # Alignment

    def _get_key(self, line: OutputLine) -> tuple[str, str]:
        """Return the kind of a line, such as `row` or `text`, and a text that is the same for lines that match."""
        if line.cells:
            # If a step's rules allow other node names, Patroni's members are matched by position.
            types = self._rules.types(line.text, line.columns[0]) if line.table == "patroni" else AUTOMATIC
            return "row", line.section + self._mask(line.name, types).shape
        if optional := self._rules.find_free_rule(line.text):
            return "optional", optional
        if line.headings and self._rules.more_columns:
            return "headings", line.section + line.headings[0]
        text = normalize_spacing(line.text)
        if line.is_border:
            return "border", text
        return "text", line.section + self._mask(text, self._rules.types(text)).shape

    def _sort(self, expected: Sequence[OutputLine], printed: Sequence[OutputLine]) -> Sequence[OutputLine]:
        """Reorder the printed lines that may appear in any order, so that they follow the expected ones.

        These are the rows of etcdctl's tables, or all lines if the step's rules allow any order.
        """
        free = [n for n, line in enumerate(printed) if self._rules.any_order or line.table in ("etcd", "members")]
        places: dict[tuple[str, str], list[int]] = {}
        for place, line in enumerate(expected):
            places.setdefault(self._get_key(line), []).append(place)
        ranks: dict[int, int] = {}
        for n in free:
            same = places.get(self._get_key(printed[n]))
            ranks[n] = same.pop(0) if same else n
        result = list(printed)
        for place, n in zip(free, sorted(free, key=ranks.__getitem__), strict=True):
            result[place] = printed[n]
        return result

    def _align(
        self, expected: Sequence[OutputLine], printed: Sequence[OutputLine]
    ) -> Iterator[tuple[OutputLine | None, OutputLine | None]]:
        """Yield pairs of lines, with None for a line without a partner."""
        # If all lines fit where they are, a value that happens to occur in another line must not move them.
        pairs = list(zip(expected, printed, strict=False))
        if len(expected) == len(printed) and all(self._compare_pair(*pair).verdict in FITTING for pair in pairs):
            yield from pairs
            return
        matcher = SequenceMatcher(
            # These never decide how the other lines are aligned.
            lambda key: key[0] in ("optional", "border"),
            [self._get_key(line) for line in expected],
            [self._get_key(line) for line in printed],
            autojunk=False,
        )
        for tag, start, end, printed_start, printed_end in matcher.get_opcodes():
            expected_block = expected[start:end]
            printed_block = printed[printed_start:printed_end]
            if tag == "equal":
                yield from zip(expected_block, printed_block, strict=True)
            else:
                yield from self._align_similar(expected_block, printed_block)

    def _align_similar(
        self, expected: Sequence[OutputLine], printed: Sequence[OutputLine]
    ) -> Iterator[tuple[OutputLine | None, OutputLine | None]]:
        """Pair each line with the most similar one, and keep their order."""
        printed_words = [self._extract_words(line) for line in printed]
        start = 0
        for line in expected:
            words = self._extract_words(line)
            scores = [_rate_similarity(words, other) for other in printed_words[start : start + MAX_DISTANCE_LINES]]
            best = max(scores, default=0.0)
            if best < MIN_SIMILARITY:
                yield line, None
                continue
            place = start + scores.index(best)
            yield from ((None, other) for other in printed[start:place])
            yield line, printed[place]
            start = place + 1
        yield from ((None, other) for other in printed[start:])

    def _extract_words(self, line: OutputLine) -> tuple[str, frozenset[str]]:
        """Return the kind of a line and its words, with values masked.

        For a table row, only the identifying cell counts.
        """
        kind, key = self._get_key(line)
        if kind == "row":
            types = self._rules.types(line.text, line.columns[0])
            return kind, frozenset([self._mask(line.name, types).shape])
        if kind == "text":
            return kind, frozenset(_WORD.findall(self._mask(normalize_spacing(line.text), TYPES).shape))
        return kind, frozenset([key])

    # Comparison

    def _compare_pair(self, expected: OutputLine, printed: OutputLine) -> DiffRow:
        # A note explains what was printed, and the expected line may be about another node.
        row = DiffRow(expected.text, printed.text, "same", table=expected.table, about=printed.name or printed.section)
        expected_text = normalize_spacing(expected.text)
        printed_text = normalize_spacing(printed.text)
        if expected_text == printed_text:
            return row
        if len(expected.cells) == len(printed.cells) > 0:
            differences = self._compare_cells(expected, printed)
        elif self._rules.more_columns and _has_more_columns(expected, printed):
            differences = [*self._compare_cells(expected, printed), *_list_extra_cells(expected, printed)]
        elif self._rules.find_free_rule(expected_text) and self._rules.find_free_rule(printed_text):
            differences = [OutputDifference("free", expected.text, printed.text)]
        else:
            differences = self._compare_values(expected_text, printed_text, lines=(expected_text, printed_text))
            if not differences:
                differences = self._find_difference(expected.text, printed.text)
        if not differences:
            return row
        allowed = all(difference.type for difference in differences)
        verdict: RowVerdict = "allowed" if allowed else "differs"
        return replace(row, verdict=verdict, differences=tuple(differences))

    def _to_lone_row(self, line: OutputLine, *, is_expected: bool) -> DiffRow:
        about = line.name or line.section
        if is_expected:
            row = DiffRow(expected=line.text, printed=None, verdict="missing", table=line.table, about=about)
        else:
            row = DiffRow(expected=None, printed=line.text, verdict="extra", table=line.table, about=about)
        if self._rules.find_free_rule(line.text) or (self._rules.more_lines and not is_expected):
            difference = OutputDifference("free", row.expected or "", row.printed or "")
            return replace(row, verdict="allowed", differences=(difference,))
        return row

    def _compare_values(
        self, expected: str, printed: str, lines: tuple[str, str], column: str = ""
    ) -> list[OutputDifference]:
        """Return the values that differ between two texts; an empty list if anything else differs too.

        `lines` are the whole lines that contain the texts, which decide which rules apply.
        """
        expected_line, printed_line = lines
        expected_mask = self._mask(expected, self._rules.types(expected_line, column))
        printed_mask = self._mask(printed, self._rules.types(printed_line, column))
        if expected_mask.shape != printed_mask.shape:
            return []
        return [
            OutputDifference(kind, value, other, column)
            for (kind, value), (_, other) in zip(expected_mask.values, printed_mask.values, strict=True)
            if value != other
        ]

    def _find_difference(self, expected: str, printed: str) -> list[OutputDifference]:
        """Return the disallowed difference between two lines, as one span from the first mismatch to the last.

        The span also includes any values in between that are allowed to differ.
        """
        expected_mask = self._mask(expected, self._rules.types(expected))
        printed_mask = self._mask(printed, self._rules.types(printed))
        expected_part, printed_part = _find_different_parts(expected_mask.shape, printed_mask.shape)
        if "\0" in expected_part or "\0" in printed_part:
            # The user must see the values instead of their placeholders.
            expected_part, printed_part = _find_different_parts(expected, printed)
        return [OutputDifference("", expected_part, printed_part)]

    def _compare_cells(self, expected: OutputLine, printed: OutputLine) -> list[OutputDifference]:
        differences: list[OutputDifference] = []
        printed_cells = printed.cells[: len(expected.cells)]
        for column, expected_cell, printed_cell in zip(expected.columns, expected.cells, printed_cells, strict=True):
            if expected_cell != printed_cell:
                differences += self._compare_cell(column, expected_cell, printed_cell, (expected.text, printed.text))
        if any(difference.type == "elected" for difference in differences):
            # A leader is `running`, and a replica is `streaming`.
            states = {"running", "streaming"}
            return [
                replace(difference, type="elected")
                if {difference.expected, difference.printed} == states
                else difference
                for difference in differences
            ]
        return differences

    def _compare_cell(self, column: str, expected: str, printed: str, lines: tuple[str, str]) -> list[OutputDifference]:
        if self._rules.is_free_column(column):
            return [OutputDifference("free", expected, printed, column)]
        if (column, {expected, printed}) in self._elections:
            return [OutputDifference("elected", expected, printed, column)]
        kind = VOLATILE_COLUMNS.get(column, "")
        if kind in self._rules.types(lines[0], column) and not {expected, printed}.isdisjoint(("", "unknown")):
            return [OutputDifference(kind, expected, printed, column)]
        return self._compare_values(expected, printed, lines, column) or [
            OutputDifference("", expected, printed, column)
        ]


def _has_more_columns(expected: OutputLine, printed: OutputLine) -> bool:
    """Return whether a printed row or header has the expected columns, and others after them."""
    pairs = (expected.columns, printed.columns), (expected.headings, printed.headings)
    return any(0 < len(fewer) < len(more) and more[: len(fewer)] == fewer for fewer, more in pairs)


def _list_extra_cells(expected: OutputLine, printed: OutputLine) -> list[OutputDifference]:
    """Return the cells or headings after the expected ones, as allowed differences."""
    extra = printed.cells[len(expected.cells) :] or printed.headings[len(expected.headings) :]
    return [OutputDifference("free", "", cell) for cell in extra if cell]


def _get_cells(lines: Iterable[OutputLine], column: str) -> list[str]:
    return [line.cells[line.columns.index(column)] for line in lines if column in line.columns]


def _rate_similarity(expected: tuple[str, frozenset[str]], printed: tuple[str, frozenset[str]]) -> float:
    """Return the share of common words, from 0 to 1, for two lines of the same kind."""
    kind, expected_words = expected
    printed_kind, printed_words = printed
    if kind != printed_kind:
        return 0.0
    return 2 * len(expected_words & printed_words) / (len(expected_words) + len(printed_words) or 1)


def _count_common(first: Iterable[str], second: Iterable[str]) -> int:
    """Return how many words at the beginning are the same."""
    return sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False)))


def _find_different_parts(expected: str, printed: str) -> tuple[str, str]:
    """Return the parts of two lines between their common beginning and end."""
    expected_words = _PART.findall(expected.strip())
    printed_words = _PART.findall(printed.strip())
    head = _count_common(expected_words, printed_words)
    tail = _count_common(reversed(expected_words[head:]), reversed(printed_words[head:]))
    expected_part = "".join(expected_words[head : len(expected_words) - tail]).strip()
    printed_part = "".join(printed_words[head : len(printed_words) - tail]).strip()
    return expected_part, printed_part


def compare(
    expected: str,
    printed: str | Iterable[str],
    rules: MatchRules,
    names: LabNames,
    nodes: Sequence[NodeHealth] = (),
) -> OutputComparison:
    """Compare an output with the expected one. `nodes`, the health of the nodes, is used to explain differences.

    Only the first `MAX_LINES` lines are compared, which takes at most half a second.
    """
    expected_lines, _ = _clean_lines(names.adapt_command(expected))
    printed_lines, uncompared_lines = _clean_lines(printed)
    comparer = _Comparer(rules.adapt_to(names), names)
    rows = comparer.compare([*parse_lines(expected_lines)], [*parse_lines(printed_lines)])
    return OutputComparison(tuple(explain_difference(row, names, nodes) for row in rows), uncompared_lines)


def _clean_lines(text: str | Iterable[str]) -> tuple[list[str], int]:
    """Return the lines to compare without control characters, and the number of lines that are left out."""
    lines = text.rstrip("\n").split("\n") if isinstance(text, str) else list(text)
    kept = clean("\n".join(line[: 2 * MAX_LINE_CHARACTERS] for line in lines[: MAX_LINES + 1])).split("\n")
    kept = [line[:MAX_LINE_CHARACTERS].rstrip() for line in kept]
    while kept and not kept[-1]:
        kept.pop()
    if len(kept) <= MAX_LINES:
        return kept, 0
    return kept[:MAX_LINES], max(0, len(lines) - MAX_LINES)


_NODE_HEADING = re.compile(r"--- \S+")
_JOB_MESSAGE = re.compile(
    r"\[\d{1,4}\][+-]? +(?:\d{1,10}|(?:Done|Running|Stopped|Terminated|Killed|Exit \d+)\b.*)|\(wd now: .*\)"
)
"""Messages of an interactive shell about background jobs."""


def drop_node_headings(step: Step, lines: Iterable[str]) -> list[str]:
    """Return the lines to compare. A silent step on all nodes still has a heading for each node, which is left out."""
    if step.silent and step.kind.target.node == EVERY_NODE:
        return [line for line in lines if not _NODE_HEADING.fullmatch(line.rstrip())]
    return list(lines)


def compare_step(
    step: Step,
    printed: str | Iterable[str],
    names: LabNames,
    nodes: Sequence[NodeHealth] = (),
    *,
    typed: bool = False,
) -> OutputComparison | None:
    """Compare a step's output with the expected one. Return None if the lesson has none, or if both are empty.

    With `typed`, the messages of an interactive shell about background jobs are ignored.
    """
    if not step.expect and not step.silent:
        return None
    printed = printed.split("\n") if isinstance(printed, str) else printed
    if typed:
        printed = [line for line in printed if not _JOB_MESSAGE.fullmatch(line.rstrip())]
    comparison = compare(step.expect, drop_node_headings(step, printed), step.match, names, nodes)
    # A `free` rule lets a line be missing, but a step with an `output` check must print at least one line.
    if all(row.printed is None for row in comparison.rows) and step.reads_output:
        comparison = compare(step.expect, "", MatchRules(), names, nodes)
    return comparison if step.expect or comparison.rows else None


def describe_differences(
    comparison: OutputComparison, *, missing: str = "missing", extra: str = "unexpected"
) -> list[str]:
    """Return a description of each line that is not as expected. `missing` and `extra` are the labels of such lines."""
    messages = []
    for row in comparison.rows:
        expected = (row.expected or "").strip()
        printed = (row.printed or "").strip()
        if row.verdict == "differs":
            messages.append(f"expected `{expected}`, printed `{printed}`")
        elif row.verdict == "missing":
            messages.append(f"{missing}: `{expected}`")
        elif row.verdict == "extra":
            messages.append(f"{extra}: `{printed}`")
    if comparison.uncompared_lines:
        messages.append(f"{comparison.uncompared_lines} more lines were not compared")
    return messages
