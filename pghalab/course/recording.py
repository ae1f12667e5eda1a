"""Read and write recordings: the saved runs of a course's steps, which can be replayed without a lab.

A recording is a gzip file of JSON lines: a header with the versions, a line for each step, and the cluster states from
the lab's journal (`course/journal/cluster_history.py`). It uses the node names of the lessons, unless its header has
others, and contains no secrets.
"""

from __future__ import annotations

import gzip
import json
import re
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from pathlib import Path
from typing import Any

from pghalab.codec import from_json, to_json, to_tagged_json, wire_name
from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.journal.cluster_history import ClusterTimeline
from pghalab.course.journal.journal import Versions
from pghalab.course.models import Course, Step, hash_course
from pghalab.course.run import Run
from pghalab.course.templating import PLACEHOLDER, LabNames
from pghalab.lab.host.files import UnusableFile, get_version, open_regular, require_size
from pghalab.lab.types import LabError

FORMAT = "pghalab-recording"
VERSION = 1
SHIPPED = Path(__file__).parents[1] / "recordings" / "course.gz"
"""The recording of the whole course that comes with pghalab."""
MAX_FILE_BYTES = 50_000_000
"""The most bytes of a recording, compressed or not."""
MAX_LINES = 500_000
SETTLE_SECONDS = 3.0
"""Seconds after a lesson's last command that still belong to it: the monitor sees a change only at its next poll."""
_RUN_LINE_START = b'{"event": "Played"'
_MAX_TEXT_CHARACTERS = 200_000
"""The limit for the length of each string and list in a recording."""


@wire_name("Head")
@dataclass(frozen=True, slots=True)
class RecordingHeader:
    """When, on which lab and with which versions a recording was made."""

    made: float
    """When its first command was run, as `time.time`."""
    nodes: int
    versions: Versions
    prefix: str = "pgha"
    subnet: str = "192.168.50"
    network: str = "pghanet"
    auth_method: str = "scram-sha-256"

    @property
    def programs(self) -> str:
        """The versions of the lab's main programs: `PostgreSQL 17.5, Patroni 4.1.0, etcd 3.5.16`."""
        labels = {"postgresql": "PostgreSQL", "patroni": "Patroni", "etcd": "etcd"}
        image = self.versions.image
        return ", ".join(f"{label} {image[name]}" for name, label in labels.items() if name in image)


@dataclass(frozen=True, slots=True)
class CourseRecording:
    """A recording of the course."""

    head: RecordingHeader
    steps: Mapping[str, Run]
    """The run of each step by its id, in the order in which the steps ran."""
    timeline: ClusterTimeline

    @property
    def names(self) -> LabNames:
        """The node name prefix, subnet, authentication method and network of the lab that was recorded."""
        auth: Any = self.head.auth_method
        return LabNames(self.head.prefix, self.head.subnet, auth, self.head.network)

    @property
    def course_id(self) -> str:
        """The id of the recorded course."""
        others = {get_course_id(step) for step in self.steps} - {BUILTIN}
        return next(iter(others), BUILTIN)

    @property
    def node_names(self) -> tuple[str, ...]:
        """The nodes of the recorded lab."""
        return tuple(f"{self.head.prefix}{number}" for number in range(1, self.head.nodes + 1))


def write_recording(head: RecordingHeader, lines: Iterable[bytes]) -> bytes:
    """Return the content of a recording's file. The same lines always give the same bytes."""
    parts = [json.dumps({"format": FORMAT, "version": VERSION, **to_tagged_json(head)}).encode(), *lines]
    return gzip.compress(b"\n".join(part.rstrip(b"\n") for part in parts) + b"\n", mtime=0)


def read_recording(path: Path) -> CourseRecording:
    """Read a recording; raises LabError if it is damaged or has an unknown version."""
    try:
        with open_regular(path) as packed, gzip.open(packed) as file:
            require_size(path.stat().st_size, MAX_FILE_BYTES)
            data = file.read(MAX_FILE_BYTES + 1)
        require_size(len(data), MAX_FILE_BYTES)
        if data.count(b"\n") > MAX_LINES:
            raise UnusableFile(f"it has more than {MAX_LINES:,} lines")
        lines = data.split(b"\n")
        first = _read_first_line(lines[0])
        if first.get("format") != FORMAT:
            raise UnusableFile("it is not a pghalab recording")
        get_version(first, VERSION)
        head: RecordingHeader = from_json(RecordingHeader, first, _MAX_TEXT_CHARACTERS)
        steps = {step.step: step for step in _read_runs(lines[1:])}
    except FileNotFoundError:
        raise LabError(f"The recording {path} does not exist.") from None
    except (OSError, ValueError, EOFError, zlib.error, RecursionError) as error:
        reason = getattr(error, "strerror", None) or "it is damaged, or not a pghalab recording"
        if isinstance(error, UnusableFile):
            reason = str(error)
        raise LabError(
            f"Cannot read the recording {path}: {reason}.",
            fix="Create a new one: pghalab journal export --format recording FILE",
        ) from error
    return CourseRecording(head, steps, ClusterTimeline(lines[1 + len(steps) :]))


def _read_first_line(line: bytes) -> dict[str, Any]:
    """Return the header, or an empty one if the file has none."""
    try:
        header = json.loads(line)
    except (ValueError, RecursionError):
        return {}
    return header if isinstance(header, dict) else {}


def _read_runs(lines: Iterable[bytes]) -> Iterator[Run]:
    for line in takewhile(lambda line: line.startswith(_RUN_LINE_START), lines):
        yield deserialize_run(json.loads(line))


_RUN_FIELDS = (
    "ended", "node", "user", "command", "output", "how", "status", "seconds", "outcome", "reason", "results",
)  # fmt: skip
"""The fields of `Run` that a recording stores, besides the step's id and the start time."""


def serialize_run(run: Run) -> dict[str, Any]:
    """Serialize a run as the JSON object that stands for it in a recording."""
    facts = {name: to_json(getattr(run, name)) for name in _RUN_FIELDS}
    return {"event": "Played", "step": run.step, "began": run.at, **facts}


def deserialize_run(data: Mapping[str, Any]) -> Run:
    """Deserialize a run from the JSON object of `serialize_run`; raises ValueError."""
    if missing := {"step", "began", *_RUN_FIELDS} - {"reason", "results"} - data.keys():
        raise ValueError(f"a step has no {min(missing)}")
    run: Run = from_json(
        Run,
        {"step": data["step"], "at": data["began"], **{name: data[name] for name in _RUN_FIELDS if name in data}},
        _MAX_TEXT_CHARACTERS,
    )
    return run


def migrate_recording(recorded: CourseRecording, course: Course) -> CourseRecording:
    """Return a recording of an earlier release with the step ids of this course.

    A step that replaces several earlier ones has the commands and output of all.
    """
    steps = dict(recorded.steps)
    for step in course.steps:
        earlier = [steps.pop(alias) for alias in step.aliases if alias in steps]
        if earlier and step.id not in steps:
            steps[step.id] = _join_steps(step.id, sorted(earlier, key=lambda run: run.at))
    return replace(recorded, steps=dict(sorted(steps.items(), key=lambda item: item[1].at)))


def _join_steps(step_id: str, steps: Sequence[Run]) -> Run:
    return replace(
        steps[-1],
        step=step_id,
        at=steps[0].at,
        command="\n".join(step.command for step in steps),
        output="\n".join(step.output for step in steps),
        seconds=sum(step.seconds for step in steps),
    )


def find_outdated_steps(course: Course, recorded: CourseRecording) -> list[str]:
    """Describe the steps that are missing in a recording, or whose command has changed since."""
    outdated = []
    for step in course.steps:
        if not step.kind.acts:
            continue
        played = recorded.steps.get(step.id)
        if played is None:
            outdated.append(f"`{step.id}` is missing")
        elif step.kind.target.command and not command_pattern(step, recorded.names).fullmatch(played.command):
            outdated.append(f"`{step.id}` now runs a different command")
    return outdated


def is_current(course: Course, recorded: CourseRecording) -> bool:
    """Return whether the recording has the same steps and commands as the course."""
    return recorded.head.versions.course == hash_course(course)


def command_pattern(step: Step, names: LabNames) -> re.Pattern[str]:
    """Return a pattern that matches the step's command as the lesson has it, with a group for each placeholder."""
    command = names.adapt_command(step.kind.to_shell_command(step.kind.target.command))
    parts = [re.escape(part) for part in PLACEHOLDER.sub("\0", command).split("\0")]
    return re.compile(r"([\w.:/+@-]+|'[^']*')".join(parts))


def read_placeholder_values(step: Step, run: Run, names: LabNames) -> dict[str, str]:
    """Return the values that the placeholders in a step's node and command had in a run, as the command has them."""
    target = step.kind.target
    values = {}
    if match := command_pattern(step, names).fullmatch(run.command):
        values = dict(zip(PLACEHOLDER.findall(target.command), match.groups(), strict=True))
    if node := PLACEHOLDER.fullmatch(target.node):
        values[node[1]] = run.node
    return values
