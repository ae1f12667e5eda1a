"""Send the presenter's notes to other terminals and accept commands from them.

A client connects as `notes` and receives `{"standing": …}` with each new status, null while there is no presentation.
It may send a command such as `{"do": "next"}`, one of `REMOTE_COMMANDS`.

The notes are the presenter's private view of a presentation, in a second terminal. They show its status, a
`PresentationStatus`. The server runs in the controlling console, the one that may change the lab.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, replace
from operator import itemgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from pghalab.codec import from_json, to_json
from pghalab.lab.host.ipc import MAX_LINE_BYTES
from pghalab.lab.host.json_lines import JsonLines, encode, keep_connected
from pghalab.presenter.status import PresentationChanged, PresentationStatus
from pghalab.session.events import Bus, SessionEvent
from pghalab.text import map_texts

if TYPE_CHECKING:
    from pghalab.presenter.presentation import Presentation

NAME = "notes"
MAX_CLIENTS = 4
MAX_TEXT_CHARACTERS = 20_000
"""Maximum characters of a text, and items of a list, that a client accepts."""
_SIZE_LIMITS = ((8, 40, 8_000), (1, 8, 1_000), (0, 0, 100))
"""Size limits for a status: the number of commands, the number of checks or warnings, and the characters of a text.

They are tried in order until the message fits into one line of the socket's protocol.
"""
_log = logging.getLogger(__name__)


REMOTE_COMMANDS = {
    **{name: name for name in ("next", "back", "pause", "skip", "again", "restart", "faster", "slower")},
    "darken": "toggle_black",
    "panes": "toggle_cluster",
    "mend": "repair",
    "recorded": "toggle_recorded",
}
"""The commands that a client may send, with the presentation's method for each."""


class NotesServer:
    """Sends each status of the presentation to every client, and runs their commands."""

    def __init__(self, bus: Bus) -> None:
        self._presentation: Presentation | None = None
        self._status: PresentationStatus | None = None
        self._clients: set[JsonLines] = set()
        bus.listen(self._on_event)

    def set_presentation(self, presentation: Presentation | None) -> None:
        """Serve the notes of this presentation; None when it is over."""
        self._presentation = presentation
        if presentation is None:
            self._publish(None)

    def _on_event(self, event: SessionEvent) -> None:
        if isinstance(event, PresentationChanged) and self._presentation is not None:
            self._publish(event.status)

    def _publish(self, status: PresentationStatus | None) -> None:
        self._status = status
        message = _to_message(status) if self._clients else None
        for client in self._clients:
            client.send(message)

    async def serve_client(self, client: JsonLines) -> None:
        """Serve one client until it disconnects; raises ValueError for an invalid message."""
        if len(self._clients) >= MAX_CLIENTS:
            raise ValueError(f"at most {MAX_CLIENTS} terminals can show the notes")
        self._clients.add(client)
        try:
            client.send(_to_message(self._status))
            async for message in client:
                self._run_command(message)
        finally:
            self._clients.discard(client)

    def _run_command(self, message: Any) -> None:
        match message:
            case {"do": str(order)} if order in REMOTE_COMMANDS:
                presentation = self._presentation
                if presentation is None or presentation.is_away:
                    return
                if presentation.confirmations.current is None:
                    getattr(presentation, REMOTE_COMMANDS[order])()
                else:
                    presentation.confirmations.press(order)
            case _:
                raise ValueError(f"not a command for the presentation: {message!r:.80}")


def _to_message(status: PresentationStatus | None) -> dict[str, Any]:
    """Return the message with a status, shortened until its JSON is below `MAX_LINE_BYTES`."""
    message: dict[str, Any] = {}
    for commands, items, longest in _SIZE_LIMITS:
        if status is not None:
            status = replace(
                status,
                commands=status.commands[-commands:] if commands else (),
                checks=status.checks[:items],
                warnings=status.warnings[:items],
                findings=status.findings[:items],
            )
        message = {"standing": map_texts(to_json(status), itemgetter(slice(longest)))}
        if len(encode(message)) < MAX_LINE_BYTES:
            break
    return message


@dataclass(frozen=True, slots=True)
class NotesUpdate:
    """The connection to the controlling console, and the last known status."""

    console: Literal["away", "idle", "shows", "strange"]
    """The state of the connection.

    `away`: no console answers; `idle`: there is no presentation; `shows`: there is one; `strange`: the console's
    messages cannot be parsed.
    """
    status: PresentationStatus | None = None
    """The last status that was received; it remains after the console has disconnected."""


class NotesClient:
    """Follows the notes of the console that controls a lab, and reconnects when needed."""

    def __init__(self, folder: Path, on_update: Callable[[NotesUpdate], object]) -> None:
        """`folder` is the lab's state folder; `on_update` is called with each update."""
        self._folder = folder
        self._on_update = on_update
        self._console: JsonLines | None = None
        self._last: PresentationStatus | None = None

    async def follow(self) -> None:
        """Follow the notes until cancelled."""
        await keep_connected(self._folder, self._read_updates, lambda: self._on_update(NotesUpdate("away", self._last)))

    async def _read_updates(self, console: JsonLines) -> None:
        self._console = console
        console.send({"iam": NAME})
        async for message in console:
            self._on_update(self._read(message))

    def _read(self, message: Any) -> NotesUpdate:
        try:
            match message:
                case {"standing": None}:
                    self._last = None
                    return NotesUpdate("idle")
                case {"standing": dict(status)}:
                    self._last = from_json(PresentationStatus, status, MAX_TEXT_CHARACTERS)
                    return NotesUpdate("shows", self._last)
                case _:
                    raise ValueError("not a presentation status")
        except ValueError as error:
            _log.info("cannot read the console's message: %r", error)
            return NotesUpdate("strange", self._last)

    def order(self, order: str) -> bool:
        """Send a command, one of `REMOTE_COMMANDS`; return False if no console is connected."""
        return self._console is not None and self._console.send({"do": order})
