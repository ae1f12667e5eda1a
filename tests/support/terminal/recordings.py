"""The recorded output of terminal programs such as vim and psql."""

import json
from typing import Any

from tests.support.paths import RECORDINGS

FOLDER = RECORDINGS / "terminal"
NAMES = ("edit-config", "less", "psql", "top", "vim")


def recording(name: str) -> dict[str, Any]:
    """Read a recording of `python -m tests.recorders.terminal`."""
    found: dict[str, Any] = json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))
    return found
