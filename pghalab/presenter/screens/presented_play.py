"""The app of `pghalab play` when a presentation has started it.

A presentation shows lessons on a projector, so private data, such as the database password and this machine's names,
must not appear. The presentation runs in another process, to which this app is connected by a socket.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from textual.filter import LineFilter

from pghalab.lab.local_lab import LocalLab
from pghalab.presenter.audience.redaction import AudienceRedactor, machine_names
from pghalab.presenter.screens.redaction import RedactionFilter
from pghalab.screens.play.app import PlayApp
from pghalab.theme import PRESENTATION_THEMES


class PresentedPlayApp(PlayApp):
    """Hides private data as the presentation does, and exits when the presentation's process does."""

    def __init__(
        self,
        open_lab: Callable[[], AbstractAsyncContextManager[LocalLab]],
        presentation: socket.socket,
        background: str,
    ) -> None:
        @asynccontextmanager
        async def open_and_hide_password() -> AsyncGenerator[LocalLab]:
            async with open_lab() as lab:
                self._redaction = RedactionFilter(AudienceRedactor([lab.password], machine_names()))
                yield lab

        self._redaction = RedactionFilter(AudienceRedactor([], machine_names()))
        self._presentation = presentation
        super().__init__(open_and_hide_password, theme=PRESENTATION_THEMES[background], presenting=True)

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Add the filter that removes private data."""
        return [*super().get_line_filters(), self._redaction]

    def on_ready(self) -> None:
        """Exit when the presentation closes its socket, which also happens if it is killed."""
        asyncio.get_running_loop().add_reader(self._presentation, self._leave_with_presentation)

    def _leave_with_presentation(self) -> None:
        asyncio.get_running_loop().remove_reader(self._presentation)
        self.leave(0)
