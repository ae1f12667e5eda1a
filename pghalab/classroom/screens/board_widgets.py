"""Render the text of the board for any terminal width."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

from rich.cells import cell_len, set_cell_size
from textual.content import Content

from pghalab.classroom.board import Board, BoardRow, LessonCount, Poll, describe_incomplete_steps
from pghalab.classroom.status.messages import RecentCommand, ShownGoal
from pghalab.cluster.health import Health
from pghalab.text import format_count, one_line
from pghalab.theme import ACCENT, BAD, OK, QUIET, WARN
from pghalab.widgets.audience_estimates import format_estimates
from pghalab.widgets.lesson.checks import GoalLine, draw_goals
from pghalab.widgets.text import paragraph, plain, wrap_after

_HEALTH: dict[Health, tuple[str, str, str]] = {
    "healthy": ("●", "healthy", OK),
    "degraded": ("!", "degraded", WARN),
    "broken": ("✗", "broken", BAD),
    "unknown": ("?", "unknown", WARN),
    "empty": ("○", "no cluster", QUIET),
}
_GOAL_STYLES = {"✓": OK, "✗": BAD, "◐": WARN, "!": WARN}
ON_PURPOSE = "◇ on purpose"
NAME_WIDTHS = 14, 28
"""The least and the most columns of a name."""
MIN_WIDE_COLUMNS = 130
"""The minimum width at which a row shows the cluster's state in full."""
MIN_CLUSTER_COLUMNS = 12
"""The least columns for the cluster's state in one word. The text of a running operation on the lab needs more."""
MAX_BAR_COLUMNS = 40
"""Columns of the longest bar."""


def render_title(board: Board) -> Content:
    """Return how many have joined, and the URL for joining."""
    taken = len(board.rows)
    title = f"Class · {format_count(taken, 'participant')}"
    if board.free:
        title += f", {format_count(board.free, 'free place')}"
    return Content.assemble(plain(title, "bold"), plain(f" · {board.address}" if board.address else "", QUIET))


def render_lessons(lessons: Sequence[LessonCount], width: int, rows: int) -> Content:
    """Return how many participants are in each lesson: a line for each, or all in one line if there are few rows."""
    if not lessons:
        return Content("")
    most = max(lesson.participants for lesson in lessons)
    if len(lessons) > rows:
        room = max(1, width // len(lessons) - 8)
        parts = [
            Content.assemble(
                (f"{lesson.number} ", "bold"), _bar(lesson.participants, most, room), f" {lesson.participants}"
            )
            for lesson in lessons
            if lesson.participants
        ]
        return Content("   ").join(parts)
    titles = [f"{lesson.number:>3} {one_line(lesson.title)}" for lesson in lessons]
    longest = min(max(map(len, titles)), width // 2)
    room = min(MAX_BAR_COLUMNS, width - longest - 6)
    return Content("\n").join(
        Content.assemble(
            plain(title[:longest].ljust(longest)),
            "  ",
            _bar(lesson.participants, most, room),
            f" {lesson.participants}",
        )
        for title, lesson in zip(titles, lessons, strict=True)
    )


def _bar(count: int, most: int, room: int) -> Content:
    """Return a bar with one cell for each of `count` participants, scaled down if `most` would exceed `room` cells."""
    length = count if most <= room else math.ceil(count * room / most)
    return Content.styled("█" * length, ACCENT)


@dataclass(frozen=True, slots=True)
class Columns:
    """The widths of the columns whose texts vary in length."""

    name: int
    step: int
    cluster: int
    full: bool
    """Whether there is room for the title of the lesson, and for the cluster's state in words."""

    @classmethod
    def fit(cls, rows: Sequence[BoardRow], width: int) -> Columns:
        """Return the columns for these rows on a screen."""
        least, most = NAME_WIDTHS
        name = min(most, max([least, *(cell_len(one_line(row.name)) for row in rows)]))
        room = max(0, width - name - _FIXED_COLUMNS)
        full = width >= MIN_WIDE_COLUMNS
        cluster = room // 2 if full else min(room // 2, max(MIN_CLUSTER_COLUMNS, room // 3))
        return cls(name, room - cluster, cluster, full)


_FIXED_COLUMNS = 2 + 5 + 4 + 4 + 4 + 6 + 7
"""The total width of the attention mark, the step's position, the four numbers, and the gaps."""


def render_columns(columns: Columns) -> Content:
    """Return the titles of the columns."""
    titles = "NAME", "STEP", "", "MIN", "FAIL", "HINT", "UNDONE", "CLUSTER"
    return _join(columns, [("  ", ""), *((title, QUIET) for title in titles)])


def render_row(row: BoardRow, columns: Columns) -> Content:
    """Return a participant in one line."""
    number, _, lesson = row.lesson.partition(" ")
    title = f"{number} {lesson} › {row.step}" if columns.full else f"{number} {row.step}"
    mark, style = _mark(row)
    symbol, health, tone = _HEALTH[row.health]
    cluster = row.cluster if columns.full and row.cluster else f"{symbol} {health}"
    if row.in_drill:
        if not columns.full:
            cluster = ON_PURPOSE
        tone = QUIET
    if row.activity or row.paused:
        cluster = row.activity or "‖ paused"
        tone = WARN
    line = _join(
        columns,
        [
            (mark, style),
            (row.name, style),
            (title if row.lesson else "has not begun", ""),
            (row.place, QUIET),
            (str(row.minutes) if row.lesson else "", WARN if row.late else ""),
            (str(row.failures or ""), ""),
            (str(row.hints or ""), ""),
            (str(row.undone or ""), WARN),
            (cluster, tone),
        ],
    )
    return line if row.presence == "here" or style else line.stylize(QUIET)


def _mark(row: BoardRow) -> tuple[str, str]:
    if row.waiting is not None:
        return "? ", f"bold {ACCENT}"
    return ("! ", WARN) if row.late or row.undone else ("  ", "")


def _join(columns: Columns, cells: Sequence[tuple[str, str]]) -> Content:
    """Return cells, each a text with its style, as a line. Numbers are aligned to the right."""
    widths = 2, columns.name, columns.step, 5, 4, 4, 4, 6, columns.cluster
    parts = [
        plain(text.rjust(width) if 4 <= index <= 7 else _fit(text, width), style)
        for index, ((text, style), width) in enumerate(zip(cells, widths, strict=True))
    ]
    return Content.assemble(parts[0], Content(" ").join(parts[1:]))


def _fit(text: str, width: int) -> str:
    """Cut or fill a text to this many columns; some characters take two."""
    text = one_line(text)
    if cell_len(text) > width > 0:
        text = f"{set_cell_size(text, width - 1).rstrip()}…"
    return set_cell_size(text, width)


def render_details(row: BoardRow) -> Content:
    """Return the details of one participant in three lines: their step, their cluster's health, and how they are doing.

    A fourth line lists their failed or skipped steps, if there are any.
    """
    place = f"{row.lesson} › {row.step} (step {row.place})" if row.lesson else "has not opened a step yet"
    presence = {"here": "", "away": " · no browser is open", "closed": " · the console is closed"}[row.presence]
    facts = []
    if row.waiting is not None:
        facts.append(plain(f"asked for help {row.waiting} min ago", f"bold {ACCENT}"))
    if row.lesson:
        time = f"{row.minutes} min in this step, {row.planned} planned"
        facts.append(plain(time, WARN if row.late else ""))
    if row.failures:
        facts.append(plain(format_count(row.failures, "failed attempt")))
    if row.hints:
        facts.append(plain(format_count(row.hints, "hint")))
    if row.in_drill:
        facts.append(plain("the lesson has broken this on purpose"))
    if row.paused:
        facts.append(plain("paused", WARN))
    if row.activity:
        facts.append(plain(row.activity, WARN))
    first = Content.assemble(plain(one_line(row.name), "bold"), plain(f" · {row.lab}{presence} · {one_line(place)}"))
    symbol, word, style = _HEALTH[row.health]
    cluster = plain(
        one_line(row.cluster) or f"{symbol} {word}", style if row.health != "healthy" and not row.in_drill else ""
    )
    lines = [first, cluster, Content(" · ").join(facts)]
    if row.undone:
        lines.append(plain(one_line(describe_incomplete_steps(row)), WARN))
    return Content("\n").join(lines)


def render_work(row: BoardRow, width: int, height: int) -> list[Content]:
    """Return a participant's goals and last commands in at most `height` rows.

    If not all fit, the reached goals and the earlier commands are left out first, and then the ends of the messages.
    """
    commands = [_draw_command(command, width) for command in row.commands]
    newest = commands[-1][: height // 3] if commands else []
    room = height - len(newest)
    goals = _draw_goals(row.goals, width)
    if len(goals) > room:
        goals = _draw_open_goals(row.goals, width, room)
    for first in range(len(commands)):
        rows = [line for command in commands[first:] for line in command]
        if len(goals) + len(rows) <= height:
            return [*goals, *rows]
    if newest:
        newest[-1] = _mark_as_cut(newest[-1], width)
    return [*goals, *newest]


def render_whole_work(row: BoardRow, width: int) -> list[Content]:
    """Return the rows of all of a participant's goals and last commands, under headings."""
    rows = []
    if row.goals:
        rows += [Content(""), plain("Goals", "bold"), *_draw_goals(row.goals, width)]
    if row.commands:
        rows += [Content(""), plain("Last commands", "bold")]
    for command in row.commands:
        rows += _draw_command(command, width)
    return rows


def _draw_goals(goals: Sequence[ShownGoal], width: int) -> list[Content]:
    lines = []
    for goal in goals:
        sign = plain(f"{goal.sign} " if goal.sign else "", _GOAL_STYLES.get(goal.sign, ""))
        lines.append(GoalLine(sign, plain(goal.text), [plain(message, WARN) for message in goal.messages]))
    return draw_goals(lines, width)


def _draw_open_goals(goals: Sequence[ShownGoal], width: int, height: int) -> list[Content]:
    """Return the goals that are not reached in at most `height` rows. The longest ones are cut first."""
    drawn = [_draw_goals([goal], width) for goal in goals if goal.sign != "✓"]
    while sum(map(len, drawn)) > height:
        longest = max(reversed(drawn), key=len)
        longest.pop()
        if longest:
            longest[-1] = _mark_as_cut(longest[-1], width)
    return [line for lines in drawn for line in lines]


def _mark_as_cut(line: Content, width: int) -> Content:
    return line.truncate(width - 1) + Content("…")


def _draw_command(command: RecentCommand, width: int) -> list[Content]:
    text = plain(command.text)
    if command.running:
        text += plain(" · running", WARN)
    elif command.exit_status:
        text += plain(f" · exit status {command.exit_status}", BAD)
    return wrap_after(plain(f"{command.shell}$ ", QUIET), text, width)


def render_poll(poll: Poll) -> Content:
    """Return a question from a lesson with the class's votes for each choice, or with the numbers that it guessed."""
    head = Content.assemble(plain(f"{poll.lesson}\n", QUIET), paragraph(poll.question).stylize("bold"))
    lines = [head]
    most = max((option.votes for option in poll.options), default=0)
    for option in poll.options:
        mark = ("✓ ", OK) if option.right else ("  ", "")
        votes = Content.assemble(f"{option.votes:>3} ", _bar(option.votes, most, MAX_BAR_COLUMNS))
        lines.append(Content.assemble(mark, paragraph(option.text), "\n    ", votes))
    if poll.estimates:
        lines.append(format_estimates(poll.estimates, "Estimates: "))
        if all(estimate.count for estimate in poll.estimates):
            lines.append(plain("not measured yet", QUIET))
    return Content("\n").join(lines)
