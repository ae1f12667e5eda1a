"""Replace passwords, tokens and private keys in text by `(removed)`.

This applies to everything that is stored or sent: the command journal, exports, the log and a presentation's web page.
Secrets whose values the caller supplies, such as the lab's password, are found anywhere. Others are found by their
context (`password=…`) or format.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from typing import Any
from urllib.parse import quote

from pghalab.text import SEQUENCE, map_texts

MARK = "(removed)"
"""The replacement for a secret."""
_UNKNOWN_VALUE = "#FIXME"
"""`patroni --generate-config` writes this for each value that it does not know, also for passwords."""
MAX_LINE_CHARACTERS = 16_384
"""Longest incomplete line that is buffered, in characters."""
OVERLAP_CHARACTERS = 2_048
"""Characters that stay buffered when a line exceeds `MAX_LINE_CHARACTERS`, because a secret may begin in them."""
MAX_SECRET_CHARACTERS = 32_768
"""Longest secret that is buffered; after that, everything up to the next blank counts as part of it."""

_COMMON_WORDS = {
    "postgres", "replicator", "bubba", "patroni", "etcd", "root", "pgha", "password", "secret", "trust", "peer", "md5",
    "scram-sha-256", "leader", "replica", "true", "false", "none", "test", "admin", "user", "database", "cluster",
}  # fmt: skip
"""Common words in lessons. As passwords they are only recognized by their context."""
_MIN_SECRET_CHARACTERS = 4
"""Shortest known value that is searched for everywhere, in characters."""

_QUOTED = r""" "(?:[^"\\\r\n]|\\.)*(?:"|(?=[\r\n]|\Z)) | '(?:[^'\\\r\n]|\\.|'')*(?:'|(?=[\r\n]|\Z)) """
_VALUE = rf"(?P<secret>(?:{_QUOTED} | (?:(?!&\w+=)[^\s'\"\\]|\\.)+)+)"
"""A value in shell, connection string, YAML or JSON syntax: quoted, or up to a blank."""
_NAMES = r"(?:password|passwd|passphrase|cipher[-_]pass|secret|(?:api|access|secret|private)[-_]?key)"


@cache
def _pattern(text: str) -> re.Pattern[str]:
    # Compiled on first use: compiling all patterns would slow down startup.
    return re.compile(text, re.IGNORECASE | re.VERBOSE)


# Pairs of lower-case words and a pattern. Every match contains one of the words, and searching for those is faster.
_PATTERNS: tuple[tuple[tuple[str, ...], str], ...] = (
    (
        ("passw", "passphrase", "cipher", "secret", "key"),
        rf"{_NAMES}(?: \\*[\"']?[^\S\r\n]*=>?[^\S\r\n]* | \\*[\"']?:[^\S\r\n]* ){_VALUE}",
    ),
    # SQL: `alter role shop password 'abc'`.
    (("passw",), r"\bpassword[^\S\r\n]+(?P<secret>(?:E|U&)?'(?:[^'\\\r\n]|\\.|'')*(?:'|(?=[\r\n]|\Z)))"),
    (
        ("passw", "passphrase", "cipher", "token", "secret", "key"),
        rf"--(?:password|passwd|passphrase|[\w-]{{0,20}}cipher-pass|token|secret|api-key|access-key)[^\S\r\n]+(?!-){_VALUE}",
    ),
    # Patroni's `restapi.auth: user:password`.
    (("auth",), r"\bauth[\"']?:[^\S\r\n]+['\"]?[\w.@-]+:(?P<secret>[^\s'\"]+)"),
    # A YAML parser takes a password that begins with `!`, `*` or `&` for a tag, an alias or an anchor, and quotes it.
    (
        ("the tag", "undefined ", "duplicate anchor"),
        r"(?:for\ the\ tag|undefined\ alias|undefined\ tag\ handle|duplicate\ anchor)\ (?P<secret>['\"]\S+['\"])",
    ),
    (("-u",), r"(?<!\S)(?:-u|--user)[\s=]?[^\S\r\n]*['\"]?[\w.@-]+:(?!\d+(?!\S))(?P<secret>[^\s'\"]+)"),
    (("://",), r"\b[a-z][a-z0-9+.-]{0,30}://[^\s/:@'\"]*:(?P<secret>[^\s/'\"]+)@"),
    (
        ("token",),
        # Except etcd's cluster token: it is not secret, and many lessons print it.
        r"(?<!cluster)(?<!cluster[-_ ])token"
        r"(?: [\"']?[^\S\r\n]*=[^\S\r\n]*(?=.{8}) | [\"']?:[^\S\r\n]*(?=\S*\d)(?=\S{8}) )" + _VALUE,
    ),
    (("bearer", "basic"), r"\b(?:bearer|basic)[^\S\r\n]+(?P<secret>(?=\S*[\d=])[A-Za-z0-9+/=._~-]{8,})"),
    (("scram-sha-256$",), r"scram-sha-256(?P<secret>\$[^\s'\"|,;]+)"),
    (("md5",), r"\bmd5(?P<secret>[0-9a-f]{32})\b"),
    (
        ("ghp_", "gho_", "ghs_", "ghu_", "ghr_", "github_pat_", "glpat-", "xox", "akia", "eyj", "sk-"),
        r"(?-i:\b(?P<secret>gh[opsur]_[A-Za-z0-9]{20,}|github_pat_\w{20,}|glpat-[\w-]{16,}|xox[abprs]-[\w-]{10,}"
        r"|AKIA[0-9A-Z]{16}|eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*|sk-[\w-]{20,}))",
    ),
)
_TRIGGERS = tuple(dict.fromkeys(word for words, _ in _PATTERNS for word in words))
_PGPASS = re.compile(
    r"(?<![^\s'\"])(?:\*|[\w.-]+):(?:\*|\d{4,5}):(?:\*|[^\s:]+):(?:\*|[^\s:]+):(?P<secret>(?:[^\s:'\"\\]|\\.)+)(?![^\s'\"])"
)
"""A line of `.pgpass`: host, port, database, user, password."""
_PORT = re.compile(r":(?:\*|\d{4,5}):")
"""Part of every `.pgpass` line, and faster to search for."""
_KEY_BEGINS = re.compile(r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----")
_KEY_ENDS = re.compile(r"-----END [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----")
_KEY_LINE = re.compile(r"[\s>|]*(?:[A-Za-z0-9+/=]+|(?:Proc-Type|DEK-Info|Comment|Version):.*)?\s*")
_KEY_PIECE = re.compile(
    r"^(?:[^\S\n]|[>|])*(?P<secret>(?=[A-Za-z0-9+/]{60})(?=[^\s]*[a-z])(?=[^\s]*[A-Z])(?=[^\s]*\d)"
    r"[A-Za-z0-9+/]{60,80}={0,2})\s*$",
    re.MULTILINE,
)
"""A line of a private key whose header is missing."""
_VARIABLE = r"\$\{?(?:(?i:\w*pass\w*)|[A-Z][A-Z0-9_]+)\b|\$\("
_BLANKS = rf"\([\w ]+\)|os\.environ\[|\.\.\.|…|%\w(?!\w)|\*+(?![\w*])|{_VARIABLE}"
_PLACEHOLDERS = re.compile(
    rf"""['"]?(?:{_BLANKS})|['"]{{2}}|<[\w -]+>|\.\*|:['"]|[-+=?]\}}|\{{\{{"""
    r"|(?i:null|none|true|false|required|\|)(?!\w)"
)
"""Placeholders that are not secret: a variable, a pattern or a blank to fill in."""
_TRAILING = ",;)]}>"
_ENDS = re.compile(r"\r\n|\r|\n")
_BLANK = re.compile(r"\s")


def is_secret_key(key: object) -> bool:
    """Return whether the value of a key in a configuration file is a secret."""
    return bool(_pattern(rf"(?:{_NAMES}|^auth)$").search(str(key)))


def list_secrets(config: Any) -> list[str]:
    """Return the values of all secret keys, such as `password`, at any depth of a parsed configuration file."""
    if isinstance(config, list):
        return [secret for entry in config for secret in list_secrets(entry)]
    if not isinstance(config, Mapping):
        return []
    secrets = []
    for key, value in config.items():
        if is_secret_key(key) and isinstance(value, (str, int, float)) and value != _UNKNOWN_VALUE:
            secrets.append(str(value).strip())
        else:
            secrets += list_secrets(value)
    return secrets


class Secrets:
    """Find and remove secrets: known values in any quoting, and text that looks like a secret."""

    def __init__(self, values: Iterable[str] = ()) -> None:
        """`values` are known secrets. Common words among them are only found by their context."""
        self._quoted_forms = _quoted_forms(values)
        self._values = re.compile("|".join(map(_value_pattern, self._quoted_forms))) if self._quoted_forms else None

    def spans(self, text: str) -> list[tuple[int, int]]:
        """Return the start and end of each secret in a text, in order; a private key has one pair for each line."""
        spans: list[tuple[int, int]] = []
        inside_key = False
        start = 0
        if not (self.may_contain_secret(text) or _has_escape_sequences(text)):
            return spans
        for line in _split_lines(text):
            secret_matches, inside_key = self._find_in_line(line, inside_key)
            spans += [(start + begin, start + end) for _, begin, end in secret_matches]
            start += len(line)
        return spans

    def redact(self, text: str) -> str:
        """Replace each secret in a text by `(removed)`."""
        return _replace_spans(text, self.spans(text))

    def redact_json(self, value: Any) -> Any:
        """Remove the secrets from every text in a JSON value."""
        return map_texts(value, self.redact, lambda key: self.redact(str(key)))

    def may_contain_secret(self, text: str) -> bool:
        """Whether a text may contain a secret; a fast check before the exact search."""
        lowered = text.lower()
        return (
            any(word in lowered for word in _TRIGGERS)
            or any(value in text for value in self._quoted_forms)
            or "-----BEGIN" in text
            or (_PORT.search(text) is not None and _PGPASS.search(text) is not None)
            or _KEY_PIECE.search(text) is not None
        )

    def _find_in_line(self, line: str, inside_key: bool) -> tuple[list[tuple[int, int, int]], bool]:
        """Return (start of context, start, end) of each secret, and whether a private key continues after the line."""
        if _has_escape_sequences(line):
            plain, place = _strip_escape_sequences(line)
            matches, inside_key = self._find_in_plain_line(plain, inside_key)
            return [(place(begin), place(start), place(end - 1) + 1) for begin, start, end in matches], inside_key
        return self._find_in_plain_line(line, inside_key)

    def _find_in_plain_line(self, line: str, inside_key: bool) -> tuple[list[tuple[int, int, int]], bool]:
        if inside_key:
            if end := _KEY_ENDS.search(line):
                return ([(0, 0, end.start())] if line[: end.start()].strip() else []), False
            if _KEY_LINE.fullmatch(line):
                start = len(line) - len(line.lstrip())
                stop = len(line.rstrip())
                return ([(start, start, stop)] if stop > start else []), True
        if not self.may_contain_secret(line):
            return [], False
        matches = list(self._match_patterns(line))
        continues = False
        if begin := _KEY_BEGINS.search(line):
            end = _KEY_ENDS.search(line, begin.end())
            continues = end is None
            stop = len(line.rstrip()) if end is None else end.start()
            if stop > begin.end():
                matches.append((begin.start(), begin.end(), stop))
        return _merge_overlapping(matches), continues

    def _match_patterns(self, line: str) -> Iterator[tuple[int, int, int]]:
        lowered = line.lower()
        patterns = [_pattern(text) for words, text in _PATTERNS if any(word in lowered for word in words)]
        for pattern in (*patterns, _PGPASS, _KEY_PIECE):
            at = 0
            while match := pattern.search(line, at):
                start, end = match.span("secret")
                # A skipped value may contain a secret: `password: x` in `password=$(echo password: x)`.
                at = max(match.start() + 1, start)
                value = line[start:end]
                if _PLACEHOLDERS.match(line, start):
                    continue
                value = value.rstrip(_TRAILING)
                if value[:1] in "'\"" and value[-1:] == value[:1] and len(value) > 1:
                    start += 1
                    value = value[1:-1]
                if value:
                    at = start + len(value)
                    yield match.start(), start, start + len(value)
        if self._values is not None:
            for match in self._values.finditer(line):
                yield match.start(), match.start(), match.end()


class StreamRedactor:
    """Remove secrets from a stream in chunks, including secrets that are split between chunks.

    An incomplete line stays buffered; of a long line, only its end.
    """

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._rest = ""
        self._inside_key = False
        self._inside_word = False

    def feed(self, piece: str) -> str:
        """Add a chunk and return the text that is ready."""
        if self._inside_word:
            piece = self._skip_long_secret(piece)
        text = self._rest + piece
        cut = max(text.rfind("\n"), text.rfind("\r")) + 1
        whole = text[:cut]
        self._rest = text[cut:]
        ready = self._redact_lines(whole) if whole else ""
        if len(self._rest) > MAX_LINE_CHARACTERS:
            ready += self._flush_long_line()
        return ready

    def close(self) -> str:
        """Return the remaining text at the end of the stream."""
        rest = self._rest
        self._rest = ""
        return self._redact_lines(rest)

    def _redact_lines(self, text: str) -> str:
        secrets = self._secrets
        if not self._inside_key and not _has_escape_sequences(text) and not secrets.may_contain_secret(text):
            return text
        redacted = []
        for line in _split_lines(text):
            secret_matches, self._inside_key = secrets._find_in_line(line, self._inside_key)
            redacted.append(_replace_spans(line, [(start, end) for _, start, end in secret_matches]))
        return "".join(redacted)

    def _flush_long_line(self) -> str:
        """Redact and return the start of an overlong line. Its end stays buffered, as a secret may begin there."""
        text = self._rest
        secret_matches, _ = self._secrets._find_in_line(text, self._inside_key)
        cut = len(text) - OVERLAP_CHARACTERS
        for begin, _, end in secret_matches:
            if begin < cut < end:
                cut = begin
        if len(text) - cut > MAX_SECRET_CHARACTERS:
            cut = len(text)
            self._inside_word = True
        self._rest = text[cut:]
        return _replace_spans(text[:cut], [(start, end) for _, start, end in secret_matches if end <= cut])

    def _skip_long_secret(self, text: str) -> str:
        """Return the text after a long secret, which ends at the next blank."""
        match = _BLANK.search(text)
        self._inside_word = match is None
        return "" if match is None else text[match.start() :]


def _quoted_forms(values: Iterable[str]) -> tuple[str, ...]:
    """Return the values in every quoting and escaping, the longest first."""
    forms: set[str] = set()
    for value in values:
        if len(value) < _MIN_SECRET_CHARACTERS or value.lower() in _COMMON_WORDS:
            continue
        slashed = value.replace("\\", "\\\\")
        forms |= {
            value,
            value.replace("'", "''"),
            slashed,
            slashed.replace("'", "''"),
            slashed.replace("'", "\\'"),
            slashed.replace('"', '\\"'),
            slashed.replace(":", "\\:"),
            quote(value, safe=""),
            quote(value),
            value.replace("'", "'\\''"),
            re.sub(r"([^A-Za-z0-9_%+,./:=@^-])", r"\\\1", value),
        }
    return tuple(sorted(forms, key=lambda form: (-len(form), form)))


def _value_pattern(value: str) -> str:
    """Return the pattern of a value; a short word must not be part of a longer one."""
    escaped = re.escape(value)
    return rf"(?<![A-Za-z0-9]){escaped}(?![A-Za-z0-9])" if len(value) < 8 and value.isalnum() else escaped


def _has_escape_sequences(text: str) -> bool:
    """Whether a text contains escape sequences, which may split a secret."""
    return "\x1b" in text or "\x9b" in text


def _strip_escape_sequences(line: str) -> tuple[str, Any]:
    """Return the line without escape sequences, and a function that maps its positions to the original ones."""
    parts: list[str] = []
    starts: list[int] = []
    original_starts: list[int] = []
    at = 0
    length = 0
    for match in SEQUENCE.finditer(line):
        if match.start() > at:
            parts.append(line[at : match.start()])
            starts.append(length)
            original_starts.append(at)
            length += match.start() - at
        at = match.end()
    parts.append(line[at:])
    starts.append(length)
    original_starts.append(at)

    def place(index: int) -> int:
        part = max(0, bisect_right(starts, index) - 1)
        return original_starts[part] + index - starts[part]

    return "".join(parts), place


def _split_lines(text: str) -> Iterator[str]:
    """Yield the lines of a text with their line ends."""
    at = 0
    for match in _ENDS.finditer(text):
        yield text[at : match.end()]
        at = match.end()
    if at < len(text):
        yield text[at:]


def _merge_overlapping(matches: list[tuple[int, int, int]]) -> list[tuple[int, int, int]]:
    """Sort the matches and merge those that overlap."""
    merged: list[tuple[int, int, int]] = []
    for begin, start, end in sorted(matches, key=lambda match: (match[1], match[2])):
        if merged and start < merged[-1][2]:
            last = merged[-1]
            merged[-1] = (min(last[0], begin), last[1], max(last[2], end))
        else:
            merged.append((begin, start, end))
    return merged


def _replace_spans(text: str, spans: list[tuple[int, int]]) -> str:
    parts = []
    at = 0
    for start, end in spans:
        parts += [text[at:start], MARK]
        at = end
    return "".join([*parts, text[at:]]) if spans else text
