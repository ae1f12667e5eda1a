"""Load and save the files of a class: its participants, their statuses and results, and their answers.

With these files, a killed server continues the class. The answers remain after the class has ended.
"""

from __future__ import annotations

import contextlib
import logging
import shutil
import threading
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pghalab.classroom.models import Classroom, ParticipantResult
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.codec import from_json, to_json
from pghalab.course import node_files
from pghalab.course.audience_answers import AudienceAnswers
from pghalab.course.definition import BUILTIN
from pghalab.course.parsing import answer_file
from pghalab.lab.host.files import (
    NewerFile,
    UnusableFile,
    format_versioned,
    read_versioned,
    rename_damaged,
    unusable_file,
    write_atomic,
)
from pghalab.lab.host.paths import state_root
from pghalab.lab.types import LabError

VERSION = 1
"""The version of all files of a class."""
_saving_result = threading.Lock()
"""Guards the file of results, because several participants can be removed in parallel."""
_log = logging.getLogger(__name__)


class DamagedClass(LabError):
    """The file of the class was damaged and has been renamed, so only the labs of the class remain."""


@dataclass(frozen=True, slots=True)
class ClassAnswers:
    """The answers of a class to the questions of the course."""

    labs: tuple[str, ...]
    """The labs of the participants."""
    started: float
    """When the class began, as `time.time`."""
    ended: float
    """When the answers were saved last."""
    answers: tuple[AudienceAnswers, ...]


def class_folder() -> Path:
    """Return the path of the folder with the class's files."""
    return state_root() / "class"


def class_file() -> Path:
    """Return the path of the file that `save_classroom` writes."""
    return class_folder() / "class.json"


def certificate_file() -> Path:
    """Return the path of the class's self-signed certificate. The file has the private key, too."""
    return class_folder().absolute() / "certificate.pem"


def load_classroom() -> Classroom | None:
    """Return the saved class, or None if there is none.

    Raises LabError if the file cannot be used. A damaged one is renamed, so the next call returns None. Every command
    of a class begins here, so this also refuses the other files if they are newer, before anything overwrites them.
    """
    load_statuses()
    load_answers()
    load_results()
    path = class_file()
    try:
        classroom: Classroom = _read(path, "class", Classroom)
        if not 0 < classroom.port < 65536:
            raise UnusableFile(f"{classroom.port} is not a port")
    except FileNotFoundError:
        return None
    except UnusableFile as error:
        raise _set_aside(path, error) from error
    except OSError as error:
        raise unusable_file(path, error) from error
    return classroom


def _set_aside(path: Path, reason: UnusableFile) -> LabError:
    """Rename a damaged file and return the error for the user."""
    try:
        new_path = rename_damaged(path)
    except OSError as error:
        return unusable_file(path, error)
    return DamagedClass(
        f"Cannot continue the class: {path} is damaged, because {reason}. It was saved as {new_path}.",
        fix="Remove its labs: pghalab class stop",
    )


def copy_course(classroom: Classroom) -> Classroom:
    """Return the class with a copy of its course, so that later edits do not affect the class; raises LabError."""
    if classroom.course == BUILTIN:
        return classroom
    source = Path(classroom.course)
    copy = class_folder() / "course"
    used = (node_files.FOLDER, answer_file.FOLDER)
    unused = [path.name for path in source.iterdir() if path.is_dir() and path.name not in used]

    def list_ignored(folder: str, names: list[str]) -> list[str]:
        return unused if Path(folder) == source else []

    try:
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(source, copy, symlinks=True, ignore=list_ignored)
    except OSError as error:
        raise unusable_file(copy, error) from error
    return replace(classroom, course=str(copy.absolute()))


def save_classroom(classroom: Classroom) -> None:
    """Save the class; raises LabError."""
    _save(class_file(), "class", classroom)


def delete_classroom() -> None:
    """Delete the saved class, but not its answers; raises LabError."""
    for path in (_status_file(), _results_file(), certificate_file(), class_file()):
        try:
            with contextlib.suppress(FileNotFoundError):
                path.unlink()
        except OSError as error:
            raise unusable_file(path, error) from error


def _status_file() -> Path:
    return class_folder() / "status.json"


def _answers_file() -> Path:
    return class_folder() / "answers.json"


def save_statuses(statuses: Mapping[str, ParticipantStatus]) -> None:
    """Save the last status of each participant, by lab; raises LabError."""
    _save(_status_file(), "status", statuses)


def load_statuses() -> dict[str, ParticipantStatus]:
    """Return the last status of each participant, by lab. The class can continue without them; raises LabError."""
    statuses: dict[str, ParticipantStatus] = _load(_status_file(), "status", dict[str, ParticipantStatus]) or {}
    return statuses


def save_answers(classroom: Classroom, answers: tuple[AudienceAnswers, ...], now: float) -> None:
    """Save the answers of the class, which remain after it has ended; raises LabError."""
    labs = tuple(participant.lab for participant in classroom.participants)
    _save(_answers_file(), "answers", ClassAnswers(labs, classroom.started, now, answers))


def load_answers() -> ClassAnswers | None:
    """Return the answers of the last class; None if there are none, or if the file is damaged. Raises LabError."""
    answers: ClassAnswers | None = _load(_answers_file(), "answers", ClassAnswers)
    return answers


def _results_file() -> Path:
    return class_folder() / "results.json"


def save_result(result: ParticipantResult) -> None:
    """Save what a participant has done, until the class ends; raises LabError."""
    with _saving_result:
        others = (other for other in load_results() if other.key != result.key)
        _save(_results_file(), "results", (*others, result))


def load_results() -> tuple[ParticipantResult, ...]:
    """Return the saved results of participants; raises LabError."""
    results: tuple[ParticipantResult, ...] = _load(_results_file(), "results", tuple[ParticipantResult, ...]) or ()
    return results


def _save(path: Path, name: str, value: object) -> None:
    try:
        write_atomic(path, format_versioned(VERSION, {name: to_json(value)}))
    except OSError as error:
        raise unusable_file(path, error) from error


def _load(path: Path, name: str, kind: Any) -> Any:
    """Return the value of an optional file; None if it is missing or damaged. Raises LabError if it is newer."""
    try:
        return _read(path, name, kind)
    except FileNotFoundError:
        return None
    except (OSError, UnusableFile) as error:
        _log.warning("%s cannot be used: %s", path, error)
        return None


def _read(path: Path, name: str, kind: Any) -> Any:
    """Return the value that `_save` has written; raises OSError, UnusableFile, and LabError if the file is newer."""
    try:
        return from_json(kind, read_versioned(path, VERSION).get(name))
    except NewerFile as error:
        raise unusable_file(path, error) from error
    except UnusableFile:
        raise
    except ValueError as error:
        raise UnusableFile(f"it has an invalid value: {error}") from error
