"""The selection on a terminal's screen, by mouse and by search."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pghalab.terminal.screen import Screen
from pghalab.terminal.selection import MAX_NEEDLE_CHARACTERS, Selection, SelectionUnit


@pytest.fixture
def screen() -> Iterator[Screen]:
    made = Screen(40, 6, lambda data: None)
    made.feed(b"one two-three four\r\nfive   six\r\n" + b"long" * 11 + b" folded\r\n")
    made.update()
    yield made
    made.close()


@pytest.fixture
def selection(screen: Screen) -> Iterator[Selection]:
    made = Selection(screen)
    yield made
    made.close()


def test_selection_of_cells(screen, selection):
    selection.start(4, 0)
    assert selection.text == "", "a click alone marks nothing"
    selection.extend(8, 0)
    assert selection.text == "two-t"
    screen.update()
    assert screen.selection == [(4, 8), None, None, None, None, None]
    selection.extend(1, 0)
    assert selection.text == "ne t"
    selection.extend(3, 1)
    assert selection.text == "two-three four\nfive"
    screen.update()
    assert screen.selection[:2] == [(4, 39), (0, 3)]
    selection.clear()
    screen.update()
    assert selection.text == "" and not any(screen.selection)


def test_selection_of_words_and_lines(selection):
    selection.start(5, 0, SelectionUnit.WORD)
    assert selection.text == "two-three"
    selection.extend(1, 1)
    assert selection.text == "two-three four\nfive"
    selection.start(8, 1, SelectionUnit.WORD)
    selection.extend(0, 0)
    assert selection.text == "one two-three four\nfive   six"
    selection.start(2, 3, SelectionUnit.LINE)
    assert selection.text == "long" * 11 + " folded", "a folded line is one"


def test_positions_outside_the_screen(selection):
    selection.start(-5, -1)
    selection.extend(99, 0)
    assert selection.text == "one two-three four"


def test_selection_scrolls_with_its_text(screen, selection):
    selection.start(0, 1)
    selection.extend(3, 1)
    screen.feed(b"x\r\n" * 50)
    assert selection.text == "five"
    screen.update()
    selection.extend(0, 5)
    assert selection.text.startswith("five   six\nlong")
    assert selection.text.endswith("x\nx")


def test_selection_ends_with_the_scrollback(screen, selection):
    selection.start(0, 0)
    screen.feed(b"x\r\n" * 60_000)
    selection.extend(3, 3)
    assert selection.text == ""


@pytest.mark.parametrize("between", ["resize", "own screen"])
def test_selection_is_limited_to_one_screen(screen, selection, between):
    selection.start(0, 0, SelectionUnit.WORD)
    assert selection.text == "one"
    if between == "resize":
        screen.resize(7, 3)
    else:
        screen.feed(b"\x1b[?1049h")
    selection.extend(3, 2)
    assert selection.text == ""
    selection.start(0, 0)
    selection.extend(2, 1)
    screen.update()
    assert any(screen.selection)


def test_search_wraps_around(screen, selection):
    screen.feed(b"needle one\r\n" + b"x\r\n" * 50 + b"a Needle two\r\n" + b"x\r\n" * 50)
    assert selection.find("needle") == (1, 2)
    screen.update()
    assert "a Needle two" in screen.text, "the screen scrolls to the match"
    assert selection.text == "Needle"
    assert selection.find("needle") == (2, 2)
    screen.update()
    assert "needle one" in screen.text
    assert selection.find("needle") == (1, 2), "after the first one comes the last one"
    assert selection.find("needle", back=True) == (2, 2)


def test_search_finds_new_output(screen, selection):
    assert selection.find("later") == (0, 0)
    screen.feed(b"later\r\n")
    assert selection.find("later") == (1, 1)


def test_search_without_a_match(selection):
    assert selection.find("six") == (1, 1)
    assert selection.find("seven") == (0, 0)
    assert selection.text == ""
    assert selection.find("") == (0, 0)
    assert selection.find("y" * 10 * MAX_NEEDLE_CHARACTERS) == (0, 0)
    selection.end_search()
    assert selection.find("six") == (1, 1)


def test_selected_text_has_no_control_characters(screen, selection):
    screen.feed("\x1b[2J\x1b[Ha\u202eb\u200bc\x1b]52;c;eA==\x07d".encode())
    selection.start(0, 0, SelectionUnit.LINE)
    assert selection.text == "abcd"
