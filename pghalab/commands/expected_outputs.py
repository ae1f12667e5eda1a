"""Compare the expected outputs of lessons with the last outputs of a lab, and update them.

A lesson's file has the expected output of each step's command. A lab saves the actual output of each step that it runs.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pghalab.course.authoring.output_recorder import (
    RecordedOutput,
    describe_changes,
    find_outdated_outputs,
    read_recorded_outputs,
    update_lessons,
)
from pghalab.course.journal import Journal
from pghalab.course.models import Course, Problem
from pghalab.course.templating import LabNames, require_same_name_lengths
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from pghalab.out import say


def compare_outputs(lab: str, course: Course) -> tuple[list[Problem], str]:
    """Return the differences between the expected outputs and the lab's last ones, and a summary."""
    recordings = _read_last_outputs(lab, course)
    return find_outdated_outputs(recordings), f"; {len(recordings)} outputs match"


def record_outputs(lab: str, course: Course) -> str:
    """Update the expected outputs that differ from the lab, print the differences, and return a summary."""
    recordings = _read_last_outputs(lab, course, to_write=True)
    updated = write_outputs(recordings, course)
    return f"; {len(updated)} of {len(recordings)} outputs updated"


def write_outputs(recordings: Sequence[RecordedOutput], course: Course) -> list[RecordedOutput]:
    """Write the outputs that differ into their lessons, print the differences, and return these outputs."""
    updated = update_lessons(recordings, course.definition.node_prefix)
    for recording in updated:
        say(f"{recording.path}: {recording.step.id} updated")
        for difference in describe_changes(recording):
            say(f"    {difference}")
    return updated


def _read_last_outputs(lab: str, course: Course, *, to_write: bool = False) -> list[RecordedOutput]:
    """Return the last output of each step that has run on a lab; raises LabError if there is none.

    Lessons that the course inherits from the built-in course are left out.

    With `to_write`, the outputs will be written into lessons. The lab's node names must then be as long as those in the
    lessons, so that tables stay aligned.
    """
    settings = load_settings(lab, read_only=True)
    names = LabNames.from_lab(settings)
    if to_write:
        require_same_name_lengths(names, course.definition.node_prefix)
    journal = Journal(lab_folder(lab) / "journal", read_only=True)
    authored = replace(course, lessons=course.own_lessons)
    recordings = read_recorded_outputs(authored, journal, names, settings.password)
    if not recordings:
        raise LabError(
            f"No step of the course has run on the lab {lab}.", fix="Run the course first: pghalab run --all"
        )
    return recordings
