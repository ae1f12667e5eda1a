"""Format the report about the outages as plain text."""

import itertools
import textwrap
from collections import Counter
from typing import Iterator, List, Sequence, Tuple

from .causes import AFTER, BEFORE, SYMPTOM, Evidence, RootCause
from .clocks import Clocks
from .logs import CYCLE, SILENCE, Event, Log
from .messages import VACANT_KINDS
from .outages import MAX_STALE_SECONDS, STORE_TROUBLE, Outage
from .times import format_time, format_zone, has_time, has_year

WIDTH = 80
POSTGRES_WARNINGS = ("down", "crash", "full", "fatal", "stalled", "timeline", "promoting", "unclean")
WARNINGS = (*POSTGRES_WARNINGS, *STORE_TROUBLE, "no_space", "killed", "memory")
"""The kinds of events that the report mentions in a note if the logs show no outage."""
_NO_REASON = "did not take the key, and logged no reason. In synchronous mode, only a synchronous standby may take it"


def make_printable(text: str) -> str:
    """Return a text without control characters, so that a log cannot send commands to the terminal."""
    return "".join(character if character.isprintable() else "?" for character in text)


def wrap(label: str, *paragraphs: str) -> Iterator[str]:
    """Yield the wrapped and indented lines of the paragraphs, with the label in the margin of the first line."""
    wrapper = textwrap.TextWrapper(WIDTH - 8, break_on_hyphens=False, break_long_words=False)
    for paragraph in paragraphs:
        for row in wrapper.wrap(paragraph):
            yield f"{label:<8}{row}"
            label = ""


class Printer:
    """Writes the parts of a report."""

    def __init__(self, logs: List[Log], clocks: Clocks) -> None:
        self.logs = logs
        self.clocks = clocks
        stores: Counter[str] = sum((log.stores for log in logs), Counter())
        self.store = stores.most_common(1)[0][0] if stores else "the key store"
        levels = zip(*(log.name.split("/")[:-1] for log in logs))
        shared_levels = itertools.takewhile(lambda names: len(set(names)) == 1, levels)
        self.folder = "/".join(names[0] for names in shared_levels)

    def _shorten_name(self, log: Log) -> str:
        return log.name[len(self.folder) + 1 :] if self.folder else log.name

    def _format_time(self, event: Event) -> str:
        shift, zone = self.clocks.get_display(event)
        return f"{format_time(event.when + shift)} {zone}" if has_time(event.when) else "(the lines have no times)"

    def _fill(self, text: str, outage: Outage) -> str:
        shift, zone = self.clocks.get_display(outage.start)
        since = format_time((outage.healthy or outage.start).when + shift - BEFORE, "%Y-%m-%d %H:%M")
        if zone == "UTC":
            since += " UTC"
        return text.replace("{store}", self.store).replace("{since}", f'"{since}"')

    def _format_meaning(self, event: Event) -> str:
        return event.meaning.format(store=self.store, detail=event.detail)

    def summarize(self, outage: Outage, findings: List[RootCause]) -> str:
        """Return an outage in one line."""
        change = f"{_name_old(outage) or '?'} -> {outage.new or '-'}"
        return f"{self._format_time(outage.start)}  {change}: {self._fill(_format_cause(findings[0]), outage)}"

    def describe(self, evidence: Evidence, findings: List[RootCause]) -> Iterator[str]:
        """Yield the whole report of an outage."""
        outage = evidence.outage
        if outage.new:
            new = outage.new
        elif outage.is_certain:
            new = "no new leader in these logs"
        else:
            new = "possibly an outage"
        if outage.end and outage.new == outage.old:
            # The outage can have begun before its first line.
            seconds = outage.end.when - outage.start.when
            new += " again"
            if seconds >= 1 and not evidence.was_restarted:
                new += f", after {seconds:.0f} s"
        yield f"{_name_old(outage) or 'unknown leader'} -> {new}   {self._format_time(outage.start)}"
        yield ""
        line = outage.reason or outage.start
        meaning = self._format_meaning(line) or f"saw {outage.new} as the leader"
        if line.meaning.isupper():
            meaning = meaning.lower()
        summary = f"{line.node}: {meaning}."
        if not outage.is_certain:
            summary += " These logs do not show whether the leader stepped down."
        elif outage.is_old_guessed:
            summary += (
                f" No line names the old leader. {outage.old} did not answer, but it can also have been a replica."
            )
        elif not outage.reason:
            summary += f" These logs have no line in which {evidence.old} gave up the lead."
        yield from wrap("What", summary)
        yield f'        "{line.text}"'
        yield f"        in {self._shorten_name(line.log)}"
        yield from wrap("Cause", *(self._fill(_format_cause(finding), outage) for finding in findings))
        errors = [event for event in evidence.find_trouble("error") if event.detail or event.text != "ERROR:"]
        if errors and not any(finding.is_proven and finding.depth > SYMPTOM for finding in findings):
            yield from wrap("Error", f"The first unknown error of {evidence.old}, at {self._format_time(errors[0])}:")
            yield from (f'        "{text}"' for text in (errors[0].text, errors[0].detail) if text)
        yield from wrap("Blocked", *self._list_obstacles(evidence))
        shift = self.clocks.get_display(outage.start)[0]
        yield from wrap("Danger", *_find_dangers(evidence, shift))
        if findings[-1].fix:
            yield "Next    " + self._fill(findings[-1].fix, outage)
        yield ""
        proof = [event for finding in findings if finding.is_proven for event in finding.proof]
        yield from self._list_events(evidence, proof, shift)
        yield ""
        if proof:
            yield " >  shows the cause"
            yield ""

    def _list_obstacles(self, evidence: Evidence) -> List[str]:
        """Return why no replica took over; nothing if one did within `MAX_STALE_SECONDS`."""
        outage = evidence.outage
        ended = outage.ended
        if not outage.is_certain or (outage.new != outage.old and ended - evidence.start <= MAX_STALE_SECONDS):
            return []
        events = [event for event in evidence.events if evidence.start <= event.when < ended]
        # The most precise kind comes last, so that it replaces the others.
        lines = [event for kind in ("unreachable", "declined", "unfit") for event in events if event.kind == kind]
        obstacles = {
            event.node: _NO_REASON if event.kind == "declined" else self._format_meaning(event) for event in lines
        }
        obstacles.pop(outage.old, None)
        if obstacles:
            return [f"{node} {obstacles[node]}." for node in sorted(obstacles)]
        # A node that cannot reach the store keeps naming the last owner that it knew.
        owners = {event.detail for event in events if event.kind in ("owner", "follows")}
        if outage.old in owners and not evidence.find(*VACANT_KINDS, *STORE_TROUBLE):
            return [f"No replica could take over while {evidence.old} still had the leader key."]
        return ["These logs do not show whether a replica could take over."]

    def _list_events(self, evidence: Evidence, proof: Sequence[Event], shift: int) -> Iterator[str]:
        """Yield the timeline of an outage, in which repeated events appear once.

        The events in `proof`, on which the report's conclusions rest, are marked with `>`.
        """
        healthy = evidence.outage.healthy
        events = [event for event in evidence.events if event.meaning and event.kind != "leads"]
        counts = Counter((event.node, self._format_meaning(event)) for event in events)
        proven = {(event.node, self._format_meaning(event)) for event in proof}
        width = max((len(event.node) for event in [*events, evidence.outage.start]), default=0)
        if healthy:
            clock = format_time(healthy.when + shift, "%H:%M:%S")
            yield f"    {clock}  {healthy.node:<{width}}  {self._format_meaning(healthy)}"
            silence = evidence.pulse[0].when - healthy.when if evidence.pulse else 0
            if evidence.is_steady and silence > SILENCE:
                yield f"{'':14}{healthy.node:<{width}}  ... no line from Patroni for {silence:.0f} s ..."
        for event in events:
            key = event.node, self._format_meaning(event)
            count = counts.pop(key, 0)
            if count:
                clock = format_time(event.when + shift, "%H:%M:%S")
                times = f" ({count} times)" if count > 1 else ""
                yield f" {'>' if key in proven else ' '}  {clock}  {event.node:<{width}}  {key[1]}{times}"

    def describe_calm(self, events: List[Event], gaps: List[Tuple[Event, Event]]) -> Iterator[str]:
        """Yield the report for logs that show no outage, including whether they are complete enough to rule one out."""
        # A node can own the key while its PostgreSQL is down, so only a healthy cycle counts.
        heartbeats = [event for event in events if event.kind == "leads"]
        if not heartbeats:
            yield "Cannot tell whether there was an outage: no line is from a working leader."
            yield "Add the Patroni log of the leader, at the level INFO."
        elif not any(has_time(event.when) for event in heartbeats):
            yield "Cannot tell whether there was an outage: the leader's lines have no times."
        elif gaps:
            begin, end = max(gaps, key=lambda gap: gap[1].when - gap[0].when)
            yield "Cannot tell whether there was an outage: the leader's log has a gap."
            yield from wrap(
                "Gap",
                f"No healthy line from {self._format_time(begin)} to {self._format_time(end)}.",
                "Check for a missing file, a missing --tz, and deduplicate_heartbeat_logs.",
            )
        elif any(log.problem for log in self.logs):
            yield "No outage in the lines that were read, but some files could not be read."
        else:
            yield "No outage in these logs."
        warnings = [event for event in events if event.kind in WARNINGS]
        for event in {(event.node, event.kind): event for event in warnings}.values():
            meaning = self._format_meaning(event) or "PostgreSQL was promoted"
            yield from wrap("Note", f"{event.node}: {meaning}, last at {self._format_time(event)}.")
        yield ""

    def list_files(self) -> Iterator[str]:
        """Yield each file with its nodes, programs and time span, or the reason why it was skipped."""
        yield f"Files   in {self.folder}" if self.folder else "Files"
        for log in self.logs:
            if log.programs:
                yield f"  {self._shorten_name(log)}: {', '.join(log.nodes)}; {', '.join(sorted(log.programs))}"
                problem = f"; {log.problem}" if log.problem else ""
                yield f"      {self._format_span(log)}{problem}"
            else:
                yield f"  {self._shorten_name(log)}: skipped, {log.problem}"
        for note in self.clocks.notes:
            yield from wrap("Note", note)
        for log in self.logs:
            if log.is_foreign:
                yield from wrap(
                    "Note", f"{self._shorten_name(log)} is not in English, so most of its messages are not understood."
                )
            if _is_mixed(log):
                yield from wrap(
                    "Note",
                    f"{self._shorten_name(log)} mixes the lines of several nodes, "
                    "so a line can be given to the wrong one. Give each node its own file.",
                )

    def _format_span(self, log: Log) -> str:
        first = log.blocks[0].first
        last = log.blocks[-1].last
        if not has_time(last.wall):
            return "no timestamps in a known format"
        begin = _format_as_written(first.wall)
        end = _format_as_written(last.wall)
        offset = last.offset
        if offset is None and log.nodes[0] in self.clocks.nodes_with_zone:
            offset = self.clocks.offsets[log.nodes[0]]
        zone = "local time" if offset is None else format_zone(offset)
        return f"{begin} to {end} {zone}"


def _format_as_written(wall: float) -> str:
    return format_time(wall, "%Y-%m-%d %H:%M:%S" if has_year(wall) else "%b %d %H:%M:%S")


def _is_mixed(log: Log) -> bool:
    names = {(event.host, event.node) for events in log.events.values() for event in events if event.node}
    return len(names) > len({host for host, _ in names})


def _name_old(outage: Outage) -> str:
    return f"possibly {outage.old}" if outage.is_old_guessed else outage.old


def _format_cause(finding: RootCause) -> str:
    return finding.cause if finding.is_proven else f"Possibly: {finding.cause}"


def _find_dangers(evidence: Evidence, shift: int) -> Iterator[str]:
    """Yield a sentence for each danger: a slow demotion or promotion, two primaries, and lost changes."""
    outage = evidence.outage
    promotion = outage.promotion_time
    if outage.demotion_time > MAX_STALE_SECONDS:
        yield f"{outage.old} began to step down, but its demotion was still running after {outage.demotion_time:.0f} s."
    # Patroni logs the new leader when the promotion begins, but PostgreSQL is read-only until it ends.
    if promotion > CYCLE:
        yield f"{outage.new} had the leader key, but its promotion was still running after {promotion:.0f} s."
    if not outage.end or outage.new == outage.old:
        return
    promoted = outage.end.when
    # Patroni demotes only a PostgreSQL that is still a primary.
    late = [event for event in outage.reasons if event.detail == "immediate-nolock" and event.when > promoted + 1]
    if late and evidence.find_requests("refused"):
        begin = format_time(promoted + shift, "%H:%M:%S")
        end = format_time(late[0].when + shift, "%H:%M:%S")
        yield f"For {late[0].when - promoted:.0f} s, two servers could take writes ({begin} to {end})."
    positions = [event.detail for event in evidence.find_own("position", late=AFTER) if event.when > promoted]
    splits = [event.detail for event in evidence.find_own("diverged", late=AFTER)]
    # After a crash, PostgreSQL begins a new file of WAL, and its position says nothing about the changes.
    if positions and splits and not positions[0].endswith("000028"):
        lost = _parse_position(positions[0]) - _parse_position(splits[0])
        if lost > 0:
            size = f"{lost / 1000:.0f} kB" if lost >= 1000 else f"{lost} bytes"
            yield f"{size} of WAL from {outage.old} are lost."


def _parse_position(position: str) -> int:
    high, low = position.split("/")
    return (int(high, 16) << 32) + int(low, 16)
