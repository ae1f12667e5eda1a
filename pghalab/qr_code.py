"""QR codes as text."""

from __future__ import annotations

from itertools import zip_longest

import segno

BORDER = 4
"""The width of the quiet zone around the code, in modules, as the QR standard requires."""
_BLOCKS = {(True, True): "█", (True, False): "▀", (False, True): "▄", (False, False): " "}


def draw_qr_code(text: str, *, light_on_dark: bool = False) -> list[str]:
    """Return the rows of a QR code for black text on white, or for light text on a dark terminal."""
    rows = [
        [bool(module) != light_on_dark for module in row]
        for row in segno.make(text, error="l", micro=False).matrix_iter(border=BORDER)
    ]
    light = [light_on_dark] * len(rows[0])
    return [
        "".join(_BLOCKS[upper, lower] for upper, lower in zip(top, bottom, strict=True))
        for top, bottom in zip_longest(rows[::2], rows[1::2], fillvalue=light)
    ]
