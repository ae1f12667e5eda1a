"""Store the states of the cluster as changes, and compute the state at any moment.

`lab.jsonl` has complete states, `{"event": "ClusterStood", "source": "etcd", "number": 7, "seen": {"value": …, "error":
…}}`, and changes, `{"event": "ClusterMoved", "source": "etcd", "number": 8, "change": …}`. A change is a nested mapping
of the changed keys or list indexes; each new value is in a list of one. Numbers are consecutive, so that a change after
a lost line can be ignored.
"""

from __future__ import annotations

import json
import time
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, get_args, get_type_hints

from pghalab.cluster.models import (
    MAX_KEPT_EVENTS,
    NOT_READ,
    SOURCES,
    ClusterEvent,
    ClusterState,
    Patroni,
    Reading,
    Source,
)
from pghalab.cluster.writers import MAX_SHOWN_AGE_SECONDS
from pghalab.codec import from_json, to_json
from pghalab.course.journal.storage import get_time

VOLATILE_EVERY: Final = 30.0
"""The minimum seconds between two entries of a source if only volatile numbers, such as the lag, have changed."""
WRITES_EVERY: Final = 5.0
"""The same minimum for the writers' statistics. It is shorter, because a replay shows these numbers."""
REPEAT_EVERY: Final = 600.0
"""Seconds after which an unchanged state is written again, to show that the cluster was still monitored."""
COMPLETE_EVERY: Final = 50
"""The number of changes after which a complete state is written."""
MAX_TEXT_CHARACTERS: Final = 10_000
"""The longest text and list that are accepted when reading."""
_VOLATILE_FIELDS = {
    "db_size",
    "raft_index",
    "raft_applied_index",
    "receive_lsn",
    "receive_lag",
    "replay_lsn",
    "replay_lag",
    "lease_left",
    "confirmed",
    "last",
    "silent",
    "gap",
    "per_second",
}
_VALUE_TYPES: dict[Source, Any] = {source: get_args(get_type_hints(ClusterState)[source])[0] for source in SOURCES}
"""The type of each source's value, such as `EtcdView`."""


class ClusterStateRecorder:
    """Creates journal entries for changes that the cluster monitor reports."""

    def __init__(self) -> None:
        self._written: dict[Source, _WrittenState] = {}

    def restart(self) -> None:
        """Write complete states next, because a new file begins."""
        self._written.clear()

    def record(self, source: Source, reading: Reading[Any], at: float) -> dict[str, Any] | None:
        """Return the entry for a new state of a source, or None if nothing relevant changed."""
        written = self._written.get(source)
        is_recent = written is not None and at - written.at < REPEAT_EVERY
        if written is not None and is_recent and written.value == reading.value and written.error == reading.error:
            return None
        state = {"value": to_json(reading.value), "error": reading.error}
        interval = WRITES_EVERY if source == "writes" else VOLATILE_EVERY
        if (
            written is not None
            and at - written.at < interval
            and _remove_volatile_fields(state) == _remove_volatile_fields(written.state)
        ):
            return None
        number = 0 if written is None else written.number + 1
        self._written[source] = _WrittenState(reading.value, reading.error, state, at, number)
        if written is None or number % COMPLETE_EVERY == 0:
            return {"event": "ClusterStood", "source": source, "number": number, "seen": state}
        return {
            "event": "ClusterMoved",
            "source": source,
            "number": number,
            "change": diff_values(written.state, state),
        }


@dataclass(frozen=True, slots=True)
class _WrittenState:
    """The last written state of a source."""

    value: object
    error: str | None
    state: dict[str, Any]
    """The value and the error as JSON."""
    at: float
    number: int


class ClusterStateReader:
    """Computes the state of the cluster from journal entries, oldest first."""

    def __init__(self) -> None:
        self._numbered_states: dict[Source, tuple[int, Any]] = {}
        self._states: dict[Source, tuple[float, Any]] = {}
        self._readings: dict[Source, Reading[Any]] = {}

    def apply(self, entry: Mapping[str, Any], at: float) -> bool:
        """Apply the next entry, and return whether it changed the state. Other and invalid entries are ignored."""
        source = entry.get("source")
        number = entry.get("number")
        if source not in SOURCES or not isinstance(number, int):
            return False
        before = self._numbered_states.pop(source, None)
        try:
            if entry.get("event") == "ClusterStood":
                state = entry["seen"]
            elif entry.get("event") == "ClusterMoved" and before is not None and number == before[0] + 1:
                state = apply_diff(before[1], entry["change"])
            else:
                return False
        except (ValueError, LookupError, TypeError):
            return False
        self._numbered_states[source] = (number, state)
        self._states[source] = (at, state)
        self._readings.pop(source, None)
        return True

    def get_reading(self, source: Source) -> Reading[Any]:
        """Return the last state of a source; `NOT_READ` if there is none, or if it is invalid.

        It is converted to its type only now: usually only the last of many changes is needed.
        """
        if source not in self._readings:
            at, state = self._states.get(source, (0.0, None))
            try:
                self._readings[source] = NOT_READ if state is None else _reading(source, state, at)
            except ValueError:
                self._readings[source] = NOT_READ
        return self._readings[source]


def diff_values(old: Any, new: Any) -> Any:
    """Return the change from one JSON value to another, or an empty mapping if they are equal."""
    if isinstance(old, dict) and isinstance(new, dict) and old.keys() == new.keys():
        pairs = ((key, old[key], new[key]) for key in old)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        pairs = ((str(index), *pair) for index, pair in enumerate(zip(old, new, strict=True)))
    else:
        return {} if old == new else [new]
    return {key: change for key, before, now in pairs if (change := diff_values(before, now))}


def apply_diff(old: Any, change: Any) -> Any:
    """Apply a change from `diff_values`; raises ValueError, LookupError or TypeError if it is invalid."""
    if isinstance(change, list):
        (new,) = change
        return new
    if not isinstance(change, dict):
        raise ValueError("not a change")
    if isinstance(old, list):
        new_list = list(old)
        for index, below in change.items():
            new_list[int(index)] = apply_diff(old[int(index)], below)
        return new_list
    return {**old, **{key: apply_diff(old[key], below) for key, below in change.items()}}


def _remove_volatile_fields(state: Any) -> Any:
    """Return a JSON value with each volatile field, such as the lag, reduced to whether it is None."""
    if isinstance(state, dict):
        return {
            key: value is None if key in _VOLATILE_FIELDS else _remove_volatile_fields(value)
            for key, value in state.items()
        }
    return [_remove_volatile_fields(value) for value in state] if isinstance(state, list) else state


def _reading(source: Source, state: Any, at: float) -> Reading[Any]:
    if not isinstance(state, dict):
        raise ValueError("not a reading")
    error = from_json(str | None, state.get("error"), MAX_TEXT_CHARACTERS)
    value = None if state.get("value") is None else from_json(_VALUE_TYPES[source], state["value"], MAX_TEXT_CHARACTERS)
    return Reading(value, error, time.monotonic(), at)


def _count_down(reading: Patroni, at: float) -> Patroni:
    """Return a reading with the seconds that the leader key has left at a later time."""
    view = reading.value
    if view is None or view.lease_left is None:
        return reading
    return replace(reading, value=replace(view, lease_left=max(0, view.lease_left - int(at - reading.at))))


MAX_MOMENTS = 200_000
"""The maximum number of timestamps in a timeline. A busy cluster writes a few thousand lines a day."""


class _Track:
    """The lines of `lab.jsonl` for one source, with their times and the indexes of those that have a complete state."""

    def __init__(self) -> None:
        self.times: list[float] = []
        self.lines: list[bytes] = []
        self.complete_indexes: list[int] = []

    def add(self, at: float, line: bytes, *, is_complete: bool) -> None:
        if is_complete:
            self.complete_indexes.append(len(self.lines))
        self.times.append(at)
        self.lines.append(line)

    def apply_until(self, states: ClusterStateReader, at: float) -> None:
        """Apply the lines that lead to the state at a given time."""
        end = bisect_right(self.times, at)
        complete_count = bisect_right(self.complete_indexes, end - 1)
        if not complete_count:
            return
        begin = self.complete_indexes[complete_count - 1]
        for index in range(begin, end):
            states.apply(json.loads(self.lines[index]), self.times[index])


class ClusterTimeline:
    """The history of the cluster from the lines of `lab.jsonl`."""

    def __init__(self, lines: Iterable[bytes]) -> None:
        """Read the lines, and ignore invalid ones."""
        self._tracks: dict[Source, _Track] = {source: _Track() for source in SOURCES}
        self.events: list[ClusterEvent] = []
        """The events, oldest first."""
        for line in lines:
            self._add_line(line)
        self.events.sort(key=lambda event: event.at)
        # The writers' statistics change every few seconds, and would hide the other changes.
        tracks = [track for source, track in self._tracks.items() if source != "writes"]
        times = {at for track in tracks for at in track.times} | {event.at for event in self.events}
        self.moments: list[float] = sorted(times)[-MAX_MOMENTS:]
        """The times of all changes and events, oldest first."""

    def _add_line(self, line: bytes) -> None:
        try:
            entry = json.loads(line)
            at = get_time(entry)
            kind = entry.get("event")
            source = entry.get("source")
            if at is None:
                return
            if kind == "Happened":
                self.events.append(from_json(ClusterEvent, entry, MAX_TEXT_CHARACTERS))
            elif kind in ("ClusterStood", "ClusterMoved") and source in SOURCES:
                self._tracks[source].add(at, line, is_complete=kind == "ClusterStood")
        except (ValueError, AttributeError, TypeError, RecursionError):
            return

    def at(self, at: float) -> ClusterState:
        """Return the state of the cluster at a given time."""
        states = ClusterStateReader()
        for track in self._tracks.values():
            track.apply_until(states, at)
        readings: dict[str, Any] = {source: states.get_reading(source) for source in SOURCES}
        if at - readings["writes"].at > MAX_SHOWN_AGE_SECONDS:
            # The console was closed before the writer ended.
            readings["writes"] = NOT_READ
        readings["patroni"] = _count_down(readings["patroni"], at)
        events = self.events[: bisect_right(self.events, at, key=lambda event: event.at)]
        return ClusterState(**readings, events=tuple(events[-MAX_KEPT_EVENTS:]), recorded=True)
