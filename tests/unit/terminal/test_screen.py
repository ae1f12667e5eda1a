"""The screen of a terminal: rows, cursor and scrollback, also after hostile output."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest

from pghalab.terminal.screen import MIN_SCROLLBACK_LINES, PLAIN, CellRun, Cursor, Screen, Style
from pghalab.text import remove_control_characters


class Drawn(Screen):
    """A screen that records its replies to the program."""

    def __init__(self, columns: int = 20, rows: int = 4) -> None:
        self.replies: list[bytes] = []
        super().__init__(columns, rows, self.replies.append)

    def drawn(self, text: str | bytes) -> list[int]:
        """Feed output, and return the changed rows."""
        self.feed(text if isinstance(text, bytes) else text.encode())
        return self.update()


@pytest.fixture
def screen() -> Iterator[Drawn]:
    made = Drawn()
    yield made
    made.close()


def test_rows_are_runs_of_one_style(screen):
    screen.drawn("a \x1b[1;31mred\x1b[0;38;2;1;2;3;48;5;200;4mrgb\x1b[m z")
    assert screen.lines[0] == (
        CellRun("a ", 2),
        CellRun("red", 3, Style(foreground=1, bold=True)),
        CellRun("rgb", 3, Style(foreground=(1, 2, 3), background=200, underline=1)),
        CellRun(" z", 2),
    )
    assert screen.lines[1:] == [(), (), ()]


@pytest.mark.parametrize(
    ("code", "style"),
    [
        ("2", Style(faint=True)),
        ("3", Style(italic=True)),
        ("4:3", Style(underline=3)),
        ("5", Style(blink=True)),
        ("7", Style(inverse=True)),
        ("8", Style(invisible=True)),
        ("9", Style(strike=True)),
        ("97", Style(foreground=15)),
        ("44", Style(background=4)),
    ],
)
def test_styles(screen, code, style):
    screen.drawn(f"\x1b[{code}mx")
    assert screen.lines[0] == (CellRun("x", 1, style),)


def test_erased_line_is_one_run(screen):
    screen.drawn("\x1b[44m\x1b[K\r\n\x1b[48;2;9;8;7m\x1b[K\x1b[m")
    assert screen.lines[0] == (CellRun(" " * 20, 20, Style(background=4)),)
    assert screen.lines[1] == (CellRun(" " * 20, 20, Style(background=(9, 8, 7))),)


def test_only_rows_that_changed_are_read_again(screen):
    screen.drawn("one\r\ntwo")
    assert screen.drawn("") == []
    assert screen.drawn("!") == [1]
    assert screen.drawn("\x1b[1;1HX\x1b[4;1HY") == [0, 1, 3]
    assert screen.text == "Xne\ntwo!\n\nY"


def test_wide_characters_and_clusters_keep_their_cells(screen):
    screen.drawn("a中b e\u0301x")
    assert screen.lines[0] == (
        CellRun("a", 1),
        CellRun("中", 2),
        CellRun("b ", 2),
        CellRun("e\u0301", 1),
        CellRun("x", 1),
    )
    screen.drawn("\r\n" + "é" * 3 + "├─")
    assert screen.lines[1] == (CellRun("ééé├─", 5),)


def test_invisible_wide_character_is_blank(screen):
    screen.drawn("a\u3000b")
    assert screen.lines[0] == (CellRun("a", 1), CellRun("  ", 2), CellRun("b", 1))


def test_control_characters_are_removed(screen):
    screen.drawn("a\u202eb\u200bc\u00add\u2066e\U000e0041f" + "x\u0301" * 2 + "\u0301" * 40)
    text = "".join(run.text for run in screen.lines[0])
    assert text.isprintable()
    assert not set(text) & set("\u202e\u200b\u00ad\u2066\U000e0041")
    assert text.count("\u0301") <= 17, "a cell has a limited number of accents"


def test_cursor_position(screen):
    screen.drawn("ab")
    assert screen.cursor == Cursor(2, 0)
    screen.drawn("\x1b[6 q\x1b[3;5H")
    assert screen.cursor == Cursor(4, 2)
    screen.drawn("\x1b[?25l")
    assert screen.cursor is None
    screen.drawn("\x1b[?25h" + "\r\n" * 20)
    screen.scroll(-10)
    screen.update()
    assert screen.cursor is None, "the cursor is below the visible rows"


def test_scrollback_has_ten_thousand_lines(screen):
    for columns in (20, 80, 120, 300):
        screen.resize(columns, 4)
        screen.drawn(b"".join(b"%d\r\n" % number for number in range(3 * MIN_SCROLLBACK_LINES)))
        assert MIN_SCROLLBACK_LINES <= screen.scroll_position.total - 4 <= 3 * MIN_SCROLLBACK_LINES, columns
        screen.scroll(-MIN_SCROLLBACK_LINES)
        screen.update()
        assert screen.lines[0] == (CellRun(str(2 * MIN_SCROLLBACK_LINES - 3), 5),), columns
        assert screen.scroll_position.below == MIN_SCROLLBACK_LINES
        screen.scroll_to_end()
        screen.update()
        assert screen.scroll_position.below == 0


def test_scrollback_of_an_endless_line_is_limited(screen):
    rows = 10 * MIN_SCROLLBACK_LINES
    screen.drawn(b"x" * rows * screen.columns)
    assert MIN_SCROLLBACK_LINES <= screen.scroll_position.total - screen.rows <= 3 * MIN_SCROLLBACK_LINES


def test_scrolled_screen_stays_during_output(screen):
    screen.drawn(b"".join(b"line %d\r\n" % number for number in range(50)))
    screen.scroll(-20)
    screen.update()
    before = screen.text
    screen.drawn("more\r\n" * 10)
    assert screen.text == before
    assert screen.scroll_position.below == 30


def test_wrapped_lines_follow_the_width(screen):
    screen.drawn("one two three four five\r\n$ ")
    assert screen.text.split("\n")[:3] == ["one two three four f", "ive", "$"]
    screen.resize(40, 4)
    screen.update()
    assert screen.text.split("\n")[:2] == ["one two three four five", "$"]
    assert screen.cursor == Cursor(2, 1)
    screen.resize(1, 0)
    assert (screen.columns, screen.rows) == (2, 2)


def test_alternate_screen_preserves_the_first(screen):
    screen.drawn("$ vim")
    screen.drawn("\x1b[?1049h\x1b[H\x1b[2J~\r\n~")
    assert screen.modes.alternate
    assert screen.text.startswith("~\n~")
    screen.drawn("\x1b[?1049l")
    assert not screen.modes.alternate
    assert screen.text.startswith("$ vim")


def test_modes(screen):
    assert screen.modes[:4] == (False, False, False, False)
    screen.feed(b"\x1b[?1002h\x1b[?2004h\x1b[?1004h")
    assert screen.modes[:4] == (True, True, True, False)
    screen.feed(b"\x1b[?1002l\x1b[?2004l\x1b[?1004l")
    assert screen.modes[:4] == (False, False, False, False)


def test_cursor_position_is_reported(screen):
    screen.drawn("ab\x1b[6n")
    assert screen.replies == [b"\x1b[1;3R"]


def test_titles_clipboard_and_links_are_ignored(screen):
    screen.drawn(
        "a\x1b]0;title\x07b\x1b]52;c;ZXZpbA==\x07c\x1b]52;c;?\x07d\x1b]9;note\x07e\x1b]777;notify;x;y\x1b\\f"
        "\x1b]8;;http://evil/\x07g\x1b]8;;\x07h\x1b[21ti\x1b]7;file:///x\x07j\x1b_Gf=100,a=T;AAAA\x1b\\k\x05l"
        "\x1b]1337;SetUserVar=a=b\x07m\x1bP+q544e\x1b\\n"
    )
    assert screen.lines[0] == (CellRun("abcdefghijklmn", 14),)
    assert screen.replies == []


def test_binary_and_endless_sequences_leave_a_working_screen(screen):
    noise = random.Random(17)
    for opener in (b"\x1b]0;", b"\x1bP", b"\x1b_", b"\x1b[", b"\x1b]52;c;"):
        screen.feed(opener + b"A" * 2_000_000)
        screen.feed(noise.randbytes(200_000))
        screen.update()
        assert screen.text and all(
            remove_control_characters(run.text) == run.text for row in screen.lines for run in row
        )
        screen.feed(b"\x18\x1b\\\x1bc")
        screen.drawn("still here")
        assert screen.text.startswith("still here"), opener


def test_huge_parameters_are_limited(screen):
    screen.drawn("\x1b[99999999;99999999H\x1b[99999999L\x1b[99999999P\x1b[99999999@\x1b[99999999X\x1b[99999999S")
    screen.drawn("\x1b[2147483647b" + "z\x1b[65535b" * 50 + "\x1b#8" * 1000 + "\x1b[?3h\x1b[8;9999;9999t")
    assert (screen.columns, screen.rows) == (20, 4)
    assert len(screen.lines) == 4


def test_split_output_draws_the_same():
    stream = "$ \x1b[1;32mls\x1b[0m 中文 e\u0301\r\n\x1b]0;t\x07\x1b[7mrow\x1b[27m\x1b[2;3Hx\x1b[K".encode()
    whole = Drawn()
    whole.drawn(stream)
    for seed in range(50):
        cut = random.Random(seed)
        pieces = Drawn()
        start = 0
        while start < len(stream):
            stop = start + cut.randint(1, 5)
            pieces.feed(stream[start:stop])
            start = stop
        pieces.update()
        assert pieces.lines == whole.lines
        assert pieces.cursor == whole.cursor
        pieces.close()
    whole.close()


def test_compressed_scrollback_stays_readable(screen):
    screen.drawn(b"".join(b"line %d\r\n" % number for number in range(5000)))
    steps = 1
    while screen.compress_scrollback():
        steps += 1
    assert steps > 1
    screen.scroll(-4000)
    screen.update()
    assert screen.lines[0] == (CellRun("line 997", 8),)


def test_closed_screen_stays_readable(screen):
    screen.drawn("last words")
    screen.close()
    screen.close()
    assert screen.lines[0] == (CellRun("last words", 10, PLAIN),)
