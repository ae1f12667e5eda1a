"""The pane with the SSH shells on the cluster's nodes, each in a tab.

The session owns the shells, and this pane only displays them.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.message import Message
from textual.widgets import Button

from pghalab.course.steps import AS_POSTGRES
from pghalab.lab.types import LabError, Listener, User
from pghalab.session.events import (
    SessionEvent,
    ShellClosed,
    ShellLost,
    ShellOpened,
    ShellTrackingChanged,
    StatesChanged,
)
from pghalab.session.session import Session
from pghalab.session.shells.open_shells import Shell
from pghalab.theme import BAD, QUIET, WARN
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import plain

SIZE = (80, 24)
"""Columns and rows of a terminal before its layout."""
_STATE_MARKS = {"opening": ("◐ ", WARN), "open": ("", ""), "lost": ("✗ ", BAD), "closed": ("■ ", QUIET)}
_TAB_MARGIN_COLUMNS = 3
_NEW_TAB_COLUMNS = 8
"""The columns reserved for the "+" button, and for enough of the border to show the focus."""


class Tab(Button, can_focus=False):
    """The tab of one shell."""

    def __init__(self, shell: Shell) -> None:
        super().__init__(compact=True)
        self.shell = shell

    def show(self, name: str, *, front: bool) -> None:
        """Show the shell's name, and its state unless it is open."""
        label = Content.assemble(_STATE_MARKS[self.shell.state], plain(name))
        if label != self.label:
            self.label = label
            # Its width depends on the label.
            self.refresh(layout=True)
        self.set_class(front, "-front")


def name_shells(shells: Sequence[Shell]) -> list[str]:
    """Return a unique name for each shell, such as `postgres@pgha2 via pgha1 (2)`.

    If the user has run `ssh` or `su` in a shell, `via` names the node or user with which that shell was opened. A
    number tells equal names apart.
    """
    names = []
    counts: Counter[str] = Counter()
    for shell in shells:
        node, user = shell.location
        name = f"{user}@{node}"
        if node != shell.node:
            name += f" via {shell.node}"
        elif user != shell.user:
            name += f" via {shell.user}"
        counts[name] += 1
        names.append(name if counts[name] == 1 else f"{name} ({counts[name]})")
    return names


class ShellPane(Vertical):
    """Shows the terminals of the session's shells."""

    DEFAULT_CSS = """
    ShellPane { height: 1fr; }
    ShellPane #shell-tabs { height: 1; width: 1fr; hatch: "─" $secondary 60%; }
    ShellPane #shell-tabs.-focused { hatch: "━" $primary; }
    ShellPane #shell-tabs Button { min-width: 3; margin: 0 0 0 1; color: $foreground 60%; background: $background;
        text-style: none; }
    ShellPane #shell-tabs Tab.-front { color: $foreground; text-style: bold; }
    ShellPane #shell-tabs.-focused Tab.-front { color: $primary; text-style: bold reverse; }
    ShellPane TerminalView { display: none; }
    ShellPane TerminalView.-front { display: block; }
    """
    ALLOW_MAXIMIZE = True
    QUIET: ClassVar[bool] = False
    """Whether messages about a lost connection are kept out of the shell's terminal."""
    PROMPT_TIMEOUT_SECONDS: ClassVar[float | None] = 10.0
    """The timeout in seconds for a prompt; None waits as long as the shell is connected."""

    @dataclass
    class Left(Message):
        """A request to move the focus out of the pane, because the user is leaving it or the last shell closed."""

        to: str = "lesson"
        """The area to focus: `lesson`, or `live` for the cluster's panes."""

    def __init__(self, session: Session, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id)
        self._session = session
        self._views: dict[int, TerminalView] = {}
        self._tabs: dict[int, Tab] = {}
        self._below: dict[int, int] = {}
        self._selected = 0
        """The number of the current shell; 0 if there is none yet."""
        self._typed_ahead = b""
        """Keys that were typed before the shell was ready."""
        self._is_buffering_input = False
        self._replaced_placeholder: TerminalView | None = None
        """The last placeholder terminal that a shell has replaced. A key may still be in its message queue."""

    def compose(self) -> ComposeResult:
        """Create the tab bar. Each shell adds its tab and its terminal later."""
        button = Button("+", id="shell-new", compact=True, action="screen.another_shell")
        button.can_focus = False
        yield Horizontal(button, id="shell-tabs")

    def on_mount(self) -> None:
        """Subscribe to the session's events."""
        self._session.bus.listen(self._handle_event)

    def on_unmount(self) -> None:
        """Unsubscribe from the session's events."""
        self._session.bus.unlisten(self._handle_event)

    def _handle_event(self, event: SessionEvent) -> None:
        if isinstance(event, ShellClosed):
            self.call_later(self._shell_closed, event)
        elif isinstance(event, (ShellOpened, ShellLost, ShellTrackingChanged, StatesChanged)):
            self.call_later(self._update_tabs)

    @property
    def shell(self) -> Shell | None:
        """The current shell."""
        tab = self._tabs.get(self._selected)
        return tab.shell if tab is not None else None

    @property
    def view(self) -> TerminalView | None:
        """The terminal of the current shell."""
        return self._views.get(self._selected)

    @property
    def count(self) -> int:
        """The number of shells."""
        return len(self._tabs)

    def show_focus(self, *, has_keys: bool) -> None:
        """Highlight the tab bar while a shell has the keyboard focus."""
        edge = self.query_one("#shell-tabs")
        edge.set_class(has_keys, "-focused")
        # Textual does not repaint when only the `hatch` style changes.
        edge.refresh()

    def on_resize(self) -> None:
        """Show the tabs that fit."""
        self._update_tabs()

    def list_shells(self, node: str, user: User) -> list[Shell]:
        """Return the shells whose prompt belongs to this user and node, even after `ssh` or `su`.

        The current one comes first, and then the newest.
        """
        tabs = self._sort_tabs()
        return [tab.shell for tab in tabs if tab.shell.location == (node, user) and tab.shell.state != "closed"]

    def is_at_empty_prompt(self, shell: Shell) -> bool:
        """Return whether a shell is waiting for a command, and nothing has been typed at its prompt."""
        return shell.is_idle and (not shell.has_input or self._views[shell.number].shows_empty_prompt)

    @contextmanager
    def buffer_input(self) -> Iterator[None]:
        """Buffer the user's keys during a `with` block, and then send them to the current shell.

        If the block raises, the keys are dropped, because they would reach the wrong shell.
        """
        self._is_buffering_input = True
        try:
            yield
            self._is_buffering_input = False
            if (shell := self.shell) is not None:
                self._send_typed_ahead(shell)
        finally:
            self._is_buffering_input = False
            self._typed_ahead = b""

    def _send_typed_ahead(self, shell: Shell) -> None:
        if self._typed_ahead and not self._is_buffering_input:
            shell.write(self._typed_ahead)
            self._typed_ahead = b""

    def open_placeholder(self) -> None:
        """Focus an empty placeholder terminal, which buffers the user's keys for the shell that is about to open."""
        if PLACEHOLDER not in self._views:
            self._views[PLACEHOLDER] = TerminalView(self._send_input)
            self.mount(self._views[PLACEHOLDER])
        self._selected = PLACEHOLDER
        self._update_tabs()
        self.screen.set_focus(self._views[PLACEHOLDER])

    def close_placeholder(self, instead: Shell | None = None) -> None:
        """Remove the placeholder terminal, and select the shell `instead`, or else the newest shell."""
        view = self._views.pop(PLACEHOLDER, None)
        if instead is None:
            self._typed_ahead = b""
        if view is None:
            return
        view.remove()
        if instead is not None:
            self._replaced_placeholder = view
            self._send_typed_ahead(instead)
        if number := instead.number if instead is not None else next(reversed(self._tabs), 0):
            self.select_shell(number)

    async def open(self, node: str, user: User) -> Shell:
        """Open and select a shell; raises LabError."""
        expected = PLACEHOLDER in self._views
        view = self._views[PLACEHOLDER] if expected else TerminalView(self._send_input)
        try:
            shell = self._session.shells.open(node, user, SIZE, self.output_listener(view), quiet=self.QUIET)
        except LabError:
            self.close_placeholder()
            raise
        self._views.pop(PLACEHOLDER, None)
        tab = Tab(shell)
        self._views[shell.number] = view
        self._tabs[shell.number] = tab
        if expected:
            if view.content_size:
                # The terminal was resized before the shell existed.
                shell.resize(*view.available_size)
            self._send_typed_ahead(shell)
            self.select_shell(shell.number)
        await self.query_one("#shell-tabs").mount(tab, before="#shell-new")
        if not expected:
            await self.mount(view)
            self.select_shell(shell.number)
        return shell

    async def become(self, user: User, shell: Shell) -> None:
        """If `user` is postgres, type `sudo -E` into a root shell to switch to that user; otherwise do nothing.

        Raises LabError, TimeoutError.
        """
        if user == "postgres" and (view := self._views.get(shell.number)) is not None:
            await self.wait_until(shell, view, lambda: shell.state == "open" and view.accepts_pastes)
            shell.write(AS_POSTGRES.encode() + b"\r")
            await self.wait_until(shell, view, lambda: shell.location == (shell.node, user) and view.accepts_pastes)

    def output_listener(self, view: TerminalView) -> Listener:
        """Return the listener that draws a shell's output."""
        return view.receive

    def select_shell(self, number: int) -> None:
        """Select and focus a shell."""
        self._selected = number
        self._update_tabs()
        if (view := self.view) is not None:
            # Set the focus now, so that the shell gets the keys that follow.
            self.screen.set_focus(view)

    def select_next(self, by: int) -> None:
        """Select the next or the previous shell."""
        numbers = list(self._tabs)
        if self._selected in numbers:
            self.select_shell(numbers[(numbers.index(self._selected) + by) % len(numbers)])

    async def paste_at_prompt(self, text: str) -> None:
        """Paste text at the prompt of the current shell, without running it; raises LabError, TimeoutError.

        Wait for the prompt of a new shell: before it, the terminal would show the text as control characters.
        """
        shell = self.shell
        view = self.view
        if shell is None or view is None:
            return
        await self.wait_until(shell, view, lambda: shell.state == "open" and view.accepts_pastes)
        if text:
            view.paste(text)

    async def wait_until(self, shell: Shell, view: TerminalView, holds: Callable[[], bool]) -> None:
        """Poll until `holds()` is true.

        Raises LabError if the shell ends first, and TimeoutError after `PROMPT_TIMEOUT_SECONDS`.
        """
        async with asyncio.timeout(self.PROMPT_TIMEOUT_SECONDS):
            while not holds():
                if view.engine_error:
                    raise LabError(view.engine_error, node=shell.node)
                if shell.problem:
                    raise LabError(shell.problem)
                # The end of a shell or of its connection draws nothing, so no single event covers all causes.
                await asyncio.sleep(PROMPT_POLL_SECONDS)

    def _update_tabs(self) -> None:
        for number, view in self._views.items():
            view.set_class(number == self._selected, "-front")
        tabs = list(self._tabs.values())
        for tab, name in zip(tabs, name_shells([tab.shell for tab in tabs]), strict=True):
            tab.show(name, front=tab.shell.number == self._selected)
        room = self.app.size.width - _NEW_TAB_COLUMNS
        for tab in self._sort_tabs():
            room -= len(str(tab.label)) + _TAB_MARGIN_COLUMNS
            tab.display = room >= 0 or tab.shell.number == self._selected

    def _sort_tabs(self) -> list[Tab]:
        """Return the current tab, and then the others from the newest to the oldest."""
        return sorted(reversed(self._tabs.values()), key=lambda tab: tab.shell.number != self._selected)

    def _shell_closed(self, event: ShellClosed) -> None:
        # With a reason, the terminal stays for now, so that the user can read that and the last output.
        if event.number in self._tabs and not event.reason:
            self._remove(event.number)
        self._update_tabs()

    def _remove(self, number: int) -> None:
        was_selected = self._selected == number
        had_focus = was_selected and self.has_focus_within
        self._tabs.pop(number).remove()
        self._views.pop(number).remove()
        if was_selected:
            self._selected = next(reversed(self._tabs), 0)
        if self._selected and had_focus:
            self.select_shell(self._selected)
        elif not self._views:
            self.post_message(self.Left())

    def _get_number(self, view: TerminalView) -> int:
        return next((number for number, candidate in self._views.items() if candidate is view), 0)

    @on(Button.Pressed)
    def _tab_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        assert isinstance(event.button, Tab)
        self.select_shell(event.button.shell.number)

    def _send_input(self, view: TerminalView, data: bytes) -> None:
        if view is self._replaced_placeholder and self.view is not None:
            view = self.view
        if view is self._views.get(PLACEHOLDER) or (self._is_buffering_input and view is self.view):
            self._typed_ahead += data
        elif (tab := self._tabs.get(self._get_number(view))) is not None:
            tab.shell.write(data)

    @on(TerminalView.Resized)
    def _resized(self, event: TerminalView.Resized) -> None:
        event.stop()
        if (tab := self._tabs.get(self._get_number(event.view))) is not None:
            tab.shell.resize(event.columns, event.rows)

    @on(TerminalView.Moved)
    def _moved(self, event: TerminalView.Moved) -> None:
        event.stop()
        self._below[self._get_number(event.view)] = event.below
        self._update_tabs()

    @on(TerminalView.Left)
    def _left(self, event: TerminalView.Left) -> None:
        event.stop()
        self.post_message(self.Left(event.to))


PLACEHOLDER = 0
"""The shell number under which the placeholder terminal is stored until its shell has opened."""
PROMPT_POLL_SECONDS = 0.02
"""Seconds between two checks for a prompt."""
