"""Select the part of a journal to export, and export it as JSON."""

from __future__ import annotations

import json
import math
import os
import re
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any

from pghalab.cluster.models import ClusterEvent
from pghalab.codec import to_json
from pghalab.course.events import CheckResult
from pghalab.course.journal import Journal
from pghalab.course.journal.attempts import AttemptFinder, StepAttempt
from pghalab.course.journal.journal import Versions
from pghalab.course.journal.reader import (
    GivenAnswer,
    GivenEstimate,
    JournalEntry,
    LabCommandRun,
    read_journal,
    read_output,
)
from pghalab.course.journal.storage import JournalGap
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.progress import Progress
from pghalab.course.recording import command_pattern
from pghalab.course.run import Run
from pghalab.course.step_lookup import find_lesson
from pghalab.course.steps import AS_POSTGRES, EVERY_NODE, ReadStep
from pghalab.course.templating import LabNames, has_member_placeholder
from pghalab.lab.types import LabError
from pghalab.redact import Secrets
from pghalab.text import clean, format_count, map_texts, one_line


@dataclass(frozen=True, slots=True)
class JournalExport:
    """A part of a lab's journal, and all that is needed to export it."""

    lab: str
    names: LabNames
    course: Course
    entries: tuple[JournalEntry, ...]
    """Oldest first."""
    journal: Journal
    secrets: Secrets
    versions: Versions | None = None
    before: int = 0
    """The number of commands that were omitted because they ran before the nodes were last recreated."""
    created: float = 0.0
    """When the nodes were created; 0 if unknown or not included."""
    rehearsed: int = 0
    """The number of commands that were omitted because `pghalab rehearse` ran them."""
    missing: tuple[str, ...] = ()
    """A sentence for each part of the journal that is damaged or was removed."""
    attempts: tuple[StepAttempt, ...] = ()
    """The attempts at steps, oldest first. They decide whether a step is done."""
    read_lessons: tuple[Lesson, ...] = ()
    """The lessons of only text that the user has read or presented. They leave no entry in the journal."""

    @property
    def commands(self) -> list[Run]:
        """All commands."""
        return [entry for entry in self.entries if isinstance(entry, Run) and entry.command]

    @property
    def begun_lessons(self) -> list[Lesson]:
        """The lessons in which the user has run or typed a command, or given an answer."""
        steps = {
            entry.step
            for entry in self.entries
            if isinstance(entry, (GivenAnswer, GivenEstimate))
            or (isinstance(entry, Run) and entry.command and not entry.prepares)
        }
        begun = {lesson.id for step in steps if (lesson := self.lesson(step))}
        return [lesson for lesson in self.course.teaching_order if lesson.id in begun]

    def step(self, step: str) -> Step | None:
        """Return the step with this id; None if the course does not have it."""
        return self.course.find_step(step)

    def lesson(self, step: str) -> Lesson | None:
        """Return the lesson of a step, or None if the course does not have the step."""
        return None if self.step(step) is None else self.course.lesson_of(step)

    def lesson_title(self, step: str) -> str:
        """Return number and title of a step's lesson, `7 Configuring etcd`, or an empty string."""
        lesson = self.lesson(step)
        return "" if lesson is None else f"{lesson.number} {self.names.adapt_text(lesson.title)}"

    def title(self, entry: Run | GivenAnswer | GivenEstimate) -> str:
        """Return the title that a step had when it ran. Otherwise, return its present title, or else its id."""
        if isinstance(entry, Run) and entry.title:
            return self.text(entry.title)
        step = self.step(entry.step)
        return self.text(entry.step) if step is None else self.names.adapt_text(step.title)

    def text(self, text: str) -> str:
        """Return a text in one line, without secrets and control characters."""
        return self.secrets.redact(one_line(text))

    def plain(self, value: Any) -> Any:
        """Remove secrets and control characters from all texts of a JSON value."""
        return map_texts(value, lambda text: self.secrets.redact(clean(text)), self.text)

    def command(self, run: Run) -> str:
        """Return the command without secrets and control characters."""
        return self.secrets.redact(clean(run.command)).strip("\n")

    def is_setup_step(self, run: Run) -> bool:
        """Return whether a run is that of a setup step: a script that pghalab runs to set up, count or clean up."""
        step = self.step(run.step)
        if step is None or not step.kind.is_setup or run.typed:
            return False
        # The step may have had another command when it ran.
        return command_pattern(step, self.names).fullmatch(run.command) is not None

    def names_a_member(self, run: Run) -> bool:
        """Return whether a run's step has a placeholder for a member, such as the leader, in its command or node."""
        step = self.step(run.step)
        return step is not None and has_member_placeholder(step.kind.target.node, step.kind.target.command)

    def output(self, run: Run) -> str:
        """Return the output of a command, without the middle if it is long."""
        return read_output(self.journal, run, self.secrets)

    def join_outputs(self, lines: Iterable[Run]) -> str:
        """Return the joined outputs of several runs, which are the separately typed lines of one command."""
        return "\n".join(filter(None, map(self.output, lines)))

    def describe_check(self, result: CheckResult) -> str:
        """Return a result of a check in one line: `✓ pgha1: etcd runs: etcd runs and answers`."""
        mark = {"holds": "✓", "fails": "✗", "unknown": "?"}[result.verdict]
        node = f"{self.text(result.node)}: " if result.node else ""
        return f"{mark} {node}{self.text(result.check)}: {self.text(result.actual)}"

    def lost_output(self, run: Run) -> bool:
        """Return whether the output of a command was saved, but cannot be read any more."""
        log = run.log
        return (
            log is not None and log.suffix == ".log" and not os.access(self.journal.folder / "logs" / log.name, os.R_OK)
        )

    def where(self, run: Run) -> tuple[str, str]:
        """Return user and node of a command, `postgres` and `pgha1`; both are empty for an action on the lab itself."""
        node = "every node" if run.node == EVERY_NODE else self.text(run.node)
        return self.text(run.user), node


def select_entries(
    lab: str,
    names: LabNames,
    course: Course,
    journal: Journal,
    password: str,
    *,
    since: str = "",
    until: str = "",
    whole: bool = False,
    rehearsals: bool = False,
    progress: Progress | None = None,
) -> JournalExport:
    """Select the journal's entries since the lab's nodes were last created without data, or all entries if `whole`.

    `since` and `until` are lessons or times and are included; raises LabError if they are neither. Commands from
    rehearsals are only included with `rehearsals`. `progress` provides the `read_lessons`.
    """
    content = read_journal(journal, course)
    entries = content.entries
    before = 0
    begin = 0.0
    if not whole and content.created:
        begin = content.created
        entries = [entry for entry in entries if entry.at >= content.created]
        before = sum(
            isinstance(entry, Run) and bool(entry.command) and entry.at < content.created for entry in content.entries
        )
    created = 0.0 if since else content.created
    first = _parse_boundary(course, since)
    last = _parse_boundary(course, until, end=True)
    selected = _select_between(entries, first, last, course)
    begin = _time_of(first, selected[:1], begin)
    end = _time_of(last, selected[-1:], math.inf)
    # The console types this to switch to the user postgres. It does not belong to a step.
    selected = [
        entry for entry in selected if not (isinstance(entry, Run) and entry.typed and entry.command == AS_POSTGRES)
    ]
    rehearsed = 0
    if not rehearsals:
        rehearsed = sum(isinstance(entry, Run) and entry.rehearsal and bool(entry.command) for entry in selected)
        selected = [entry for entry in selected if not (isinstance(entry, Run) and entry.rehearsal)]
    export = JournalExport(
        lab, names, course, tuple(selected), journal, Secrets((password,)), content.versions, before, created, rehearsed
    )
    # The last verdict of a lesson comes after its last entry, so only a time ends the verdicts.
    verdicts_end = last if isinstance(last, float) else math.inf
    finder = AttemptFinder(course, names, export.output)
    verdicts = [verdict for verdict in content.verdicts if begin <= verdict.at < verdicts_end]
    if not rehearsals:
        verdicts = [verdict for verdict in verdicts if not verdict.rehearsal]
    finder.read(selected, verdicts)
    return replace(
        export,
        entries=tuple(sorted([*selected, *finder.checks], key=lambda entry: entry.at)),
        attempts=tuple(finder.attempts),
        missing=(*_describe_gaps(content.gaps, begin, end), *_describe_lost_outputs(export)),
        read_lessons=() if progress is None else tuple(_list_read_lessons(course, progress, first, last)),
    )


def _list_read_lessons(
    course: Course, progress: Progress, since: RangeBoundary, until: RangeBoundary
) -> Iterator[Lesson]:
    """Yield the lessons between two boundaries that have only text, and of which the user has read a page."""
    for lesson in course.lessons:
        if not all(isinstance(step.kind, ReadStep) for step in lesson.steps):
            continue
        records = (progress.record(step.id) for step in lesson.steps)
        times = [record.at for record in records if record.read and record.is_users_work]
        if any(_is_between(lesson, at, since, until) for at in times):
            yield lesson


def _is_between(lesson: Lesson, at: float, since: RangeBoundary, until: RangeBoundary) -> bool:
    """Return whether a lesson that was read at the time `at` is between two boundaries."""
    if isinstance(since, int) and lesson.number < since:
        return False
    if isinstance(until, int) and lesson.number > until:
        return False
    if isinstance(since, float) and at < since:
        return False
    return not isinstance(until, float) or at < until


def _time_of(boundary: RangeBoundary, entries: Sequence[JournalEntry], otherwise: float) -> float:
    """Return the time of a range boundary; for a lesson, that of the first of `entries`. The default is `otherwise`."""
    if isinstance(boundary, float):
        return boundary
    return entries[0].at if boundary is not None and entries else otherwise


def _describe_gaps(gaps: Sequence[JournalGap], begin: float, end: float) -> Iterable[str]:
    """Yield sentences about the damaged or unreadable parts of the journal between the times `begin` and `end`."""
    damaged: Counter[str] = Counter()
    for gap in gaps:
        if gap.until < begin or gap.since > end:
            continue
        if gap.lines:
            damaged[gap.file] += gap.lines
        else:
            when = f" (before {format_time(gap.until)})" if gap.until < math.inf else ""
            yield f"{gap.file} {gap.reason}{when}."
    for file, lines in damaged.items():
        yield f"{file} has {format_count(lines, 'damaged line')}."


def _describe_lost_outputs(export: JournalExport) -> Iterable[str]:
    if lost := sum(map(export.lost_output, export.commands)):
        yield f"The output of {format_count(lost, 'command')} is no longer stored."


RangeBoundary = int | float | None
"""A boundary of the exported range: a lesson number (int), a Unix time (float), or None for no boundary."""
_CLOCK = re.compile(r"[Tt ]\d\d(?P<minute>:?\d\d)?(?P<second>:?\d\d)?")
"""The time of day after a date."""


def _parse_boundary(course: Course, text: str, *, end: bool = False) -> RangeBoundary:
    """Parse a range boundary into a lesson number or a Unix time; raises LabError.

    With `end`, a time is rounded up to the end of the day, hour, minute or second that it names.
    """
    if not text:
        return None
    try:
        moment = _parse_time(text)
    except ValueError:
        try:
            return find_lesson(course, text).number
        except LabError as error:
            raise LabError(
                f"{text!r} is not a lesson or a time.",
                fix=f"Examples of times: 2026-01-31, '2026-01-31 14:05', 14:05 (today). {error.fix}",
            ) from None
    if end:
        moment += _find_last_unit(text)
    return moment.timestamp()


def _find_last_unit(text: str) -> timedelta:
    """Return the smallest unit that a date or time names, down to a second."""
    clock = _CLOCK.search(text)
    if clock is None:
        return timedelta(minutes=1) if ":" in text else timedelta(days=1)
    if clock["second"]:
        return timedelta(seconds=1)
    return timedelta(minutes=1) if clock["minute"] else timedelta(hours=1)


def _parse_time(text: str) -> datetime:
    """Parse a time of today, a date, or both; raises ValueError."""
    try:
        clock = datetime.strptime(text, "%H:%M")
    except ValueError:
        return datetime.fromisoformat(text)
    return datetime.fromtimestamp(time.time()).replace(hour=clock.hour, minute=clock.minute, second=0, microsecond=0)


def _select_between(
    entries: Iterable[JournalEntry], since: RangeBoundary, until: RangeBoundary, course: Course
) -> list[JournalEntry]:
    """Return the entries between two boundaries. For entries without a step, the time decides."""
    selected = list(entries)
    if isinstance(since, float):
        selected = [entry for entry in selected if entry.at >= since]
    if isinstance(until, float):
        selected = [entry for entry in selected if entry.at < until]
    if not (isinstance(since, int) or isinstance(until, int)):
        return selected
    first = since if isinstance(since, int) else min(lesson.number for lesson in course.lessons)
    last = until if isinstance(until, int) else max(lesson.number for lesson in course.lessons)
    lessons = [lesson for lesson in course.lessons if first <= lesson.number <= last]
    step_ids = {step.id for lesson in lessons for step in lesson.steps}
    of_lessons = [entry for entry in selected if getattr(entry, "step", "") in step_ids]
    if not of_lessons:
        return []
    begin = of_lessons[0].at
    end = max(entry.at + getattr(entry, "seconds", 0.0) for entry in of_lessons)
    return [
        entry
        for entry in selected
        if getattr(entry, "step", "") in step_ids or (_has_no_step(entry) and begin <= entry.at <= end)
    ]


def _has_no_step(entry: JournalEntry) -> bool:
    return not getattr(entry, "step", "")


def format_time(at: float, form: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Format a time in the local time zone."""
    return time.strftime(form, time.localtime(at))


def shorten_output(text: str, max_lines: int) -> str:
    """Return a text of at most about `max_lines` lines, with a note in place of those in the middle."""
    lines = text.split("\n")
    if len(lines) <= max_lines:
        return text
    half = max_lines // 2
    return "\n".join([*lines[:half], f"[… {len(lines) - 2 * half} lines omitted …]", *lines[-half:]])


FORMAT = "pghalab-journal"
VERSION = 1


def to_json_export(export: JournalExport) -> Iterator[str]:
    """Yield the parts of the JSON export. Its key `told` has a line for each command, answer and event."""
    versions = export.versions
    head: dict[str, Any] = {
        "format": FORMAT,
        "version": VERSION,
        "lab": export.lab,
        "prefix": export.names.prefix,
        "subnet": export.names.subnet,
        "versions": None if versions is None else export.plain(to_json(versions)),
        "left_out": export.before,
        "rehearsed": export.rehearsed,
        "missing": export.missing,
    }
    yield json.dumps(head)[:-1] + ', "told": ['
    for number, entry in enumerate(export.entries):
        yield (",\n" if number else "\n") + json.dumps(_entry_to_json(export, entry))
    yield "\n]}\n"


_RUN_FIELDS = (
    "step",
    "node",
    "user",
    "command",
    "typed",
    "prepares",
    "how",
    "status",
    "seconds",
    "ended",
    "outcome",
    "reason",
    "results",
    "fits",
    "summary",
    "misfits",
    "rehearsal",
)
"""The facts about a run in the JSON export."""


def _entry_to_json(export: JournalExport, entry: JournalEntry) -> dict[str, Any]:
    match entry:
        case Run():
            lesson = export.lesson(entry.step)
            return {
                "what": "act",
                "at": round(entry.at, 3),
                "lesson": None if lesson is None else lesson.id,
                "title": export.title(entry),
                **{name: export.plain(to_json(getattr(entry, name))) for name in _RUN_FIELDS},
                "command": export.command(entry),
                "how": entry.how or "",
                "outcome": entry.outcome or "",
                "output": export.output(entry),
                "well": entry.succeeded,
            }
        case GivenAnswer():
            return {"what": "answer", **export.plain(to_json(entry))}
        case GivenEstimate():
            return {"what": "estimate", **export.plain(to_json(entry))}
        case LabCommandRun():
            return {"what": "verb", **export.plain(to_json(entry))}
        case ClusterEvent():
            return {"what": "event", **export.plain(to_json(entry))}
