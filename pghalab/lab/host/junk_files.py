"""Recognize the files that desktops and editors leave in a folder."""

from __future__ import annotations

from pathlib import PurePath

_NAMES = (".ds_store", ".localized", "icon\r", "thumbs.db", "desktop.ini", ".directory")
_PREFIXES = ("._", ".#")
# Windows adds the last one to a download that is copied into WSL.
_SUFFIXES = ("~", ".swp", ":zone.identifier")


def is_junk_file(path: PurePath) -> bool:
    """Return whether a file belongs to a desktop or an editor: `.DS_Store`, `._report`, `report~`, `.report.swp`."""
    name = path.name.lower()
    return name in _NAMES or name.startswith(_PREFIXES) or name.endswith(_SUFFIXES)
