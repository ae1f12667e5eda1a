"""The console's shells on the nodes, reopened when a node returns.

The caller passes a function that draws the output, and sends what the user types.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Literal

from pghalab.lab.types import Container, LabError, LinkChanged, Listener, Node, Terminal, User
from pghalab.session.backend import SessionLab
from pghalab.session.events import ShellClosed, ShellLost, ShellMarked, ShellOpened
from pghalab.session.shells.command_tracker import CommandTracker
from pghalab.session.shells.shell_commands import ShellCommandParser
from pghalab.session.state import SessionState
from pghalab.session.task_runner import Background
from pghalab.text import one_line

ShellState = Literal["opening", "open", "lost", "closed"]

MAX_UNSENT_BYTES = 64 * 1024
"""Bytes that may be typed before a shell is open."""
LINK_REPORT_SECONDS = 2.0
"""Seconds to wait for the report of a lost link after a shell ended without an exit status."""
LEFT_BEHIND = (
    b"\x1b\\\x1b7\x1b[?1049l"
    b"\x1b[?1000l\x1b[?1002l\x1b[?1003l\x1b[?1004l\x1b[?1006l\x1b[?2004l\x1b[?25h\x1b[?1l\x1b>\x1b[0m"
)
"""Resets what a program may have set in a terminal: alternate screen, mouse, paste mode, keys, colours.

Leaving the alternate screen restores the saved cursor position, so the position is saved first.
"""


class Shell:
    """One shell of the console."""

    def __init__(self, number: int, node: str, user: User, size: tuple[int, int], draw: Listener) -> None:
        self.number = number
        """A number from 1, unique in this console."""
        self.node = node
        self.user = user
        self.state: ShellState = "opening"
        self.reason = ""
        """Why it was lost or could not be opened."""
        self.status: int | None = None
        """Its exit status, if it ended by itself."""
        self._size = size
        self._draw = draw
        self._terminal: Terminal | None = None
        self._parser: ShellCommandParser
        self._task: asyncio.Task[None]
        self._unsent = b""
        self._unanswered = 0
        self._refusal_reported = False
        self._quiet = False
        """Do not write into the shell's output that it was lost or reopened."""
        self._on_refused: Callable[[Shell], object]

    @property
    def untracked_reason(self) -> str:
        """Why typed commands cannot be followed now; empty if they can."""
        return self._parser.untracked_reason

    @property
    def location(self) -> tuple[str, str]:
        """The node and user of the last prompt, which may be a shell within this one."""
        return self._parser.location or (self.node, self.user)

    @property
    def prompts(self) -> int:
        """The number of prompts shown, not counting those for input that is still pending."""
        return self._parser.prompts

    @property
    def is_idle(self) -> bool:
        """It shows a prompt, and no input is pending."""
        return self.state == "open" and self._parser.is_idle

    @property
    def has_input(self) -> bool:
        """Something was typed at its prompt, which the user may have deleted again."""
        return self._parser.has_input

    @property
    def enclosing_commands(self) -> list[str]:
        """The commands that have led to its prompt, such as `su` or `ssh`, outermost first."""
        return self._parser.enclosing_commands

    @property
    def profile_read_at(self) -> float:
        """When it last read the user's profile, as `time.time`."""
        return self._parser.profile_read_at

    @property
    def problem(self) -> str:
        """Why nothing can be typed, with the node's name; empty if it can."""
        if self.state not in ("lost", "closed"):
            return ""
        reason = self.reason or "the shell has ended."
        return reason if reason.startswith(f"{self.node}: ") else f"{self.node}: {reason}"

    def write(self, data: bytes) -> None:
        """Send typed input.

        Input is kept until the shell is open, and rejected with a warning while the shell is lost.
        """
        if self.state == "opening" and len(self._unsent) + len(data) <= MAX_UNSENT_BYTES:
            self._unsent += data
        elif self.state == "open" and self._terminal is not None:
            self._unanswered += len(data)
            self._terminal.write(data)
            self._parser.enter(data)
        elif not self._refusal_reported:
            self._refusal_reported = True
            self._on_refused(self)

    def resize(self, columns: int, rows: int) -> None:
        """Set the size of the terminal."""
        self._size = (columns, rows)
        if self._terminal is not None:
            self._terminal.resize(columns, rows)

    async def close(self) -> None:
        """Close the shell and wait until it is closed."""
        if self.state != "closed":
            self._task.cancel()
            await asyncio.wait([self._task])


class Shells:
    """All shells of the console."""

    def __init__(self, state: SessionState, background: Background, command_tracker: CommandTracker) -> None:
        self._state = state
        self._background = background
        self._command_tracker = command_tracker
        self._open: dict[int, Shell] = {}
        self._last = 0
        self._lab: SessionLab | None = None
        self._changed = asyncio.Event()
        self._losses: dict[str, int] = {}
        """How often each node's link was lost."""
        self._loss_reasons: dict[str, str] = {}
        """Why each link was last lost; the link itself soon reports only that it is reconnecting."""

    @property
    def all(self) -> list[Shell]:
        """The open shells, oldest first."""
        return list(self._open.values())

    def open(
        self,
        node: str,
        user: User,
        size: tuple[int, int],
        draw: Listener,
        *,
        quiet: bool = False,
    ) -> Shell:
        """Open a shell on a node, in a terminal of `size` (columns, rows).

        `quiet`: do not write into its output when it is lost or reopened.

        Publishes ShellOpened; ShellLost, and ShellOpened again when the node is back; ShellClosed. Raises LabError if
        the node does not exist or the lab is not open yet.
        """
        backend = self._state.backend
        if backend is None:
            raise self._state.lab_error or LabError("the lab is not open yet.", node=node)
        lab_node = backend.lab.nodes.get(node)
        if lab_node is None:
            raise LabError(f"this lab has no node {node}.", kind="no-node")
        self._subscribe(backend.lab)
        self._last += 1
        shell = Shell(self._last, node, user, size, draw)
        shell._on_refused = self._warn_not_sent
        shell._quiet = quiet
        shell._parser = self._command_tracker.create_parser(
            lambda reason: self._state.bus.publish(ShellMarked(shell.number, reason))
        )
        self._open[shell.number] = shell
        shell._task = self._background.spawn(self._run_until_closed(shell, lab_node), f"a shell on {node}")
        shell._task.add_done_callback(lambda _: self._shell_closed(shell))
        return shell

    async def close(self) -> None:
        """Close all shells."""
        await asyncio.gather(*(shell.close() for shell in self.all))

    def _subscribe(self, lab: SessionLab) -> None:
        if lab is not self._lab:
            self._lab = lab
            lab.subscribe(self._link_changed)

    def _link_changed(self, change: LinkChanged | Container) -> None:
        if isinstance(change, LinkChanged):
            if change.link in ("down", "refused"):
                self._loss_reasons[change.node] = change.reason
            if change.link != "up":
                self._losses[change.node] = self._losses.get(change.node, 0) + 1
            event = self._changed
            self._changed = asyncio.Event()
            event.set()

    async def _wait_until(self, holds: Callable[[], bool]) -> None:
        """Wait until a condition holds, checking it after each change of a link."""
        while not holds():
            await self._changed.wait()

    def _warn_not_sent(self, shell: Shell) -> None:
        reason = shell.reason or "it is not open yet"
        self._state.bus.notice(f"{shell.user}@{shell.node}: input is not sent: {reason}", "warning")

    async def _run_until_closed(self, shell: Shell, node: Node) -> None:
        """Open the shell, and reopen it whenever its node is back, until it ends or is closed."""
        reopened = False
        try:
            while True:
                losses = self._losses.get(shell.node, 0)
                try:
                    shell._terminal = await node.shell(shell.user, shell._size)
                except LabError as error:
                    if error.kind == "connecting":
                        # The console has just been opened, or the node started.
                        await self._changed.wait()
                        continue
                    if error.kind == "timeout" and node.link == "up":
                        # The node is only busy: without an answer, its connection would end.
                        continue
                    if not reopened or node.link == "up":
                        shell.reason = str(error)
                        return
                    # The node was lost again.
                else:
                    if reopened and not shell._quiet:
                        message = f"\r\n[pghalab: {shell.node} is back. This is a new shell.]\r\n"
                        await _wait_if_needed(shell._draw(message.encode()))
                    await self._forward_output(shell, reopened)
                    shell.status = await shell._terminal.wait()
                    if shell.status is not None or not await self._detect_loss(shell, node, losses):
                        return
                reopened = True
                await self._wait_until(lambda: node.link == "up")
        finally:
            terminal = shell._terminal
            shell._terminal = None
            if terminal is not None:
                await terminal.close()

    def _shell_closed(self, shell: Shell) -> None:
        shell._parser.close()
        shell.state = "closed"
        self._open.pop(shell.number, None)
        self._state.bus.publish(ShellClosed(shell.number, shell.node, shell.user, shell.status, shell.reason))

    async def _forward_output(self, shell: Shell, again: bool) -> None:
        """Pass the shell's output on until it ends."""
        assert shell._terminal is not None
        shell.state = "open"
        shell.reason = ""
        shell._unanswered = 0
        shell._refusal_reported = False
        shell._terminal.resize(*shell._size)
        self._state.bus.publish(ShellOpened(shell.number, shell.node, shell.user, again))
        waiting = shell._unsent
        shell._unsent = b""
        if waiting:
            shell.write(waiting)

        def forward(data: bytes) -> Awaitable[object] | None:
            shell._unanswered = 0
            # Parse before drawing: the terminal's replies to this output must count as later input.
            shell._parser.feed(data)
            return shell._draw(data)

        await shell._terminal.listen(forward)

    async def _detect_loss(self, shell: Shell, node: Node, losses: int) -> bool:
        """Return whether a shell ended because its node was lost, and report it."""
        if shell._terminal is not None:
            terminal = shell._terminal
            shell._terminal = None
            await terminal.close()
        shell._parser.close()
        try:
            async with asyncio.timeout(LINK_REPORT_SECONDS):
                await self._wait_until(lambda: node.link != "up" or self._losses.get(shell.node, 0) != losses)
        except TimeoutError:
            shell.reason = "it was killed by a signal"
            return False
        reason = node.link_reason if node.link in ("down", "refused") else self._loss_reasons.get(shell.node, "")
        shell.state = "lost"
        shell.reason = reason or "the ssh connection was lost."
        unconfirmed = shell._unanswered
        self._state.bus.publish(ShellLost(shell.number, shell.node, shell.user, shell.reason, unconfirmed))
        message = f"\r\n[pghalab: connection to this shell lost: {one_line(shell.reason)}]\r\n"
        if unconfirmed:
            message += f"[pghalab: the last {unconfirmed} bytes you typed may not have arrived]\r\n"
        await _wait_if_needed(shell._draw(LEFT_BEHIND + (b"" if shell._quiet else message.encode())))
        return True


async def _wait_if_needed(waits: Awaitable[object] | None) -> None:
    if waits is not None:
        await waits
