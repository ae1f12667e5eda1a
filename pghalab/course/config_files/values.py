"""Flatten a YAML file into normalised values with line numbers, so that order, style and comments do not matter."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

import yaml
from yaml.constructor import SafeConstructor

from pghalab.course.checks.node_files import compose_node_yaml
from pghalab.redact import is_secret_key

Key = tuple[str, ...]
"""The path of keys from the top of a file to a value. A list entry is named by its text: `- basebackup`."""

_SYNONYMS = {
    **dict.fromkeys(("true", "True", "TRUE", "yes", "on"), "true"),
    **dict.fromkeys(("false", "False", "FALSE", "no", "off"), "false"),
    **dict.fromkeys(("null", "~"), ""),
}
_SWITCH_TAGS = ("nofailover", "noloadbalance", "clonefrom", "nosync")
"""Patroni's boolean tags. It takes any non-empty string for true, even `'false'`."""


@dataclass(frozen=True, slots=True)
class YamlValue:
    """A value, or the heading of a section."""

    text: str
    """The normalised value; empty for a section."""
    lines: range
    """The indexes of its key's line and of the lines below that key."""


def read_values(path: str, text: str) -> dict[Key, YamlValue]:
    """Return all values and sections of a file, each section before its values; raises YamlError."""
    root = compose_node_yaml(path, text)
    return {} if root is None else dict(_walk(root, ()))


def _walk(node: yaml.Node, parent: Key) -> Iterator[tuple[Key, YamlValue]]:
    # As in the programs, the last of two equal keys counts.
    children = {name: (first, child) for name, first, child in _list_children(node)}
    for name, (first, child) in children.items():
        key = (*parent, name)
        below = list(_walk(child, key))
        if isinstance(child, yaml.ScalarNode):
            text = _normalise(key, child)
            # A text in a block ends at the start of the next line.
            end = child.end_mark.line + bool(child.end_mark.column)
        else:
            text = ""
            end = max((value.lines.stop for _, value in below), default=0)
        yield key, YamlValue(text, range(first, max(end, first + 1)))
        yield from below


def _normalise(key: Key, node: yaml.ScalarNode) -> str:
    """Return a value in a form that is equal for all spellings with the same effect."""
    if is_secret_key(key[-1]):
        # Without quotes, 012345 is an octal number.
        return str(SafeConstructor().construct_object(node))
    if key[0] == "tags" and key[-1] in _SWITCH_TAGS:
        return str(bool(SafeConstructor().construct_object(node)))
    return _SYNONYMS.get(node.value, str(node.value))


def _list_children(node: yaml.Node) -> Iterator[tuple[str, int, yaml.Node]]:
    """Yield the name, the first line and the content of each entry of a mapping or a list."""
    if isinstance(node, yaml.MappingNode):
        for key, child in node.value:
            yield str(key.value), key.start_mark.line, child
    elif isinstance(node, yaml.SequenceNode):
        for entry in node.value:
            if isinstance(entry, yaml.ScalarNode):
                yield f"- {entry.value}", entry.start_mark.line, entry
            for name, first, child in _list_children(entry):
                yield f"- {name}", first, child
