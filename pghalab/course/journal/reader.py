"""Read commands, outputs and results back from a journal."""

from __future__ import annotations

import os
import re
from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice, pairwise
from pathlib import Path
from typing import Any, cast

from pghalab.cluster.models import MAX_KEPT_EVENTS, SOURCES, ClusterEvent
from pghalab.codec import from_json
from pghalab.course.events import (
    CheckResult,
    ChecksEvaluated,
    CommandEnded,
    CommandStarted,
    FiguresMeasured,
    Outcome,
    OutputCompared,
    StepEnded,
    StepStateChanged,
)
from pghalab.course.figures import Figures
from pghalab.course.journal.cluster_history import ClusterStateReader, ClusterTimeline
from pghalab.course.journal.journal import Journal, Versions
from pghalab.course.journal.storage import JournalGap, get_time, parse_entry
from pghalab.course.models import Course
from pghalab.course.run import Run
from pghalab.lab.host.files import UnusableFile, open_regular
from pghalab.lab.types import CommandResult
from pghalab.redact import Secrets
from pghalab.text import clean

MAX_ENTRIES = 300_000
"""The most commands and events that are read, starting with the newest. A journal at its size limit has fewer."""
MAX_TEXT_CHARACTERS = 100_000
"""The most characters of a text, and entries of a list."""
OUTPUT_PART_BYTES = 65_536
"""Bytes of a long output that are read from its beginning, and from its end."""
START_TOLERANCE_SECONDS = 0.5
"""Seconds by which the computed start of a typed command can be wrong on a busy machine."""
_EVENT = re.compile(rb'\{"at": [\d.]+, "event": "Happened"')
_OTHER_STATES = re.compile(rb'\{"at": [\d.]+, "event": "Cluster(?:Stood|Moved)", "source": "(?:etcd|patroni|writes)"')
"""The beginning of lines with a state of etcd, Patroni or the writers."""


@dataclass(frozen=True, slots=True)
class GivenAnswer:
    """The choice that the user selected in a lesson's multiple-choice question, and whether it was right."""

    at: float
    step: str
    choice: int
    right: bool


@dataclass(frozen=True, slots=True)
class GivenEstimate:
    """The number that the user guessed when a lesson asked for one, such as the duration of a failover."""

    at: float
    step: str
    value: float


@dataclass(frozen=True, slots=True)
class LabCommandRun:
    """A run of a lab command: an operation on the whole lab, such as Restart."""

    at: float
    title: str
    succeeded: bool
    seconds: float


@dataclass(frozen=True, slots=True)
class StepVerdict:
    """The result of checking a step without running it, for example after the user typed a command."""

    at: float
    step: str
    done: bool
    results: tuple[CheckResult, ...]
    rehearsal: bool = False


JournalEntry = Run | GivenAnswer | GivenEstimate | LabCommandRun | ClusterEvent


@dataclass(slots=True)
class JournalContent:
    """All entries of a journal, oldest first."""

    entries: list[JournalEntry] = field(default_factory=list)
    versions: Versions | None = None
    """The latest versions."""
    created: float = 0.0
    """When the lab last had no nodes before its current database was created; 0 if unknown."""
    gaps: list[JournalGap] = field(default_factory=list)
    """Lost entries."""
    verdicts: list[StepVerdict] = field(default_factory=list)
    """Oldest first. Matching a verdict to its typed command needs the course; see `attempts.py`."""


class _NewestEntries(deque[JournalEntry]):
    """The newest entries, and the number of older ones that were dropped."""

    lost = 0

    def append(self, entry: JournalEntry) -> None:
        """Add the next entry."""
        if len(self) == self.maxlen:
            self.lost += 1
        super().append(entry)


def read_journal(journal: Journal, course: Course, max_entries: int = MAX_ENTRIES) -> JournalContent:
    """Read the newest commands and events, at most `max_entries` of each. Entries of unknown types are skipped."""
    gaps: list[JournalGap] = []
    commands = _NewestEntries(maxlen=max_entries)
    events = _NewestEntries(maxlen=max_entries)
    versions, created = _read_cluster_entries(journal.cluster_file.entries(gaps, without=_OTHER_STATES), events)
    verdicts = _read_entries(journal.commands_file.entries(gaps), course, commands, gaps)
    for lines, newest in ((journal.commands_file, commands), (journal.cluster_file, events)):
        if newest.lost:
            gaps.append(
                JournalGap(lines.path.name, f"has {newest.lost} older entries that were not read", until=newest[0].at)
            )
    _keep_typed_order(commands)
    entries = sorted([*commands, *events], key=lambda entry: entry.at)
    return JournalContent(entries, versions, created, gaps, verdicts)


def _keep_typed_order(entries: Iterable[JournalEntry]) -> None:
    """Adjust the start times of commands typed in a shell, so that sorting by time keeps their order.

    These times are computed, not observed. A line of a multi-line paste can therefore seem to start shortly before the
    previous line.
    """
    typed = (entry for entry in entries if isinstance(entry, Run) and entry.typed)
    for earlier, later in pairwise(typed):
        if earlier.at - START_TOLERANCE_SECONDS < later.at < earlier.at:
            later.at = earlier.at


def read_commands(entries: Iterable[Mapping[str, Any]], course: Course) -> list[JournalEntry]:
    """Return the commands and answers in some entries, in the order in which they ended."""
    commands = _NewestEntries()
    _read_entries(entries, course, commands, [])
    return list(commands)


def _read_cluster_entries(
    entries: Iterable[Mapping[str, Any]], events: _NewestEntries
) -> tuple[Versions | None, float]:
    versions = None
    created = 0.0
    created_by_system_id: dict[str, float] = {}
    states = ClusterStateReader()
    for entry in entries:
        at = get_time(entry)
        if at is None:
            continue
        try:
            if entry.get("event") == "Happened":
                # An export can be made during an exercise, whose fault Patroni's decisions would name.
                if entry.get("kind") != "decision":
                    events.append(from_json(ClusterEvent, entry, MAX_TEXT_CHARACTERS))
            elif entry.get("event") == "Versions":
                versions = from_json(Versions, entry, MAX_TEXT_CHARACTERS)
            elif states.apply(entry, at):
                # Nodes that are recreated with their data, as by an upgrade, continue the history of that data.
                for row in states.get_reading("nodes").value or ():
                    if row.system_id:
                        created = min(created, created_by_system_id.setdefault(row.system_id, created))
                if _has_no_nodes(states):
                    created = at
        except ValueError:
            continue
    return versions, created


def _has_no_nodes(states: ClusterStateReader) -> bool:
    nodes = states.get_reading("nodes")
    rows = nodes.value or ()
    return bool(rows) and nodes.error is None and all(row.container == "absent" for row in rows)


def _read_entries(
    entries: Iterable[Mapping[str, Any]], course: Course, kept: _NewestEntries, gaps: list[JournalGap]
) -> list[StepVerdict]:
    """Append commands and answers to `kept`, and return the `StepVerdict` entries."""
    verdicts: deque[StepVerdict] = deque(maxlen=kept.maxlen)
    running: dict[str, Run] = {}
    last: dict[str, Run] = {}
    """The last finished run or typed command of each step."""
    for entry in entries:
        at = get_time(entry)
        if at is not None:
            try:
                if verdict := _add_entry(_migrate(entry, course), at, kept, running, last):
                    verdicts.append(verdict)
            except (ValueError, TypeError):
                gaps.append(JournalGap("journal.jsonl", "", 1, at, at))
    # These have no end because pghalab crashed.
    for run in running.values():
        if run.command:
            kept.append(run)
    return list(verdicts)


def _migrate(entry: Mapping[str, Any], course: Course) -> Mapping[str, Any]:
    """Return an entry with the current id of its step; raises TypeError if that is not a text."""
    return {**entry, "step": course.to_current_id(entry.get("step", ""))}


def _add_entry(
    entry: Mapping[str, Any], at: float, kept: _NewestEntries, running: dict[str, Run], last: dict[str, Run]
) -> StepVerdict | None:
    """Add the next entry, or return it if it is a verdict; raises ValueError or TypeError if it is invalid."""

    def text(key: str) -> str:
        value = entry.get(key, "")
        if not isinstance(value, str) or len(value) > MAX_TEXT_CHARACTERS:
            raise ValueError(f"{key} is not a text")
        return value

    def read(kind: Any, key: str) -> Any:
        return from_json(kind, entry.get(key), MAX_TEXT_CHARACTERS)

    step = text("step")
    rehearsal = entry.get("rehearsal") is True
    run = running.get(step)
    match entry.get("event"):
        case "StepStarted":
            if run is not None and run.command:
                kept.append(run)  # interrupted by a crash
            running[step] = Run(step, at, rehearsal=rehearsal, title=text("title"))
        case "CommandStarted":
            typed = entry.get("typed") is True
            log = Path(text("log"))
            begun = Run(step, rehearsal=rehearsal, title="" if run is None else run.title)
            prepares = entry.get("prepares") is True
            started = CommandStarted(step, text("node"), text("user"), text("command"), log, typed, prepares)
            begun.apply(started, at)
            if typed:
                last[step] = begun
                kept.append(begun)
            else:
                running[step] = begun
        case "CommandEnded":
            target = last.get(step)
            if target is None or not target.typed or target.how:
                target = run
            if target is not None and not target.how:
                target.apply(CommandEnded(step, read(CommandResult, "ended")), at)
        case "ChecksSeen" if run is not None:
            run.apply(ChecksEvaluated(step, read(tuple[CheckResult, ...], "results"), final=True), at)
        case "Measured" if target := run or last.get(step):
            target.apply(FiguresMeasured(step, read(Figures, "figures")), at)
        case "Compared":
            target = run or last.get(step)
            # A comparison after the end of the step may cover only a part of the output.
            if target is not None and (target.fits is None or not target.outcome):
                target.apply(
                    OutputCompared(step, read(bool, "fits"), text("summary"), read(tuple[str, ...], "misfits")), at
                )
        case "StepEnded" if run is not None:
            run.apply(StepEnded(step, cast(Outcome, text("outcome")), read(float, "seconds"), text("reason")), at)
            del running[step]
            if run.command or run.results or run.outcome == "already":
                kept.append(run)
                last[step] = run
        case "StepSeen" if entry.get("state") in ("done", "todo"):
            done = entry["state"] == "done"
            results = read(tuple[CheckResult, ...], "results")
            if done and run is not None and not run.command:
                run.apply(StepStateChanged(step, "done", results), at)
            return StepVerdict(at, step, done, results, rehearsal)
        case "Answered":
            kept.append(GivenAnswer(at, step, read(int, "choice"), entry.get("right") is True))
        case "Estimated":
            kept.append(GivenEstimate(at, step, read(float, "value")))
        case "VerbRan":
            kept.append(LabCommandRun(at, text("title"), entry.get("well") is True, read(float, "seconds")))
    return None


def read_output(journal: Journal, run: Run, secrets: Secrets) -> str:
    """Return the output of a command without escape sequences and secrets; empty if it has no readable log.

    The middle of a long output is replaced by a note.
    """
    if run.log is None:
        return ""
    try:
        with open_regular(journal.folder / "logs" / run.log.name) as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(0)
            if size <= 2 * OUTPUT_PART_BYTES:
                text = _decode(file.read(2 * OUTPUT_PART_BYTES))
            else:
                head = _decode(file.read(OUTPUT_PART_BYTES))
                file.seek(-OUTPUT_PART_BYTES, os.SEEK_END)
                tail = _decode(file.read(OUTPUT_PART_BYTES))
                text = f"{head}\n[… {size - 2 * OUTPUT_PART_BYTES} bytes omitted …]\n{tail}"
    except (OSError, UnusableFile):
        return ""
    return secrets.redact(clean(text)).strip("\n")


def _decode(data: bytes) -> str:
    return data.decode("utf-8", "replace")


def read_recent_events(journal: Journal) -> tuple[ClusterEvent, ...]:
    """Return the latest events of the cluster, oldest first."""
    lines = (line for line in journal.cluster_file.newest([]) if _EVENT.match(line))
    events: list[ClusterEvent] = []
    for entry in filter(None, map(parse_entry, islice(lines, MAX_KEPT_EVENTS))):
        with suppress(ValueError):
            events.append(from_json(ClusterEvent, entry, MAX_TEXT_CHARACTERS))
    return tuple(reversed(events))


RECENT_LINES = 2000
"""Lines of each file that are read at first: some hours of history, in less than 0.1 s."""
_STATE = re.compile(rb'\{"at": [\d.]+, "event": "(\w+)", "source": "(\w+)"')


class History:
    """A lab's history as a list of moments: the timestamps of cluster changes, events, and command starts and ends."""

    def __init__(
        self,
        timeline: ClusterTimeline,
        done: Iterable[Run | LabCommandRun],
        output: Callable[[Run], str],
        since: float = 0.0,
        gaps: Sequence[JournalGap] = (),
    ) -> None:
        """`output` returns the output of a command, and may read a file. Moments before `since` are left out."""
        self.timeline = timeline
        self.output = output
        self.since = since
        """The time of the first moment that was read; 0 if there are no earlier ones."""
        self.gaps = gaps
        """The files that cannot be read."""
        self.commands = sorted((run for run in done if not isinstance(run, Run) or run.command), key=lambda run: run.at)
        """Commands, oldest first."""
        begun = [run.at for run in self.commands]
        ended = [run.ended for run in self.commands if isinstance(run, Run) and run.ended]
        self.moments = sorted(at for at in {*timeline.moments, *begun, *ended} if at >= since)
        self._start_times = begun

    def count_commands(self, at: float) -> int:
        """Return how many commands had started by a given time."""
        return bisect_right(self._start_times, at)

    def find_moment(self, at: float) -> int:
        """Return the index of the last moment up to a given time, or 0 if there is none."""
        return max(0, bisect_right(self.moments, at) - 1)

    def find_next_command(self, place: int, by: int) -> int:
        """Return the index in `moments` at which the next command starts, or the previous one if `by` is negative.

        `place` is the current index, which is returned if there is no such command.
        """
        at = self.moments[place]
        index = bisect_right(self._start_times, at) if by > 0 else bisect_left(self._start_times, at) - 1
        return self.find_moment(self._start_times[index]) if 0 <= index < len(self._start_times) else place


def read_history(journal: Journal, course: Course, lines: int = RECENT_LINES) -> History:
    """Read the newest moments of a journal, from the last `lines` lines of each file."""
    gaps: list[JournalGap] = []
    states = journal.cluster_file.newest(gaps)
    done = journal.commands_file.newest(gaps)
    recent_states = list(islice(states, lines))
    recent_done = list(islice(done, lines))
    since = max(_find_first_time(recent) if len(recent) == lines else 0.0 for recent in (recent_states, recent_done))
    base_states = _read_base_states(recent_states, states)
    timeline = ClusterTimeline(reversed(recent_states + base_states))
    commands = read_commands(filter(None, map(parse_entry, reversed(recent_done))), course)
    return History(
        timeline,
        [entry for entry in commands if isinstance(entry, (Run, LabCommandRun))],
        lambda run: read_output(journal, run, journal.secrets),
        since,
        gaps,
    )


def _find_first_time(newest: Iterable[bytes]) -> float:
    """Return the time of the oldest of these lines."""
    return min(filter(None, (get_time(parse_entry(line) or {}) for line in newest)), default=0.0)


def _read_base_states(recent: Iterable[bytes], earlier: Iterator[bytes]) -> list[bytes]:
    """Return the earlier lines that are needed to compute the state of each source, newest first.

    A line has either a source's full state or only its changes. If a source's oldest line in `recent` is not a full
    state, its lines in `earlier` are needed, back to the last full state.
    """
    oldest = {match[2]: match[1] for line in recent if (match := _STATE.match(line))}
    incomplete = {source.encode() for source in SOURCES if oldest.get(source.encode()) != b"ClusterStood"}
    if b"writes" not in oldest:
        # No writer ran. Most journals have no state of one, and would be read to their beginning.
        incomplete.discard(b"writes")
    bases: list[bytes] = []
    while incomplete and (line := next(earlier, None)) is not None:
        if (match := _STATE.match(line)) and match[2] in incomplete:
            bases.append(line)
            if match[1] == b"ClusterStood":
                incomplete.remove(match[2])
    return bases
