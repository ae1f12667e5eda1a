"""Type into the console's shells on a real lab."""

from pghalab.session.events import CommandTyped, SessionEvent
from tests.support.waiting import until


class ShellTester:
    """A session on a real lab, and its events."""

    def __init__(self, session, settings, engine):
        self.session = session
        self.settings = settings
        self.engine = engine
        self.events: list[SessionEvent] = []
        session.bus.listen(self.events.append)
        self.drawn: dict[int, bytes] = {}

    @property
    def backend(self):
        assert self.session.state.backend is not None
        return self.session.state.backend

    def typed(self):
        """Return the typed commands: user and node, text, status."""
        found = [event.run for event in self.events if isinstance(event, CommandTyped)]
        return [(f"{one.user}@{one.node}", one.command, one.status) for one in found]

    async def open(self, node, user):
        """Open a shell and wait for its prompt."""

        def draw(data):
            self.drawn[shell.number] = self.drawn.get(shell.number, b"") + data

        shell = self.session.shells.open(node, user, (100, 30), draw)
        await until(lambda: shell.state == "closed" or self.who(shell) != "")
        assert shell.state == "open", shell.reason
        return shell

    def who(self, shell):
        """Return the user and node of the current prompt, or an empty text."""
        marks = shell._parser._mark_parser
        return marks.who if marks.at_prompt else ""

    async def enter(self, shell, line):
        """Type a command and wait for its end."""
        before = len(self.typed())
        shell.write(f"{line}\r".encode())
        await until(lambda: len(self.typed()) > before)
        await until(lambda: bool(self.who(shell)))
        return self.typed()[-1]

    async def go(self, shell, line, who):
        """Type a command that opens a nested shell, and wait for its prompt."""
        depth = len(shell._parser._mark_parser._shells)
        shell.write(f"{line}\r".encode())
        await until(lambda: len(shell._parser._mark_parser._shells) > depth and self.who(shell) == who)

    async def leave(self, shell):
        """Leave the innermost shell."""
        depth = len(shell._parser._mark_parser._shells)
        shell.write(b"exit\r")
        await until(lambda: len(shell._parser._mark_parser._shells) < depth and bool(self.who(shell)))
