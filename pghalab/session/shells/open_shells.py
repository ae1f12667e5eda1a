"""The console's shells on the nodes, reopened when a node returns.

The caller passes a function that draws the output, and sends what the user types.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Literal

from pghalab.lab.types import LabError, Listener, Node, Terminal, User
from pghalab.session.events import Bus, ShellClosed, ShellLost, ShellOpened, ShellTrackingChanged
from pghalab.session.shells.command_tracker import CommandTracker
from pghalab.session.shells.link_watcher import LinkWatcher
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.session.state import SessionState
from pghalab.session.task_runner import BackgroundTasks
from pghalab.text import one_line

ShellState = Literal["opening", "open", "lost", "closed"]

MAX_UNSENT_BYTES = 64 * 1024
"""Bytes that may be typed before a shell is open."""
LINK_REPORT_SECONDS = 2.0
"""Seconds to wait for the report of a lost SSH connection after a shell ended without an exit status."""
RESET_TERMINAL_MODES = (
    b"\x1b\\\x1b7\x1b[?1049l"
    b"\x1b[?1000l\x1b[?1002l\x1b[?1003l\x1b[?1004l\x1b[?1006l\x1b[?2004l\x1b[?25h\x1b[?1l\x1b>\x1b[0m"
)
"""Resets what a program may have set in a terminal: alternate screen, mouse, paste mode, keys, colours.

Leaving the alternate screen restores the saved cursor position, so the position is saved first.
"""


class Shell:
    """One shell of the console."""

    def __init__(
        self,
        number: int,
        node: str,
        user: User,
        size: tuple[int, int],
        draw: Listener,
        *,
        bus: Bus,
        links: LinkWatcher,
        command_tracker: CommandTracker,
        quiet: bool,
    ) -> None:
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
        self._bus = bus
        self._links = links
        self._terminal: Terminal | None = None
        self._parser = command_tracker.create_parser(lambda reason: bus.publish(ShellTrackingChanged(number, reason)))
        self._task: asyncio.Task[None]
        self._unsent = b""
        self._unanswered = 0
        self._refusal_reported = False
        self._quiet = quiet
        """Do not write into the shell's output that it was lost or reopened."""

    @property
    def untracked_reason(self) -> str:
        """Why pghalab cannot recognise the typed commands in the shell's output now; empty if it can."""
        return self._parser.untracked_reason

    @property
    def location(self) -> tuple[str, str]:
        """The node and user of the last prompt, which may be that of a nested shell."""
        return self._parser.location or (self.node, self.user)

    @property
    def prompts(self) -> int:
        """The number of prompts shown, not counting those for input that is still pending."""
        return self._parser.prompts

    @property
    def is_idle(self) -> bool:
        """Whether the shell shows a prompt, and no input is pending."""
        return self.state == "open" and self._parser.is_idle

    @property
    def is_dead(self) -> bool:
        """Whether the shell has ended, or has lost its node."""
        return self.state in ("lost", "closed")

    @property
    def screen_command(self) -> ShellCommand | None:
        """The running command, while its editor or pager fills the screen."""
        return self._parser.screen_command

    @property
    def has_input(self) -> bool:
        """Whether something was typed at the prompt, which the user may have deleted again."""
        return self._parser.has_input

    @property
    def enclosing_commands(self) -> list[str]:
        """The commands that have opened the current nested shell, such as `su` or `ssh`, outermost first."""
        return self._parser.enclosing_commands

    @property
    def profile_read_at(self) -> float:
        """When the shell last sourced `~/.profile`, as a Unix timestamp."""
        return self._parser.profile_read_at

    @property
    def problem(self) -> str:
        """Why the shell accepts no input, as a message that begins with the node's name; empty if it accepts input."""
        if not self.is_dead:
            return ""
        reason = self.reason or "the shell has ended."
        return reason if reason.startswith(f"{self.node}: ") else f"{self.node}: {reason}"

    def start(self, node: Node, background: BackgroundTasks, on_closed: Callable[[], object]) -> None:
        """Open the shell in the background. `on_closed` is called before ShellClosed is published."""
        self._task = background.spawn(self._run_until_closed(node), f"a shell on {self.node}")
        self._task.add_done_callback(lambda _: self._finish(on_closed))

    def write(self, data: bytes) -> None:
        """Send typed input.

        Input is buffered until the shell is open, and rejected with a warning while the shell is lost.
        """
        if self.state == "opening" and len(self._unsent) + len(data) <= MAX_UNSENT_BYTES:
            self._unsent += data
        elif self.state == "open" and self._terminal is not None:
            self._unanswered += len(data)
            self._terminal.write(data)
            self._parser.enter(data)
        elif not self._refusal_reported:
            self._refusal_reported = True
            self._warn_not_sent()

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

    def _warn_not_sent(self) -> None:
        reason = self.reason or "it is not open yet"
        self._bus.notice(f"{self.user}@{self.node}: input is not sent: {reason}", "warning")

    async def _run_until_closed(self, node: Node) -> None:
        """Open the shell, and reopen it whenever its node is back, until it ends or is closed."""
        reopened = False
        try:
            while True:
                losses = self._links.count_losses(self.node)
                try:
                    self._terminal = await node.shell(self.user, self._size)
                except LabError as error:
                    if error.kind == "connecting":
                        # The console has just been opened, or the node started.
                        await self._links.wait_for_change()
                        continue
                    if error.kind == "timeout" and node.link == "up":
                        # The node is only busy: without an answer, its connection would end.
                        continue
                    if not reopened or node.link == "up":
                        self.reason = str(error)
                        return
                    # The node was lost again.
                else:
                    if reopened and not self._quiet:
                        message = f"\r\n[pghalab: {self.node} is back. This is a new shell.]\r\n"
                        await _wait_if_needed(self._draw(message.encode()))
                    await self._forward_output(reopened)
                    self.status = await self._terminal.wait()
                    if self.status is not None or not await self._detect_loss(node, losses):
                        return
                reopened = True
                await self._links.wait_until(lambda: node.link == "up")
        finally:
            terminal = self._terminal
            self._terminal = None
            if terminal is not None:
                await terminal.close()

    def _finish(self, on_closed: Callable[[], object]) -> None:
        self._parser.close()
        self.state = "closed"
        on_closed()
        self._bus.publish(ShellClosed(self.number, self.node, self.user, self.status, self.reason))

    async def _forward_output(self, again: bool) -> None:
        """Pass the shell's output on until it ends."""
        assert self._terminal is not None
        self.state = "open"
        self.reason = ""
        self._unanswered = 0
        self._refusal_reported = False
        self._terminal.resize(*self._size)
        self._bus.publish(ShellOpened(self.number, self.node, self.user, again))
        waiting = self._unsent
        self._unsent = b""
        if waiting:
            self.write(waiting)

        def forward(data: bytes) -> Awaitable[object] | None:
            self._unanswered = 0
            # Parse before drawing: the terminal's replies to this output must count as later input.
            self._parser.feed(data)
            return self._draw(data)

        await self._terminal.listen(forward)

    async def _detect_loss(self, node: Node, losses: int) -> bool:
        """Return whether a shell ended because its node was lost, and report it."""
        if self._terminal is not None:
            terminal = self._terminal
            self._terminal = None
            await terminal.close()
        self._parser.close()
        try:
            async with asyncio.timeout(LINK_REPORT_SECONDS):
                await self._links.wait_until(lambda: node.link != "up" or self._links.count_losses(self.node) != losses)
        except TimeoutError:
            self.reason = "it was killed by a signal"
            return False
        reason = node.link_reason if node.link in ("down", "refused") else self._links.get_loss_reason(self.node)
        self.state = "lost"
        self.reason = reason or "the ssh connection was lost."
        unconfirmed = self._unanswered
        self._bus.publish(ShellLost(self.number, self.node, self.user, self.reason, unconfirmed))
        message = f"\r\n[pghalab: connection to this shell lost: {one_line(self.reason)}]\r\n"
        if unconfirmed:
            message += f"[pghalab: the last {unconfirmed} bytes you typed may not have arrived]\r\n"
        await _wait_if_needed(self._draw(RESET_TERMINAL_MODES + (b"" if self._quiet else message.encode())))
        return True


class Shells:
    """All shells of the console."""

    def __init__(self, state: SessionState, background: BackgroundTasks, command_tracker: CommandTracker) -> None:
        self._state = state
        self._background = background
        self._command_tracker = command_tracker
        self._open: dict[int, Shell] = {}
        self._last = 0
        self._links = LinkWatcher()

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

        With `quiet`, no notice is written into the shell's output when its connection is lost or reopened.

        Publishes ShellOpened; ShellLost, and ShellOpened again when the node is back; ShellClosed. Raises LabError if
        the node does not exist or the lab is not open yet.
        """
        backend = self._state.backend
        if backend is None:
            raise self._state.lab_error or LabError("the lab is not open yet.", node=node)
        lab_node = backend.lab.nodes.get(node)
        if lab_node is None:
            raise LabError(f"this lab has no node {node}.")
        self._links.watch(backend.lab)
        self._last += 1
        shell = Shell(
            self._last,
            node,
            user,
            size,
            draw,
            bus=self._state.bus,
            links=self._links,
            command_tracker=self._command_tracker,
            quiet=quiet,
        )
        self._open[shell.number] = shell
        shell.start(lab_node, self._background, on_closed=lambda: self._open.pop(shell.number, None))
        return shell

    async def close(self) -> None:
        """Close all shells."""
        await asyncio.gather(*(shell.close() for shell in self.all))


async def _wait_if_needed(waits: Awaitable[object] | None) -> None:
    if waits is not None:
        await waits
