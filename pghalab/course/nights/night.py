"""Nights: incidents that the user ends without a list of steps.

A night is a lesson with `moments` and five steps, in this order.
"""

from __future__ import annotations

import random
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

from pghalab.course.definition import to_local_id
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.run import Run
from pghalab.course.running.reporting import SilentReporter, StepReport, run_step
from pghalab.course.running.runner import Runner
from pghalab.lab.types import LabError
from pghalab.text import one_line

SHORT = 5
"""The most minutes of a short night."""


@dataclass(frozen=True, slots=True)
class Night:
    """A night and its steps."""

    lesson: Lesson
    prepare: Step
    """Brings the cluster into the state of the evening. A snapshot keeps the result."""
    begin: Step
    """Its title and text are the alert."""
    solution: Step
    """One way to end the night well, for tests."""
    proof: Step
    """The leader's machine dies. It succeeds if another server takes over."""
    debrief: Step
    """Prints what was lost, the result in its first line. Its checks say whether the night ended well."""

    @property
    def name(self) -> str:
        """The name by which it is played."""
        return to_local_id(self.lesson.id)


@dataclass(slots=True)
class NightResult:
    """How a night ended."""

    began: float
    safe: bool = False
    report: str = ""
    """The output of the last step."""
    error: str = ""
    """Why the last step could not judge the night; empty if it did."""
    rang_again: bool = False
    """No server took over from the leader, so the player had to get up again."""
    commands: list[Run] = field(default_factory=list)
    """What the player typed."""

    @property
    def summary(self) -> str:
        """The result in one line."""
        return self.report.partition("\n")[0]


def list_nights(course: Course) -> list[Night]:
    """Return the nights of a course."""
    return [Night(lesson, *lesson.steps) for lesson in course.lessons if lesson.moments]


def draw_night(nights: Sequence[Night]) -> Night:
    """Return one of the short nights at random. If none is short, return one of the shortest."""
    limit = max(SHORT, min(night.lesson.minutes for night in nights))
    return random.choice([night for night in nights if night.lesson.minutes <= limit])


Act = Callable[[NightResult], Awaitable[object]]
"""The player works until they go to bed."""


async def play(runner: Runner, night: Night, act: Act) -> NightResult:
    """Play a night whose cluster is ready, and return its result; raises LabError if it cannot begin."""
    result = NightResult(time.time())
    begun = await run_night_step(runner, night.begin)
    if not begun.ok:
        raise LabError(f"The night cannot begin: {begun.run.reason}", todo="Try again: pghalab night")
    await act(result)
    if not (await run_night_step(runner, night.proof)).ok:
        result.rang_again = True
        await act(result)
    debrief = await run_night_step(runner, night.debrief)
    result.safe, result.report = debrief.ok, debrief.run.output.strip()
    run = debrief.run
    is_lost = run.status == 0 and result.report and any(check.verdict == "fails" for check in run.results)
    if not result.safe and not is_lost:
        result.error = f"it ended with status {run.status}" if run.status else run.reason or "it printed nothing"
    return result


async def run_night_step(runner: Runner, step: Step) -> StepReport:
    """Run a step, also if it is done from an earlier night, and return its result."""
    return await run_step(runner, step, SilentReporter(), again=True)


def format_timeline(night: Night, result: NightResult, adapt: Callable[[str], str]) -> Sequence[str]:
    """Return a line for each command. What the night says about a command follows its first use."""
    moments = {adapt(pattern): adapt(text) for pattern, text in night.lesson.moments.items()}
    lines = []
    for command in result.commands:
        minutes, seconds = divmod(int(command.at - result.began), 60)
        lines.append(f"  {minutes:>2}:{seconds:02}  {command.node}$ {one_line(command.command)}")
        pattern = next((pattern for pattern in moments if re.search(pattern, command.command)), None)
        if pattern is not None:
            lines.append(f"         ^ {moments.pop(pattern)}")
    return lines
