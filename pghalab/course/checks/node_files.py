"""Parse the YAML configuration files from the nodes as etcd and Patroni do.

Unlike the parser for lessons, this one accepts anchors, merge keys and duplicate keys.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from pathlib import PurePosixPath
from typing import Any

import yaml

from pghalab.redact import MARK, list_secrets

MAX_VALUES = 100_000
"""The most values in a file, with its aliases expanded. A small text with aliases can fill the memory."""
UNDECODED = "\ufffd"
"""Stands for a byte of a node's file that is not UTF-8."""
_QUOTED_TOKEN = re.compile(r"""(?<!\S)(?!'<[a-z ]+>'|'\\?.')(?:'\S+'|"\S+")""")
"""Matches file content that a parser's error quotes, which may be a password; not single characters or token types."""


class YamlError(Exception):
    """A node's file is not valid YAML; `line` is the line in the file."""

    def __init__(self, message: str, line: int) -> None:
        super().__init__(message)
        self.message = message
        self.line = line


def parse_node_yaml(path: str, text: str) -> Any:
    """Return the content of a YAML file, with anchors, merge keys and the last of duplicate keys; raises YamlError.

    Callers share the result and must not change it.
    """
    _, content = _parse(path, text)
    return content


def list_file_secrets(path: str, text: str) -> list[str]:
    """Return the passwords in a YAML file; none if it is invalid."""
    try:
        return list_secrets(parse_node_yaml(path, text))
    except YamlError:
        return []


def compose_node_yaml(path: str, text: str) -> yaml.Node | None:
    """Return the tree of a YAML file, which has the line of each value. Otherwise as `parse_node_yaml`."""
    root, _ = _parse(path, text)
    return root


@lru_cache(maxsize=32)
def _parse(path: str, text: str) -> tuple[yaml.Node | None, Any]:
    if UNDECODED in text:
        raise YamlError("the file is not saved as UTF-8", text.partition(UNDECODED)[0].count("\n") + 1)
    of_etcd = PurePosixPath(path).name.startswith("etcd")
    # Patroni uses this parser. That of etcd also accepts tabs within a line, and ignores later documents.
    if of_etcd:
        text = re.sub(r"(?<=\S)[ \t]+", lambda spaces: " " * len(spaces[0]), text)
    try:
        loader = _Loader(text)
        if not of_etcd:
            root = loader.get_single_node()
        elif loader.check_node():
            root = loader.get_node()
        else:
            root = None
        if root is None:
            return None, None
        _limit_values(root)
        return root, loader.construct_document(root)
    except yaml.MarkedYAMLError as error:
        problem = _QUOTED_TOKEN.sub(f"'{MARK}'", str(error.problem))
        # An open quote is only noticed at the end of the file.
        mark = error.context_mark if "quoted" in str(error.context) else error.problem_mark
        line = mark.line + 1 if mark else 1
        raise YamlError("a tab instead of spaces" if "'\\t'" in problem else problem, line) from error
    except yaml.reader.ReaderError as error:
        raise YamlError(str(error).partition("\n")[0], text.count("\n", 0, error.position) + 1) from error
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise YamlError(str(error).partition("\n")[0], 1) from error


class _Loader(yaml.SafeLoader):
    """Reports the line of a value that does not fit its tag. PyYAML raises built-in errors that quote the value."""

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        try:
            return super().construct_object(node, deep)
        except (ValueError, LookupError, AttributeError) as error:
            kind = node.tag.rpartition(":")[2]
            raise YamlError(f"the value is not a valid {kind}", node.start_mark.line + 1) from error


def _limit_values(root: Any) -> None:
    """Raise YamlError if a document has too many values."""
    waiting = [root]
    count = 0
    while waiting:
        node = waiting.pop()
        if isinstance(node.value, list):
            count += len(node.value)
            for entry in node.value:
                # The entry of a mapping is a pair of nodes.
                if isinstance(entry, tuple):
                    waiting.extend(entry)
                else:
                    waiting.append(entry)
        if count > MAX_VALUES:
            raise YamlError(f"more than {MAX_VALUES} values", node.start_mark.line + 1)


def get_value(config: Any, *keys: str) -> Any:
    """Return a nested value, or None."""
    for key in keys:
        config = config.get(key) if isinstance(config, Mapping) else None
    return config
