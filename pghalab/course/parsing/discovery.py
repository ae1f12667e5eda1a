"""Find the course to open, which is a directory or an installed package.

The user chooses it with `--course`, with the environment variable `PGHALAB_COURSE`, or in the settings file.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from importlib.metadata import entry_points
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from pghalab.course.definition import BUILTIN, CourseDefinition, find_definition, find_packaged_course, read_definition
from pghalab.course.yaml_lines import LessonError
from pghalab.lab.host import paths, user_settings
from pghalab.lab.host.files import UnusableFile
from pghalab.lab.types import LabError

VARIABLE: Final = "PGHALAB_COURSE"
LESSONS_FOLDER: Final = Path(__file__).resolve().parents[2] / "lessons"
"""The folder of the built-in course."""
NIGHTS_FOLDER: Final = LESSONS_FOLDER.with_name("nights")
"""The folder of the built-in nights (on-call exercises)."""
GROUP: Final = "pghalab.courses"
"""The entry point group in which packages offer courses."""


@dataclass(frozen=True, slots=True)
class InstalledCourse:
    """A course of an installed package."""

    name: str
    """The name of its entry point, by which it is chosen."""
    folder: Path | None
    """None if the package does not have the folder that its entry point names."""
    package: str
    version: str
    author: str


@contextmanager
def use_course(name: str | None) -> Iterator[None]:
    """Choose a course for this process and those that it starts, until the context exits; None keeps the default.

    Raises LabError if there is no such course.
    """
    if name is None:
        yield
        return
    before = os.environ.get(VARIABLE)
    folder = find_course(name)
    os.environ[VARIABLE] = BUILTIN if folder is None else str(folder.absolute())
    try:
        yield
    finally:
        if before is None:
            del os.environ[VARIABLE]
        else:
            os.environ[VARIABLE] = before


@contextmanager
def use_recorded_course(course_id: str) -> Iterator[None]:
    """Choose the course of a recording until the context exits; raises LabError if it is unknown."""
    current_folder = find_chosen_course()
    path = find_definition(current_folder) if current_folder is not None else None
    if path is not None and _read_id(path) == course_id:
        yield
        return
    try:
        folder = find_course(course_id)
    except LabError:
        raise LabError(
            f"This is a recording of the course {course_id}, which is not installed.",
            fix="Name its folder: pghalab --course FOLDER replay FILE",
        ) from None
    with use_course(BUILTIN if folder is None else str(folder)):
        yield


def _read_id(path: Path) -> str:
    """Return the id in a definition, or an empty string if it cannot be read."""
    try:
        return read_definition(path).id
    except (LessonError, OSError, UnusableFile):
        return ""


def find_chosen_course() -> Path | None:
    """Return the folder of the chosen course, or None for the built-in one; raises LabError if it does not exist."""
    name = os.environ.get(VARIABLE, "")
    if name:
        return find_course(name)
    name, _ = read_setting()
    try:
        return find_course(name)
    except LabError as error:
        fix = f"{paths.user_settings_file()} names it. Correct or remove that line."
        raise LabError(error.what, fix=fix) from error


def find_authored_course() -> str | None:
    """Return the current folder if it is a course and no other one is chosen; None otherwise.

    Commands for authors use it, so that they need no directory argument inside a course.
    """
    return os.curdir if find_chosen_course() is None and find_definition(Path()) is not None else None


def read_chosen_definition() -> CourseDefinition | None:
    """Return the definition of the chosen course, or None for the built-in one; raises LabError."""
    folder = find_chosen_course()
    path = find_definition(folder) if folder is not None else None
    if path is None:
        return None
    try:
        return read_definition(path)
    except (LessonError, OSError, UnusableFile) as error:
        where = f"{path}:{error.line}" if isinstance(error, LessonError) else path
        raise LabError(f"Cannot use the course: {where}: {error}") from error


def find_course(name: str) -> Path | None:
    """Return the folder of a course by its path or the name of an installed one, or None for the built-in one.

    If a folder has the name of an installed course, it has to be written as a path, such as `./acme`. Raises LabError
    if there is no such course.
    """
    if name in ("", BUILTIN):
        return None
    folder = Path(name).expanduser()
    is_path = os.sep in name or name.startswith((".", "~"))
    installed = [] if is_path else [course for course in list_installed_courses() if course.name == name]
    for course in installed:
        if course.folder is not None:
            return course.folder
    if folder.is_dir() and find_definition(folder) is not None:
        return folder
    if folder.name.lower().startswith("course.y") and folder.is_file():
        return folder.parent
    if installed:
        raise LabError(
            f"The package {installed[0].package} does not have the lessons of the course {name}.",
            fix='Ask its author to include them. With setuptools, `package-data` needs `"*" = ["**/*"]`.',
        )
    if folder.is_dir():
        packaged = find_packaged_course(folder)
        fix = (
            f"Open the one in it: pghalab --course {packaged}" if packaged else "Create one: pghalab course new FOLDER"
        )
        raise LabError(f"{name} is not a course, because it has no course.yaml.", fix=fix)
    raise LabError(f"There is no course {name}.", fix="List the installed ones: pghalab course")


def read_setting() -> tuple[str, list[str]]:
    """Return the default course in the user's settings, and a message for each invalid setting of its section."""
    default = ""
    problems = []
    for name, value in user_settings.read_section("course").items():
        if name == "default" and isinstance(value, str):
            default = value
        else:
            problems.append(user_settings.describe(f"course.{name}", 'expected default = "NAME" or a folder'))
    return default, problems


def list_other_courses() -> dict[str, str]:
    """Return the titles of the installed courses and the built-in one by name, without the chosen course."""
    current_folder = find_chosen_course()
    folders = {BUILTIN: None} | {course.name: course.folder for course in list_installed_courses() if course.folder}
    others = [name for name, folder in folders.items() if folder != current_folder]
    return {name: read_title(folders[name]) or name for name in others}


def read_title(folder: Path | None) -> str:
    """Return the title of a course, by default of the built-in one; empty if its definition cannot be read."""
    path = find_definition(folder or LESSONS_FOLDER)
    try:
        return read_definition(path).title if path is not None else ""
    except (LessonError, OSError, UnusableFile):
        return ""


def list_installed_courses() -> list[InstalledCourse]:
    """Return the courses that installed packages offer, by name. No code of a package runs."""
    courses = []
    for entry in entry_points(group=GROUP):
        package = entry.dist
        about: Any = package.metadata if package is not None else {}
        courses.append(
            InstalledCourse(
                name=entry.name,
                folder=_find_package(entry.value),
                package=about.get("Name", ""),
                version=about.get("Version", ""),
                author=about.get("Author") or about.get("Author-email") or "",
            )
        )
    return sorted(courses, key=lambda course: course.name)


def _find_package(name: str) -> Path | None:
    """Return the folder of a package such as `acme.runbook` that has a `course.yaml`, without importing it."""
    package, *rest = name.partition(":")[0].strip().split(".")
    try:
        spec = find_spec(package)
    except (ImportError, ValueError):
        return None
    if spec is None:
        return None
    folders = [Path(folder, *rest) for folder in spec.submodule_search_locations or ()]
    return next((folder for folder in folders if folder.is_dir() and find_definition(folder) is not None), None)
