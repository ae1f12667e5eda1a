"""An SSH shell on one node, beside the map of the cluster in “What if?”."""

from __future__ import annotations

from typing import Any, cast

from textual import on
from textual.app import ComposeResult, SuspendNotSupported
from textual.containers import Vertical
from textual.message import Message

from pghalab.lab.ssh.shell import run_shell
from pghalab.lab.types import LabError, Node
from pghalab.session.shells.reconnecting_shell import ReconnectingShell, ShellDisplay
from pghalab.widgets.keys import format_keys
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import plain


class NodeShell(Vertical):
    """A terminal with a shell on one node. The shell keeps running while the widget is hidden."""

    class Closed(Message):
        """The user has left or ended the shell."""

    def __init__(self, node: Node) -> None:
        super().__init__()
        self.node = node
        self._shell = ReconnectingShell(node)
        self._view = TerminalView(lambda _, data: self._shell.write(data))

    def compose(self) -> ComposeResult:
        """Create the terminal."""
        yield self._view

    def on_mount(self) -> None:
        """Open the shell after the layout, so that its PTY starts with the right size."""
        self.border_title = plain(format_keys(self, f"{self.node.name} · {{shell.leave}} returns to the map"))
        self._shell.connect(ShellDisplay(self._view.receive, self._leave))
        self.call_after_refresh(self._start)

    def _start(self) -> None:
        self._shell.resize(*self._view.available_size)
        self.run_worker(self._shell.run())

    def enter(self) -> None:
        """Show and focus the shell, and reopen it if it has ended."""
        self.display = True
        self._shell.reopen()
        self.screen.set_focus(self._view)

    @on(TerminalView.Left)
    def _leave(self) -> None:
        if self.display:
            self.post_message(self.Closed())

    @on(TerminalView.Resized)
    def _resized(self, event: TerminalView.Resized) -> None:
        self._shell.resize(event.columns, event.rows)

    @on(TerminalView.Copied)
    def _copied(self, event: TerminalView.Copied) -> None:
        self.app.copy_to_clipboard(event.text)

    @on(TerminalView.FullScreenRequested)
    async def _fill_with_shell(self) -> None:
        """Run a shell in the user's whole terminal, as the fallback if the terminal emulator library is missing."""
        try:
            with self.app.suspend(), self.app.batch_update():
                await run_shell(cast(Any, self.node), "postgres")
        except (LabError, SuspendNotSupported) as error:
            self.notify(str(error), severity="error", markup=False)
        self._leave()
