"""Read a lesson's `match` rules, which define how a command's output may differ from the expected output.

Values such as node names, addresses and numbers are recognized by their type, and can be replaced by placeholders
before the two outputs are compared. The rules have these forms:

match:
  - typed node, address                     values of these types may differ
  - typed number in lines with term         ... in lines that contain a text
  - equal version                           values of these types must be equal
  - free in column State                    anything may be in this column of a table
  - free in lines with INFO                 lines with this text may differ, be missing or be extra
  - free order                              the lines may be in any order
  - free more lines                         there may be extra lines
  - free more columns                       a table may have extra columns after the expected ones
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Literal

from pghalab.course.templating import LabNames

_CLOCK = r"\d\d:\d\d:\d\d(?:[.,]\d+)?"
_MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)"
_SHAPES = {
    "time": rf"\b(?:\d{{4}}-\d\d-\d\d(?:[T ]{_CLOCK})?|{_CLOCK}|{_MONTH} [ \d]\d {_CLOCK}(?: \d{{4}})?)"
    r"(?:Z|[+-]\d\d(?::?\d\d)?)?(?![\d:])",
    "duration": r"(?<![\w.])\d+\.\d+(?:ns|µs|us|ms|s)\b|(?<=took = )\d+(?:ns|µs|us|ms|s)\b",
    "pid": r"(?<=\bpid=)\d+\b",
    "pointer": r"\b0x[0-9a-f]{4,16}\b",
    "lsn": r"(?<![\w.])[0-9A-F]{1,8}/[0-9A-F]{1,8}\b",
    "system": r"\b7\d{18}\b",
    # etcdctl prints them without leading zeros.
    "id": r"\b(?=[0-9]{0,16}[a-f])(?=[a-f]{0,16}[0-9])[0-9a-f]{12,16}\b|\b[0-9a-f]{16}\b",
    "size": r"(?<![\w.])\d+(?:\.\d+)? ?[kMGT]?B\b",
    "version": r"(?<![\w.])\d+\.\d+(?:\.\d+)?(?:-\d+\+deb\d+u\d+)?(?!\.?\w)",
    "state": r"\b(?:creating replica|starting|running|streaming)\b",
    "bool": r"\b(?:true|false)\b",
    "port": r"(?<=:)\d{2,5}\b(?![:.])",
    "number": r"(?<![\w.])\d+(?!\w|\.\d)",
}
"""All patterns take linear time: lines have a limited length, and no two adjacent parts match the same text."""
TYPES = ("node", "address", *_SHAPES)
"""All types of values. If two match the same text, the first one counts."""
AUTOMATIC = frozenset({"time", "duration", "pid", "pointer", "lsn", "system", "id", "size", "version"})
"""Types that may always differ, unless a lesson has an `equal` rule: their values are different in each lab."""

VOLATILE_COLUMNS = {
    "RAFT TERM": "number",
    "RAFT INDEX": "number",
    "RAFT APPLIED INDEX": "number",
    "DB SIZE": "size",
    "TL": "number",
    "LSN": "number",
    "Receive LSN": "lsn",
    "Replay LSN": "lsn",
    "Lag": "number",
}
"""Columns of etcdctl and patronictl whose values may always differ, unless a lesson has an `equal` rule."""


@dataclass(frozen=True, slots=True)
class MaskedLine:
    """A text with placeholders for its values. Lines that differ only in their values have the same `shape`."""

    shape: str
    values: tuple[tuple[str, str], ...]
    """The type and the original text of each masked value."""


def mask_values(text: str, types: Iterable[str], names: LabNames) -> MaskedLine:
    """Replace all values of some types in a text by placeholders."""
    active = frozenset(types)
    values: list[tuple[str, str]] = []

    def mask(match: re.Match[str]) -> str:
        values.append((match.lastgroup or "", match[0]))
        # A clean output has no NUL characters.
        return f"\0{match.lastgroup}\0"

    shape = _compile_types(active, names.prefix, names.subnet).sub(mask, text) if active else text
    return MaskedLine(shape, tuple(values))


@lru_cache(maxsize=64)
def _compile_types(types: frozenset[str], prefix: str, subnet: str) -> re.Pattern[str]:
    shapes = {
        "node": rf"(?<![\w-]){re.escape(prefix)}[1-9]\d?\b",
        "address": rf"(?<![\d.]){re.escape(subnet)}\.\d{{1,3}}\b(?!\.\d)",
        **_SHAPES,
    }
    return re.compile("|".join(f"(?P<{name}>{shapes[name]})" for name in TYPES if name in types))


MAX_RULES = 20
ETCD_CLIENT_RETRY = re.compile(r'"retrying of unary invoker failed".*etcdserver: leader changed')
"""etcd's client logs this if there is an election during a request. The result follows in the next line."""
_RULE = re.compile(r"(equal|typed) ([a-z]+(?:, ?[a-z]+)*)(?: in (lines with|column) (\S.*))?")
_FORMS = (
    "equal TYPE",
    "typed TYPE",
    "typed TYPE in lines with TEXT",
    "typed TYPE in column HEADING",
    "free in column HEADING",
    "free in lines with TEXT",
    "free order",
    "free more lines",
    "free more columns",
)
_FREE = re.compile(r"free in (lines with|column) (\S.*)")


class RuleError(ValueError):
    """A rule cannot be used; the text says why."""


@dataclass(frozen=True, slots=True)
class MatchRule:
    """A rule of `match:`."""

    kind: Literal["equal", "typed", "free"]
    types: frozenset[str] = frozenset()
    text: str = ""
    """The rule applies to the lines that contain this text."""
    column: str = ""
    """The rule applies to the column with this heading."""

    def applies_to(self, line: str, column: str) -> bool:
        """Return whether the rule is for this line or column."""
        if self.column:
            return self.column == column
        return self.text in line


@dataclass(frozen=True, slots=True)
class MatchRules:
    """All rules for one expected output."""

    all: tuple[MatchRule, ...] = ()
    any_order: bool = False
    more_lines: bool = False
    more_columns: bool = False

    def adapt_to(self, names: LabNames) -> MatchRules:
        """Return the rules with the lesson's node names and IP addresses replaced by those of the user's nodes."""
        # `LabNames` only replaces complete addresses, but a rule may have the beginning of one.
        lesson_prefix = f"{LabNames().subnet}."
        rules = []
        for rule in self.all:
            text = names.adapt_command(rule.text).replace(lesson_prefix, f"{names.subnet}.")
            rules.append(replace(rule, text=text))
        return replace(self, all=tuple(rules))

    def types(self, line: str, column: str = "") -> frozenset[str]:
        """Return the types whose values may differ in a line, or in a column of it."""
        types = AUTOMATIC | {VOLATILE_COLUMNS[column]} if column in VOLATILE_COLUMNS else AUTOMATIC
        for rule in self.all:
            if rule.kind != "free" and rule.applies_to(line, column):
                types = types | rule.types if rule.kind == "typed" else types - rule.types
        return types

    def is_free_column(self, column: str) -> bool:
        """Return whether anything may be in this column."""
        return any(rule.kind == "free" and rule.column == column for rule in self.all)

    def find_free_rule(self, line: str) -> str:
        """Return the text of the rule that makes a line optional, or an empty string."""
        for rule in self.all:
            if rule.kind == "free" and rule.text and rule.text in line:
                return rule.text
        return ETCD_CLIENT_RETRY.pattern if ETCD_CLIENT_RETRY.search(line) else ""


NONE = MatchRules()


def read_rules(lines: Iterable[object]) -> MatchRules:
    """Read the rules of a lesson; raises RuleError."""
    rules: list[MatchRule] = []
    any_order = more_lines = more_columns = False
    for number, line in enumerate(lines):
        if number >= MAX_RULES:
            raise RuleError(f"more than {MAX_RULES} rules")
        if not isinstance(line, str):
            raise RuleError(f"a rule must be a line of text, such as `typed number in lines with term`; found {line!r}")
        if line == "free order":
            any_order = True
        elif line == "free more lines":
            more_lines = True
        elif line == "free more columns":
            more_columns = True
        else:
            rules.append(_parse_rule(line))
    return MatchRules(tuple(rules), any_order, more_lines, more_columns)


def _parse_rule(line: str) -> MatchRule:
    if free := _FREE.fullmatch(line):
        where, text = free.groups()
        return MatchRule("free", column=text) if where == "column" else MatchRule("free", text=text)
    if not (match := _RULE.fullmatch(line)):
        forms = [f"`{form}`" for form in _FORMS if form.split()[0] == line.split(" ")[0]]
        fix = f"write {' or '.join(forms)}" if forms else "rules start with `equal`, `typed` or `free`"
        raise RuleError(f"`{line}` is not a rule: {fix}")
    effect, words, where, text = match.groups()
    types = frozenset(re.split(r", ?", words))
    if unknown := sorted(types - set(TYPES)):
        raise RuleError(f"`{line}`: unknown type `{unknown[0]}`; known are {', '.join(TYPES)}")
    kind: Literal["equal", "typed"] = "equal" if effect == "equal" else "typed"
    return MatchRule(kind, types, column=text) if where == "column" else MatchRule(kind, types, text=text or "")
