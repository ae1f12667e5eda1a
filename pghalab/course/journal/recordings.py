"""Export a journal as a terminal recording or as a recording for `pghalab replay`.

A terminal recording is an asciicast (version 3): a header line, then a line for each event with the seconds since the
previous one, a code (`o` for output, `m` for a marker, `x` for the end) and a text. The output has no control
characters from the nodes.
"""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, get_args

from pghalab.cluster.models import NOT_READ, SOURCES
from pghalab.codec import to_json
from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.events import Outcome
from pghalab.course.journal.cluster_history import ClusterStateReader, ClusterStateRecorder
from pghalab.course.journal.export import JournalExport, shorten_output
from pghalab.course.journal.journal import Versions
from pghalab.course.journal.storage import get_time
from pghalab.course.recording import RecordingHeader, serialize_run, write_recording
from pghalab.course.run import Run
from pghalab.course.templating import require_same_name_lengths, use_lesson_names
from pghalab.lab.types import LabError
from pghalab.text import map_texts

COLUMNS = 120
ROWS = 32
MAX_OUTPUT_LINES = 60
"""The most lines of an output."""
MAX_WAIT_SECONDS = 3.0
"""The longest pause, in seconds, with which playback shows a running command."""
READING_SECONDS = 1.5
"""Seconds to read an output before the next step."""


def to_asciicast(export: JournalExport) -> Iterator[str]:
    """Yield the lines of a terminal recording, with a marker at the start of each step."""
    commands = export.commands
    header: dict[str, Any] = {
        "version": 3,
        "term": {"cols": COLUMNS, "rows": ROWS, "type": "xterm-256color"},
        "timestamp": int(commands[0].at) if commands else 0,
        "idle_time_limit": MAX_WAIT_SECONDS,
        "title": f"Lab {export.lab}",
    }
    yield json.dumps(header) + "\n"
    # Typing has an uneven speed, but the same journal always gives the same file.
    typing = random.Random(export.lab)
    for run in commands:
        yield from _render_command(export, run, typing)
    yield _event(READING_SECONDS, "x", "0")


def _render_command(export: JournalExport, run: Run, typing: random.Random) -> Iterator[str]:
    lesson = export.lesson_title(run.step)
    title = export.title(run) if run.step else "a command"
    yield _event(READING_SECONDS, "m", f"{lesson} › {title}" if lesson else title)
    user, node = export.where(run)
    prompt = f"{user}@{node}:~$ " if node else "$ "
    yield _event(0.0, "o", f"# {title}\r\n{prompt}")
    first, *rest = export.command(run).split("\n")
    for char in first:
        yield _event(typing.uniform(0.01, 0.06), "o", char)
    for line in rest:
        yield _event(0.1, "o", f"\r\n> {line}")
    yield _event(0.3, "o", "\r\n")
    output = shorten_output(export.output(run), MAX_OUTPUT_LINES)
    wait = min(run.seconds, MAX_WAIT_SECONDS)
    if output:
        yield _event(wait, "o", "".join(f"{line}\r\n" for line in output.split("\n")))
        wait = 0.0
    checks = "".join(f"# {export.describe_check(result)}\r\n" for result in run.results)
    yield _event(wait + 0.2, "o", f"{checks}\r\n")


def _event(seconds: float, code: str, text: str) -> str:
    return json.dumps([round(seconds, 3), code, text]) + "\n"


MARGIN_SECONDS = 10.0
"""Seconds after the last command for which cluster states are included."""


def to_recording(export: JournalExport) -> bytes:
    """Return a recording for `pghalab replay`; raises LabError without runs, or if node names have the wrong length.

    It has the last successful run of each step on the current nodes, and the cluster states during these runs.
    """
    require_same_name_lengths(export.names, export.course.definition.node_prefix)
    commands: dict[str, Run] = {}
    for entry in export.entries:
        if not isinstance(entry, Run) or not _is_usable(export, entry):
            continue
        # A step that was done already has printed nothing again.
        if entry.outcome != "already" or entry.step not in commands:
            commands[entry.step] = entry
    ordered = sorted(commands.values(), key=lambda run: run.at)
    if not ordered:
        raise LabError(
            f"No steps of the course were run on lab {export.lab}.",
            fix=f"Run the course first: pghalab --lab {export.lab} run --all",
        )
    begin = ordered[0].at
    end = max(run.ended for run in ordered) + MARGIN_SECONDS
    state_lines, nodes = _read_states(export, begin, end)
    head = RecordingHeader(round(begin, 3), nodes, export.versions or Versions("", "", {}))
    run_lines = [_to_line(export, _run_to_json(export, run)) for run in ordered]
    return write_recording(head, run_lines + state_lines)


def _is_usable(export: JournalExport, run: Run) -> bool:
    """Return whether a run is complete, successful, of this course and on the current nodes.

    Lab commands, such as `build`, may have run before the nodes were created.
    """
    is_complete = run.outcome in get_args(Outcome) and run.succeeded and bool(run.ended)
    is_foreign = get_course_id(run.step) != BUILTIN and export.step(run.step) is None
    return is_complete and not is_foreign and (run.at >= export.created or not run.node)


def _run_to_json(export: JournalExport, run: Run) -> dict[str, Any]:
    """Return the JSON form of a run, with its output and without secrets."""
    return serialize_run(
        replace(
            run,
            at=round(run.at, 3),
            ended=round(run.ended, 3),
            seconds=round(run.seconds, 3),
            command=export.command(run),
            output=export.output(run),
            how=run.how or "exited",
        )
    )


def _read_states(export: JournalExport, begin: float, end: float) -> tuple[list[bytes], int]:
    """Return the lines with the cluster states between two moments, and the number of nodes."""
    states = ClusterStateReader()
    recorder = ClusterStateRecorder()
    lines: list[bytes] = []
    nodes = 0

    def add_states(at: float) -> None:
        nonlocal nodes
        nodes = max(nodes, len(states.get_reading("nodes").value or ()))
        for source in SOURCES:
            reading = states.get_reading(source)
            change = None if reading is NOT_READ else recorder.record(source, reading, at)
            if change is not None:
                lines.append(_to_line(export, {"at": round(at, 3), **change}))

    before = True
    for entry in export.journal.cluster_file.entries():
        at = get_time(entry)
        if at is None or at > end:
            continue
        if at >= begin and before:
            # Start with the state before the first command.
            before = False
            add_states(begin)
        if entry.get("event") == "Happened" and at >= begin:
            lines.append(_to_line(export, entry))
        elif states.apply(entry, at) and at >= begin:
            add_states(at)
    if before:
        # The cluster has not changed during the commands.
        add_states(begin)
    return lines, nodes


def _to_line(export: JournalExport, value: Any) -> bytes:
    data = export.plain(to_json(value))
    return json.dumps(map_texts(data, lambda text: use_lesson_names(text, export.names))).encode()
