"""The shells in which a presentation types its commands on the projector, and a separate one for the presenter."""

from __future__ import annotations

import asyncio
import re

from textual.screen import Screen

from pghalab.course.command_lines import break_lines
from pghalab.lab.types import LabError, Listener, User
from pghalab.presenter.screens.redaction import OutputRedactor
from pghalab.session.shells.open_shells import Shell
from pghalab.widgets.lesson.output_layout import has_table
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView

_CLEAR_SCREEN = b"\x0c"
"""Ctrl+L clears the screen, so that the audience sees only this step."""
_ERASE_HISTORY = b"\x1b[H\x1b[2J\x1b[3J"
"""Erases the screen and the scrollback, or a terminal that grows would show the lines of earlier steps."""
_CLEAR_INPUT = b"\x03"
_ENTER = b"\r"
_WRAP_LINES = b"\x1b[?7h"
_CUT_LINES = b"\x1b[?7l"
_PIECE = re.compile(r"[^\x00-\x1f\x7f]+|[\x00-\x1f\x7f]+")


class AudienceShells(ShellPane):
    """Shows one shell at a time.

    The presenter's keys normally control the presentation. They go to the shell only after `give_keyboard_to_shell`.
    """

    DEFAULT_CSS = """
    AudienceShells #shell-tabs { display: none; }
    """
    ALLOW_MAXIMIZE = False
    QUIET = True
    PROMPT_TIMEOUT_SECONDS = None
    redactor: OutputRedactor | None = None
    """Removes private data from the output."""
    _presenter_shell_number = 0
    """The number of the presenter's separate shell, into which the presentation never types."""
    _presented_number = 0
    """The number of the shell that the presentation types into."""
    _has_keys = False
    _lesson = ""
    """The lesson for which the presentation's shells were opened."""

    def output_listener(self, view: TerminalView) -> Listener:
        """Return a listener that draws the output without private data."""
        view.watched = True
        return view.receive if self.redactor is None else self.redactor.wrap(view.receive, view.feed)

    def select_shell(self, number: int) -> None:
        """Show a shell without giving it the focus."""
        self._selected = number
        self._update_tabs()
        for other, view in self._views.items():
            view.can_focus = self._has_keys and other == number
            if view.can_focus:
                view.focus()

    # Controlled by the presentation

    async def prepare_shell(self, lesson: str, node: str, user: User) -> None:
        """Show a shell that waits at its prompt; raises LabError.

        Each lesson gets new shells: older ones do not know what the previous lesson added to the shell's profile.
        """
        if lesson != self._lesson:
            self._lesson = lesson
            await self._close_idle()
        idle = self._find_idle(node, user)
        if idle is not None:
            self._presented_number = idle.number
            self.select_shell(idle.number)
        else:
            opened = await self.open(node, "root")
            self._presented_number = opened.number
            await self.become(user, opened)
        shell = self.presented_shell
        view = self._views.get(self._presented_number)
        if shell is None or view is None:
            raise LabError("the shell was closed.", node=node)
        await self.wait_until(shell, view, lambda: shell.is_idle and view.accepts_pastes)
        view.feed(_WRAP_LINES + _ERASE_HISTORY)
        view.send_input(_CLEAR_SCREEN)

    async def _close_idle(self) -> None:
        """Close shells in which nothing is running. Background processes continue."""
        idle = [
            tab.shell
            for number, tab in self._tabs.items()
            if number != self._presenter_shell_number and tab.shell.is_idle
        ]
        await asyncio.gather(*(shell.close() for shell in idle))

    def _find_idle(self, node: str, user: User) -> Shell | None:
        fits = (tab.shell for number, tab in self._tabs.items() if number != self._presenter_shell_number)
        return next((shell for shell in fits if shell.location == (node, user) and shell.is_idle), None)

    def fit_command(self, command: str) -> str:
        """Return the command with line breaks between its words, if it is too long for the row of the prompt."""
        view = self._views.get(self._presented_number)
        shell = self.presented_shell
        if view is None or view.terminal is None or shell is None:
            return command
        node, user = shell.location
        # The view has no size while a page of text covers it, but its terminal keeps one.
        return break_lines(command, view.terminal.screen.columns, len(f"{user}@{node}:~$ "))

    def type_text(self, text: str) -> None:
        """Type at the prompt. Control characters such as a newline are pasted, so that they do not run the command."""
        view = self._views.get(self._presented_number)
        if view is None or view.terminal is None:
            return
        view.scroll_to_end()
        view.feed(_WRAP_LINES)
        for piece in _PIECE.findall(text):
            view.send_input(piece.encode() if piece.isprintable() else view.terminal.encoder.paste(piece))

    def press_enter(self, expected_output: str) -> None:
        """Press Enter. If a table is expected, long lines are cut at the edge, because it cannot be read if wrapped."""
        if has_table(expected_output) and (view := self._views.get(self._presented_number)) is not None:
            view.feed(_CUT_LINES)
        self._press(_ENTER)

    def clear_input(self) -> None:
        """Delete typed text that was not entered."""
        self._press(_CLEAR_INPUT)

    def _press(self, key: bytes) -> None:
        if (view := self._views.get(self._presented_number)) is not None:
            view.send_input(key)

    @property
    def presented_shell(self) -> Shell | None:
        """The shell that the presentation types into."""
        tab = self._tabs.get(self._presented_number)
        return tab.shell if tab is not None else None

    @property
    def problem(self) -> str:
        """Why the shell cannot be used; empty if it can."""
        shell = self.presented_shell
        return "The shell was closed." if shell is None else shell.problem

    @property
    def prompts(self) -> int:
        """The number of prompts that the shell has shown."""
        shell = self.presented_shell
        return 0 if shell is None else shell.prompts

    @property
    def untracked_reason(self) -> str:
        """Why the shell's commands are not tracked; empty if they are."""
        shell = self.presented_shell
        return "" if shell is None else shell.untracked_reason

    # Controlled by the presenter

    async def give_keyboard_to_shell(self, node: str, user: User, *, own_shell: bool) -> None:
        """Give the keyboard to the presenter's separate shell if `own_shell`, else to the presentation's shell.

        If that shell is not open, the separate shell is used, which is opened as `user` on `node` if necessary. Raises
        LabError.
        """
        self._has_keys = True
        if not own_shell and self._presented_number in self._tabs:
            self._views[self._presented_number].feed(_WRAP_LINES)
            self.select_shell(self._presented_number)
        elif (
            self._presenter_shell_number in self._tabs
            and self._tabs[self._presenter_shell_number].shell.state != "closed"
        ):
            self.select_shell(self._presenter_shell_number)
        else:
            self._presenter_shell_number = (await self.open(node, user)).number

    def take_keyboard_back(self) -> None:
        """Return the keyboard to the presentation, and show its shell."""
        self._has_keys = False
        self.select_shell(self._presented_number if self._presented_number in self._tabs else self._selected)
        screen: Screen[object] = self.screen
        screen.set_focus(None)

    @property
    def has_keys(self) -> bool:
        """Whether the presenter's keystrokes go to a shell."""
        return self._has_keys
