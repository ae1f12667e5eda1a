"""Read the user's settings file, `settings.toml`.

This module only splits the file into sections and lines; the feature that owns a section parses its lines. An invalid
line is reported, and does not keep the other lines from taking effect.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pghalab.lab.host import files, paths
from pghalab.text import join_words, one_line

MAX_FILE_BYTES = 100_000
"""Largest settings file that is read, in bytes."""
MAX_LINES = 1_000
MAX_QUOTED_CHARACTERS = 60
"""Characters of an invalid line that are shown in its message."""
SECTIONS: Mapping[str, str] = {"keymap": "keys", "demo": "presentations", "course": "the default course"}
"""The sections with their purposes."""
_HEAD = re.compile(r"\[\s*([A-Za-z0-9_.-]+)\s*\]\s*(#.*)?")
_ODD_SPACE = re.compile("[\u00a0\u2007\u202f]")
"""No-break spaces, which some keyboards type with Option+space. TOML accepts them only in strings and comments."""
_TEXT_OR_COMMENT = re.compile(r"""\"(?:\\.|[^"\\])*"|'[^']*'|#.*""")


class SettingsLine(NamedTuple):
    """A line with a setting."""

    number: int
    text: str


class InvalidSetting(ValueError):
    """A line is invalid; the message says why."""


@dataclass(slots=True)
class UserSettings:
    """The content of a settings file."""

    rows: dict[str, list[SettingsLine]] = field(default_factory=dict)
    """The lines of each section, without empty lines and comments."""
    wrong: dict[int, str] = field(default_factory=dict)
    """The problems by line number."""

    def problems(self) -> list[str]:
        """Return a message for each invalid line."""
        return [f"line {number}: {why}." for number, why in sorted(self.wrong.items())]


def load(otherwise: str) -> tuple[UserSettings, list[str]]:
    """Return the user's settings and a list of errors, which has one message if the file cannot be read.

    `otherwise` is the last sentence of that message, and tells the user which defaults apply instead.
    """
    path = paths.user_settings_file()
    try:
        text = files.read_text(path, MAX_FILE_BYTES)
        if "\0" in text:
            raise files.UnusableFile("it is not a text file")
        return read(text), []
    except FileNotFoundError:
        return UserSettings(), []
    except (OSError, files.UnusableFile) as error:
        why = error.strerror if isinstance(error, OSError) else error
        return UserSettings(), [f"Cannot use {path}: {why}. {otherwise}"]


def read(text: str) -> UserSettings:
    """Parse the text of a settings file."""
    settings = UserSettings()
    section = ""
    rows = text.splitlines()
    if len(rows) > MAX_LINES:
        settings.wrong[MAX_LINES + 1] = f"only the first {MAX_LINES} lines are read"
    for number, row in enumerate(map(str.strip, rows[:MAX_LINES]), 1):
        if not row or row.startswith("#"):
            continue
        if _ODD_SPACE.search(_TEXT_OR_COMMENT.sub("", row)) and not _HEAD.fullmatch(row):
            settings.wrong[number] = f"{quote(row)}: it has a no-break space; type a plain space instead"
        elif head := _HEAD.fullmatch(row):
            section = head.group(1)
            if section not in SECTIONS:
                available = join_words([f"[{name}] for {what}" for name, what in SECTIONS.items()])
                settings.wrong[number] = f"{quote(row)}: unknown section; available: {available}"
        elif section in SECTIONS:
            settings.rows.setdefault(section, []).append(SettingsLine(number, row))
        elif not section:
            settings.wrong[number] = f"{quote(row)}: outside a section, such as [keymap]"
    return settings


def quote(text: str) -> str:
    """Quote a line of the file for a message."""
    text = one_line(text)
    if len(text) > MAX_QUOTED_CHARACTERS:
        text = text[:MAX_QUOTED_CHARACTERS] + "…"
    return f"`{text}`"
