"""The output of a running step: joined to lines, and shortened."""

import pytest

from pghalab.session.output_buffer import OutputBuffer


def test_buffer_joins_pieces_to_lines():
    buffer = OutputBuffer()
    for piece in ("on", "e\ntw", "o\n\nrest"):
        buffer.feed(piece)
    assert buffer.lines == ["one", "two", "", "rest"]
    assert buffer.total == 3
    buffer.close()
    assert buffer.lines == ["one", "two", "", "rest"]
    assert buffer.total == 4


def test_buffer_has_unfinished_lines():
    buffer = OutputBuffer()
    buffer.feed("one\ntwo\nAre you sure? [y/N] ")
    assert buffer.lines == ["one", "two", "Are you sure? [y/N] "]


def test_progress_bar_is_one_line():
    buffer = OutputBuffer()
    buffer.feed("10%\r20%\r100%\r\ndone\n")
    assert buffer.lines == ["100%", "done"]


def test_long_progress_bar_is_current():
    buffer = OutputBuffer()
    for percent in range(100):
        buffer.feed(f"{percent}% {'#' * 500}\r"[: 200 if percent % 2 else None])
        buffer.feed("\r")
        assert buffer.lines[0].startswith(f"{percent}% #")
        assert len(buffer.lines) == 1
    buffer.feed("\ndone")
    assert buffer.lines[0].startswith("99% #") and buffer.lines[1] == "done"


@pytest.mark.parametrize("pieces", [1, 7, 1000])
def test_buffer_omits_lines_in_the_middle(pieces):
    buffer = OutputBuffer(limit=20)
    text = "".join(f"line {number}\n" for number in range(1000))
    for at in range(0, len(text), size := -(-len(text) // pieces)):
        buffer.feed(text[at : at + size])
    gap = "… 980 lines omitted, see the full log …"
    assert buffer.lines == ["line 0", "line 1", gap, *(f"line {number}" for number in range(982, 1000))]
    assert (buffer.total, buffer.dropped) == (1000, 980)


def test_long_line_is_shortened():
    buffer = OutputBuffer()
    piece = "x" * 1_000_000
    for _ in range(10):
        buffer.feed(piece)
    buffer.close()
    assert len(buffer.lines) == 1
    assert len(buffer.lines[0]) < 3000
