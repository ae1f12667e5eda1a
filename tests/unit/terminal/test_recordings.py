"""Recorded output of terminal programs gives the same rows and cursor as in tmux."""

from __future__ import annotations

import json
from typing import Any

import pytest

from pghalab.terminal.screen import Screen
from tests.support.paths import RECORDINGS

FOLDER = RECORDINGS / "terminal"
NAMES = ("edit-config", "less", "psql", "top", "vim")


def recording(name: str) -> dict[str, Any]:
    """Read a recording of `python -m tests.recorders.terminal`."""
    found: dict[str, Any] = json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))
    return found


@pytest.mark.parametrize("name", NAMES)
def test_screen_is_the_same_as_in_tmux(name):
    recorded = recording(name)
    screen = Screen(recorded["columns"], recorded["rows"], lambda reply: None)
    assert len(recorded["moments"]) > 3
    for moment in recorded["moments"]:
        screen.feed(moment["data"].encode("latin-1"))
        screen.update()
        assert screen.text.split("\n") == moment["rows"], moment["typed"]
        cursor = screen.cursor
        if cursor is not None:
            assert [cursor.x, cursor.y] == moment["cursor"], moment["typed"]
    screen.close()
