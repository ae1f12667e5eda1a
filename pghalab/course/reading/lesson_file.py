"""Parse a lesson file: its front matter, and a step for each `##` section."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, cast, get_args

from pghalab.course.definition import ID, WIDGETS
from pghalab.course.known_names import suggest
from pghalab.course.models import (
    CheckSpec,
    ClusterCondition,
    CommandCondition,
    Finding,
    Lesson,
    PaneName,
    Step,
    WidgetName,
)
from pghalab.course.output_diff.rules import RuleError, Rules, read_rules
from pghalab.course.patterns import PatternError, check_pattern
from pghalab.course.reading.lesson_sections import Section, split_sections
from pghalab.course.reading.timing import MAX_PAUSE_SECONDS
from pghalab.course.steps import KINDS, ReadStep, read_kind
from pghalab.course.steps.base import (
    FLAG,
    LIST,
    MAPPING,
    TEXT,
    TEXTS,
    WHOLE,
    Types,
    check_type,
    parse_seconds,
    read_choice,
)
from pghalab.course.templating import use_lesson_prefix
from pghalab.course.yaml_lines import LessonError, LocatedMapping, YamlError, normalize_spaces, parse_yaml
from pghalab.lab.host.files import read_text
from pghalab.text import join_words

MAX_LESSONS: Final = 200
MAX_FILE_BYTES: Final = 1_000_000
"""The most bytes of a lesson. The longest one has 30,000."""
NUMBERED: Final = re.compile(r"(\d+)-")
WEB_URL: Final = re.compile(r"https?://(?![/?#])[!-~]+")
"""Only printable ASCII, because the URL becomes a part of the escape sequence of a terminal hyperlink."""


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


def read_lines(path: Path) -> list[str]:
    """Return the lines of a lesson file; raises OSError, UnusableFile."""
    return normalize_spaces(read_text(path, MAX_FILE_BYTES)).splitlines()


DEFAULT_WITHIN_SECONDS = 15.0
MAX_STEPS = 200
"""The most sections of a lesson."""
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
    "remember",
    "manual",
    "causes",
    "moments",
    "marks",
    "still_broken",
)
_EARLIER_KEYS: Mapping[str, Types] = {"by_hand": LIST, "until": TEXTS, "undone_by": TEXTS, "needless_if": LIST}
"""The keys of earlier releases. Only `until` still has an effect, see `_find_old_end`."""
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
    **{key: types for kind in KINDS.values() for key, types in kind.keys.items()},
    **_EARLIER_KEYS,
}


def find_key_line(path: Path, key: str) -> int:
    """Return the line of a key in the front matter, or 1 if it has none."""
    lines = read_lines(path)
    return next((number for number, line in enumerate(lines, 1) if line.lower().startswith(f"{key}:")), 1)


def load_lesson(path: Path, node_prefix: str = "") -> Lesson:
    """Load a lesson file, in which the nodes may have a prefix of their own.

    Raises LessonError, OSError or UnusableFile.
    """
    lines = read_lines(path)
    if node_prefix:
        lines = use_lesson_prefix(lines, node_prefix)
    try:
        front, body_start = read_front_matter(lines, _LESSON_KEYS)
        intro, sections = split_sections(lines, body_start)
        return _add_steps(_build_lesson(path, front), front, intro, sections)
    except YamlError as error:
        raise LessonError(error.line, error.message) from error


def load_title(path: Path) -> Lesson:
    """Load the front matter of a lesson file, as a lesson without steps; raises like `load_lesson`."""
    try:
        front, _ = read_front_matter(read_lines(path), _LESSON_KEYS)
    except YamlError as error:
        raise LessonError(error.line, error.message) from error
    return _build_lesson(path, front)


def read_front_matter(lines: list[str], keys: Container[str]) -> tuple[LocatedMapping, int]:
    """Return the front matter, and the index of the line after it; raises LessonError or YamlError."""
    if not lines or lines[0].strip() != "---":
        raise LessonError(1, "the front matter is missing: the first line must be `---`")
    for index in range(1, len(lines)):
        if lines[index].strip() == "---":
            return parse_yaml("\n".join(lines[1:index]), 2).with_known_keys(keys), index + 1
    raise LessonError(1, "the front matter is not closed with `---`")


def _build_lesson(path: Path, front: LocatedMapping) -> Lesson:
    """Return the lesson of some front matter, without its steps and the keys that refer to them."""
    for key in front.data:
        if key not in _LESSON_KEYS:
            raise LessonError(front.line(key), f"unknown key `{key}` in the front matter{suggest(key, _LESSON_KEYS)}")
    for key in ("id", "title"):
        if not isinstance(front.data.get(key), str) or not front.data[key].strip():
            raise LessonError(front.line(key), f"the front matter needs `{key}`")
    lesson_id = front.data["id"]
    if not ID.fullmatch(lesson_id):
        raise LessonError(front.line("id"), f"the id `{lesson_id}` must be lower-case words joined by hyphens")
    needs = front.data.get("needs") or []
    if not isinstance(needs, list) or not all(isinstance(item, str) for item in needs):
        raise LessonError(front.line("needs"), "`needs` must be a list of lesson ids")
    minutes = front.data.get("minutes", 5)
    if isinstance(minutes, bool) or not isinstance(minutes, int) or not 1 <= minutes <= MAX_MINUTES:
        raise LessonError(front.line("minutes"), f"`minutes` must be a whole number from 1 to {MAX_MINUTES}")
    optional = front.data.get("optional", False)
    if not isinstance(optional, bool):
        raise LessonError(front.line("optional"), "`optional` must be true or false")
    credit = front.data.get("credit", "")
    remember = front.data.get("remember", "")
    for key, value in (("credit", credit), ("remember", remember)):
        if not isinstance(value, str):
            raise LessonError(front.line(key), f"`{key}` must be text")
    begins_with = read_choice(front, "begins_with", get_args(ClusterCondition)) or None
    return Lesson(
        id=lesson_id,
        number=read_number(path),
        title=front.data["title"].strip(),
        minutes=minutes,
        credit=credit.strip(),
        optional=optional,
        needs=tuple(needs),
        intro="",
        steps=(),
        path=path,
        part=str(front.data.get("part") or ""),
        begins_with=cast(ClusterCondition | None, begins_with),
        remember=remember.strip(),
        manual=_read_manual(front),
        causes=_read_names(front, "causes", "a name") if "causes" in front.data else None,
    )


def _read_manual(front: LocatedMapping) -> str:
    if "manual" not in front.data:
        return ""
    url = front.data["manual"]
    if not isinstance(url, str) or not WEB_URL.fullmatch(url.strip()):
        message = "`manual` must be one URL that begins with `https://` or `http://`, in ASCII and without spaces"
        raise LessonError(front.line("manual"), message)
    return url.strip()


def _add_steps(lesson: Lesson, front: LocatedMapping, intro: str, sections: list[Section]) -> Lesson:
    if len(sections) > MAX_STEPS:
        raise LessonError(sections[MAX_STEPS].line, f"more than {MAX_STEPS} sections")
    if not sections:
        raise LessonError(1, "no steps found: each `##` section is a step")
    steps = tuple(_build_step(lesson.id, section) for section in sections)
    end = front.data.get("end") or _find_old_end(sections, steps)
    if end and end not in [step.id for step in steps]:
        raise LessonError(front.line("end"), f"`end` must be the id of one of the lesson's steps; found `{end}`")
    return replace(
        lesson,
        intro=intro,
        steps=steps,
        end=end,
        moments=_read_moments(front, steps),
        marks=_read_findings(front, "marks"),
        still_broken=_read_findings(front, "still_broken"),
    )


def _read_moments(front: LocatedMapping, steps: Sequence[Step]) -> Mapping[str, str]:
    """Return the patterns that make a lesson a night."""
    moments = front.data.get("moments") or {}
    if not isinstance(moments, dict) or not all(isinstance(text, str) for text in (*moments, *moments.values())):
        raise LessonError(front.line("moments"), "`moments` must have lines `pattern: what the debrief says`")
    if not moments:
        return moments
    for index, pattern in enumerate(moments):
        try:
            check_pattern(pattern)
        except PatternError as error:
            raise LessonError(front.entry("moments", index), f"`moments`: {error}") from error
    if len(steps) != STEPS_OF_A_NIGHT:
        raise LessonError(front.line("moments"), "a night has five steps: prepare, begin, solve, prove and count")
    return moments


def _read_findings(front: LocatedMapping, key: str) -> tuple[Finding, ...]:
    """Return the sentences of a night that depend on a check."""
    entries = front.data.get(key) or []
    if not isinstance(entries, list):
        raise LessonError(front.line(key), f"`{key}` must be a list of checks, each with its `text`")
    if entries and not front.data.get("moments"):
        raise LessonError(front.line(key), f"only a night has `{key}`: add `moments`")
    findings = []
    for index, entry in enumerate(entries):
        line = front.entry(key, index)
        check = _read_check(entry, line, ("text",))
        if not isinstance(entry.get("text"), str) or not entry["text"].strip():
            raise LessonError(line, f"a check in `{key}` needs `text`, which is shown if it passes")
        findings.append(Finding(entry["text"].strip(), check))
    return tuple(findings)


def read_step_block(section: Section) -> LocatedMapping:
    """Return the block that defines the step of a section; raises YamlError."""
    return parse_yaml(section.block or "", section.block_line).with_known_keys(_STEP_KEYS)


def _find_old_end(sections: Sequence[Section], steps: Sequence[Step]) -> str:
    """Return the last command of a lesson if it ended others, which earlier releases wrote as their `until`."""
    blocks = [
        read_step_block(section)
        for section in sections
        if section.block is not None and "until" in section.block.lower()
    ]
    ended_by = {name for block in blocks for name in _read_names(block, "until")}
    last = next((step.id for step in reversed(steps) if step.kind.acts), "")
    return last if last in ended_by else ""


def _build_step(lesson_id: str, section: Section) -> Step:
    if section.block is None:
        slug = re.sub(r"[^a-z0-9]+", "-", section.title.lower()).strip("-") or "section"
        return Step(f"{lesson_id}-{slug}", section.title, ReadStep(), section.prose, line=section.line)
    block = read_step_block(section)
    data = block.data
    for key in data:
        types = _STEP_KEYS.get(key)
        if types is None:
            raise LessonError(block.line(key), f"unknown key `{key}` in a step{suggest(key, _STEP_KEYS)}")
        check_type(block, key, types)
    kind = read_kind(block)
    step_id = data.get("id", "")
    if not ID.fullmatch(step_id):
        raise LessonError(
            block.line("id"), f"the step needs an `id` of lower-case words joined by hyphens; found `{step_id}`"
        )
    hints = data.get("hints", [])
    if not all(isinstance(hint, str) for hint in hints):
        raise LessonError(block.line("hints"), "`hints` must be a list of texts")
    errata = data.get("errata", [])
    if not all(isinstance(number, str) for number in errata):
        raise LessonError(block.line("errata"), "`errata` must be a list of errors in the tutorial, such as T7")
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
        keeps=_read_keeps(block),
        needed_until=data.get("needed_until", ""),
        added=data.get("added", False),
        page=data.get("page", True),
        hints=tuple(hint.strip() for hint in hints),
        diagnoses=_read_names(block, "diagnoses", "a name"),
        notes=data.get("notes", "").strip(),
        asides=_read_names(block, "asides", "the first words of a paragraph"),
        pause=_read_pause(block),
        correction=data.get("correction", "").strip(),
        errata=tuple(errata),
        line=block.start,
        key_lines=block.lines,
    )


def _read_keeps(block: LocatedMapping) -> Mapping[str, str]:
    keeps: dict[str, str] = block.data.get("keeps", {})
    for name, pattern in keeps.items():
        if not re.fullmatch(r"[a-z_]+", str(name)) or not isinstance(pattern, str):
            raise LessonError(block.line("keeps"), "`keeps` must have lines `name: pattern`, such as `old_leader: …`")
    return keeps


def _read_panes(block: LocatedMapping) -> tuple[PaneName, ...]:
    names = _read_names(block, "watch", "a live pane")
    for name in names:
        if name not in get_args(PaneName):
            raise LessonError(block.line("watch"), f"unknown pane `{name}`{suggest(name, get_args(PaneName))}")
    return cast(tuple[PaneName, ...], names)


def _read_pause(block: LocatedMapping) -> int | None:
    pause: int | None = block.data.get("pause")
    if pause is not None and not 1 <= pause <= MAX_PAUSE_SECONDS:
        raise LessonError(
            block.line("pause"), f"`pause` must be a whole number of seconds from 1 to {MAX_PAUSE_SECONDS}"
        )
    return pause


def _read_match_rules(block: LocatedMapping) -> Rules:
    try:
        return read_rules(block.data.get("match", []))
    except RuleError as error:
        raise LessonError(block.line("match"), f"`match`: {error}") from error


def _read_names(block: LocatedMapping, key: str, what: str = "a step id") -> tuple[str, ...]:
    names = [block.data[key]] if isinstance(block.data.get(key), str) else block.data.get(key, [])
    if not all(isinstance(name, str) for name in names):
        raise LessonError(block.line(key), f"`{key}` must be {what} or a list of them")
    return tuple(names)


def _read_checks(block: LocatedMapping, key: str) -> Iterator[CheckSpec]:
    optional_keys = ("otherwise",) if key == "guard" else ("goal", "within", "otherwise")
    for index, entry in enumerate(block.data.get(key, [])):
        yield _read_check(entry, block.entry(key, index), optional_keys)


def _read_conditions(block: LocatedMapping) -> Iterator[CommandCondition]:
    for index, entry in enumerate(block.data.get("only_if", [])):
        line = block.entry("only_if", index)
        check = _read_check(entry, line, ("for",))
        words = entry.get("for", "")
        if not isinstance(words, str):
            raise LessonError(line, "`for` must be text: some words of the command that the check is for")
        yield CommandCondition(check, words)


def _read_check(entry: object, line: int, optional_keys: Sequence[str]) -> CheckSpec:
    if not isinstance(entry, dict):
        raise LessonError(line, "write a check as `- name: {parameters}`")
    names = [name for name in entry if name not in optional_keys]
    if len(names) != 1:
        optional = join_words([f"`{name}`" for name in optional_keys])
        raise LessonError(line, f"a check must have exactly one name, and optionally {optional}")
    params = entry[names[0]]
    params = {} if params is None else params
    if not isinstance(params, dict):
        raise LessonError(line, f"the parameters of `{names[0]}` must be a mapping (`{{}}` if there are none)")
    otherwise = entry.get("otherwise", "")
    goal = entry.get("goal", "")
    for key, text in (("otherwise", otherwise), ("goal", goal)):
        if not isinstance(text, str):
            raise LessonError(line, f"`{key}` must be text")
    return CheckSpec(
        name=str(names[0]),
        params={str(name): value for name, value in params.items()},
        within=parse_seconds("within", entry.get("within", DEFAULT_WITHIN_SECONDS), line),
        line=line,
        otherwise=otherwise.strip(),
        goal=goal.strip(),
    )
