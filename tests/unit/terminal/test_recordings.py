"""Recorded output of terminal programs gives the same rows and cursor as in tmux."""

from __future__ import annotations

import pytest

from pghalab.terminal.screen import Screen
from tests.support.terminal.recordings import NAMES, recording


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
