"""Read the user's settings file, `settings.toml`.

The feature that owns a section checks its settings. An invalid setting is reported, and the others still apply.
"""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from typing import Any

from pghalab.lab.host import files, paths
from pghalab.text import join_words, one_line, truncate

MAX_FILE_BYTES = 100_000
"""Largest settings file that is read, in bytes."""
MAX_QUOTED_CHARACTERS = 60
"""Characters of an invalid name or value that are shown in its message."""
SECTIONS: Mapping[str, str] = {"keymap": "keys", "demo": "presentations", "course": "the default course"}
"""The sections with their purposes."""

Section = Mapping[str, Any]


class InvalidSetting(ValueError):
    """A setting is invalid; the message says why."""


def load() -> tuple[dict[str, Section], list[str]]:
    """Return the known sections by name, and messages about unknown ones, or about a file that cannot be used."""
    path = paths.user_settings_file()
    try:
        tables = tomllib.loads(files.read_text(path, MAX_FILE_BYTES))
    except FileNotFoundError:
        return {}, []
    except (OSError, ValueError, RecursionError) as error:
        cause = error.strerror if isinstance(error, OSError) else one_line(str(error))
        return {}, [f"Cannot use {path}: {cause}. None of its settings applies until you correct it."]
    sections = {name: table for name, table in tables.items() if name in SECTIONS and isinstance(table, dict)}
    available = join_words([f"[{name}] for {purpose}" for name, purpose in SECTIONS.items()])
    return {**sections}, [describe(name, f"the sections are {available}") for name in tables if name not in sections]


def read_section(name: str) -> Section:
    """Return the settings of one section. The loader of the keymap reports the problems of the file as a whole."""
    sections, _ = load()
    return sections.get(name, {})


def describe(name: str, problem: object) -> str:
    """Return the message about an invalid setting."""
    return f"{paths.user_settings_file()}, {quote(name)}: {problem}."


def quote(text: str) -> str:
    """Quote a name or a value of the file for a message."""
    return f"`{truncate(one_line(text), MAX_QUOTED_CHARACTERS)}`"
