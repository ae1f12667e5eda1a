"""Build and save the participants' handouts, with the votes and estimates of the class.

Each handout is made from the journal of the participant's lab.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.results import measure_result, save_results
from pghalab.classroom.store import class_folder, load_answers, load_results, save_result
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.handout.journal_handout import to_handout
from pghalab.course.journal import Journal
from pghalab.course.journal.export import JournalExport, select_entries
from pghalab.course.parsing.discovery import use_course
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.migration import load_progress
from pghalab.course.templating import LabNames
from pghalab.lab.host.files import unusable_file, write_atomic
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError


def to_class_handout(export: JournalExport, name: str = "") -> Iterator[str]:
    """Yield the parts of the handout of a lab, with the answers of the class if the lab was part of one."""
    return to_handout(export, _find_answers(export), name)


def _find_answers(export: JournalExport) -> tuple[AudienceAnswers, ...]:
    """Return the last class's answers if the lab was part of it, or was in use during it, like the instructor's."""
    last_class = load_answers()
    if last_class is None or not export.entries:
        return ()
    overlaps = export.entries[0].at <= last_class.ended and export.entries[-1].at >= last_class.started
    return last_class.answers if export.lab in last_class.labs or overlaps else ()


def build_handout(lab: str, name: str = "") -> str:
    """Return a participant's handout as HTML; raises LabError if there is nothing to hand out yet."""
    return "".join(to_class_handout(_read_journal(lab), name))


def _read_journal(lab: str) -> JournalExport:
    """Return the journal of a lab; raises LabError if it is empty."""
    settings = load_settings(lab, read_only=True)
    course = load_course()
    export = select_entries(
        lab,
        LabNames.from_lab(settings),
        course,
        Journal(lab_folder(lab) / "journal", read_only=True),
        settings.password,
        whole=True,
        progress=load_progress(lab_folder(lab), course, read_only=True),
    )
    if not export.entries:
        raise LabError("There is nothing to download yet.", fix="Run a step first.", kind="not-found")
    return export


def handouts_folder(classroom: Classroom) -> Path:
    """Return the folder for the handouts of a class, also of participants who leave early."""
    started = time.localtime(classroom.started)
    return class_folder() / time.strftime("handouts-%Y%m%d-%H%M%S", started)


def save_handouts(
    classroom: Classroom, folder: Path, remote: Mapping[str, str], on_error: Callable[[str], object]
) -> int:
    """Save the handouts of this machine and the results of the class, and return how many could not be saved.

    `on_error` is called with the reason for each of these. `remote` has the participants of other machines, each with
    the reason why the results omit them.
    """
    missing = 0
    omitted = dict(remote)
    for participant in classroom.participants:
        try:
            with use_course(classroom.course):
                save_participant_work(folder, participant)
        except LabError as error:
            missing += 1
            on_error(f"The handout of {participant.name or participant.lab} was not saved. {error}")
            if participant.name:
                omitted[participant.name] = "The work in this lab could not be saved."
    if any(participant.name for participant in classroom.participants) or omitted or load_results():
        try:
            with use_course(classroom.course):
                save_results(classroom, load_course(), folder, omitted)
        except LabError as error:
            missing += 1
            on_error(f"The results were not saved. {error}")
    return missing


def save_participant_work(folder: Path, participant: Participant) -> str:
    """Save the handout and the result of a participant, before the lab is deleted; raises LabError.

    Return the handout; empty if the lab was not used.
    """
    try:
        work = _read_journal(participant.lab)
    except LabError as error:
        if error.kind == "not-found":
            return ""
        raise
    text = "".join(to_class_handout(work, participant.name))
    save_handout(folder, participant, text)
    progress = load_progress(lab_folder(participant.lab), work.course, read_only=True)
    save_result(measure_result(participant, work, progress))
    return text


def save_handout(folder: Path, participant: Participant, text: str) -> None:
    """Save a handout under the name of the participant; raises LabError."""
    name = re.sub(r"[^\w .()-]", "_", participant.name).strip(" .") or participant.lab
    path = folder / f"{participant.number:02} {name}.html"
    try:
        write_atomic(path, text)
    except OSError as error:
        raise unusable_file(path, error) from error
