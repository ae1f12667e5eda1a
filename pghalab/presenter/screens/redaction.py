"""Mask private data before the audience sees it: in the output of shells, and in every line that Textual renders."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from rich.segment import Segment
from textual.color import Color
from textual.filter import LineFilter

from pghalab.lab.types import Listener
from pghalab.presenter.audience.redaction import COVER, AudienceRedactor

PENDING_SECONDS = 0.05
"""Seconds for which the beginning of a possible secret is held back."""
MIN_SECRET_CHARACTERS = 6
"""The minimum length of a masked secret. A shorter one is part of many words."""


class OutputRedactor:
    """Masks secrets in a stream of bytes, even if they are split between chunks."""

    def __init__(self, secrets: Sequence[str]) -> None:
        self._secrets = [secret.encode() for secret in secrets if len(secret) >= MIN_SECRET_CHARACTERS]

    def wrap(self, draw: Listener, draw_later: Callable[[bytes], object]) -> Listener:
        """Return a callback that takes chunks of output, masks the secrets in them, and passes the result to `draw`.

        `draw_later` gets the held back beginning of a possible secret if nothing follows it.
        """
        if not self._secrets:
            return draw
        pending = b""
        timer: asyncio.TimerHandle | None = None

        def release() -> None:
            nonlocal pending
            rest = pending
            pending = b""
            draw_later(rest)

        def receive(data: bytes) -> Awaitable[object] | None:
            nonlocal pending, timer
            if timer is not None:
                timer.cancel()
            data = self._cover(pending + data)
            pending_length = max((self._partial_length(data, secret) for secret in self._secrets), default=0)
            pending = data[len(data) - pending_length :]
            if pending:
                timer = asyncio.get_running_loop().call_later(PENDING_SECONDS, release)
            return draw(data[: len(data) - pending_length]) if pending_length < len(data) else None

        return receive

    def _cover(self, data: bytes) -> bytes:
        for secret in self._secrets:
            data = data.replace(secret, COVER.encode() * len(secret.decode()))
        return data

    @staticmethod
    def _partial_length(data: bytes, secret: bytes) -> int:
        """Return the number of bytes at the end that may begin a secret."""
        longest = min(len(secret) - 1, len(data))
        return next((size for size in range(longest, 0, -1) if data.endswith(secret[:size])), 0)


class RedactionFilter(LineFilter):
    """A Textual line filter that masks private data in every line before it is drawn."""

    def __init__(self, hidden: AudienceRedactor) -> None:
        super().__init__()
        self._hidden = hidden

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        """Return the segments of a line with private data masked, and their widths unchanged."""
        texts = ["" if segment.control else segment.text for segment in segments]
        covered = self._hidden.cover(texts)
        if covered == texts:
            return segments
        return [
            segment if segment.control else Segment(text, segment.style)
            for segment, text in zip(segments, covered, strict=True)
        ]
