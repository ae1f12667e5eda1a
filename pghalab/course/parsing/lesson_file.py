"""Parse a lesson file: its front matter, and a step for each `##` section.

A night is parsed as a lesson too. It ends with a debrief, a report that comments on what the player did.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, cast, get_args

from pghalab.course.definition import ID, WIDGETS
from pghalab.course.models import (
    CheckSpec,
    ClusterPrecondition,
    CommandCondition,
    DebriefRemark,
    Lesson,
    PaneName,
    Step,
    WidgetName,
)
from pghalab.course.name_suggestions import suggest
from pghalab.course.output_diff.rules import NONE, MatchRules, RuleError, read_rules
from pghalab.course.parsing.lesson_sections import Section, split_sections
from pghalab.course.parsing.references import LessonNumbers, fill_references
from pghalab.course.parsing.step_durations import MAX_PAUSE_SECONDS
from pghalab.course.patterns import PatternError, check_pattern
from pghalab.course.steps import KINDS, ReadStep, UnreadStep, read_kind
from pghalab.course.steps.base import (
    FLAG,
    LIST,
    MAPPING,
    TEXT,
    TEXTS,
    WHOLE,
    Types,
    check_type,
    is_duration,
    read_choice,
)
from pghalab.course.templating import use_lesson_prefix
from pghalab.course.yaml_lines import (
    LessonError,
    LocatedMapping,
    ReportError,
    normalize_spaces,
    parse_yaml,
    raise_error,
)
from pghalab.lab.host.files import UnusableFile, read_text
from pghalab.text import join_words

MAX_LESSONS: Final = 200
MAX_FILE_BYTES: Final = 1_000_000
"""The most bytes of a lesson. The longest one has 30,000."""
NUMBERED: Final = re.compile(r"(\d+)-")
WEB_URL: Final = re.compile(r"https?://(?![/?#])[!-~]+")
"""Only printable ASCII, because the URL becomes a part of the escape sequence of a terminal hyperlink."""
_ID_LINE: Final = re.compile(r"""^ *["']?id["']?\s*:\s*["']?([\w-]+)""", re.IGNORECASE | re.MULTILINE)
"""The key `id` and its value. The first match in a lesson file is that of the front matter."""


def list_lesson_files(folder: Path) -> list[Path]:
    """Return the lesson files in order; raises OSError."""
    return sorted(filter(is_lesson_file, folder.iterdir()), key=lambda path: (read_number(path), path.name))


def is_lesson_file(path: Path) -> bool:
    """Return whether a file is named like a lesson: `NN-name.md`."""
    return path.suffix.lower() in (".md", ".markdown") and NUMBERED.match(path.name) is not None


def read_number(path: Path) -> int:
    """Return the number in the name of a lesson file."""
    number = NUMBERED.match(path.name)
    return int(number[1]) if number else 0


def read_numbers(paths: Iterable[Path]) -> dict[str, int]:
    """Return the number of each lesson file by its id, even if the file has errors. Unreadable files are left out."""
    numbers: dict[str, int] = {}
    for path in paths:
        with suppress(OSError, UnusableFile):
            if id_line := _ID_LINE.search(read_text(path, MAX_FILE_BYTES)):
                numbers.setdefault(id_line[1], read_number(path))
    return numbers


def read_lines(path: Path, numbers: LessonNumbers | None = None) -> list[str]:
    """Return the lines of a lesson file, with `numbers` in its references to lessons; raises OSError, UnusableFile."""
    return fill_references(normalize_spaces(read_text(path, MAX_FILE_BYTES)), numbers or {}).splitlines()


DEFAULT_WITHIN_SECONDS = 15.0
MAX_STEPS = 200
"""The most sections of a lesson."""
DEFAULT_MINUTES = 5
MAX_MINUTES = 600
STEPS_OF_A_NIGHT = 5

_LESSON_KEYS = (
    "id",
    "title",
    "minutes",
    "credit",
    "needs",
    "optional",
    "part",
    "begins_with",
    "end",
    "own_cluster",
    "remember",
    "manual",
    "causes",
    "moments",
    "marks",
    "still_broken",
)
_STEP_KEYS: Mapping[str, Types] = {
    "id": TEXT,
    "aliases": TEXTS,
    "kind": TEXT,
    "expect": TEXT,
    "match": LIST,
    "silent": FLAG,
    "checks": LIST,
    "drill": FLAG,
    "guard": LIST,
    "guard_reason": TEXT,
    "needs": TEXTS,
    "correction": TEXT,
    "errata": LIST,
    "hints": LIST,
    "diagnoses": TEXTS,
    "notes": TEXT,
    "pause": WHOLE,
    "optional": FLAG,
    "widget": TEXT,
    "watch": TEXTS,
    "keeps": MAPPING,
    "needed_until": TEXT,
    "added": FLAG,
    "page": FLAG,
    "answers": TEXTS,
    "only_if": LIST,
    "mark": TEXTS,
    "asides": TEXTS,
    "console_only": TEXTS,
    **{key: types for kind in KINDS.values() for key, types in kind.keys.items()},
}


def find_key_line(path: Path, key: str) -> int:
    """Return the line of a key in the front matter, or 1 if it has none."""
    lines = read_lines(path)
    return next((number for number, line in enumerate(lines, 1) if line.lower().startswith(f"{key}:")), 1)


def load_lesson(
    path: Path, node_prefix: str = "", report: ReportError = raise_error, numbers: LessonNumbers | None = None
) -> Lesson:
    """Parse a lesson file. `node_prefix` is the prefix of the node names in it, if that is not the standard one.

    The callback `report` gets each recoverable error, and raises it by default. If it does not raise, parsing continues
    without the invalid value, and the result is fit only for linting. Raises LessonError, OSError or UnusableFile.
    """
    lines = read_lines(path, numbers)
    if node_prefix:
        lines = use_lesson_prefix(lines, node_prefix)
    front, body_start = read_front_matter(lines, _LESSON_KEYS, report)
    lesson = _build_lesson(path, front)
    lost_keys: set[str] = set()

    def report_lost_step(error: LessonError) -> None:
        lost_keys.update(_STEP_KEYS)
        report(error)

    intro, sections = split_sections(lines, body_start, report_lost_step)
    return _add_steps(replace(lesson, intro=intro, unread_step_keys=frozenset(lost_keys)), front, sections)


def load_title(path: Path) -> Lesson:
    """Load the front matter of a lesson file, as a lesson without steps; raises like `load_lesson`."""
    front, _ = read_front_matter(read_lines(path), _LESSON_KEYS)
    return _build_lesson(path, front)


def read_front_matter(
    lines: list[str], keys: Collection[str], report: ReportError = raise_error
) -> tuple[LocatedMapping, int]:
    """Return the front matter, and the index of the line after it; raises LessonError."""
    if not lines or lines[0].strip() != "---":
        raise LessonError(1, "the front matter is missing: the first line must be `---`")
    for index in range(1, len(lines)):
        if lines[index].strip() == "---":
            return _parse_block("\n".join(lines[1:index]), 2, keys, report), index + 1
    raise LessonError(1, "the front matter is not closed with `---`")


def _parse_block(text: str, first_line: int, keys: Collection[str], report: ReportError) -> LocatedMapping:
    """Parse YAML into a mapping that passes its errors to `report`. It is empty if the text is not valid YAML."""
    try:
        block = parse_yaml(text, first_line).with_known_keys(keys)
    except LessonError as error:
        report(error)
        return LocatedMapping({}, first_line, {}, report=report, unread_keys=set(keys))
    return replace(block, report=report)


def _build_lesson(path: Path, front: LocatedMapping) -> Lesson:
    """Build a lesson from its front matter, without its steps and the keys that refer to them."""
    front.reject_unknown_keys(_LESSON_KEYS, " in the front matter")
    for key in ("id", "title"):
        if not isinstance(front.data.get(key), str) or not front.data[key].strip():
            front.require(key, f"the front matter needs `{key}`")
    if "id" not in front.unread_keys and not ID.fullmatch(front.data["id"]):
        front.reject("id", f"the id `{front.data['id']}` must be lower-case words joined by hyphens")
    needs = front.data.get("needs") or []
    if not isinstance(needs, list) or not all(isinstance(item, str) for item in needs):
        front.reject("needs", "`needs` must be a list of lesson ids")
    minutes = front.data.get("minutes", DEFAULT_MINUTES)
    if isinstance(minutes, bool) or not isinstance(minutes, int) or not 1 <= minutes <= MAX_MINUTES:
        front.reject("minutes", f"`minutes` must be a whole number from 1 to {MAX_MINUTES}")
    for key, types in (("optional", FLAG), ("own_cluster", FLAG), ("credit", TEXT), ("remember", TEXT)):
        if key in front.data:
            check_type(front, key, types)
    data = front.without_unread_keys().data
    begins_with = read_choice(front, "begins_with", get_args(ClusterPrecondition)) or None
    return Lesson(
        id=data.get("id", path.stem),
        number=read_number(path),
        title=data.get("title", "").strip(),
        minutes=data.get("minutes", DEFAULT_MINUTES),
        credit=data.get("credit", "").strip(),
        optional=data.get("optional", False),
        needs=tuple(data.get("needs") or []),
        intro="",
        steps=(),
        path=path,
        part=str(data.get("part") or ""),
        begins_with=cast(ClusterPrecondition | None, begins_with),
        own_cluster=data.get("own_cluster", False),
        remember=data.get("remember", "").strip(),
        manual=_read_manual(front),
        causes=_read_names(front, "causes", "a name") if "causes" in data else None,
    )


def _read_manual(front: LocatedMapping) -> str:
    if "manual" not in front.data:
        return ""
    url = front.data["manual"]
    if not isinstance(url, str) or not WEB_URL.fullmatch(url.strip()):
        message = "`manual` must be one URL that begins with `https://` or `http://`, in ASCII and without spaces"
        front.reject("manual", message)
        return ""
    return url.strip()


def _add_steps(lesson: Lesson, front: LocatedMapping, sections: list[Section]) -> Lesson:
    if len(sections) > MAX_STEPS:
        raise LessonError(sections[MAX_STEPS].line, f"more than {MAX_STEPS} sections")
    if not sections:
        raise LessonError(1, "no steps found: each `##` section is a step")
    steps = tuple(_build_step(lesson.id, section, front.report) for section in sections)
    unread_step_keys = lesson.unread_step_keys.union(*(step.unread_keys for step in steps))
    lesson = replace(lesson, steps=steps, unread_step_keys=unread_step_keys)
    end = _read_end(front, lesson)
    moments = _read_debrief_patterns(front, lesson)
    marks = _read_debrief_remarks(front, "marks")
    still_broken = _read_debrief_remarks(front, "still_broken")
    unread_keys = frozenset(front.unread_keys)
    return replace(lesson, end=end, moments=moments, marks=marks, still_broken=still_broken, unread_keys=unread_keys)


def _read_end(front: LocatedMapping, lesson: Lesson) -> str:
    """Return the id of the cleanup step that reverts the lesson's changes; empty if the lesson has none."""
    if "id" in lesson.unread_step_keys:
        front.unread_keys.add("end")
        return ""
    end = front.data.get("end") or ""
    if end and end not in [step.id for step in lesson.steps]:
        front.reject("end", f"`end` must be the id of one of the lesson's steps; found `{end}`")
        return ""
    return str(end)


def _read_debrief_patterns(front: LocatedMapping, lesson: Lesson) -> Mapping[str, str]:
    """Return `moments`: regular expressions for the player's commands, each with the debrief's comment on a match.

    A lesson with this key is a night, and must have exactly five steps, one for each step field of `Night`.
    """
    moments = front.data.get("moments") or {}
    if not isinstance(moments, dict) or not all(isinstance(text, str) for text in (*moments, *moments.values())):
        front.reject("moments", "`moments` must have lines `pattern: what the debrief says`")
        return {}
    for index, pattern in enumerate(moments):
        try:
            check_pattern(pattern)
        except PatternError as error:
            front.reject("moments", f"`moments`: {error}", front.entry("moments", index))
    if moments and len(lesson.steps) != STEPS_OF_A_NIGHT and not lesson.has_unread_steps:
        front.reject("moments", "a night has five steps: prepare, begin, solve, prove and count")
    return moments


def _read_debrief_remarks(front: LocatedMapping, key: str) -> tuple[DebriefRemark, ...]:
    """Return the debrief's sentences under `key`, each with the check that must pass for it to be shown."""
    entries = front.data.get(key) or []
    if not isinstance(entries, list):
        front.reject(key, f"`{key}` must be a list of checks, each with its `text`")
        return ()
    if entries and not front.data.get("moments"):
        front.require("moments", f"only a night has `{key}`: add `moments`", front.line(key))
    findings = []
    for entry, check in _read_entries(front, key, ("text",)):
        if isinstance(entry.get("text"), str) and entry["text"].strip():
            findings.append(DebriefRemark(entry["text"].strip(), check))
        else:
            front.reject(key, f"a check in `{key}` needs `text`, which is shown if it passes", check.line)
    return tuple(findings)


def read_step_block(section: Section) -> LocatedMapping:
    """Return the block that defines the step of a section; raises LessonError."""
    return parse_yaml(section.block or "", section.block_line).with_known_keys(_STEP_KEYS)


def _build_step(lesson_id: str, section: Section, report: ReportError) -> Step:
    slug = re.sub(r"[^a-z0-9]+", "-", section.title.lower()).strip("-") or "section"
    default_id = f"{lesson_id}-{slug}"
    if section.block is None:
        return Step(default_id, section.title, ReadStep(), section.prose, line=section.line)
    block = _parse_block(section.block, section.block_line, _STEP_KEYS, report)
    if "keeps" not in section.block.lower():
        # Even if its YAML is invalid, this block captures no value, so other steps' placeholders can be checked.
        block.unread_keys.discard("keeps")
    block.reject_unknown_keys(_STEP_KEYS, " in a step")
    for key in block.data:
        if key in _STEP_KEYS:
            check_type(block, key, _STEP_KEYS[key])
    block = block.without_unread_keys()
    step = _read_step(block, section, default_id)
    if isinstance(step.kind, UnreadStep):
        block.unread_keys.add("kind")
    return replace(step, unread_keys=frozenset(block.unread_keys)) if block.unread_keys else step


def _read_step(block: LocatedMapping, section: Section, default_id: str) -> Step:
    """Return the step of a block whose keys are known, and have values of the right types."""
    data = block.data
    kind = read_kind(block)
    step_id = data.get("id", "")
    if not ID.fullmatch(step_id):
        message = f"the step needs an `id` of lower-case words joined by hyphens; found `{step_id}`"
        if step_id:
            # Other steps can refer to this id as it is written.
            block.report(LessonError(block.line("id"), message))
        else:
            block.require("id", message)
            step_id = default_id
    hints = data.get("hints", [])
    if not all(isinstance(hint, str) for hint in hints):
        block.reject("hints", "`hints` must be a list of texts")
        hints = []
    errata = data.get("errata", [])
    if not all(isinstance(number, str) for number in errata):
        block.reject("errata", "`errata` must be a list of errors in the tutorial, such as T7")
        errata = []
    checks = tuple(_read_checks(block, "checks"))
    return Step(
        id=step_id,
        title=section.title,
        kind=kind,
        prose=section.prose,
        after=section.after,
        aliases=_read_names(block, "aliases"),
        answers=_read_names(block, "answers", "the name of an answer"),
        optional=data.get("optional", False),
        expect=data.get("expect", "").rstrip("\n"),
        match=_read_match_rules(block),
        silent=data.get("silent", False),
        checks=checks,
        disrupts=data.get("drill", any(check.name == "etcd_key" for check in checks)),
        needs=_read_names(block, "needs"),
        guard=tuple(_read_checks(block, "guard")),
        guard_reason=data.get("guard_reason", "").strip(),
        only_if=tuple(_read_conditions(block)),
        mark=_read_names(block, "mark", "a text"),
        widget=cast(WidgetName | None, read_choice(block, "widget", WIDGETS) or None),
        watch=_read_panes(block),
        keeps=_read_capture_patterns(block),
        needed_until=data.get("needed_until", ""),
        added=data.get("added", False),
        page=data.get("page", True),
        hints=tuple(hint.strip() for hint in hints),
        diagnoses=_read_names(block, "diagnoses", "a name"),
        notes=data.get("notes", "").strip(),
        asides=_read_names(block, "asides", "the first words of a paragraph"),
        console_only=_read_names(block, "console_only", "the first words of a paragraph"),
        pause=_read_pause(block),
        correction=data.get("correction", "").strip(),
        errata=tuple(errata),
        line=block.start,
        key_lines=block.lines,
    )


def _read_capture_patterns(block: LocatedMapping) -> Mapping[str, str]:
    keeps: dict[str, str] = block.data.get("keeps", {})
    if not all(re.fullmatch(r"[a-z_]+", str(name)) and isinstance(pattern, str) for name, pattern in keeps.items()):
        block.reject("keeps", "`keeps` must have lines `name: pattern`, such as `old_leader: …`")
        return {}
    return keeps


def _read_panes(block: LocatedMapping) -> tuple[PaneName, ...]:
    names = _read_names(block, "watch", "a live pane")
    for name in names:
        if name not in get_args(PaneName):
            block.reject("watch", f"unknown pane `{name}`{suggest(name, get_args(PaneName))}")
    return cast(tuple[PaneName, ...], names)


def _read_pause(block: LocatedMapping) -> int | None:
    pause: int | None = block.data.get("pause")
    if pause is not None and not 1 <= pause <= MAX_PAUSE_SECONDS:
        block.reject("pause", f"`pause` must be a whole number of seconds from 1 to {MAX_PAUSE_SECONDS}")
        return None
    return pause


def _read_match_rules(block: LocatedMapping) -> MatchRules:
    try:
        return read_rules(block.data.get("match", []))
    except RuleError as error:
        block.reject("match", f"`match`: {error}")
        return NONE


def _read_names(block: LocatedMapping, key: str, what: str = "a step id") -> tuple[str, ...]:
    names = [block.data[key]] if isinstance(block.data.get(key), str) else block.data.get(key, [])
    if not isinstance(names, (list, dict)) or not all(isinstance(name, str) for name in names):
        block.reject(key, f"`{key}` must be {what} or a list of them")
        return ()
    return tuple(names)


def _read_checks(block: LocatedMapping, key: str) -> Iterator[CheckSpec]:
    optional_keys = ("otherwise",) if key == "guard" else ("goal", "within", "otherwise")
    for _, check in _read_entries(block, key, optional_keys):
        yield check


def _read_conditions(block: LocatedMapping) -> Iterator[CommandCondition]:
    for entry, check in _read_entries(block, "only_if", ("for",)):
        words = entry.get("for", "")
        if isinstance(words, str):
            yield CommandCondition(check, words)
        else:
            block.reject("only_if", "`for` must be text: some words of the command that the check is for", check.line)


def _read_entries(
    block: LocatedMapping, key: str, optional_keys: Sequence[str]
) -> Iterator[tuple[Mapping[str, Any], CheckSpec]]:
    """Yield each entry of a list of checks with its parsed `CheckSpec`, and report malformed entries."""
    for index, entry in enumerate(block.data.get(key) or []):
        line = block.entry(key, index)
        if error := _find_shape_error(entry, optional_keys):
            block.reject(key, error, line)
        else:
            yield entry, _read_check(block, entry, line, optional_keys)


def _find_shape_error(entry: object, optional_keys: Sequence[str]) -> str:
    """Return why an entry does not have the form `name: {parameters}`; empty if it does."""
    if not isinstance(entry, dict):
        return "write a check as `- name: {parameters}`"
    names = [name for name in entry if name not in optional_keys]
    if len(names) != 1:
        optional = join_words([f"`{name}`" for name in optional_keys])
        return f"a check must have exactly one name, and optionally {optional}"
    if not isinstance(entry[names[0]], dict | None):
        return f"the parameters of `{names[0]}` must be a mapping (`{{}}` if there are none)"
    return ""


def _read_check(block: LocatedMapping, entry: Mapping[str, Any], line: int, optional_keys: Sequence[str]) -> CheckSpec:
    name = next(name for name in entry if name not in optional_keys)

    def read_sentence(option: str) -> str:
        text = entry.get(option, "")
        if isinstance(text, str):
            return text.strip()
        block.reject(option, f"`{option}` must be text", line)
        return ""

    within = entry.get("within", DEFAULT_WITHIN_SECONDS)
    if not is_duration(within):
        block.reject("within", "`within` must be a number of seconds above 0", line)
        within = DEFAULT_WITHIN_SECONDS
    return CheckSpec(
        name=str(name),
        params={str(parameter): value for parameter, value in (entry[name] or {}).items()},
        within=float(within),
        line=line,
        otherwise=read_sentence("otherwise"),
        goal=read_sentence("goal"),
    )
