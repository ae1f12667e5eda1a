"""Fit the goals of a step, the reason for a failure and the advice into few rows."""

from __future__ import annotations

from collections.abc import Sequence

from textual.content import Content

from pghalab.theme import BAD
from pghalab.widgets.lesson.checks import GoalLine, draw_goals
from pghalab.widgets.text import wrap_after


class TaskResult:
    """The result of the user's attempts, wrapped for one width."""

    def __init__(
        self,
        width: int,
        goals: Sequence[GoalLine] = (),
        problems: Sequence[tuple[Content, Content]] = (),
        hint: Content | None = None,
    ) -> None:
        """`problems` were found in the lab, and each has its advice, which can be empty."""
        self._width = max(2, width - 2)
        self._goals = goals
        self._hint = wrap_after(Content(""), hint, self._width) if hint else []
        self._problems: list[Content] = []
        self._first_problem_rows = 0
        for problem, advice in problems:
            self._problems += wrap_after(Content.styled("✗ ", BAD), problem, self._width)
            self._first_problem_rows = self._first_problem_rows or len(self._problems)
            if advice:
                self._problems += wrap_after(Content("  "), advice, self._width)
        self._whole = [*draw_goals(goals, self._width), *self._problems]
        self._bare_rows = sum(len(wrap_after(goal.sign, goal.text, self._width)) for goal in goals)
        short_rows = self._bare_rows + self._first_problem_rows if problems else len(self._draw_short(len(self._whole)))
        self.goal_rows = min(short_rows, self._bare_rows + 1)
        """The rows of the goals and the beginning of the reason."""
        self.reason_rows = short_rows - self.goal_rows
        self.advice_rows = len(self._whole) - short_rows
        self.hint_rows = len(self._hint)

    def draw(self, rows: int) -> list[Content]:
        """Return everything if it fits into `rows`, or else the goals with the best reason."""
        return self._whole if len(self._whole) <= rows else self._cut(self._draw_short(rows), rows)

    def draw_hint(self, rows: int) -> list[Content]:
        """Return the hint in at most `rows`."""
        return self._cut(self._hint, rows)

    def _draw_short(self, rows: int) -> list[Content]:
        """Return the goals, and then the problems. Without one, the first reason follows its goal in the same row."""
        explained = None if self._problems else next((goal for goal in self._goals if goal.reasons), None)
        lines = []
        for goal in self._goals:
            wrapped = wrap_after(goal.sign, goal.text, self._width)
            if goal is explained:
                room = len(wrapped) + max(0, rows - self._bare_rows)
                wrapped = self._cut(wrap_after(goal.sign, goal.text + ": " + goal.reasons[0], self._width), room)
            lines += wrapped
        return [*lines, *self._problems]

    def _cut(self, lines: list[Content], rows: int) -> list[Content]:
        if len(lines) <= rows or not rows:
            return lines[:rows]
        return [*lines[: rows - 1], lines[rows - 1].truncate(self._width - 1) + " …"]
