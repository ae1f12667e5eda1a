"""Rank the differences between a configuration file and its reference, and format them as a short diff."""

from __future__ import annotations

import re
from collections.abc import Sequence
from difflib import get_close_matches

from pghalab.course.checks.node_files import list_file_secrets
from pghalab.course.config_files.comparison import ConfigDifference, get_indentation
from pghalab.course.config_files.reference import ConfigFile
from pghalab.course.config_files.values import Key
from pghalab.redact import MARK, Secrets, is_secret_key
from pghalab.text import clean, format_count, shorten

MAX_DIFFERENCES = 5
MAX_LINES = 8
"""The most lines that are shown for each side of a difference."""
MAX_LINE_CHARACTERS = 240
_LONG_LINE_CHARACTERS = 60
_PARTS = re.compile(r"(?P<head>[\s#-]*(?P<key>[\w-]*):?\s*)(?P<value>.*)", re.DOTALL)
_KEY = re.compile(r"\s*[a-z_]+:(?:\s|$)")
_AROUND_VALUE = "'\" \t"
_MIN_WORD_CHARACTERS = 4


def is_named_in_error(difference: ConfigDifference, error: str) -> bool:
    """Return whether a program's error points to a difference: it quotes the key, or contains the wrong value.

    A difference that makes the file invalid YAML always counts.
    """
    if difference.is_invalid:
        return True
    if difference.key and re.search(rf"(?:['\"]|--){re.escape(difference.key[-1])}(?![\w-])", error):
        return True
    actual = _list_words(difference.actual) - _list_words(difference.expected)
    return bool(difference.expected) and any(re.search(rf"(?<!\w){re.escape(word)}(?!\w)", error) for word in actual)


def _list_words(lines: Sequence[str]) -> set[str]:
    """Return the words in the values of these `key: value` lines that are long enough to look for in an error."""
    values = " ".join(line.split(": ", 1)[-1] for line in lines if not line.rstrip().endswith(":"))
    words = {word.rstrip("/") for word in re.split(r"https?://|[\s,='\"]", values)}
    return {word for word in words if len(word) >= _MIN_WORD_CHARACTERS}


def rank(differences: Sequence[ConfigDifference], error: str, sections: Sequence[Key] = ()) -> list[ConfigDifference]:
    """Sort the differences so that the likeliest cause of a program's `error` comes first.

    First are those that the error names, followed by those in `sections`, the parts of the file that can cause it.
    Added keys, and sections that rarely stop a program, come last.
    """

    def weigh(difference: ConfigDifference) -> tuple[bool, bool, bool, bool]:
        is_minor = difference.key[:1] in (("bootstrap",), ("log",), ("tags",))
        return (
            not is_named_in_error(difference, error),
            not difference.concerns(sections),
            is_minor,
            not difference.expected,
        )

    return sorted(differences, key=weigh)


def format_differences(file: ConfigFile, differences: Sequence[ConfigDifference], password: str) -> list[str]:
    """Return a diff with the line number and both versions of each difference. Passwords are redacted."""
    versions = (file.text or "", file.reference or "")
    parsed = [secret for text in versions for secret in list_file_secrets(file.path, text)]
    # An invalid file has no parsed values, and a key may be misspelt.
    written = [secret for text in versions for secret in _list_written_secrets(text.splitlines())]
    secrets = Secrets([password, *parsed, *written])
    label = "last working" if file.saved else "the lesson's"
    lines = []
    for difference in differences[:MAX_DIFFERENCES]:
        is_secret = _may_have_password(difference, differences)
        actual = [_hide(line, secrets, written, is_secret=is_secret) for line in difference.actual]
        expected = [_hide(line, secrets, written, is_secret=False) for line in difference.expected]
        if len(actual) == len(expected) == 1:
            actual[0], expected[0] = _shorten(actual[0], expected[0])
        width = max(min(len(version[0]), _LONG_LINE_CHARACTERS) for version in (actual, expected) if version)
        lines.append(f"{file.path}, {_describe_position(difference)}")
        lines += _format_version("-", actual, width, "yours")
        lines += _format_version("+", expected, width, label)
    if len(differences) > MAX_DIFFERENCES:
        lines.append(f"… and {format_count(len(differences) - MAX_DIFFERENCES, 'more difference')}")
    return lines


def _describe_position(difference: ConfigDifference) -> str:
    if difference.actual:
        return f"line {difference.line}"
    *section, name = difference.key
    missing = f"an entry of {'.'.join(section)}" if name.startswith("- ") else ".".join(difference.key)
    place = f"after line {difference.line}" if difference.line else "at the top"
    return clean(f"{place}: {missing} is missing")


def _format_version(sign: str, texts: Sequence[str], width: int, label: str) -> list[str]:
    lines = [f"{sign} {shorten(text, MAX_LINE_CHARACTERS)}" for text in texts[:MAX_LINES]]
    if lines:
        lines[0] = f"{lines[0]:<{width + 2}}   {label}"
    if len(texts) > MAX_LINES:
        lines.append(f"{sign} … {format_count(len(texts) - MAX_LINES, 'more line')}")
    return lines


def _split(line: str) -> re.Match[str]:
    parts = _PARTS.fullmatch(line)
    assert parts is not None
    return parts


def _is_password(line: str) -> bool:
    """Return whether a line has a password, also under a misspelt key."""
    key = _split(line)["key"]
    return is_secret_key(key) or bool(get_close_matches(key.lower(), ("password",), cutoff=0.65))


def _list_written_secrets(lines: Sequence[str]) -> list[str]:
    """Return the text after each password's key, and the lines in which its value continues."""
    secrets = []
    key_column = None
    for line in filter(str.strip, lines):
        column = len(get_indentation(line))
        if key_column is not None and column > key_column and not _KEY.match(line):
            secrets.append(line)
        elif _is_password(line):
            key_column = column
            secrets.append(_split(line)["value"])
        else:
            key_column = None
    return [value for secret in secrets if (value := secret.strip(_AROUND_VALUE))]


def _may_have_password(difference: ConfigDifference, differences: Sequence[ConfigDifference]) -> bool:
    """Return whether a difference's lines in the current file may contain a password, whatever their keys are.

    That is so if the known-good copy has a password there. For added lines, it is so if they are under
    `authentication`, or if another difference concerns a password.
    """
    if difference.expected:
        return _is_password(difference.expected[0])
    lacks_password = any(_is_password(line) for other in differences for line in other.expected)
    return lacks_password or "authentication" in difference.key


def _hide(line: str, secrets: Secrets, written: Sequence[str], *, is_secret: bool) -> str:
    parts = _split(line)
    has_key = ":" in parts["head"] or _is_password(line)
    if line.strip(_AROUND_VALUE) in written:
        line = get_indentation(line) + MARK
    elif is_secret and not has_key:
        line = line[: parts.start("key")] + MARK
    elif (is_secret or _is_password(line)) and parts["value"]:
        line = parts["head"] + MARK
    # These look like spaces, but YAML does not accept them as such.
    return clean(secrets.redact(line).replace("\t", "<tab>").replace("\u00a0", "<no-break space>"))


def _shorten(actual: str, expected: str) -> tuple[str, str]:
    """Shorten two long lines by removing the comma-separated entries that they share at the start or the end."""
    if max(len(actual), len(expected)) <= _LONG_LINE_CHARACTERS:
        return actual, expected
    versions = (actual.split(","), expected.split(","))
    start = ""
    end = ""
    while min(map(len, versions)) > 1:
        if versions[0][-1] == versions[1][-1]:
            versions = (versions[0][:-1], versions[1][:-1])
            end = ",…"
        elif versions[0][0] == versions[1][0]:
            versions = (versions[0][1:], versions[1][1:])
            start = f"{_split(actual)['head']}…,"
        else:
            break
    return start + ",".join(versions[0]) + end, start + ",".join(versions[1]) + end
