"""How fast the group works, compared with the minutes of `class plan`, and where it will be at lunch.

A position in the course is measured in planned seconds: the sum of the planned durations of all earlier steps.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from itertools import accumulate, pairwise
from statistics import median

from pghalab.classroom.board import ClassSnapshot
from pghalab.course.models import Course
from pghalab.presenter.class_durations import plan_class_times
from pghalab.presenter.timetable import BREAK_MINUTES, LUNCH_TIME, format_time

MIN_PLANNED_SECONDS = 600.0
"""The planned seconds of material that the group must have covered before its pace is used for a forecast."""


class GroupPace:
    """Tracks the median position of the participants in the course, and how fast it advances."""

    def __init__(self, course: Course) -> None:
        self._lessons = course.teaching_order
        planned = {step: seconds for lesson in self._lessons for step, seconds in plan_class_times(lesson).items()}
        self._steps = dict(zip(planned, pairwise(accumulate(planned.values(), initial=0.0)), strict=True))
        """The planned seconds from the start of the course to the start and the end of each step."""
        self._last_advance: tuple[float, float] | None = None
        """When the group has last moved on, and its position in planned seconds."""
        self._measured_seconds = 0.0
        self._planned_seconds = 0.0
        """The time that was planned for the measured steps."""

    def update(self, state: ClassSnapshot, now: float) -> None:
        """Record the group's median position at the time `now`, and how long it took to advance there.

        Breaks do not count. Neither does the time during which the instructor is resetting participants' labs to the
        start of another lesson.
        """
        positions = list(self._find_positions(state))
        if not positions or any(participant.target for participant in state.participants):
            self._last_advance = None
            return
        position = median(positions)
        began, before = self._last_advance or (now, position)
        if position > before and now - began < 60 * BREAK_MINUTES:
            self._measured_seconds += now - began
            self._planned_seconds += position - before
        if self._last_advance is None or position != before:
            self._last_advance = now, position

    def _find_positions(self, state: ClassSnapshot) -> Iterable[float]:
        """Yield the planned seconds before the first unfinished step of each participant."""
        for participant in state.participants:
            status = state.statuses.get(participant.lab)
            if not participant.free and status is not None and status.step in self._steps:
                begin, end = self._steps[status.step]
                yield end if status.settled else begin

    def describe_lunch(self, now: float) -> str:
        """Return in which lesson the group will be at lunch; empty after it, or until the pace is known."""
        clock = time.localtime(now)
        left = 60 * (LUNCH_TIME - 60 * clock.tm_hour - clock.tm_min) - clock.tm_sec
        if (
            self._last_advance is None
            or left <= 0
            or self._planned_seconds < MIN_PLANNED_SECONDS
            or not self._measured_seconds
        ):
            return ""
        _, position = self._last_advance
        reached = position + left * self._planned_seconds / self._measured_seconds
        lesson = next((lesson for lesson in self._lessons if reached < self._steps[lesson.steps[-1].id][1]), None)
        where = f"in lesson {lesson.number}, {lesson.title}," if lesson else "at the end of the course"
        return f"At this pace, the group will be {where} at {format_time(LUNCH_TIME)}."
