"""The dialogs of a presentation."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, Static

from pghalab.screens.dialogs import BOX_CSS, Confirm
from pghalab.theme import QUIET
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import bindings
from pghalab.widgets.text import plain


class EndPresentation(Confirm):
    """Asks whether to end the presentation; the keys of a presentation remote answer it too."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("demo-end")

    def action_end(self) -> None:
        """Select the button that ends the presentation, or press it: one key alone must not end it."""
        end = self.query_one("#yes", Button)
        if end.has_focus:
            self.dismiss(True)
        else:
            end.focus()


class PresenterWarnings(ModalScreen[None]):
    """Shows the presenter's warnings."""

    DEFAULT_CSS = BOX_CSS
    BINDINGS: ClassVar[list[BindingType]] = bindings("help")

    def __init__(self, warnings: Sequence[str]) -> None:
        super().__init__()
        self._warnings = warnings

    def compose(self) -> ComposeResult:
        """Create a paragraph for each warning."""
        with Vertical(classes="box"):
            yield Static(plain("\n\n".join(self._warnings) or "No known problems."))
            yield Static(link_keys(self, "\n{help.close} closes this", QUIET))
