"""Read Patroni's settings from YAML or JSON, as they are saved, or pasted from a terminal.

The file can contain passwords, so no error quotes its lines.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from pghalab.lab.host.files import UnusableFile, read_stream, read_text
from pghalab.lab.types import LabError
from pghalab.redact import Secrets
from pghalab.text import one_line

MAX_FILE_BYTES = 1_000_000
"""The maximum size of the file."""
MAX_VALUES = 20_000
"""The maximum number of values in the file, with all YAML aliases expanded."""
MAX_NESTING_LEVELS = 20
"""Levels of nested lists and mappings."""
USE_SHOW_CONFIG = "Save the output of `patronictl show-config` to a file, and use that."

_LOADER: Any = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
# A line with a key is never a prompt, so no setting is dropped.
_COMMAND = re.compile(r"(?!.*:[\s\"]).*\bshow-config\b.*")
_PROMPT = re.compile(r"(?!.*:\s)(?:\S.*)?[$#%>❯]|➜.*")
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
    text = _remove_prompts(_read(name))
    if text.lstrip().startswith("{"):
        # JSON writes some characters as pairs of escapes, which YAML refuses. No applied setting has them.
        text = _SURROGATE_ESCAPE.sub(r"\\u00", text)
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
    try:
        if name != "-":
            return read_text(Path(name), MAX_FILE_BYTES)
        if sys.stdin is None:
            raise SettingsError("it is closed")
        return read_stream(sys.stdin.buffer, MAX_FILE_BYTES)
    except OSError as error:
        raise SettingsError(f"it cannot be read: {error.strerror}") from error
    except UnusableFile as error:
        fix = "Save the output of `patronictl show-config` as UTF-8, or pipe it to `--config -`."
        raise SettingsError(str(error), fix=fix) from error


def _remove_prompts(text: str) -> str:
    """Remove the command above a pasted `patronictl show-config`, and the prompt below it. Lines keep their numbers."""
    first = text.lstrip().partition("\n")[0]
    if _COMMAND.fullmatch(first):
        text = text.replace(first, "", 1)
    rest, _, last = text.rstrip().rpartition("\n")
    return rest if _PROMPT.fullmatch(last) else text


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
        raise SettingsError(f"the values are nested deeper than {MAX_NESTING_LEVELS} levels", line)


def _explain(error: yaml.YAMLError, text: str) -> SettingsError:
    mark = getattr(error, "problem_mark", None)
    context = getattr(error, "context", None) or ""
    # An open quote or a missing colon is only noticed at a later line.
    if context.startswith("while scanning") and "plain" not in context:
        mark = getattr(error, "context_mark", None) or mark
    lines = text.split("\n")
    number = min(mark.line + 1, len(lines)) if mark else 0
    if number and lines[number - 1].lstrip(" ").startswith("\t"):
        return SettingsError("this line is indented with a tab", number, "Indent it with spaces.")
    # Without libyaml, the parser quotes an unknown alias, which can be a password that begins with `*`.
    problem = Secrets().redact(str(getattr(error, "problem", "") or getattr(error, "reason", "")))
    return SettingsError(f"this is not valid YAML or JSON: {problem}", number)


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
