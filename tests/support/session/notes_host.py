"""The console's side of the presenter's notes, without a console."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest

from pghalab.presenter.confirmation import Confirmations
from pghalab.presenter.notes_server import NAME, REMOTE_COMMANDS, NotesServer
from pghalab.presenter.status import PresentationChanged
from pghalab.session.events import Bus
from pghalab.session.shells.ipc_server import IpcServer


class FakePresentation:
    """A presentation that records its orders."""

    def __init__(self):
        self.done = []
        self.is_away = False
        self.confirmations = Confirmations(lambda confirmation: None)

    def __getattr__(self, name):
        if name not in REMOTE_COMMANDS.values():
            raise AttributeError(name)
        return lambda: self.done.append(name)


class Host:
    """The part of a console that serves the presenter's notes."""

    def __init__(self):
        self.bus = Bus()
        self.presentation = FakePresentation()
        self.notes_server = NotesServer(self.bus)

    def shows(self, status):
        self.notes_server.set_presentation(self.presentation)
        self.bus.publish(PresentationChanged(status))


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
