"""Convert all log times to one clock. A missing time zone is inferred from events that appear in several logs."""

import bisect
import time
from collections import Counter, defaultdict
from pathlib import PurePath
from typing import Dict, Iterable, List, Optional, Set, Tuple

from .logs import Event, Log
from .messages import PATRONI, POSTGRES
from .times import HOUR, MINUTE, Stamp, add_year, format_zone, has_time, has_year

TOLERANCE_SECONDS = 20
"""The seconds by which two logs may differ about the same event."""
ZONE_STEP = 30 * MINUTE
Landmarks = Dict[str, List[float]]
"""The times of events that appear in several logs, such as a promotion, by a name for the event."""


class Clocks:
    """The UTC offset of each node's local time. It is known for `nodes_with_zone`, and only assumed for the others."""

    def __init__(self, events: List[Event], logs: List[Log], zones: Dict[str, int]) -> None:
        """`zones` has the offsets from `--tz`, by node or log name; raises ValueError if a name matches no log."""
        dated = [log.blocks[-1].last.wall for log in logs if log.programs and log.blocks]
        dated += [event.when for event in events]
        self.near = max(filter(has_year, dated), default=time.time() - 180 * 24 * HOUR)
        self.offsets = _resolve_zones(zones, logs)
        self.nodes_with_zone = set(self.offsets)
        self.notes: List[str] = []
        if any(map(has_time, dated)) and not any(map(has_year, dated)):
            self.notes.append("The logs do not name the year, so the report assumes the last twelve months.")
        local: Dict[str, List[Event]] = defaultdict(list)
        absolute: Dict[str, List[Event]] = defaultdict(list)
        for event in events:
            if event.offset is None and event.node not in self.nodes_with_zone:
                local[event.node].append(event._replace(when=add_year(event.when, self.near)))
            else:
                absolute[event.node].append(self._move(event))
        stated: Dict[str, int] = {}
        for log in logs:
            offset = log.blocks[-1].last.offset if log.blocks else None
            if offset:
                stated.update(dict.fromkeys(log.nodes, offset))
        self._align(
            {node: _find_landmarks([group]) for node, group in local.items()},
            _find_landmarks(absolute.values()),
            stated,
        )

    def _align(self, pending: Dict[str, Landmarks], placed: Landmarks, stated: Dict[str, int]) -> None:
        is_utc = True
        utc_offsets = list(stated.values())
        while pending:
            usual = Counter(utc_offsets).most_common(1)[0][0] if utc_offsets else 0
            for node in sorted(pending):
                offset = _find_offset(pending[node], placed, stated.get(node, usual))
                if offset is not None:
                    break
            if offset is None:
                is_utc = False
                node = min(pending)
                offset = stated.get(node, usual)
            elif offset != stated.get(node, usual):
                if is_utc:
                    zone = f"is in the zone {format_zone(offset)}"
                else:
                    zone = f"differs by {(offset - usual) / HOUR:+g} h"
                self.notes.append(
                    f"The log of {node} {zone}, judging by events that it shares with another log. "
                    "If that is wrong, add --tz."
                )
            self.offsets[node] = offset
            if is_utc:
                self.nodes_with_zone.add(node)
                utc_offsets.append(offset)
            for name, times in pending.pop(node).items():
                placed[name] = sorted(placed[name] + [when - offset for when in times])

    def place(self, stamp: Stamp, node: str) -> float:
        """Convert a timestamp from a node's log to the common clock."""
        if not has_time(stamp.wall):
            return stamp.wall
        offset = self.offsets.get(node, 0) if stamp.offset is None else stamp.offset
        return add_year(stamp.wall, self.near) - offset

    def _move(self, event: Event) -> Event:
        return event._replace(when=self.place(Stamp(event.when, event.offset), event.node))

    def merge(self, events: List[Event]) -> List[Event]:
        """Return the events in their order on the common clock, each only once."""
        moved = sorted(map(self._move, events), key=lambda event: event.when)
        rewound = {event.node: event.when for event in moved if event.kind == "rewound"}
        writers: Dict[Tuple[float, str], Set[str]] = defaultdict(set)
        for event in moved:
            if event.program == POSTGRES:
                writers[event.when, event.text].add(event.node)
        merged: List[Event] = []
        for event in moved:
            # pg_rewind copies the logs in the data directory from the new leader.
            is_copy = event.when < rewound.get(event.node, 0) and len(writers.get((event.when, event.text), ())) > 1
            is_repeated = bool(merged) and event.is_same_line(merged[-1])
            if not is_copy and not is_repeated:
                merged.append(event)
        return merged

    def get_display(self, event: Event) -> Tuple[int, str]:
        """Return the zone for printing the times around an event: its offset from the common clock, and its name."""
        if event.offset is not None or event.node in self.nodes_with_zone:
            return 0, "UTC"
        is_shared = not self.nodes_with_zone and len(set(self.offsets.values())) == 1
        return self.offsets.get(event.node, 0), "local time" if is_shared else f"local time of {event.node}"


def _resolve_zones(zones: Dict[str, int], logs: List[Log]) -> Dict[str, int]:
    nodes = sorted({node for log in logs for node in log.nodes})
    offsets = {}
    for name, offset in sorted(zones.items()):
        labelled = [
            log for log in logs if name in (log.source.node, PurePath(log.name).stem, *PurePath(log.name).parts)
        ]
        if name in nodes:
            targets = [name]
        elif name:
            targets = [node for log in labelled for node in log.nodes]
        else:
            targets = nodes
        if name and not targets:
            raise ValueError(f"--tz {name} fits no log. The nodes are: {', '.join(nodes) or 'none'}")
        offsets.update(dict.fromkeys(targets, offset))
    return offsets


def _find_landmarks(groups: Iterable[List[Event]]) -> Landmarks:
    """Return the times of the landmarks: events such as a promotion, which also appear in other logs.

    Each of the `groups` has the events of one node.
    """
    landmarks: Landmarks = defaultdict(list)
    for group in groups:
        events = sorted((event for event in group if has_time(event.when)), key=lambda event: event.when)
        owner = ""
        seen_at = 0.0
        last: Dict[str, float] = {}
        for event in events:
            names = []
            named = event.detail if event.kind in ("owner", "follows") else event.node
            if named and event.kind in ("leads", "promoted", "owner", "follows"):
                # A node that was away learns of the change late.
                if event.kind == "promoted" or (owner not in ("", named) and event.when - seen_at < MINUTE):
                    names += [f"leader {named}", f"gone {owner}"]
                owner = named
                seen_at = event.when
            if event.kind in ("promoted", "returned", "timeline"):
                names.append(f"promotion {event.node}")
            elif event.kind in ("spawned", "booting"):
                names.append(f"start {event.node}")
            elif event.kind in ("down", "crash", "fatal", "full"):
                names.append(f"crash {event.node}")
            elif event.kind in ("unreachable", "minority"):
                names.append("store")
            elif event.kind in ("offline", "requested", "unrenewed", "failed"):
                names.append(f"gone {event.node}")
            for name in names:
                if event.when - last.get(name, 0) > MINUTE:
                    landmarks[name].append(event.when)
                last[name] = event.when
        # The key of a leader whose log ends expires up to 30 seconds later.
        if events and events[-1].kind == "leads" and events[-1].program == PATRONI:
            landmarks[f"gone {events[-1].node}"].append(events[-1].when + TOLERANCE_SECONDS)
    for times in landmarks.values():
        times.sort()
    return landmarks


def _find_offset(own: Landmarks, placed: Landmarks, expected: int) -> Optional[int]:
    """Return the zone offset that best matches a node's landmarks (`own`) with those already aligned (`placed`).

    The `expected` offset wins if it has at least half as many matches as the best. Return None if no offset is clear.
    """
    votes: Counter[int] = Counter()
    comparable = 0
    for name, times in own.items():
        others = placed.get(name, [])
        for when in times[-200:]:
            nearby = others[bisect.bisect(others, when - 15 * HOUR) : bisect.bisect(others, when + 15 * HOUR)]
            if nearby:
                comparable += 1
            steps = ((when - other, round((when - other) / ZONE_STEP) * ZONE_STEP) for other in nearby)
            votes.update({offset for ahead, offset in steps if abs(ahead - offset) <= TOLERANCE_SECONDS})
    if not votes:
        return None
    best, best_votes = votes.most_common(1)[0]
    if 2 * votes[expected] >= best_votes:
        return expected
    is_tied = list(votes.values()).count(best_votes) > 1
    if is_tied or 2 * best_votes < comparable:
        return None
    return best
