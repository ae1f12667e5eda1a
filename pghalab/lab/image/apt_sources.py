"""Find the host's Debian mirrors, and write the base image's sources for apt."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from urllib.parse import urlsplit

SUITE = "trixie"
DEFAULT_MIRROR = "http://deb.debian.org/debian"
DEFAULT_SECURITY_MIRROR = "http://deb.debian.org/debian-security"

_ONE_LINE = re.compile(r"deb\s+(?:\[[^\]]*\]\s*)?(\S+)\s+(\S+)\s+(.+)")
_PLAIN_SUITE = re.compile(r"[a-z]+")


def read_sources(folder: Path = Path("/etc/apt")) -> list[str]:
    """Return the contents of the apt sources files in `folder`, except unreadable ones."""
    texts = []
    for path in (folder / "sources.list", *sorted((folder / "sources.list.d").glob("*"))):
        if path.suffix in (".list", ".sources"):
            try:
                texts.append(path.read_text(errors="replace"))
            except OSError:
                continue
    return texts


def debian_mirror(texts: Iterable[str]) -> str | None:
    """Return the first mirror of Debian's main archive in these sources, or None.

    Entries for security, updates, backports and other vendors do not contain the base system.
    """
    for text in texts:
        for uri, suite, components in _parse_sources(text):
            if "main" in components and _PLAIN_SUITE.fullmatch(suite) and _is_debian(uri):
                return uri.rstrip("/")
    return None


def security_mirror(texts: Iterable[str]) -> str | None:
    """Return the first mirror of Debian's security updates in these sources, or None."""
    for text in texts:
        for uri, suite, _ in _parse_sources(text):
            if suite.endswith("-security") and _get_archive_name(uri).startswith("debian"):
                return uri.rstrip("/")
    return None


def list_base_sources(texts: Sequence[str]) -> list[str]:
    """Return the lines of the base image's sources.list: the suites of Debian's own image, on the host's mirrors."""
    mirror = debian_mirror(texts) or DEFAULT_MIRROR
    security = security_mirror(texts) or DEFAULT_SECURITY_MIRROR
    return [f"deb {mirror} {SUITE} main", f"deb {mirror} {SUITE}-updates main", f"deb {security} {SUITE}-security main"]


def _is_debian(uri: str) -> bool:
    name = _get_archive_name(uri)
    return name.startswith("debian") and "security" not in name


def _get_archive_name(uri: str) -> str:
    """Return the last path segment of a mirror's URL, such as `debian`; empty unless it is an HTTP(S) URL."""
    try:
        parts = urlsplit(uri)
    except ValueError:
        return ""
    return parts.path.rstrip("/").rsplit("/", 1)[-1] if parts.scheme in ("http", "https") else ""


def _parse_sources(text: str) -> Iterable[tuple[str, str, list[str]]]:
    for line in text.splitlines():
        if match := _ONE_LINE.match(line.split("#", 1)[0].strip()):
            yield match[1], match[2], match[3].split()
    for stanza in re.split(r"\n\s*\n", text):
        fields = _parse_stanza(stanza)
        disabled = fields.get("enabled", "yes").lower() in ("no", "false", "0")
        if "deb" in fields.get("types", "").split() and not disabled:
            for uri in fields.get("uris", "").split():
                for suite in fields.get("suites", "").split():
                    yield uri, suite, fields.get("components", "").split()


def _parse_stanza(stanza: str) -> dict[str, str]:
    fields: dict[str, str] = {}
    name = ""
    for line in stanza.splitlines():
        if line.startswith("#"):
            continue
        if line[:1] in (" ", "\t") and name:
            fields[name] += " " + line.strip()
        elif ":" in line:
            name, value = line.split(":", 1)
            name = name.strip().lower()
            fields[name] = value.strip()
    return fields
