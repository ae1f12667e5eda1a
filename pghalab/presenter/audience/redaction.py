"""Remove secrets, and names of the presenter's machine, from text that an audience sees."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice

from pghalab.lab.host.paths import find_home
from pghalab.redact import Secrets

COVER = "•"
"""Replaces each hidden character on a projected screen."""
MIN_NAME_CHARACTERS = 2
"""The minimum length of a redacted name. A shorter one would match inside ordinary text."""
_COMMON = {"localhost", "/root", "/"}
"""Names and folders that every machine has, the nodes too."""


class AudienceRedactor:
    """Finds secrets and private names, such as the presenter's host name and home folder, in text."""

    def __init__(self, secrets: Iterable[str], names: Mapping[str, str]) -> None:
        """`names` maps each private name to its replacement."""
        self._secrets = Secrets(secrets)
        self._names = {
            name: other for name, other in names.items() if len(name) >= MIN_NAME_CHARACTERS and name not in _COMMON
        }
        longest_first = "|".join(re.escape(name) for name in sorted(self._names, key=len, reverse=True))
        self._pattern = re.compile(rf"(?<![\w-])(?:{longest_first})(?![\w-])") if self._names else None

    def cover(self, pieces: Sequence[str]) -> list[str]:
        """Return the pieces of one line with each private character masked, so that they keep their lengths."""
        line = "".join(pieces)
        spans = self._secrets.spans(line)
        if self._pattern is not None:
            spans += [match.span() for match in self._pattern.finditer(line)]
        if not spans:
            return list(pieces)
        characters = list(line)
        for start, end in spans:
            characters[start:end] = COVER * (end - start)
        covered = iter(characters)
        return ["".join(islice(covered, len(piece))) for piece in pieces]

    def redact(self, text: str) -> str:
        """Return the text with every secret and private name replaced."""
        text = self._secrets.redact(text)
        return text if self._pattern is None else self._pattern.sub(lambda match: self._names[match[0]], text)


def machine_names() -> dict[str, str]:
    """Return the names of this machine and the user's home folder, each with its replacement."""
    name = socket.gethostname()
    return {str(find_home()): "~", name: "(this machine)", name.partition(".")[0]: "(this machine)"}
