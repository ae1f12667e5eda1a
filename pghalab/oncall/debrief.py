"""Format the debrief after a night: the result, what is still broken, and the timeline."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass

from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.results import NightResult
from pghalab.text import one_line


@dataclass(frozen=True, slots=True)
class TimelineEntry:
    """A line of the timeline: a command of the player, or an event."""

    seconds: int
    """The seconds since the alert."""
    text: str
    """The command, or the event as a line of Markdown."""
    node: str = ""
    """Where the command ran; empty for an event."""
    problem: str = ""
    """How the command failed."""
    comment: str = ""
    """The author's comment on the command, as a line of Markdown."""

    @property
    def clock(self) -> str:
        """Its time as minutes and seconds."""
        return f"{self.seconds // 60}:{self.seconds % 60:02}"


def describe_verdict(attempt: NightAttempt) -> str:
    """Return the headline of the debrief. After a win, it says whether the win was clean, or that this is unknown."""
    if not attempt.safe:
        return "Not counted" if attempt.error else "You lost the night"
    if attempt.still_broken:
        return "You won the night, but it is not a clean win"
    if attempt.unchecked:
        return "You won the night, but a clean win could not be checked"
    return "You won the night with a clean win"


def describe_result(attempt: NightAttempt) -> str:
    """Return the result in one line, with the faults that are left and any use of hints or the solution."""
    return "The night cannot be counted, so it is not won." if attempt.error else str(NightResult.of(attempt))


def format_report(attempt: NightAttempt) -> list[str]:
    """Return the lines of the debrief: the result, the night's report, and what is still broken.

    The report is the output of the night's last step. Its first line is not repeated if the result contains it.
    """
    report_lines = attempt.report.splitlines()
    lines = [describe_result(attempt)]
    if not attempt.error:
        # The result has the first line already.
        lines += report_lines[1:]
    elif report_lines:
        lines += report_lines
    else:
        lines.append(f"Reason: {attempt.error}")
    for title, texts in (("Still broken:", attempt.still_broken), ("Could not be checked:", attempt.unchecked)):
        if texts:
            lines += ["", title, *(f"  {text}" for text in texts)]
    return lines


def build_timeline(attempt: NightAttempt, adapt: Callable[[str], str]) -> list[TimelineEntry]:
    """Return the player's commands and the night's events in time order.

    The lesson key `moments` maps regexes for the player's commands to the author's comments on them. Each comment is
    attached to the first matching command that succeeded. `adapt` fills in the lab's node names.
    """
    moments = {adapt(pattern): adapt(text) for pattern, text in attempt.night.lesson.moments.items()}

    def since_alert(at: float) -> int:
        return max(0, int(at - attempt.began))

    entries = [(mark.at, TimelineEntry(since_alert(mark.at), mark.text)) for mark in attempt.marks]
    for command in attempt.commands:
        pattern = next((pattern for pattern in moments if re.search(pattern, command.command)), None)
        comment = ""
        if pattern is not None and command.status == 0:
            comment = moments.pop(pattern)
        problem = f"error (status {command.status})" if command.status else ""
        entry = TimelineEntry(since_alert(command.at), one_line(command.command), command.node, problem, comment)
        entries.append((command.at, entry))
    return [entry for _, entry in sorted(entries, key=lambda pair: pair[0])]
