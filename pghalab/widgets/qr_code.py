"""Show a QR code on a screen."""

from __future__ import annotations

from textual.content import Content

from pghalab.qr_code import draw_qr_code
from pghalab.widgets.text import plain


def render_qr_code(address: str) -> Content:
    """Return the QR code of a URL, dark on light as cameras expect it."""
    return plain("\n".join(draw_qr_code(address)), "#000000 on #ffffff")
