"""Load and save the user's progress in the course.

The file has a `Record` for each step. It tells the user's work from that of a preparation.

A problem with the file is added to `Progress.notices` instead of being raised.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Container, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pghalab.codec import MAX_FLOAT, from_json
from pghalab.course.captured_values import find_values
from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.lab.host.files import (
    MAX_STATE_BYTES,
    NewerFile,
    format_versioned,
    read_versioned,
    rename_damaged,
    unusable_file,
    write_atomic,
)

if TYPE_CHECKING:
    from pghalab.course.models import Step

VERSION = 2
FILE_NAME = "progress.json"
CapturedValues = Mapping[str, Mapping[str, str]]
"""The values that steps have captured from their output, by step id and name."""
_CANNOT_SAVE = "Cannot save the progress"
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class Record:
    """The saved state of a step."""

    done: bool = False
    at: float = 0.0
    """When it was first seen done, as `time.time`."""
    prepared: bool = False
    """pghalab ran the step to prepare the lab, so it is not the user's work."""
    was_own: bool = False
    """The user had done the step before it was reopened, so it stays their work if a preparation repeats it."""
    ran_unattended: bool = False
    """pghalab ran the step last, or caused the failure that the step has measured, even if the step is the user's."""
    is_due_again: bool = False
    """This is a lesson's cleanup step, and must run again, because an earlier step has changed the lab since."""
    read: bool = False
    choice: int | None = None
    """The last answer to its question."""
    first_choice: int | None = None
    """The first answer, which the votes of a class count."""
    right: bool = False
    """The question was answered correctly at least once."""
    estimate: float | None = None
    """The last number that the user gave as an estimate."""
    skipped: bool = False
    exit_status: int | None = None
    """The status of its command's last run; None if it never finished."""
    output: str | None = None
    """The output of the last run, if the step's checks need it. The middle of a long one is left out."""
    by: str = ""
    """The shell in which the command was typed that completed the step: `postgres@pgha1`; empty if unknown."""
    by_at: float = 0.0
    """When that command ended, as `time.time`."""
    hints: int = 0
    """The number of hints that the user saw before an exercise was done."""
    solved: str = ""
    """How an exercise was solved: `alone`, `hints`, or `solution` as soon as that is shown; empty if unknown."""
    commands: list[str] = field(default_factory=list)
    """The last commands that were typed for an exercise, each after its shell: `postgres@pgha1 patronictl list`."""
    offered_on: str = ""
    """The day on which the home screen offered to take an exercise again: `2026-03-31`."""
    ran_by: str = ""
    """User and node of its last command, `postgres@pgha1`; empty if it has none, or if it never ran."""
    ran: str = ""
    """That last command as it ran, with placeholders such as `{{leader}}` filled in."""
    values: dict[str, str] = field(default_factory=dict)
    """The values that the step has captured from its output, by name."""
    by_heart: list[str] = field(default_factory=list)
    """The commands to memorise (`by_heart`) that the user has typed at this step, with the options that they used."""
    outage: float | None = None
    """The seconds of the outage that the step has measured."""
    lost: int | None = None
    """The lost rows that the step has counted."""
    own_output: str | None = None
    """The output of the user's own last measurement, which a later run by pghalab does not replace."""
    own_outage: float | None = None
    own_lost: int | None = None

    @property
    def is_users_work(self) -> bool:
        """Whether the user has done the step, even if it was reopened or repeated since."""
        return self.was_own or (self.done and not self.prepared)


_BLANK = Record()


@dataclass(frozen=True, slots=True)
class _SavedProgress:
    version: int
    steps: dict[str, Record]
    last_by_course: dict[str, str] = field(default_factory=dict)
    nodes: str = ""
    cluster: str = ""


class Progress:
    """The records of every step, by id; changes are on disk after `save`."""

    def __init__(self, path: Path, *, read_only: bool = False) -> None:
        self.path = path
        self.read_only = read_only
        self.notices: list[str] = []
        """Messages for the user about problems with the file."""
        self.course = BUILTIN
        """The id of the open course, which selects the position that `last` returns."""
        self._last_by_course: dict[str, str] = {}
        """The user's position in each course: a step id by course id."""
        self.shown = ""
        """The step that the user has viewed since `last` was set; empty if there is none. Not saved."""
        self.nodes = ""
        """Identifies the containers in which `cluster` was last found."""
        self.cluster = ""
        """The cluster to which the records belong, see `cluster_identity.py`; empty if unknown."""
        self.cluster_removed = False
        """Whether that cluster was gone at the last check. Not saved: it may exist on another engine."""
        self.resets = 0
        """Counts resets, so that checks that started before one can be discarded."""
        self.stored_version = VERSION
        """The version of the file, until `migrate_steps` has completed its migration."""
        self._records: dict[str, Record] = {}
        self._saved = ""

    @property
    def last(self) -> str:
        """The user's position in the open course: the id of the step last opened in the lesson that they work on."""
        return self._last_by_course.get(self.course, "")

    @last.setter
    def last(self, step: str) -> None:
        self._last_by_course[self.course] = step
        self.shown = ""

    @classmethod
    def load(cls, path: Path, *, read_only: bool = False) -> Progress:
        """Read the file. If it is damaged, rename it, add a notice and start from the beginning.

        Raises LabError if the file may be intact: if there is no permission to read it, or if a newer pghalab wrote it.
        With `read_only`, a file of a newer pghalab only adds a notice.
        """
        progress = cls(path, read_only=read_only)
        try:
            saved: _SavedProgress = from_json(_SavedProgress, _migrate(read_versioned(path, VERSION)))
        except FileNotFoundError:
            return progress
        except OSError as error:
            raise unusable_file(path, error) from error
        except ValueError as error:
            if isinstance(error, NewerFile) and not read_only:
                raise unusable_file(path, error) from error
            progress._set_aside(str(error))
            return progress
        progress.stored_version = saved.version
        progress._records = saved.steps
        progress._last_by_course = saved.last_by_course
        progress.nodes = saved.nodes
        progress.cluster = saved.cluster
        return progress

    def reload(self) -> None:
        """If this instance is read-only, read the file again, because another console may have written it."""
        if self.read_only and self.path.exists():
            saved = Progress.load(self.path, read_only=True)
            self.replace_with(saved)
            self.notices = saved.notices

    def replace_with(self, other: Progress) -> None:
        """Take over all records and positions of another progress, and the cluster to which they belong."""
        self.stored_version = other.stored_version
        self._records = other._records
        self._last_by_course = other._last_by_course
        self.cluster = other.cluster
        self.nodes = other.nodes

    def _set_aside(self, reason: str) -> None:
        _log.warning("progress %s cannot be used: %s", self.path, reason)
        if self.read_only:
            self.notices.append(f"Cannot read the progress in {self.path}: {reason}. The file was not changed.")
            return
        try:
            new_path = rename_damaged(self.path)
        except OSError as error:
            self.notices.append(
                f"Cannot read the progress in {self.path}: {reason}. Cannot rename it: {error.strerror}."
            )
            return
        self.notices.append(
            f"Cannot read the progress, because {reason}. It was reset. The old file was saved as {new_path}."
        )

    def record(self, step: str) -> Record:
        """Return the saved state of a step, which the caller can change."""
        if step not in self._records:
            self._records[step] = Record()
        return self._records[step]

    def has_record(self, step: str) -> bool:
        """Return whether anything is saved about a step."""
        return self._records.get(step, _BLANK) != _BLANK

    def has_work(self) -> bool:
        """Return whether anything is saved about any step."""
        return any(map(self.has_record, self._records))

    def put_back(self, step: str, record: Record) -> None:
        """Replace a step's record with an earlier one, to undo a reset."""
        self._records[step] = record

    def set_output(self, step: Step, output: str) -> None:
        """Store the output of a step, and the values that the step captures from it."""
        record = self.record(step.id)
        record.values = find_values(step, output)
        record.output = output

    def values(self) -> CapturedValues:
        """Return the values that each step has captured from its output."""
        return {step: record.values for step, record in self._records.items() if record.values}

    def mark_done(self, step: str, *, prepared: bool = False) -> None:
        """Mark a step as done by the user or, with `prepared`, by a preparation.

        A step that the user did stays theirs.
        """
        record = self.record(step)
        record.is_due_again = False
        record.prepared = prepared and not record.is_users_work
        if not record.done:
            record.done = True
            record.at = time.time()

    def set_cluster(self, cluster: str, nodes: str) -> bool:
        """Record which cluster the progress belongs to, and return whether it belonged to another one before.

        `cluster` identifies that cluster, and `nodes` the containers in which it was found.
        """
        before = self.cluster
        self.cluster = cluster
        self.nodes = nodes
        self.cluster_removed = False
        return before not in ("", cluster)

    def done(self) -> tuple[str, ...]:
        """Return the ids of all steps that are done, and need not run again."""
        return tuple(step for step, record in self._records.items() if record.done and not record.is_due_again)

    def prepared(self) -> tuple[str, ...]:
        """Return the ids of the steps that only a preparation has done."""
        return tuple(step for step, record in self._records.items() if record.prepared)

    def reset_to(
        self,
        done: Collection[str],
        last: str,
        values: CapturedValues,
        prepared: Container[str] = (),
        keep: Collection[str] = (),
    ) -> list[str]:
        """Mark exactly the steps in `done` as done, with their `values`, and return those that no longer are.

        Pages read and questions answered are kept. `last` becomes the user's position. The steps in `prepared` were not
        the user's work. The steps in `keep` are not reset.
        """
        kept = {*done, *keep}
        later = {step: record.done for step, record in self._records.items() if step not in kept and _has_run(record)}
        self.forget_runs(later)
        for step in done:
            self.mark_done(step, prepared=step in prepared or self.record(step).prepared)
            self.record(step).values = dict(values.get(step, {}))
        self.last = last or self.last
        self.set_cluster("", "")
        return [step for step, was_done in later.items() if was_done]

    def adopt(self, done: Iterable[str], other: Progress, adapt: Callable[[str], str]) -> None:
        """Copy the results of the steps in `done` from another lab's progress, and mark these steps as prepared.

        `adapt` translates the other lab's names in the commands and outputs. Steps that are done here stay unchanged.
        """
        for step in done:
            record = self.record(step)
            theirs = other.record(step)
            if record.done:
                continue
            record.output = None if theirs.output is None else adapt(theirs.output)
            record.exit_status = theirs.exit_status
            record.ran = adapt(theirs.ran)
            record.ran_by = theirs.ran_by
            self.mark_done(step, prepared=True)

    def reopen(self, steps: Iterable[str]) -> None:
        """Mark steps as not done because their effect is lost, but remember whether and how the user had done them."""
        self.resets += 1
        for record in map(self.record, steps):
            record.was_own = record.is_users_work
            record.done = record.prepared = record.ran_unattended = record.is_due_again = False
            record.at = 0.0
            record.exit_status = None
            record.output = None
            record.values = {}
            record.ran_by = record.ran = ""

    def forget_runs(self, steps: Iterable[str]) -> None:
        """Reset some steps, but keep the user's answers and skips, and the help for an unsolved exercise."""
        self.resets += 1
        for step in steps:
            before = self.record(step)
            record = Record(choice=before.choice, first_choice=before.first_choice, skipped=before.skipped)
            # The user still knows them on another cluster.
            record.by_heart = before.by_heart
            if not before.done:
                record.hints = before.hints
                record.solved = "solution" if before.solved == "solution" else ""
            self._records[step] = record

    def forget(self, steps: Iterable[str]) -> None:
        """Reset some steps."""
        self.resets += 1
        for step in steps:
            self._records.pop(step, None)
            if self.last == step:
                self.last = ""

    def forget_all(self) -> None:
        """Reset all steps of the open course. What other courses saved is kept."""
        self.resets += 1
        self._records = {step: record for step, record in self._records.items() if get_course_id(step) != self.course}
        self.last = ""

    def to_text(self) -> str:
        """Return the content of the file."""
        steps = {step: _omit_defaults(record) for step, record in self._records.items() if record != _BLANK}
        last = {course: step for course, step in self._last_by_course.items() if step}
        data = {"last_by_course": last, "nodes": self.nodes, "cluster": self.cluster, "steps": steps}
        return format_versioned(VERSION, data)

    def save(self) -> None:
        """Write the file if something changed. If that fails, a notice stays until it succeeds."""
        if self.read_only:
            return
        text = self.to_text()
        if text == self._saved:
            return
        if len(text.encode()) > MAX_STATE_BYTES:
            self._warn(f"{_CANNOT_SAVE}: it is larger than {MAX_STATE_BYTES / 1e6:g} MB.")
            return
        try:
            write_atomic(self.path, text)
        except OSError as error:
            self._warn(f"{_CANNOT_SAVE}. {unusable_file(self.path, error)}")
            return
        self._saved = text
        self.notices = [notice for notice in self.notices if not notice.startswith(_CANNOT_SAVE)]

    def _warn(self, notice: str) -> None:
        if notice not in self.notices:
            self.notices.append(notice)
        _log.warning("%s", notice)


def _has_run(record: Record) -> bool:
    """Return whether a record belongs to a step that acts on the lab and was run."""
    has_run = record.done or bool(record.ran) or record.exit_status is not None or record.output is not None
    return (has_run or record.was_own) and not record.read and not record.right


def _omit_defaults(record: Record) -> dict[str, Any]:
    defaults = asdict(_BLANK)
    return {name: value for name, value in asdict(record).items() if value != defaults[name]}


def _migrate(data: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a file in the current version; raises ValueError.

    In version 1, a record has exactly the fields that its release knew. `migrate_steps` does what needs the course.
    """
    if data["version"] > 1:
        return data
    if not isinstance(data.get("steps"), dict):
        raise ValueError("it has no steps")
    steps = from_json(dict[str, dict[str, Any]], data["steps"])
    for record in steps.values():
        record.setdefault("ran_unattended", bool(record.get("done") and record.get("was_own")))
        if record.get("replaced_by"):
            record["done"] = True
        if not record.get("right"):
            record.setdefault("first_choice", record.get("choice"))
        is_own_run = record.get("done") and not record.get("prepared") and not record["ran_unattended"]
        if is_own_run and "own_output" not in record:
            record["own_output"] = record.get("output")
            record["own_outage"] = record.get("outage")
            record["own_lost"] = record.get("lost")
        # Such a guess could be typed, but not be shown.
        if isinstance(record.get("estimate"), (int, float)) and not abs(record["estimate"]) < MAX_FLOAT:
            record["estimate"] = None
    last_by_course = from_json(dict[str, str], data.get("last_by_course", {})) | {BUILTIN: data.get("last", "")}
    # Without the prefix, it is a volume's creation time, which is not stable on some engines.
    cluster = data["cluster"] if str(data.get("cluster")).startswith("key:") else ""
    return data | {"steps": steps, "last_by_course": last_by_course, "cluster": cluster}
