"""The lab menu: titles are unique, and irreversible commands are confirmed."""

from unittest.mock import Mock

from pghalab.screens.menu_entries import MENU_ENTRIES

ENDS_SERVICES = {"restart", "rm", "rmvolumes", "down"}
"""The lab's methods that end services or delete something."""


def test_titles_are_unique():
    assert len({entry.title for entry in MENU_ENTRIES}) == len(MENU_ENTRIES)


def test_destructive_entries_ask_for_confirmation():
    for entry in (entry for entry in MENU_ENTRIES if entry.run is not None and entry.title != "Export lab"):
        lab = Mock()
        entry.run(lab, print)
        called = {call[0] for call in lab.method_calls}
        assert called and bool(entry.warning) == bool(ENDS_SERVICES & called), entry.title
