"""Compare the expected outputs of lessons with a lab's outputs, and rewrite them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from pghalab.course.authoring.lesson_editor import write_expected_output
from pghalab.course.definition import to_local_id
from pghalab.course.journal import Journal
from pghalab.course.journal.reader import read_commands
from pghalab.course.models import Course, Problem, Step
from pghalab.course.node_names import LESSON_PREFIX, replace_node_names
from pghalab.course.output_diff.compare import MEMBER_LINE, compare, describe_differences, drop_node_headings
from pghalab.course.output_diff.models import OutputComparison
from pghalab.course.output_diff.rules import AUTOMATIC, TYPES, mask_values
from pghalab.course.recording import command_pattern
from pghalab.course.run import Run
from pghalab.course.templating import LabNames, use_lesson_names
from pghalab.redact import MARK
from pghalab.text import remove_sequences

_SYSTEM_ID = re.compile(r"\b\d{19}\b")
_MAX_OUTPUT_BYTES = 262_144
"""The size limit of an output. Larger ones are ignored."""


@dataclass(frozen=True, slots=True)
class RecordedOutput:
    """The output of a step's last successful run, with the node names of the lessons."""

    step: Step
    path: Path
    text: str

    @property
    def comparison(self) -> OutputComparison:
        """The output compared with the expected one."""
        lines = drop_node_headings(self.step, self.text.split("\n"))
        return compare(self.step.expect, lines, self.step.match, LabNames())


def read_recorded_outputs(course: Course, journal: Journal, names: LabNames, secret: str) -> list[RecordedOutput]:
    """Return the last output of each step from the journal, with the node names of the lessons."""
    texts = read_outputs(course, journal, names, secret)
    return [
        RecordedOutput(step, lesson.path, to_lesson_output(texts[step.id], names))
        for lesson in course.lessons
        for step in lesson.steps
        if step.id in texts
    ]


def read_outputs(course: Course, journal: Journal, names: LabNames, secret: str) -> dict[str, str]:
    """Return the last output of each step from the journal, by step id.

    Runs with a changed command are ignored, and so are outputs that contain a secret.
    """
    outputs: dict[str, str] = {}
    for step, log in _find_logs(course, journal, names).items():
        try:
            text = log.read_bytes()[: _MAX_OUTPUT_BYTES + 1].decode("utf-8", "replace")
        except OSError:
            continue
        if len(text) <= _MAX_OUTPUT_BYTES and MARK not in text and (not secret or secret not in text):
            outputs[step] = text
    return outputs


def _find_logs(course: Course, journal: Journal, names: LabNames) -> dict[str, Path]:
    """Return the log of the last successful run of each step."""
    commands = {step.id: command_pattern(step, names) for step in course.steps if step.kind.target.command}
    return {
        run.step: run.log
        for run in read_commands(journal.entries(), course)
        if isinstance(run, Run) and run.log is not None and run.outcome == "done" and not run.typed
        if run.step in commands and commands[run.step].fullmatch(run.command)
    }


def to_lesson_output(text: str, names: LabNames) -> str:
    """Return a clean output with the node names and addresses of the lessons."""
    return _sort_members(use_lesson_names(clean_output(text), names))


def _sort_members(text: str) -> str:
    """Sort the list of members by their new ids, like etcdctl."""
    lines = text.splitlines()
    listed = [index for index, line in enumerate(lines) if MEMBER_LINE.match(line)]
    members = sorted((lines[index] for index in listed), key=_parse_member_id)
    for index, line in zip(listed, members, strict=True):
        lines[index] = line
    return "\n".join(lines)


def _parse_member_id(line: str) -> int:
    return int(line.partition(",")[0], 16)


def clean_output(text: str) -> str:
    """Remove control characters, trailing spaces and repeated empty lines."""
    lines = [line.rstrip() for line in remove_sequences(text).splitlines()]
    kept = [line for line, before in zip(lines, ["", *lines], strict=False) if line or before]
    return "\n".join(kept).rstrip("\n")


def find_outdated_outputs(recordings: Iterable[RecordedOutput]) -> list[Problem]:
    """Return a problem for each line of an expected output that no longer matches."""
    return [
        Problem(
            recording.path,
            recording.step.line,
            f"the expected output of `{recording.step.id}` does not match the real one: {message}",
        )
        for recording in recordings
        for message in describe_differences(recording.comparison)
    ]


def update_lessons(recordings: Iterable[RecordedOutput], node_prefix: str = "") -> list[RecordedOutput]:
    """Update the expected outputs that no longer match or are from an older version, and return the new ones.

    Outputs that differ only in values that may differ are kept, because the lessons' text mentions some of them.
    Steps with `silent: true` are skipped. The names of nodes begin with `node_prefix`, if the course has one.
    """
    changed = [
        _use_lesson_system_id(recording)
        for recording in recordings
        if not recording.step.silent and _is_outdated(recording)
    ]
    for recording in changed:
        text = recording.text
        if node_prefix:
            text = replace_node_names(text, LESSON_PREFIX, node_prefix)
        write_expected_output(recording.path, to_local_id(recording.step.id), text)
    return changed


def _is_outdated(recording: RecordedOutput) -> bool:
    """Return whether an output no longer matches, or is from another version of a program."""
    comparison = recording.comparison
    versions = any(difference.type == "version" for row in comparison.rows for difference in row.differences)
    return versions or not comparison.fits


def describe_changes(recording: RecordedOutput) -> list[str]:
    """Describe how an output differs from the expected one, and suggest `match` rules that would allow that.

    A first recording has nothing to differ from, so it is quoted.
    """
    if not recording.text:
        return ["the command printed nothing: replace `expect` with `silent: true`"]
    if recording.step.is_unrecorded:
        return [f"| {line}".rstrip() for line in recording.text.splitlines()]
    comparison = recording.comparison
    messages = describe_differences(comparison, missing="removed", extra="added")
    values = comparison.allowed_differences
    if values and not messages:
        messages.append(f"{values} values differ, as allowed")
    return messages + [f"possible rule: - {rule}" for rule in suggest_rules(comparison)]


def suggest_rules(comparison: OutputComparison) -> list[str]:
    """Return `match` rules for the lesson that would allow the differences of an output."""
    suggestions: dict[str, None] = {}
    differences = [difference for row in comparison.rows for difference in row.differences if not difference.type]
    for difference in differences:
        expected = mask_values(difference.expected, TYPES, LabNames())
        printed = mask_values(difference.printed, TYPES, LabNames())
        if expected.shape == printed.shape:
            pairs = zip(expected.values, printed.values, strict=True)
            changed = dict.fromkeys(kind for (kind, value), (_, other) in pairs if value != other)
            types = [kind for kind in changed if kind not in AUTOMATIC]
            where = f" in column {difference.column}" if difference.column else ""
            suggestions[f"typed {', '.join(types)}{where}"] = None
    return list(suggestions)


def _use_lesson_system_id(recording: RecordedOutput) -> RecordedOutput:
    """Replace the system identifier by the one in the lessons, which show the same cluster throughout."""
    match = _SYSTEM_ID.search(recording.step.expect)
    return replace(recording, text=_SYSTEM_ID.sub(match[0], recording.text)) if match else recording
