"""The console's side of the presenter's notes, without a console."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest

from pghalab.presenter.notes_server import NAME, NotesServer
from pghalab.session.events import Bus
from pghalab.session.shells.ipc_server import IpcServer


class FakePresentation:
    """A presentation that records its keys."""

    def __init__(self):
        self.done = []
        self.notes = None

    def press(self, key):
        self.done.append(key)


class Host:
    """The part of a console that serves the presenter's notes."""

    def __init__(self):
        self.presentation = FakePresentation()
        self.notes_server = NotesServer(Bus())

    def shows(self, notes):
        self.presentation.notes = notes
        self.notes_server.set_presentation(self.presentation)


@asynccontextmanager
async def notes_host(folder):
    """Run the server of the presenter's notes for the lab with this folder."""
    host = Host()
    visitors = IpcServer(lambda: pytest.fail("no shell came"))
    visitors.add_handler(NAME, host.notes_server.serve_client)
    task = asyncio.ensure_future(visitors.serve(folder))
    try:
        yield host
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
