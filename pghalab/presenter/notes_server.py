"""Send the presenter's notes to other terminals, and accept keys from them.

A client connects as `notes` and receives `{"notes": …}` with each new `PresenterNotes`, null while there is no
presentation. It may send a key, such as `{"do": "next"}`.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from pghalab.codec import from_json, to_json
from pghalab.lab.host.json_lines import JsonLines, keep_connected
from pghalab.presenter.notes import PresenterNotes
from pghalab.presenter.status import PresentationChanged
from pghalab.presenter.switches import KEYS, Key
from pghalab.session.events import Bus, ClusterUpdated, SessionEvent, StatesChanged
from pghalab.text import map_texts

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation

NAME = "notes"
MAX_CLIENTS = 4
MAX_TEXT_CHARACTERS = 8_000
"""Maximum characters of a text, and items of a list, that a client accepts. The server shortens longer texts."""
MAX_MESSAGE_BYTES = 16 * 1024**2
_log = logging.getLogger(__name__)


class NotesServer:
    """Sends the presentation's notes to every client, and passes on their keys."""

    def __init__(self, bus: Bus) -> None:
        self._presentation: Presentation | None = None
        self._clients: set[JsonLines] = set()
        bus.listen(self._on_event)

    def set_presentation(self, presentation: Presentation | None) -> None:
        """Serve the notes of this presentation; None when it is over."""
        self._presentation = presentation
        self._send(self._clients)

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, (PresentationChanged, StatesChanged, ClusterUpdated)) and self._presentation is not None:
            self._send(self._clients)

    def _send(self, clients: Collection[JsonLines]) -> None:
        if clients:
            notes = None if self._presentation is None else to_json(self._presentation.notes)
            message = {"notes": map_texts(notes, lambda text: text[:MAX_TEXT_CHARACTERS])}
            for client in clients:
                client.send(message)

    async def serve_client(self, client: JsonLines) -> None:
        """Serve one client until it disconnects; raises ValueError for an invalid message."""
        if len(self._clients) >= MAX_CLIENTS:
            raise ValueError(f"at most {MAX_CLIENTS} terminals can show the notes")
        self._clients.add(client)
        try:
            self._send([client])
            async for message in client:
                self._press(message)
        finally:
            self._clients.discard(client)

    def _press(self, message: Any) -> None:
        match message:
            case {"do": name} if name in KEYS:
                if self._presentation is not None:
                    self._presentation.press(name)
            case _:
                raise ValueError(f"not a command for the presentation: {message!r:.80}")


@dataclass(frozen=True, slots=True)
class NotesUpdate:
    """The state of the controlling console, and its last notes."""

    console: Literal["offline", "idle", "presenting", "unreadable"]
    notes: PresenterNotes | None = None
    """They remain after the console has disconnected."""


class NotesClient:
    """Follows the notes of the console that controls a lab, and reconnects when needed."""

    def __init__(self, folder: Path, on_update: Callable[[NotesUpdate], object]) -> None:
        """`folder` is the lab's state folder; `on_update` is called with each update."""
        self._folder = folder
        self._on_update = on_update
        self._console: JsonLines | None = None
        self._last: PresenterNotes | None = None

    async def follow(self) -> None:
        """Follow the notes until cancelled."""
        await keep_connected(
            self._folder,
            self._read_updates,
            lambda: self._on_update(NotesUpdate("offline", self._last)),
            max_line_bytes=MAX_MESSAGE_BYTES,
        )

    async def _read_updates(self, console: JsonLines) -> None:
        self._console = console
        console.send({"iam": NAME})
        async for message in console:
            self._on_update(self._read(message))

    def _read(self, message: Any) -> NotesUpdate:
        try:
            match message:
                case {"notes": None}:
                    self._last = None
                    return NotesUpdate("idle")
                case {"notes": data}:
                    self._last = from_json(PresenterNotes, data, MAX_TEXT_CHARACTERS)
                    return NotesUpdate("presenting", self._last)
                case _:
                    raise ValueError("not the presenter's notes")
        except ValueError as error:
            _log.info("cannot read the console's message: %r", error)
            return NotesUpdate("unreadable", self._last)

    def press(self, key: Key) -> bool:
        """Send a key; return False if no console is connected."""
        return self._console is not None and self._console.send({"do": key})
