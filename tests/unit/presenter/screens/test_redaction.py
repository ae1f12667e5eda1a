"""Secrets on the presentation screen: in the output stream, and in painted lines."""

from __future__ import annotations

import asyncio

import pytest
from rich.segment import Segment
from rich.style import Style
from textual.color import Color

from pghalab.presenter.audience.redaction import COVER, AudienceRedactor
from pghalab.presenter.screens.redaction import OutputRedactor, RedactionFilter

SECRET = "s3cret-of-16-ch."
STREAM = f"before {SECRET} and {SECRET}{SECRET} after\r\n".encode()
COVERED = STREAM.decode().replace(SECRET, COVER * len(SECRET))


class Drawn:
    """The drawn output."""

    def __init__(self) -> None:
        self.data = b""

    async def draw(self, data: bytes) -> None:
        self.data += data

    def later(self, data: bytes) -> None:
        self.data += data


@pytest.mark.parametrize("size", [1, 3, 4, 7, 16, 17, 1000])
async def test_split_secret_is_covered(size: int) -> None:
    drawn = Drawn()
    receive = OutputRedactor([SECRET]).wrap(drawn.draw, drawn.later)
    for start in range(0, len(STREAM), size):
        waits = receive(STREAM[start : start + size])
        if waits is not None:
            await waits
    assert drawn.data.decode() == COVERED


async def test_text_that_starts_like_a_secret_is_shown() -> None:
    drawn = Drawn()
    receive = OutputRedactor([SECRET]).wrap(drawn.draw, drawn.later)
    for piece in (b"$ s3cr", b"et-pond\r\n$ s3cret-"):
        waits = receive(piece)
        assert waits is not None
        await waits
    assert drawn.data == b"$ s3cret-pond\r\n$ "
    async with asyncio.timeout(5):
        while drawn.data != b"$ s3cret-pond\r\n$ s3cret-":
            await asyncio.sleep(0.01)


async def test_stream_without_secrets_is_unchanged() -> None:
    drawn = Drawn()
    assert OutputRedactor([]).wrap(drawn.draw, drawn.later) == drawn.draw
    assert OutputRedactor(["short"]).wrap(drawn.draw, drawn.later) == drawn.draw, "a short secret could be any word"


def test_redacted_line_keeps_its_width_and_styles() -> None:
    bold = Style(bold=True)
    line = [Segment("a s3cret-"), Segment("of-16-ch. ", bold), Segment("ada@engine-room")]
    found = RedactionFilter(AudienceRedactor([SECRET], {"engine-room": "(here)"})).apply(line, Color(0, 0, 0))
    assert [segment.text for segment in found] == ["a " + COVER * 7, COVER * 9 + " ", "ada@" + COVER * 11]
    assert found[1].style == bold
    plain = [Segment("nothing of it")]
    assert RedactionFilter(AudienceRedactor([SECRET], {})).apply(plain, Color(0, 0, 0)) is plain
