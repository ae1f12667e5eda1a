"""The shells and pages of a presentation without a screen."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable

from pghalab.course.models import Step
from pghalab.lab.types import LabError, User
from pghalab.session.session import Session
from pghalab.session.shells.open_shells import Shell
from tests.support.fake_lab.shell import FakeTerminal

READY = b"\x1b[?2004h"
"""bash reads its line and accepts bracketed pastes."""
BECOMES = "sudo -E -u postgres /bin/bash -l"
CLEARED = b"\x1b[H\x1b[2J$ "
_KEYS = re.compile(rb"\x1b\[200~(.*?)\x1b\[201~|([\x03\x0c\r])|([^\x03\x0c\r\x1b]+)", re.DOTALL)


class BashTerminal(FakeTerminal):
    """A shell that reads lines as bash does: it keeps pasted newlines, Ctrl+C drops the line, Enter runs it."""

    obeys: Callable[[str], str] = staticmethod(lambda line: "")
    """Runs a command, and returns its output."""
    slow = False
    """Whether commands keep running until the test ends them."""

    def __init__(self, user: str, node: str, size: tuple[int, int], number: int) -> None:
        super().__init__(user, node, size, number)
        self.line = b""
        self.entered: list[str] = []
        self.say(READY)
        self.prompt()

    def write(self, data: bytes) -> None:
        """Echo the input, and run the line on Enter."""
        super().write(data)
        for pasted, key, typed in _KEYS.findall(data):
            if key == b"\r":
                self._enter()
            elif key == b"\x03":
                self.line = b""
                self.say(b"^C\r\n")
                self.prompt()
            elif key:
                self.say(CLEARED + self.line)
            else:
                self.line += pasted or typed
                self.say((pasted or typed).replace(b"\n", b"\r\n"))

    def _enter(self) -> None:
        line = self.line.decode()
        self.line = b""
        self.say(b"\r\n")
        if not line:
            self.prompt()
            return
        self.begin(line)
        if line == BECOMES:
            _, _, node = self.who
            self.who = (f"{id(self):016x}"[-16:], "postgres", node)
            self.prompt()
            return
        self.entered.append(line)
        self.say(type(self).obeys(line).replace("\n", "\r\n").encode())
        if not self.slow:
            self.finish()


class FakeProjector:
    """The part of the presentation screen that shows pages and shells."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.shells: dict[tuple[str, User], Shell] = {}
        self.front: Shell | None = None
        self.pages = 1
        self.page = 1
        self.confirmation = None

    @property
    def shell(self) -> FakeProjector:
        """The shell in front."""
        return self

    def show_confirmation(self, confirmations) -> None:
        """Show a question for the presenter."""
        self.confirmation = confirmations.current

    def next_page(self) -> bool:
        """Show the next page. Return False if there is none."""
        if self.page >= self.pages:
            self.page = self.pages = 1
            return False
        self.page += 1
        return True

    def previous_page(self) -> bool:
        """Show the previous page. Return False if there is none."""
        if self.page == 1:
            return False
        self.page -= 1
        return True

    async def open_shell(self, step: Step, node: str, user: User) -> None:
        """Show the shell of a user on a node, and wait for its prompt."""
        found = self.shells.get((node, user))
        if found is None or found.state == "closed":
            found = self.shells[node, user] = self._session.shells.open(node, user, (80, 24), lambda data: None)
        self.front = found
        while not found.is_idle:
            if found.problem:
                raise LabError(found.problem)
            await asyncio.sleep(0.005)

    def fit_command(self, command: str) -> str:
        """Return the command unchanged."""
        return command

    def type_text(self, text: str) -> None:
        """Type a text; newlines are pasted."""
        assert self.front is not None
        self.front.write(text.encode().replace(b"\n", b"\x1b[200~\n\x1b[201~"))

    def press_enter(self, expected_output: str = "") -> None:
        """Press Enter."""
        assert self.front is not None
        self.front.write(b"\r")

    def clear_input(self) -> None:
        """Press Ctrl+C."""
        assert self.front is not None
        self.front.write(b"\x03")

    @property
    def prompts(self) -> int:
        """The number of prompts so far."""
        return self.front.prompts if self.front is not None else 0

    @property
    def problem(self) -> str:
        """Why the shell accepts no input."""
        return self.front.problem if self.front is not None else ""

    @property
    def untracked_reason(self) -> str:
        """Why the shell does not report its commands."""
        return self.front.untracked_reason if self.front is not None else ""
