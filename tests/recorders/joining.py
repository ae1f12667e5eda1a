"""Cut recordings into lessons, and join lessons into one recording.

Lessons come from different labs, each with its own leader and timeline. So a lesson is only ever taken whole, with the
cluster as it was just before its first step and just after its last one.
"""

import json
import re
import zlib
from dataclasses import dataclass, replace

from pghalab.cluster.models import SOURCES
from pghalab.course.journal.cluster_history import COMPLETE_EVERY, apply_diff, diff_values
from pghalab.course.recording import SETTLE_SECONDS, RecordingHeader, read_recording, serialize_run, write_recording
from pghalab.course.run import Run
from pghalab.lab.settings import DEFAULT_IMAGE
from tests.recorders.lessons import IMAGE

PAUSE = 0.5
"""Seconds before and after a lesson in which a replay shows none of its steps."""
_ELSEWHERE = re.compile(rb'(https?://)(?!pgha\d|localhost|0\.0\.0\.0|127\.|192\.168\.|[${])[^/\s"\\]+')


@dataclass(frozen=True)
class RecordedLesson:
    """One lesson as it ran on one lab."""

    head: RecordingHeader
    runs: list[Run]
    history: list[dict]
    """Events, and complete states with `source` and `seen`. It begins with the state of each source."""

    @property
    def begin(self):
        return self.runs[0].at - PAUSE

    @property
    def end(self):
        return max(run.ended for run in self.runs) + SETTLE_SECONDS + PAUSE


def read_lessons(path, course):
    """Return the lessons of which a recording has steps, by their ids."""
    recorded = read_recording(path)
    history = _read_history(path)
    lessons = {}
    for lesson in course.lessons:
        if runs := [recorded.steps[step.id] for step in lesson.steps if step.id in recorded.steps]:
            part = RecordedLesson(recorded.head, runs, [])
            lessons[lesson.id] = replace(part, history=_cut(history, part))
    return lessons


def join_lessons(head, lessons):
    """Return the content of a recording in which these lessons follow each other, from the time in `head` on."""
    runs = []
    history = []
    begin = head.made - PAUSE
    for lesson in lessons:
        by = round(begin - lesson.begin, 3)
        runs += [replace(run, at=round(run.at + by, 3), ended=round(run.ended + by, 3)) for run in lesson.runs]
        history += [_move(entry, by) for entry in lesson.history]
        begin = lesson.end + by
    lines = [*(json.dumps(serialize_run(run)).encode() for run in runs), *_write_history(history)]
    return write_recording(
        head, (without_hosts(line).replace(IMAGE.encode(), DEFAULT_IMAGE.encode()) for line in lines)
    )


def without_hosts(line):
    """Return a line of a recording without the hosts of the image's packages."""
    return _ELSEWHERE.sub(rb"\1mirror", line)


def _read_history(path):
    """Return the events and the complete states in a recording, oldest first."""
    states = {}
    history = []
    for entry in map(json.loads, zlib.decompress(path.read_bytes(), 31).splitlines()):
        if entry["event"] in ("ClusterStood", "ClusterMoved"):
            source = entry["source"]
            states[source] = entry["seen"] if "seen" in entry else apply_diff(states[source], entry["change"])
            history.append({"at": entry["at"], "source": source, "seen": states[source]})
        elif entry["event"] == "Happened":
            history.append(entry)
    return sorted(history, key=lambda entry: entry["at"])


def _cut(history, lesson):
    """Return a lesson's part of a history."""
    start = lesson.runs[0].at
    # A source that was not read must not keep its state from the lesson before.
    first = dict.fromkeys(SOURCES) | {
        entry["source"]: entry["seen"] for entry in history if "seen" in entry and entry["at"] <= start
    }
    own = [
        *({"at": lesson.begin, "source": source, "seen": seen} for source, seen in first.items()),
        *(entry for entry in history if start < entry["at"] < lesson.end - PAUSE),
    ]
    return [_remove_earlier_writers(entry, start) for entry in own]


def _remove_earlier_writers(entry, start):
    """Return an entry of a history without the writers of earlier lessons, which the map shows for another minute."""
    if not _has_writers(entry):
        return entry
    writers = [writer for writer in entry["seen"]["value"] if writer["started"] >= start]
    return {**entry, "seen": {**entry["seen"], "value": writers}}


def _has_writers(entry):
    return entry.get("source") == "writes" and entry["seen"] and entry["seen"]["value"]


def _move(entry, by):
    """Return an entry of a history at another time. Only the writers have times in their state, too."""
    moved = {**entry, "at": round(entry["at"] + by, 3)}
    if _has_writers(entry):
        writers = [
            writer | {key: round(writer[key] + by, 3) for key in ("started", "last") if writer[key]}
            for writer in entry["seen"]["value"]
        ]
        moved["seen"] = {**entry["seen"], "value": writers}
    return moved


def _write_history(history):
    """Yield the lines of a history, with its states as changes."""
    written = {}
    for entry in history:
        if "seen" in entry:
            number, before = written.get(entry["source"], (-1, None))
            written[entry["source"]] = number + 1, entry["seen"]
            entry = {"at": entry["at"], "event": "ClusterStood", "number": number + 1, **entry}
            if before is not None and (number + 1) % COMPLETE_EVERY:
                entry |= {"event": "ClusterMoved", "change": diff_values(before, entry.pop("seen"))}
        yield json.dumps(entry).encode()
