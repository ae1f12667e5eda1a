"""The dialogs of “What if?”: a node's menu of moves, the field for a guess, and the help."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, Input, OptionList, Static
from textual.widgets.option_list import Option

from pghalab.play.moves import MOVES, Move
from pghalab.play.questions import GUESS_PROMPTS, Question
from pghalab.screens.dialogs import BOX_CSS, FormDialog, HelpScreen
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import plain

_MOVES_BY_DIGIT = dict(zip("1234567890", MOVES, strict=True))
_MEANINGS_BY_SETTING = {
    "Synchronous mode": "A commit waits until one replica has it, and only that replica may take over.",
    "Failsafe mode": "A leader that loses etcd keeps accepting writes, as long as it reaches every other Patroni.",
    "ttl": "The leader key expires this long after its last renewal, and then a replica can take it.",
}


class MoveList(Choices):
    """A list that ignores Page Up and Page Down, so that a presentation remote cannot select a move."""

    def action_page_down(self) -> None:
        """Ignore the key."""

    def action_page_up(self) -> None:
        """Ignore the key."""


class MoveMenu(ModalScreen[Move | None]):
    """Asks for a move. Nothing is selected at first, so an accidental second Enter injects no failure."""

    DEFAULT_CSS = BOX_CSS
    BINDINGS: ClassVar[list[BindingType]] = bindings("choose")

    def __init__(self, node: str, obstacles: Mapping[Move, str], *, is_presenting: bool) -> None:
        super().__init__()
        self._node_name = node
        self._obstacles = obstacles
        self._is_presenting = is_presenting

    def compose(self) -> ComposeResult:
        """Create the list."""
        choices = MoveList(*map(self._build_option, _MOVES_BY_DIGIT))
        choices.highlighted = None
        # Some remotes also send the arrows and Enter, so a presenter needs a digit or the mouse.
        choices.can_focus = not self._is_presenting
        with Vertical(classes="box") as box:
            box.border_title = plain(self._node_name, "bold")
            box.border_subtitle = plain(format_keys(self, "Press a digit, or {choose.cancel} to cancel"))
            yield choices

    def _build_option(self, digit: str) -> Option:
        move = _MOVES_BY_DIGIT[digit]
        obstacle = self._obstacles[move]
        text = f"{digit}  {MOVES[move].label:30}{obstacle}"
        return Option(plain(text), id=digit, disabled=bool(obstacle))

    def on_key(self, event: events.Key) -> None:
        """Choose a move by its shortcut, which is a digit key."""
        if event.key in _MOVES_BY_DIGIT:
            event.stop()
            self._choose(event.key)

    def on_click(self, event: events.Click) -> None:
        """Cancel after a click beside the menu, unless it is the rest of the double click that opened it."""
        is_inside = self.query_one(".box").region.contains_point(event.screen_offset)
        if self.is_active and not is_inside and event.chain == 1:
            self.dismiss(None)

    @on(OptionList.OptionSelected)
    def _selected(self, event: OptionList.OptionSelected) -> None:
        self._choose(str(event.option.id))

    def _choose(self, digit: str) -> None:
        move = _MOVES_BY_DIGIT[digit]
        if self.is_active and not self._obstacles[move]:
            self.dismiss(move)


class GuessDialog(FormDialog[int]):
    """Asks the user to predict a result of a failure: the outage, the lost rows or the number of writable servers."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("guess")

    def __init__(self, question: Question) -> None:
        super().__init__()
        self._question = question

    def compose(self) -> ComposeResult:
        """Create the question, a field and two buttons."""
        with Vertical(classes="box"):
            yield Static(plain(self._question.text, "bold"))
            yield Static(plain(GUESS_PROMPTS[self._question.figure]))
            yield Input(placeholder="a whole number", restrict="[0-9]{0,5}")
            yield from self.compose_buttons("Guess", "guess.save")

    @on(Button.Pressed, "#save")
    def action_save(self) -> None:
        """Return the number, or None for an empty field."""
        text = self.query_one(Input).value
        self.dismiss(int(text) if text else None)


class PlayHelp(HelpScreen):
    """The help, which explains Patroni's synchronous mode, failsafe mode and `ttl` above the table of keys."""

    def compose_introduction(self) -> ComposeResult:
        """Create a sentence for each setting."""
        for name, meaning in _MEANINGS_BY_SETTING.items():
            yield Static(plain(f"{name}: ", "bold") + plain(meaning))
        yield Static(" ")
