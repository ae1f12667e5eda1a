"""Keys, mouse and search of the terminal widget.

“The program” is the one that runs inside the terminal, such as a shell or an editor.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal
from textual.geometry import Offset
from textual.keys import REPLACED_KEYS, key_to_character
from textual.widgets import Input, Static

from pghalab.terminal import TerminalEmulator
from pghalab.terminal.keys import NAMED_KEYS, NO_MODIFIERS, Modifiers
from pghalab.terminal.selection import MAX_NEEDLE_CHARACTERS, SelectionUnit
from pghalab.widgets.common import TextField
from pghalab.widgets.keys import bindings

if TYPE_CHECKING:
    from pghalab.widgets.shell.terminal import TerminalView

WHEEL_LINES = 3
"""Lines to scroll for one step of the wheel."""

MULTI_CLICK_SECONDS = 0.5
"""Seconds within which a second click on a cell selects the word, and a third one the line."""

_BUTTONS = {1: "left", 2: "middle", 3: "right"}


def typed_character(event: events.Key) -> str:
    """Return the character that a key types; empty for other keys and for combinations."""
    character = event.character or ""
    return character if character.isprintable() and "+" not in event.key else ""


def key_name(event: events.Key) -> tuple[str, Modifiers]:
    """Return a key's name and modifiers for `InputEncoder.key`, which turns them into bytes for the program.

    The name is a character or the name of a special key. It is empty for a key that a terminal cannot send.
    """
    if character := typed_character(event):
        return character, NO_MODIFIERS
    *modifiers, base = event.key.split("+")
    pressed = Modifiers("shift" in modifiers, "ctrl" in modifiers, "alt" in modifiers)
    if not {"super", "hyper", "meta"}.isdisjoint(modifiers):
        return "", pressed
    if base in NAMED_KEYS:
        return base, pressed
    if base == "space":
        return " ", pressed
    if len(base) == 1:
        return base, pressed
    name = key_to_character(REPLACED_KEYS.get(base, base))
    return name or "", pressed


def get_modifiers(event: events.MouseEvent) -> Modifiers:
    """Return the modifiers of a mouse event."""
    return Modifiers(event.shift, event.ctrl, event.meta)


class MouseHandler:
    """Sends mouse events to the program or selects text. With Shift, it always selects text."""

    def __init__(self, view: TerminalView) -> None:
        self._view = view
        self._pressed = ""
        """The pressed button, if its event was sent to the program."""
        self._selecting = False
        """Whether the user is selecting text."""
        self._clicks: tuple[float, Offset, int] = (0.0, Offset(-1, -1), 0)
        self._moved_to = Offset(-1, -1)

    def down(self, event: events.MouseDown, terminal: TerminalEmulator) -> None:
        """Handle a pressed button."""
        at = event.get_content_offset_capture(self._view)
        button = _BUTTONS.get(event.button, "")
        if terminal.screen.modes.mouse and not event.shift:
            if button:
                self._pressed = button
                self._view.capture_mouse()
                self._view.send_input(terminal.encoder.press(button, at.x, at.y, get_modifiers(event)))
        elif button == "left":
            self._selecting = True
            self._view.capture_mouse()
            terminal.selection.start(at.x, at.y, self._unit(at))
            self._view.show()

    def _unit(self, at: Offset) -> SelectionUnit:
        when, where, clicks = self._clicks
        now = time.monotonic()
        clicks = clicks % len(SelectionUnit) + 1 if where == at and now - when < MULTI_CLICK_SECONDS else 1
        self._clicks = (now, at, clicks)
        return SelectionUnit(clicks)

    def move(self, event: events.MouseMove, terminal: TerminalEmulator) -> None:
        """Handle a mouse movement."""
        at = event.get_content_offset_capture(self._view)
        if at == self._moved_to:
            return
        self._moved_to = at
        if self._selecting:
            if at.y < 0:
                terminal.screen.scroll(at.y)
            elif at.y >= terminal.screen.rows:
                terminal.screen.scroll(at.y - terminal.screen.rows + 1)
            terminal.selection.extend(at.x, at.y)
            self._view.show()
        elif terminal.screen.modes.mouse and not event.shift:
            self._view.send_input(terminal.encoder.move(self._pressed, at.x, at.y, get_modifiers(event)))

    def up(self, event: events.MouseUp, terminal: TerminalEmulator) -> None:
        """Handle a released button, and copy the selection."""
        at = event.get_content_offset_capture(self._view)
        if self._pressed or self._selecting:
            self._view.release_mouse()
        if self._pressed:
            self._view.send_input(terminal.encoder.release(self._pressed, at.x, at.y, get_modifiers(event)))
            self._pressed = ""
        elif self._selecting:
            self._selecting = False
            self._view.copy()

    def wheel(self, event: events.MouseEvent, up: bool, terminal: TerminalEmulator) -> None:
        """Handle a step of the mouse wheel.

        Send it to the program if that has enabled mouse reporting. Otherwise send arrow keys on the alternate screen,
        or scroll the scrollback.
        """
        at = event.get_content_offset_capture(self._view)
        modes = terminal.screen.modes
        if modes.mouse and not event.shift:
            self._view.send_input(
                terminal.encoder.press("wheel up" if up else "wheel down", at.x, at.y, get_modifiers(event))
            )
        elif modes.alternate and modes.alternate_scroll:
            self._view.send_input(terminal.encoder.key("up" if up else "down") * WHEEL_LINES)
        else:
            self._view.scroll(-WHEEL_LINES if up else WHEEL_LINES)


class SearchLine(Horizontal):
    """Shows the searched text and the number of matches. Enter finds the next one, Escape closes the line."""

    DEFAULT_CSS = """
    SearchLine { dock: bottom; height: 1; display: none; background: $panel; }
    SearchLine TextField { width: 1fr; padding: 0 1; background: $panel; }
    SearchLine Static { width: auto; padding: 0 1; color: $text-muted; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("search")

    def __init__(self, view: TerminalView) -> None:
        super().__init__()
        self._view = view

    def compose(self) -> ComposeResult:
        """Create the input and the number of matches."""
        yield TextField(placeholder="search upwards: Enter, ↑ ↓, Esc", max_length=MAX_NEEDLE_CHARACTERS, compact=True)
        yield Static(markup=False)

    def open(self) -> None:
        """Show the line with the last searched text selected."""
        self.display = True
        self.query_one(Static).update("")
        search_input = self.query_one(Input)
        self.screen.set_focus(search_input)  # at once: the next key may be here already
        search_input.select_all()

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Find the next match."""
        event.stop()
        self.action_seek(False)

    def on_input_changed(self, event: Input.Changed) -> None:
        """Clear the number of matches, which belongs to the old text."""
        event.stop()
        self.query_one(Static).update("")

    def action_seek(self, back: bool) -> None:
        """Select the next match further up, or with `back` further down, and show its number."""
        if needle := self.query_one(Input).value:
            number, total = self._view.find(needle, back=back)
            self.query_one(Static).update(f"{number} of {total}" if total else "not found")

    def action_end(self) -> None:
        """Close the search."""
        self.display = False
        if self._view.terminal is not None:
            self._view.terminal.selection.end_search()
        self.screen.set_focus(self._view)
