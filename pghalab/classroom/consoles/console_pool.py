"""The consoles of all participants."""

from __future__ import annotations

from collections.abc import Callable

from pghalab.classroom.board import Presence
from pghalab.classroom.consoles.console_process import ConsoleProcess


class ParticipantConsoles:
    """Has one console for each lab. A console starts when its participant opens the page."""

    def __init__(self, create: Callable[[str], ConsoleProcess] = ConsoleProcess) -> None:
        """`create` returns the console of a lab."""
        self._create = create
        self._consoles: dict[str, ConsoleProcess] = {}

    def find(self, lab: str) -> ConsoleProcess:
        """Return the console of a lab, whose process need not be running."""
        if lab not in self._consoles:
            self._consoles[lab] = self._create(lab)
        return self._consoles[lab]

    async def close(self, lab: str, reason: str) -> None:
        """Close the console of a lab, and show the reason to its browsers until `reopen`."""
        await self.find(lab).close(reason)

    async def reopen(self, lab: str) -> None:
        """Let the console run again. It starts at once if a browser waits for it; raises OSError."""
        await self.find(lab).reopen()

    def is_attended(self, lab: str) -> bool:
        """Return whether the participant's browser is connected, also while the console is closed."""
        return self.find(lab).attended

    def send(self, lab: str, kind: str, value: object) -> None:
        """Send a message to the participant's browser, if it is connected."""
        if (browser := self.find(lab).typist) is not None:
            browser.send(kind, value)

    def remove(self, lab: str) -> None:
        """Forget a closed console.

        If the lab gets a new participant, browsers that still show the old console do not see the new one.
        """
        self._consoles.pop(lab, None)

    def presence(self, lab: str) -> Presence:
        """Return whether the console runs, and whether a browser shows it."""
        console = self.find(lab)
        if not console.running:
            return "closed"
        return "here" if console.attended else "away"
