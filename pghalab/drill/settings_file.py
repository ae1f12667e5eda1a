"""Read Patroni's settings from YAML or JSON, as people save or paste them.

The file can contain passwords, so no error quotes it. That includes the messages of the YAML parser.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from pghalab.course.yaml_lines import normalize_spaces
from pghalab.lab.host.files import UnusableFile, read_stream, read_text
from pghalab.lab.types import LabError
from pghalab.text import SEQUENCE, one_line, remove_control_characters

MAX_FILE_BYTES = 1_000_000
"""The maximum size of the file."""
MAX_VALUES = 20_000
"""The maximum number of values in the file, with all YAML aliases expanded."""
MAX_NESTING_LEVELS = 20
"""Levels of nested lists and mappings."""
USE_SHOW_CONFIG = "Save the output of `patronictl show-config` to a file, and use that."

_TOO_DEEP = f"the values are nested deeper than {MAX_NESTING_LEVELS} levels"
_LOADER: Any = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
_FENCE = re.compile(r" {0,3}(?:```|~~~)")
_KEY = re.compile(r"""\s*["']?[\w.<-]+["']?\s*:(?:\s|$)""")
_PROMPT = re.compile(
    r"(?:\([\w.-]+\) )?"  # a virtual environment
    r"(?:[$%>❯➜](?:\s|$)|\[?[\w.-]+@[\w.-]+[^$#%>]*[$#%>]|(?:PS )?[A-Z]:\\|PS /|-?\w*sh-[\d.]+[$#]"
    r"|[\w.-]*:?[~/]\S* ?[$#]|(?:sudo|patronictl|curl|cat|kubectl|docker) )"
)
_SURROGATE_ESCAPE = re.compile(r"\\u[dD][89a-fA-F]")


class SettingsError(Exception):
    """The file cannot be used. `line` is 0 if the problem has no line."""

    def __init__(self, problem: str, line: int = 0, fix: str = USE_SHOW_CONFIG) -> None:
        super().__init__(problem)
        self.line = line
        self.fix = fix

    def to_lab_error(self, name: str) -> LabError:
        """Return the error for the user, with the file's name."""
        place = "Standard input" if name == "-" else one_line(name)
        if self.line:
            place += f", line {self.line}"
        return LabError(f"{place}: {self}.", fix=self.fix)


@dataclass(frozen=True, slots=True, repr=False)
class SettingValue:
    """A value in the file, with its line number.

    `content` is the text of a scalar, or a mapping. For a list it is None, because the items are not kept.
    """

    line: int
    content: str | Mapping[str, SettingValue] | None


def read_settings_file(name: str) -> Mapping[str, SettingValue]:
    """Return the top level of a file, or of standard input for `-`; raises SettingsError."""
    text = _strip_fences_and_prompts(_read(name))
    try:
        _check_size(text)
        documents = [_Builder().build(node, 0).content for node in yaml.compose_all(text, _LOADER)]
    except yaml.YAMLError as error:
        raise _explain(error, text) from None
    documents = [document for document in documents if document != ""]
    if len(documents) > 1:
        raise SettingsError("it has several YAML documents")
    return documents[0] if documents and isinstance(documents[0], Mapping) else {}


def _read(name: str) -> str:
    # A comment in another encoding must not prevent the drill.
    try:
        if name != "-":
            return read_text(Path(name), MAX_FILE_BYTES, errors="replace")
        if sys.stdin is None:
            raise SettingsError("it is closed")
        return read_stream(sys.stdin.buffer, MAX_FILE_BYTES, errors="replace")
    except OSError as error:
        raise SettingsError(f"it cannot be read: {error.strerror}") from error
    except UnusableFile as error:
        raise SettingsError(str(error), fix=f"{USE_SHOW_CONFIG} To read a pipe, use `--config -`.") from error


def _strip_fences_and_prompts(text: str) -> str:
    """Remove Markdown fences and shell prompts around pasted settings. All lines keep their numbers."""
    lines = [remove_control_characters(line).rstrip() for line in normalize_spaces(SEQUENCE.sub("", text)).splitlines()]
    if any(map(_FENCE.match, lines)):
        inside = False
        for index, line in enumerate(lines):
            is_fence = _FENCE.match(line) is not None
            if is_fence:
                inside = not inside
            if is_fence or not inside:
                lines[index] = ""
    # Any other stray line is an error, because it can be a mistyped setting.
    for indexes in (range(len(lines)), reversed(range(len(lines)))):
        for index in indexes:
            line = lines[index].lstrip()[:200]
            if line and not line.startswith("#") and (_KEY.match(line) or not _PROMPT.match(line)):
                break
            lines[index] = ""
    text = "\n".join(lines)
    if text.lstrip().startswith("{"):
        # The REST API ends its answer without a newline, so the next prompt is on the same line.
        with suppress(ValueError, RecursionError):
            _, end = json.JSONDecoder().raw_decode(text, text.index("{"))
            if _PROMPT.match(text[end:].lstrip()[:200]):
                text = text[:end]
        # JSON writes some characters as pairs of escapes, which YAML refuses. No applied setting has them.
        text = _SURROGATE_ESCAPE.sub(r"\\u00", text)
    return text


def _check_size(text: str) -> None:
    """Refuse a text on which the parser would run out of stack or take long."""
    depth = 0
    for count, event in enumerate(yaml.parse(text, _LOADER)):
        if isinstance(event, yaml.CollectionStartEvent):
            depth += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            depth -= 1
        _check_limits(count // 2, depth, event.start_mark.line + 1 if event.start_mark else 0)


def _check_limits(count: int, depth: int, line: int) -> None:
    if count > MAX_VALUES:
        raise SettingsError(f"the file has more than {MAX_VALUES} values, including those of aliases", line)
    if depth > MAX_NESTING_LEVELS:
        raise SettingsError(_TOO_DEEP, line)


def _explain(error: yaml.YAMLError, text: str) -> SettingsError:
    mark = getattr(error, "problem_mark", None)
    context = getattr(error, "context", None) or ""
    # An open quote or a missing colon is only noticed at a later line.
    if context.startswith("while scanning") and "plain" not in context:
        mark = getattr(error, "context_mark", None) or mark
    lines = text.split("\n")
    number = min(mark.line + 1, len(lines)) if mark else 0
    if "undefined alias" in str(error):
        problem = "this alias has no anchor"
    elif "maximum nesting depth" in str(error):
        # Newer releases of libyaml have their own limit. They read ahead, so they can reach it before ours.
        problem = _TOO_DEEP
    elif number and lines[number - 1].lstrip(" ").startswith("\t"):
        problem = "this line is indented with a tab; use spaces"
    else:
        problem = "this is not valid YAML or JSON; check the indentation, colons, quotes and brackets up to here"
    return SettingsError(problem, number)


class _Builder:
    """Builds values from YAML nodes, with aliases and merge keys resolved."""

    def __init__(self) -> None:
        self._count = 0

    def build(self, node: Any, depth: int) -> SettingValue:
        """Return the value of a node; raises SettingsError."""
        line = node.start_mark.line + 1
        self._count += 1
        _check_limits(self._count, depth, line)
        if isinstance(node, yaml.ScalarNode):
            return SettingValue(line, node.value.strip())
        if isinstance(node, yaml.SequenceNode):
            for entry in node.value:
                self.build(entry, depth + 1)
            return SettingValue(line, None)
        merged: dict[str, SettingValue] = {}
        own: dict[str, SettingValue] = {}
        for key, value in node.value:
            if key.value != "<<":
                # Of two equal keys the last one counts, as in Patroni.
                name = key.value.strip() if isinstance(key, yaml.ScalarNode) else ""
                own[name] = self.build(value, depth + 1)
                continue
            sources = value.value if isinstance(value, yaml.SequenceNode) else [value]
            for source in reversed(sources):
                content = self.build(source, depth + 1).content
                if not isinstance(content, Mapping):
                    raise SettingsError("`<<` needs the alias of a mapping", key.start_mark.line + 1)
                merged.update(content)
        return SettingValue(line, merged | own)
