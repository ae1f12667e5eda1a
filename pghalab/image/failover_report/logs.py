"""Read large logs in little time and memory: index them in blocks, and parse only the blocks near an outage."""

import itertools
import re
import statistics
import sys
import time
from collections import Counter
from typing import Callable, Dict, FrozenSet, Iterable, Iterator, List, NamedTuple, Optional, Set, Tuple

from .files import Input, Member, UnreadableError, open_members, read_blocks
from .formats import join_wrapped, parse_line
from .messages import (
    FOREIGN_LEVEL,
    PATRONI,
    POSTGRES,
    REPEATING_KINDS,
    ROUTINE_KINDS,
    TRIGGERS,
    VACANT_KINDS,
    classify,
    is_statement,
)
from .times import DAY, Stamp, has_year

CYCLE = 10
"""By default, Patroni writes a line every 10 seconds."""
MAX_CYCLE_SECONDS = 120
"""Lines at longer intervals are taken for a sample of the log, and not for a long `loop_wait`."""
SILENCE = 25
"""A gap in Patroni's log, in seconds, that puts the leader key at risk. The default `ttl` is 30."""
MAX_QUOTE_CHARACTERS = 200
EDGE_LINES = 6
"""How many lines are kept at each end of a run of repeating lines."""
_EXCEPTION = re.compile(r"[\w.]*[A-Z][a-z]\w+: ")
_HEARTBEAT = re.compile(rb"leader (?:with the lock|because failsafe)")
_OWNERS = [
    re.compile(pattern) for pattern in (rb"Lock owner: ([^;]*)", rb"leader \(([^)]*)", rb"I am \(([^)]*)\), the ")
]


class Block(NamedTuple):
    """A block of consecutive log lines: its byte offset in the log, and the timestamps of its first and last line."""

    offset: int
    first: Stamp
    last: Stamp


class Log:
    """One log file, with its index of blocks, its parsed events, and the nodes and programs that wrote it."""

    def __init__(self, source: Input, number: int, member: Member) -> None:
        self.source = source
        self.number = number
        self.name = member.name
        self.problem = member.problem
        self.blocks: List[Block] = []
        self.events: Dict[int, List[Event]] = {}
        self.programs: Set[str] = set()
        self.stores: Counter[str] = Counter()
        self.nodes: List[str] = []
        self.healthy_spans: List[Tuple[Stamp, Stamp]] = []
        self.cycle = 0.0
        """The usual seconds between the leader's heartbeat lines; 0 if they are irregular."""
        self.has_zero_bytes = False
        self.is_foreign = False
        """Whether PostgreSQL's messages are in another language than English."""


class Event(NamedTuple):
    """A recognized log line. `when` is its timestamp as written, until `Clocks` converts it to the common clock."""

    when: float
    offset: Optional[int]
    node: str
    kind: str
    meaning: str
    detail: str
    text: str
    program: str
    host: str
    log: Log

    def is_same_line(self, other: "Event") -> bool:
        """Return whether two events differ only in where they were read."""
        return self._replace(program=other.program, host=other.host, log=other.log) == other


def scan_logs(inputs: Iterable[Input], since: Optional[float]) -> List[Log]:
    """Return all logs with their index, and with the events of the blocks that can show an outage."""
    logs = []
    for source in inputs:
        for number, member in enumerate(open_members(source)):
            log = Log(source, number, member)
            logs.append(log)
            if member.stream:
                try:
                    _scan(log, member, since)
                except UnreadableError as error:
                    log.problem = str(error)
                if not log.programs and not log.problem:
                    log.problem = "no line of Patroni, PostgreSQL, etcd or the system was recognized"
                    if log.has_zero_bytes:
                        log.problem += ". It has zero bytes; if it is UTF-16, convert it to UTF-8 with `iconv`"
    return logs


def _scan(log: Log, member: Member, since: Optional[float]) -> None:
    owners: FrozenSet[bytes] = frozenset()
    skipped: Optional[Tuple[Block, bytes]] = None
    for offset, data in _show_progress(member, read_blocks(member)):
        before = log.blocks[-1].last if log.blocks else Stamp(0, None)
        first = _find_first_stamp(data) or before
        last = _find_last_stamp(data) or first
        block = Block(offset, first, last)
        log.blocks.append(block)
        if not offset:
            log.has_zero_bytes = b"\0" in data
        # The zone of the log is not known yet, so a day is added.
        if offset and since and has_year(last.wall) and last.wall < since - DAY:
            continue
        matters = not offset or b"database system " in data
        if PATRONI in log.programs or b" I am " in data:
            if _HEARTBEAT.search(data):
                _index_heartbeats(log, data)
            previous = owners
            owners = _find_owners(data)
            has_changed = owners != previous or len(owners) > 1
            matters = matters or has_changed or any(trigger in data for trigger in TRIGGERS)
        if matters:
            # The block before can have the leader's last healthy line.
            if skipped and PATRONI in log.programs:
                _parse_block(log, *skipped)
            _parse_block(log, block, data)
        skipped = None if matters else (block, data)
    if skipped:
        _parse_block(log, *skipped)


def _index_heartbeats(log: Log, data: bytes) -> None:
    """Record the time spans in which the leader logged its heartbeat line ("the leader with the lock").

    For speed, only the first and last line of each batch are parsed, unless they are so far apart that it has a gap.
    """
    rows = list(filter(_HEARTBEAT.search, data.splitlines()))
    log.cycle = max(log.cycle, _measure_cycle(rows[:8]), _measure_cycle(rows[-8:]))
    for start in range(0, len(rows), 60):
        run = rows[start : start + 60]
        first = _find_stamp(run)
        last = _find_stamp(reversed(run))
        if first and last and abs(last.wall - first.wall) <= len(run) * (log.cycle or CYCLE):
            log.healthy_spans.append((first, last))
        else:
            log.healthy_spans += [(line.stamp, line.stamp) for line in map(parse_line, run) if line.stamp]


def _measure_cycle(rows: List[bytes]) -> float:
    """Return the usual seconds between the lines; 0 if they are irregular."""
    times = sorted(line.stamp.wall for line in map(parse_line, rows) if line.stamp)
    pauses = [later - earlier for earlier, later in zip(times, times[1:])]
    regular = [pause for pause in pauses if abs(pause - statistics.median_low(pauses)) <= pause / 10]
    return min(max(regular), MAX_CYCLE_SECONDS) if len(regular) > 1 else 0


def _find_owners(data: bytes) -> FrozenSet[bytes]:
    return frozenset(owner for pattern in _OWNERS for owner in pattern.findall(data))


def _find_stamp(rows: Iterable[bytes]) -> Optional[Stamp]:
    for row in rows:
        stamp = parse_line(row).stamp
        if stamp:
            return stamp
    return None


def _find_first_stamp(data: bytes) -> Optional[Stamp]:
    # Splitting the whole block is slow, and seldom needed.
    head = data[:4096].splitlines()
    return _find_stamp(head) or _find_stamp(data.splitlines())


def _find_last_stamp(data: bytes) -> Optional[Stamp]:
    # The first line of the tail can be incomplete.
    tail = data[-4096:].splitlines()[1:]
    return _find_stamp(reversed(tail)) or _find_stamp(reversed(data.splitlines()))


def _show_progress(member: Member, blocks: Iterator[Tuple[int, bytes]]) -> Iterator[Tuple[int, bytes]]:
    """Yield the blocks unchanged. In a terminal, show how much of a compressed file has been read."""
    is_shown = member.is_packed and sys.stderr.isatty()
    shown_at = 0.0
    try:
        for offset, data in blocks:
            if is_shown and time.monotonic() - shown_at > 0.2:
                shown_at = time.monotonic()
                sys.stderr.write(f"\rReading {member.name[-50:]!a}: {offset // 10**6} MB".ljust(79))
                sys.stderr.flush()
            yield offset, data
    finally:
        if shown_at:
            sys.stderr.write("\r" + " " * 79 + "\r")


def read_around(logs: List[Log], is_near: Callable[[Log, Stamp, Stamp], bool]) -> None:
    """Parse the blocks that are near an outage, and add their events to the logs.

    `is_near` takes a log and the first and last timestamp of a block, and returns whether to parse that block.
    """
    for source, group in itertools.groupby(logs, lambda log: log.source):
        pending = {}
        for log in group:
            blocks = {block.offset: block for block in log.blocks if is_near(log, block.first, block.last)}
            if blocks and log.programs:
                pending[log.number] = log, blocks
        if not pending:
            continue
        for number, member in enumerate(open_members(source)):
            if number in pending and member.stream:
                log, blocks = pending.pop(number)
                try:
                    for offset, data in _show_progress(member, read_blocks(member, sorted(blocks))):
                        if offset in blocks:
                            _parse_block(log, blocks[offset], data, is_near)
                except UnreadableError as error:
                    log.problem = str(error)
            if not pending:
                break


def _parse_block(
    log: Log, block: Block, data: bytes, is_near: Optional[Callable[[Log, Stamp, Stamp], bool]] = None
) -> None:
    events = []
    stamp = block.first
    host = ""
    for row in join_wrapped(data).splitlines():
        if not row or (POSTGRES in log.programs and is_statement(row)):
            continue
        line = parse_line(row)
        # A line without a time, as in a traceback, belongs to the line before.
        if line.stamp:
            stamp = line.stamp
        elif stamp.wall <= DAY:
            stamp = Stamp(stamp.wall + 0.01, None)
        if line.stamp or line.host:
            host = line.host
        message = classify(line.text)
        if message.program:
            log.programs.add(message.program)
        if message.store:
            log.stores[message.store] += 1
        if message.program == POSTGRES and FOREIGN_LEVEL.search(line.text):
            log.is_foreign = True
        if message.sign and not (message.program == POSTGRES and is_statement(row)):
            kind, _, meaning = message.sign
            text = "" if kind == "other" else sys.intern(line.text[:MAX_QUOTE_CHARACTERS])
            events.append(
                Event(*stamp, message.own_name, kind, meaning, message.detail, text, message.program, host, log)
            )
        elif events and events[-1].kind == "error" and stamp.wall - events[-1].when < 1 and _EXCEPTION.match(line.text):
            events[-1] = events[-1]._replace(detail=line.text[:MAX_QUOTE_CHARACTERS])
    log.events[block.offset] = _drop_repetitions(events, is_near)


def _get_owner(event: Event) -> str:
    """Return the leader key's holder according to a line: "None" if the key is free, empty if the line names none."""
    if event.kind in VACANT_KINDS:
        return "None"
    if event.kind == "leads":
        return event.node
    if event.kind in ROUTINE_KINDS:
        return event.detail
    return ""


def _drop_repetitions(events: List[Event], is_near: Optional[Callable[[Log, Stamp, Stamp], bool]]) -> List[Event]:
    """Return the events with only both ends of each run of repeated messages. Events near an outage are all kept."""
    keep: Set[int] = set()
    runs: Dict[Tuple[str, str], List[int]] = {}
    owners: Dict[str, str] = {}

    def end_runs() -> None:
        for run in runs.values():
            keep.update(run[:EDGE_LINES], run[-EDGE_LINES:])
        runs.clear()

    for number, event in enumerate(events):
        owner = _get_owner(event)
        is_new = bool(owner) and owners.get(event.host) != owner
        if is_new:
            owners[event.host] = owner
        if is_new or event.kind not in REPEATING_KINDS:
            end_runs()
            keep.add(number)
            continue
        runs.setdefault((event.host, event.kind), []).append(number)
        stamp = Stamp(event.when, event.offset)
        if is_near and is_near(event.log, stamp, stamp):
            keep.add(number)
    end_runs()
    return [events[number] for number in sorted(keep)]
