"""Parse YAML with the line number of every key."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Container, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

import yaml

from pghalab.course.name_suggestions import find_similar, suggest

MAX_NESTING_LEVELS = 16
"""The most levels of nested lists and mappings."""
MAX_EVENTS = 20_000
"""The most parser events, which is about the number of values, lists and mappings."""


class LessonError(Exception):
    """A lesson file has an error in `line`."""

    def __init__(self, line: int, message: str) -> None:
        super().__init__(message)
        self.line = line
        self.message = message


ReportError = Callable[[LessonError], None]
"""A callback for a recoverable error. If it returns, parsing continues; it may raise LessonError to stop."""


def raise_error(error: LessonError) -> None:
    """Raise the error. This is the default `ReportError`, with which parsing stops at the first error."""
    raise error


def normalize_spaces(text: str) -> str:
    """Replace no-break spaces, which some keyboards type with Option+space. YAML and shells take them for letters."""
    # `translate` is slow for text that is not ASCII, and the first screen waits for all lesson files.
    for space in "\u00a0\u2007\u202f":
        text = text.replace(space, " ")
    return text


_QUOTES = "put the whole text in quotes, and check the indentation; write `|2` if a text begins with spaces"
_EXPLAINED = {
    "mapping values are not allowed in this context": "put a text with a colon in quotes, and check the indentation",
    "found character that cannot start any token": "put a text that starts with ` @ or % in quotes",
    "did not find expected alphabetic or numeric character": "put a text with * or & in quotes",
    "did not find expected key": _QUOTES,
    "did not find expected '-' indicator": _QUOTES,
    "found unexpected end of stream": "this quote is not closed",
    "found unknown escape character": "put a text with a backslash in single quotes",
    "did not find expected ',' or ']'": "close the list with ], or put a text that starts with [ in quotes",
    "did not find expected ',' or '}'": "close the mapping with }, or put a text with a colon or { in quotes",
    "could not find expected ':'": "write `key: value`, with a space after the colon",
    "block sequence entries are not allowed in this context": "begin a list on the next line",
    "did not find expected comment or line break": "begin the text on the next line",
    "exceeded maximum nesting depth": f"nested deeper than {MAX_NESTING_LEVELS} levels",
}
"""Clearer texts for messages of the parser about common mistakes."""
_TAB_INDENTATION = re.compile(r" *\t")


@dataclass(frozen=True, slots=True)
class LocatedMapping:
    """A mapping with the line numbers of its keys, and of the entries of their lists and mappings.

    Errors go to the callback `report`, which raises or collects them. `unread_keys` are the keys whose values are
    unusable because of an error, so that they cause no further errors.
    """

    data: Mapping[str, Any]
    start: int
    lines: Mapping[str, int]
    entries: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    ends: Mapping[str, int] = field(default_factory=dict)
    """The line after the value, for each key whose value is a scalar."""
    report: ReportError = raise_error
    """The callback for errors in the mapping's keys."""
    unread_keys: set[str] = field(default_factory=set)
    """The keys whose values are unknown, or known only in part, because of an error that was reported."""

    def reject(self, key: str, message: str, line: int | None = None) -> None:
        """Report an error in a key, by default at the key's line, and add the key to `unread_keys`.

        If `report` does not raise, the caller continues without the value.
        """
        self.unread_keys.add(key)
        self.report(LessonError(self.line(key) if line is None else line, message))

    def require(self, key: str, message: str, line: int | None = None) -> None:
        """Report a missing value like `reject`, unless the key was already rejected."""
        if key not in self.unread_keys:
            self.reject(key, message, line)

    def reject_unknown_keys(self, known_keys: Collection[str], where: str = "") -> None:
        """Report each unknown key.

        Similar known keys are added to `unread_keys`, so they are not reported as missing.
        """
        for key in self.data:
            if key not in known_keys:
                self.reject(key, f"unknown key `{key}`{where}{suggest(key, known_keys)}")
                self.unread_keys.update(name for name in find_similar(key, known_keys) if name not in self.data)

    def without_unread_keys(self) -> LocatedMapping:
        """Return a copy without the rejected values. The copy shares the set `unread_keys` with this mapping."""
        if not self.unread_keys:
            return self
        return replace(self, data={key: value for key, value in self.data.items() if key not in self.unread_keys})

    def line(self, key: str) -> int:
        """Return the line of a key, or the first line of the mapping if it does not have the key."""
        return self.lines.get(key, self.start)

    def with_known_keys(self, known_keys: Container[str]) -> LocatedMapping:
        """Return the mapping with known keys in lower case, `Title` as `title`; raises LessonError if it has both."""
        names = {key: key.lower() if key not in known_keys and key.lower() in known_keys else key for key in self.data}
        if all(key == name for key, name in names.items()):
            return self
        for key, name in names.items():
            if key != name and name in self.data:
                raise LessonError(self.line(key), f"duplicate key `{key}`")
        return LocatedMapping(
            {names[key]: value for key, value in self.data.items()},
            self.start,
            {names[key]: line for key, line in self.lines.items()},
            {names[key]: lines for key, lines in self.entries.items()},
            {names[key]: line for key, line in self.ends.items()},
        )

    def entry(self, key: str, index: int) -> int:
        """Return the line of an entry in the list or mapping under a key."""
        lines = self.entries.get(key, ())
        return lines[index] if index < len(lines) else self.line(key)


@cache
def _loader() -> Any:
    """Return the fast parser with the booleans of YAML 1.2. In YAML 1.1, the key `on` means true."""
    base: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    resolvers = {
        first: [(tag, pattern) for tag, pattern in rules if tag.rpartition(":")[2] in ("int", "float", "null")]
        for first, rules in base.yaml_implicit_resolvers.items()
    }
    loader = type("LessonLoader", (base,), {"yaml_implicit_resolvers": resolvers})
    loader.add_implicit_resolver(  # type: ignore[attr-defined]
        "tag:yaml.org,2002:bool", re.compile(r"^(?:true|True|false|False)$"), list("tTfF")
    )
    return loader


def parse_yaml(text: str, first_line: int) -> LocatedMapping:
    """Parse a YAML mapping that starts at line `first_line` of a file; raises LessonError.

    The file may be hostile. PyYAML's own constructor crashes on deep nesting, and a small text with aliases can fill
    the memory. So the values are built here from the parser's events, with limits.
    """
    try:
        return _Reader(_loader()(text), first_line).read()
    except yaml.YAMLError as error:
        problem = getattr(error, "problem", None) or str(error).splitlines()[0]
        mark = getattr(error, "problem_mark", None)
        if mark is not None and _TAB_INDENTATION.match(text, mark.index - mark.column):
            raise LessonError(first_line + mark.line, "this line is indented with a tab; use spaces") from error
        line = first_line + _find_error_line(error, text)
        raise LessonError(line, f"not valid YAML: {_EXPLAINED.get(problem, problem)}") from error
    except (ValueError, TypeError) as error:
        raise LessonError(first_line, f"not valid YAML: {error}") from error


def _find_error_line(error: Any, text: str) -> int:
    """Return the index, counted from 0, of the line in `text` that caused a PyYAML `error`."""
    if (mark := getattr(error, "problem_mark", None)) is not None:
        # An open quote or bracket is only noticed at a later line. A block begins far before its mistake.
        begins = error.context_mark if "block" not in (error.context or "block") else None
        return int((begins or mark).line)
    # An invalid character has its position in bytes instead.
    return text.encode(errors="replace")[: getattr(error, "position", 0)].count(b"\n")


class _Reader:
    """Builds values from the events of the YAML parser."""

    def __init__(self, loader: Any, first_line: int) -> None:
        self._loader = loader
        self._first = first_line
        self._line = first_line
        self._events_left = MAX_EVENTS
        self._lines: dict[str, int] = {}
        self._entries: dict[str, tuple[int, ...]] = {}
        self._ends: dict[str, int] = {}

    def read(self) -> LocatedMapping:
        """Return the only document, which must be a mapping."""
        event = self._next()
        while isinstance(event, (yaml.StreamStartEvent, yaml.DocumentStartEvent)):
            event = self._next()
        if not isinstance(event, yaml.MappingStartEvent):
            raise LessonError(self._first, "expected `key: value` lines")
        data = self._mapping(1)
        self._next()  # the document's end
        if not isinstance(self._next(), yaml.StreamEndEvent):
            raise LessonError(self._line, "a second YAML document starts here")
        return LocatedMapping(
            {str(key): value for key, value in data.items()}, self._first, self._lines, self._entries, self._ends
        )

    def _next(self) -> Any:
        event = self._loader.get_event()
        self._line = self._first + event.start_mark.line
        self._events_left -= 1
        if self._events_left < 0:
            raise LessonError(self._line, "too much YAML for one step")
        if isinstance(event, yaml.AliasEvent) or getattr(event, "anchor", None):
            raise LessonError(self._line, "anchors (`&`) and aliases (`*`) are not supported; use quotes")
        if getattr(event, "tag", None):
            raise LessonError(self._line, f"the tag `{event.tag}` is not supported")
        return event

    def _mapping(self, depth: int, parent: str = "") -> dict[Any, Any]:
        mapping: dict[Any, Any] = {}
        keys: list[int] = []
        while not isinstance(event := self._next(), yaml.MappingEndEvent):
            if not isinstance(event, yaml.ScalarEvent):
                raise LessonError(self._line, "put a text that starts with { or [ in quotes")
            key = self._scalar(event)
            if key in mapping:
                raise LessonError(self._line, f"duplicate key `{event.value}`")
            name = str(key) if depth == 1 else ""
            if name:
                self._lines[name] = self._line
            keys.append(self._line)
            mapping[key] = self._value(self._next(), depth + 1, name)
        if parent:
            self._entries[parent] = tuple(keys)
        return mapping

    def _value(self, event: Any, depth: int, name: str = "") -> Any:
        if isinstance(event, yaml.ScalarEvent):
            if name and event.end_mark is not None:
                # A text in a block ends at the start of the next line.
                self._ends[name] = self._first + event.end_mark.line + (1 if event.end_mark.column else 0)
            return self._scalar(event)
        if depth > MAX_NESTING_LEVELS:
            raise LessonError(self._line, f"nested deeper than {MAX_NESTING_LEVELS} levels")
        if isinstance(event, yaml.MappingStartEvent):
            return self._mapping(depth, name)
        entries: list[Any] = []
        lines: list[int] = []
        while not isinstance(event := self._next(), yaml.SequenceEndEvent):
            lines.append(self._line)
            entries.append(self._value(event, depth + 1))
        if name:
            self._entries[name] = tuple(lines)
        return entries

    def _scalar(self, event: Any) -> Any:
        tag = self._loader.resolve(yaml.ScalarNode, event.value, event.implicit)
        kind = tag.rpartition(":")[2]
        if not event.style and event.value[:1] in ("“", "„") and event.value[-1:] in ("”", "“"):
            raise LessonError(self._line, "these quotes are part of the text; use straight ones")
        if kind not in ("int", "float", "bool", "null"):
            return event.value
        return self._loader.construct_object(yaml.ScalarNode(tag, event.value))
