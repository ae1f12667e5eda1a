"""The player's shell during a night. Its commands are recorded for the debrief."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from pghalab.course.run import Run
from pghalab.lab.types import LabError, Node
from pghalab.session.shells.reconnecting_shell import ReconnectingShell
from pghalab.session.shells.shell_commands import ShellCommand, ShellCommandParser

HINT_COMMAND = "hint"
_HINT_PROGRAM = f"/usr/local/bin/{HINT_COMMAND}"


class NightShell(ReconnectingShell):
    """A reconnecting shell that records its commands, and in which the player can ask for a hint."""

    def __init__(self, node: Node, commands: list[Run]) -> None:
        super().__init__(node, self.create_parser())
        self._commands = commands
        self.on_hint: Callable[[], object] = lambda: None
        """Called when the player has typed `hint`."""

    def create_parser(self) -> ShellCommandParser:
        """Return a parser that finds the commands in one terminal's output, and records them.

        If the player types the command `hint`, it is not recorded, and `on_hint` is called instead.
        """
        return ShellCommandParser(began=self._command_began, ended=self._command_ended)

    async def run(self) -> None:
        """Keep a shell open until cancelled."""
        # Without such a program, bash would print an error below the player's request.
        with suppress(LabError):
            await self.node.run(f"[ -e {_HINT_PROGRAM} ] || ln -s /bin/true {_HINT_PROGRAM}", timeout=5.0)
        await super().run()

    def _command_began(self, command: ShellCommand) -> None:
        if command.command not in ("", "exit", HINT_COMMAND):
            self._commands.append(command)

    def _command_ended(self, command: ShellCommand) -> None:
        if command.command == HINT_COMMAND:
            self.on_hint()
