"""Read `course.yaml`, the file that defines a course: its id, parts, routes, lab requirements and search index.

The search index lists the phrases under which the console's search finds a lesson or step.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from pghalab.course.name_suggestions import suggest
from pghalab.course.node_names import LESSON_PREFIX, replace_node_names
from pghalab.course.yaml_lines import (
    LessonError,
    LocatedMapping,
    ReportError,
    normalize_spaces,
    parse_yaml,
    raise_error,
)
from pghalab.lab.host.files import read_text
from pghalab.lab.settings import DATA_NODES, DEFAULT_NODES, MAX_NODES, NODE_PREFIX

FILE_NAME: Final = "course.yaml"
_FILE_NAMES: Final = (FILE_NAME, "course.yml")
BUILTIN: Final = "builtin"
"""The id of the course that comes with pghalab."""
SEPARATOR: Final = "/"
"""Separates a course's id from the id of its lesson or step. Ids of the built-in course have no such prefix."""
MAX_FILE_BYTES: Final = 1_000_000
"""The size limit of `course.yaml`."""
WIDGETS: Final = ("quorum-table", "failover")
"""The widgets that a course can declare."""
ID = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*")
Sheet = Mapping[str, Mapping[str, str]]
"""A cheat sheet: for each heading, it maps a purpose to a reference to a step's command, or to `ask NAME`."""
_PACKAGE = re.compile(r"[a-z0-9][a-z0-9+.-]+")


@dataclass(frozen=True, slots=True)
class DiagnosisSpec:
    """A common mistake that the course's author defines with checks (assertions about a node).

    The mistake is reported for the nodes on which all of these checks pass.
    """

    checks: tuple[tuple[str, Mapping[str, Any]], ...]
    """The names of the checks with their parameters."""
    problem: str
    fix: str
    line: int


@dataclass(frozen=True, slots=True)
class Route:
    """A named selection of lessons."""

    title: str
    lessons: tuple[str, ...]
    """The ids, numbers or ranges of its lessons, in order."""
    summary: str = ""
    """What it teaches, in a few words."""
    night: str = ""
    """The name of the night (on-call exercise) for which its lessons prepare; empty for none."""
    then: str = ""
    """The id of a lesson that is offered at its end, but is not a part of it; empty for none."""


@dataclass(frozen=True, slots=True)
class Failure:
    """A failure of the cluster that the learner causes in a lesson, with the step that measures its outage."""

    name: str
    measured_by: str
    """The id of the step that prints the failure's outage and lost rows, with the lab's program `writer report`."""
    setting: str
    """The setting or practice that changes the length of the outage or the number of lost rows."""
    outage: str = ""
    """For a step without `writer report`: a regular expression whose group finds the outage in its output."""


@dataclass(frozen=True, slots=True)
class CourseDefinition:
    """The content of a `course.yaml`."""

    id: str = BUILTIN
    title: str = ""
    credit: str = ""
    """The attribution for lessons that have no `credit` themselves."""
    extends: bool = False
    """Whether the built-in lessons belong to the course too."""
    parts: Mapping[str, str] = field(default_factory=dict)
    """The headings of the parts by id, in order."""
    hide: tuple[str, ...] = ()
    """Built-in lessons that the course leaves out."""
    order: tuple[str, ...] = ()
    """Built-in lessons in another order; the others follow."""
    widgets: tuple[str, ...] = ()
    links: Mapping[str, str] = field(default_factory=dict)
    """Further reading after the course: each link with the reason to read it."""
    at_work: Mapping[str, str] = field(default_factory=dict)
    """Tasks for the user's own cluster after the course, each with its reason."""
    by_heart: Mapping[str, str] = field(default_factory=dict)
    """Commands to memorise, each with its purpose. Once the user has typed one, later steps show only its purpose."""
    routes: Mapping[str, Route] = field(default_factory=dict)
    """Named selections of lessons, by id."""
    questions: Mapping[str, str] = field(default_factory=dict)
    """The lesson or step that answers each question."""
    answer_names: Mapping[str, str] = field(default_factory=dict)
    """Maps values of the lab to the generic names that replace them in answer pages and on the cheat sheet."""
    placeholders: Mapping[str, str] = field(default_factory=dict)
    """The placeholders in answer pages, which readers replace with their own values, each with its meaning."""
    sheet: Sheet = field(default_factory=dict)
    """The cheat sheet of commands that a user can export after the course."""
    failures: tuple[Failure, ...] = ()
    recipes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The ids of each recipe's steps, by its name. A recipe is a procedure that users repeat on their own cluster."""
    index: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """For a lesson or step, the tasks, symptoms and messages under which the search finds it."""
    synonyms: tuple[tuple[str, ...], ...] = ()
    """Groups of words that mean the same to the search."""
    diagnoses: Mapping[str, DiagnosisSpec] = field(default_factory=dict)
    nodes: int = DEFAULT_NODES
    """The number of nodes that its lessons use."""
    data_nodes: int = DATA_NODES
    """The number of nodes with PostgreSQL, which come first."""
    node_prefix: str = ""
    """The prefix of the node names in its lessons, such as `db` for `db1`; empty for the built-in names."""
    packages: tuple[str, ...] = ()
    """Debian packages that are added to the image."""
    path: Path = Path(FILE_NAME)
    """The file that defines the course."""
    lines: Mapping[str, int] = field(default_factory=dict)
    """The lines of the keys, for messages."""
    unread_keys: frozenset[str] = frozenset()
    """The keys whose values were rejected as invalid. Always empty, except when the linter reads the file."""

    @property
    def has_builtin_lessons(self) -> bool:
        """Whether the course includes the built-in lessons, which set up etcd and Patroni."""
        return self.id == BUILTIN or self.extends

    def qualify(self, name: str) -> str:
        """Return the id under which a lesson or step of this course is known outside of it: `acme/check-rules`."""
        return name if self.id == BUILTIN else f"{self.id}{SEPARATOR}{name}"

    def to_author_names(self, message: str) -> str:
        """Return a message with the ids and node names that the course's author wrote, instead of the internal ones.

        Ids lose the course's prefix: `acme/check-rules` becomes `check-rules`. If the course has its own prefix for
        node names, that replaces `pgha`.
        """
        text = message if self.id == BUILTIN else message.replace(self.qualify(""), "")
        return replace_node_names(text, LESSON_PREFIX, self.node_prefix) if self.node_prefix else text


def to_local_id(name: str) -> str:
    """Return the id of a lesson or step as its file has it, without its course."""
    return name.rpartition(SEPARATOR)[2]


def get_course_id(name: str) -> str:
    """Return the id of the course to which a lesson id or step id belongs."""
    return name.rpartition(SEPARATOR)[0] or BUILTIN


def find_definition(folder: Path) -> Path | None:
    """Return the `course.yaml` of a folder, also if its name has other letter case; None without one."""
    try:
        names = {path.name.lower(): path for path in folder.iterdir()}
    except OSError:
        return None
    return next((names[name] for name in _FILE_NAMES if name in names), None)


def find_packaged_course(folder: Path) -> Path | None:
    """Return the course directory `src/PACKAGE` of the Python project in `folder`; None if it has none."""
    return next((path.parent for path in sorted(folder.glob("src/*/[Cc]ourse.y*ml"))), None)


def read_definition(path: Path, report: ReportError = raise_error) -> CourseDefinition:
    """Read a `course.yaml`; raises LessonError, OSError or UnusableFile.

    The callback `report` gets the error of each invalid key. By default, it raises the first one.
    """
    text = normalize_spaces(read_text(path, MAX_FILE_BYTES))
    block = parse_yaml(text, 1).with_known_keys(_READERS)
    if isinstance(prefix := block.data.get("node_prefix"), str) and prefix:
        block = parse_yaml(replace_node_names(text, prefix), 1).with_known_keys(_READERS)
    block = replace(block, report=report)
    block.reject_unknown_keys(_READERS)
    for key in ("id", "title"):
        if key not in block.data:
            block.require(key, f"the course needs `{key}`", 1)
    values: dict[str, Any] = {}
    for key, read in _READERS.items():
        try:
            if key in block.data:
                values[key] = read(block, key)
        except LessonError as error:
            block.reject(key, error.message, error.line)
    definition = CourseDefinition(**values, path=path, lines=block.lines)
    if definition.id == BUILTIN and definition.extends:
        block.require("id", f"`{BUILTIN}` is the id of the built-in course; choose another one")
    for key in ("hide", "order"):
        if values.get(key) and not definition.extends:
            block.require("extends", f"`{key}` needs `extends: {BUILTIN}`", block.line(key))
    if "data_nodes" in values and definition.data_nodes > definition.nodes:
        message = f"`data_nodes` must be at most `nodes`, which is {definition.nodes}"
        block.require("nodes", message, block.line("data_nodes"))
    return replace(definition, unread_keys=frozenset(block.unread_keys))


def _read_text(block: LocatedMapping, key: str) -> str:
    value = block.data[key]
    if not isinstance(value, str) or not value.strip():
        raise LessonError(block.line(key), f"`{key}` must be text")
    return value.strip()


def _read_id(block: LocatedMapping, key: str) -> str:
    value = _read_text(block, key)
    if not ID.fullmatch(value):
        raise LessonError(block.line(key), f"the id `{value}` must be lower-case words joined by hyphens")
    return value


def _read_extends(block: LocatedMapping, key: str) -> bool:
    if block.data[key] not in (BUILTIN, None):
        raise LessonError(block.line(key), f"`{key}` can only be `{BUILTIN}`")
    return bool(block.data[key])


def _get_mapping(block: LocatedMapping, key: str, form: str, types: type | tuple[type, ...] = object) -> dict[Any, Any]:
    """Return the mapping under a key, whose values must have these types. `form` describes it for the LessonError."""
    mapping = block.data[key]
    if not isinstance(mapping, dict) or not all(isinstance(value, types) for value in mapping.values()):
        raise LessonError(block.line(key), f"`{key}` must have {form}")
    return mapping


def _read_parts(block: LocatedMapping, key: str) -> Mapping[str, str]:
    parts = _get_mapping(block, key, "lines `id: Heading`", str)
    for index, part in enumerate(parts):
        if not ID.fullmatch(str(part)):
            raise LessonError(block.entry(key, index), f"the part `{part}` must be lower-case words joined by hyphens")
    return {str(part): title.strip() for part, title in parts.items()}


def _read_links(block: LocatedMapping, key: str) -> Mapping[str, str]:
    links = _get_mapping(block, key, "lines `name: reason`", str)
    return {str(address): reason.strip() for address, reason in links.items()}


def _read_by_heart(block: LocatedMapping, key: str) -> Mapping[str, str]:
    commands = _get_mapping(block, key, "lines `command: purpose`")
    for index, (command, purpose) in enumerate(commands.items()):
        if not isinstance(purpose, str) or not purpose.strip():
            raise LessonError(block.entry(key, index), f"the command `{command}` needs its purpose as text")
    return {str(command): " ".join(purpose.split()) for command, purpose in commands.items()}


def _read_questions(block: LocatedMapping, key: str) -> Mapping[str, str]:
    questions = _get_mapping(block, key, "lines `question: lesson or step`", (str, int))
    return {str(question): str(place) for question, place in questions.items()}


def _read_synonyms(block: LocatedMapping, key: str) -> tuple[tuple[str, ...], ...]:
    groups = block.data[key]
    if not isinstance(groups, list) or not all(isinstance(group, list) and len(group) > 1 for group in groups):
        raise LessonError(block.line(key), f"`{key}` must have lines `- [word, another word]`")
    return tuple(tuple(map(str, group)) for group in groups)


def _read_index(block: LocatedMapping, key: str) -> Mapping[str, tuple[str, ...]]:
    index = _get_mapping(block, key, "lines `lesson or step: [phrase, another phrase]`")
    for number, (name, phrases) in enumerate(index.items()):
        if not isinstance(phrases, list) or not all(isinstance(phrase, str) for phrase in phrases):
            raise LessonError(block.entry(key, number), f"`{name}` needs a list of texts; quote those with a colon")
    return {str(name): tuple(phrases) for name, phrases in index.items()}


def _read_routes(block: LocatedMapping, key: str) -> Mapping[str, Route]:
    routes = _get_mapping(block, key, "a name for each route")
    for index, (name, route) in enumerate(routes.items()):
        fits = isinstance(route, dict) and set(route) - {"summary", "night", "then"} == {"title", "lessons"}
        fits = fits and isinstance(route["title"], str)
        if not fits or not isinstance(route["lessons"], list) or not route["lessons"]:
            raise LessonError(block.entry(key, index), f"the route `{name}` needs `title` and a list `lessons`")
        for optional in ("summary", "night", "then"):
            if not isinstance(route.get(optional, ""), str):
                raise LessonError(block.entry(key, index), f"the route `{name}`: `{optional}` must be text")
    return {
        str(name): Route(
            route["title"].strip(),
            tuple(map(str, route["lessons"])),
            route.get("summary", "").strip(),
            route.get("night", "").strip(),
            route.get("then", "").strip(),
        )
        for name, route in routes.items()
    }


def _read_failures(block: LocatedMapping, key: str) -> tuple[Failure, ...]:
    failures = _get_mapping(block, key, "a name for each failure")
    for index, (name, failure) in enumerate(failures.items()):
        fits = isinstance(failure, dict) and set(failure) - {"outage"} == {"measured_by", "setting"}
        if not fits or not all(isinstance(text, str) for text in failure.values()):
            raise LessonError(block.entry(key, index), f"the failure `{name}` needs `measured_by` and `setting`")
    return tuple(Failure(str(name), **failure) for name, failure in failures.items())


def _read_recipes(block: LocatedMapping, key: str) -> Mapping[str, tuple[str, ...]]:
    recipes = _get_mapping(block, key, "lines `name: [step, next step]`")
    for index, (name, steps) in enumerate(recipes.items()):
        if not isinstance(steps, list) or not steps or not all(isinstance(step, str) for step in steps):
            raise LessonError(block.entry(key, index), f"the recipe `{name}` needs a list of steps")
    return {str(name): tuple(steps) for name, steps in recipes.items()}


def _read_answer_names(block: LocatedMapping, key: str) -> Mapping[str, str]:
    if not _is_text_mapping(names := block.data[key]):
        raise LessonError(block.line(key), f"`{key}` must have lines `value of the lab: NAME`")
    return dict(names)


def _read_placeholders(block: LocatedMapping, key: str) -> Mapping[str, str]:
    if not _is_text_mapping(meanings := block.data[key]):
        raise LessonError(block.line(key), f"`{key}` must have lines `NAME: its meaning`")
    return dict(meanings)


def _read_sheet(block: LocatedMapping, key: str) -> Sheet:
    sheet = _get_mapping(block, key, "a heading for each group of commands")
    for index, (heading, commands) in enumerate(sheet.items()):
        if not _is_text_mapping(commands):
            raise LessonError(block.entry(key, index), f"`{heading}` must have lines `purpose: step`")
    return {str(heading): commands for heading, commands in sheet.items()}


def _is_text_mapping(value: object) -> bool:
    return isinstance(value, dict) and all(isinstance(text, str) and text for text in (*value, *value.values()))


def _read_names(block: LocatedMapping, key: str) -> tuple[str, ...]:
    names: Any = block.data[key]
    names = [names] if isinstance(names, str) else names or []
    if not isinstance(names, list) or not all(isinstance(name, str) for name in names):
        raise LessonError(block.line(key), f"`{key}` must be a list of names")
    return tuple(names)


def _read_widgets(block: LocatedMapping, key: str) -> tuple[str, ...]:
    names = _read_names(block, key)
    for name in names:
        if name not in WIDGETS:
            raise LessonError(block.line(key), f"unknown widget `{name}`{suggest(name, WIDGETS)}")
    return names


def _read_diagnoses(block: LocatedMapping, key: str) -> Mapping[str, DiagnosisSpec]:
    diagnoses = _get_mapping(block, key, "a name for each diagnosis")
    specs = {}
    for index, (name, spec) in enumerate(diagnoses.items()):
        line = block.entry(key, index)
        if not isinstance(spec, dict) or set(spec) != {"if", "problem", "fix"}:
            raise LessonError(line, f"the diagnosis `{name}` needs `if`, `problem` and `fix`, and nothing else")
        conditions = spec["if"] if isinstance(spec["if"], list) else [spec["if"]]
        if not conditions or not all(map(_is_check, conditions)):
            raise LessonError(line, f"the diagnosis `{name}`: `if` must be a check, or a list of checks")
        if not all(isinstance(spec[field], str) for field in ("problem", "fix")):
            raise LessonError(line, f"the diagnosis `{name}`: `problem` and `fix` must be text")
        checks = tuple((str(check), params or {}) for condition in conditions for check, params in condition.items())
        specs[str(name)] = DiagnosisSpec(checks, spec["problem"].strip(), spec["fix"].strip(), line)
    return specs


def _is_check(value: object) -> bool:
    """Return whether a value is a mapping `name: {parameters}`."""
    return (
        isinstance(value, dict) and len(value) == 1 and all(isinstance(params or {}, dict) for params in value.values())
    )


def _read_nodes(block: LocatedMapping, key: str) -> int:
    nodes = block.data[key]
    if isinstance(nodes, bool) or not isinstance(nodes, int) or not 1 <= nodes <= MAX_NODES:
        raise LessonError(block.line(key), f"`{key}` must be a whole number from 1 to {MAX_NODES}")
    return nodes


def _read_prefix(block: LocatedMapping, key: str) -> str:
    prefix = _read_text(block, key)
    if not NODE_PREFIX.fullmatch(prefix):
        raise LessonError(block.line(key), f"`{key}` must be lower-case letters, to which a number is added: db")
    return prefix


def _read_packages(block: LocatedMapping, key: str) -> tuple[str, ...]:
    names = _read_names(block, key)
    for index, name in enumerate(names):
        if not _PACKAGE.fullmatch(name):
            raise LessonError(block.entry(key, index), f"`{name}` is not the name of a Debian package")
    return names


_READERS = {
    "id": _read_id,
    "title": _read_text,
    "credit": _read_text,
    "extends": _read_extends,
    "parts": _read_parts,
    "hide": _read_names,
    "order": _read_names,
    "widgets": _read_widgets,
    "links": _read_links,
    "diagnoses": _read_diagnoses,
    "nodes": _read_nodes,
    "data_nodes": _read_nodes,
    "node_prefix": _read_prefix,
    "packages": _read_packages,
    "routes": _read_routes,
    "questions": _read_questions,
    "at_work": _read_links,
    "synonyms": _read_synonyms,
    "index": _read_index,
    "failures": _read_failures,
    "by_heart": _read_by_heart,
    "recipes": _read_recipes,
    "answer_names": _read_answer_names,
    "placeholders": _read_placeholders,
    "sheet": _read_sheet,
}
"""The keys of `course.yaml` with the functions that read them."""
