"""Fit a step's goals, the reason for a failure, the advice and the last hint into the few rows above a shell."""

from __future__ import annotations

from collections.abc import Sequence

from textual.content import Content

from pghalab.widgets.diagnosis import NOTICE_SIGN
from pghalab.widgets.lesson.checks import GoalLine, draw_goals
from pghalab.widgets.text import wrap_after


class CompactResult:
    """The result of the user's attempts, wrapped for one width."""

    def __init__(
        self,
        width: int,
        goals: Sequence[GoalLine] = (),
        problems: Sequence[GoalLine] = (),
        hint: Content | None = None,
    ) -> None:
        """`problems` are the mistakes that pghalab has detected in the cluster. Their `reasons` hold the advice."""
        self._width = max(2, width - 2)
        self._goals = goals
        self._hint = wrap_after(Content(""), hint, self._width) if hint else []
        self._problems = draw_goals(problems, self._width)
        self._first_problem_rows = sum(len(wrap_after(first.sign, first.text, self._width)) for first in problems[:1])
        self._has_problem = any(problem.sign is not NOTICE_SIGN for problem in problems)
        self._whole = [*draw_goals(goals, self._width), *self._problems]
        self._bare_rows = sum(len(wrap_after(goal.sign, goal.text, self._width)) for goal in goals)
        short_rows = len(self._draw_short(len(self._whole))) - len(self._problems) + self._first_problem_rows
        self.goal_rows = min(short_rows, self._bare_rows + 1)
        """The rows needed for the goals and for at most one further row of the reason for the failure."""
        self.reason_rows = short_rows - self.goal_rows
        self.advice_rows = len(self._whole) - short_rows
        self.hint_rows = len(self._hint)

    def draw(self, rows: int) -> list[Content]:
        """Return all goals, reasons and advice if they fit into `rows`, or else the goals with only the main reason."""
        return self._whole if len(self._whole) <= rows else self._cut(self._draw_short(rows), rows)

    def draw_hint(self, rows: int) -> list[Content]:
        """Return the hint in at most `rows`."""
        return self._cut(self._hint, rows)

    def _draw_short(self, rows: int) -> list[Content]:
        """Return the goals, and then the problems.

        If there are no problems, or all have only the severity `notice`, the first reason for a failure is appended to
        its goal.
        """
        explained = None if self._has_problem else next((goal for goal in self._goals if goal.reasons), None)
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
