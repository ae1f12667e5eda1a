"""The dialogs of a presentation."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from textual.app import App, ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, OptionList, Static

from pghalab.course.models import Lesson
from pghalab.presenter.confirmation import Confirmation, Confirmations
from pghalab.screens.dialogs import BOX_CSS, ChooseLessonByNumber, Confirm
from pghalab.theme import QUIET
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.text import plain


class RemoteConfirm(Confirm):
    """Asks for confirmation; the keys of a presentation remote answer it too."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("demo-end")

    def action_end(self) -> None:
        """Focus the button for yes, or press it if it has the focus, so that confirming takes two key presses."""
        yes = self.query_one("#yes", Button)
        if yes.has_focus:
            self.dismiss(True)
        else:
            yes.focus()


def show_confirmation(app: App[Any], confirmations: Confirmations) -> None:
    """Show the open question of a presentation, and close a dialog that was answered from the presenter's notes."""
    if isinstance(app.screen, _ConfirmationDialog) and app.screen.confirmation is not confirmations.current:
        app.pop_screen()
    confirmation = confirmations.current
    if confirmation is None:
        return

    def answer(yes: bool | None) -> None:
        if confirmations.current is confirmation:
            confirmations.answer(bool(yes))

    app.push_screen(_ConfirmationDialog(confirmation), answer)


class _ConfirmationDialog(RemoteConfirm):
    """The dialog for one `Confirmation`, a question that the presentation asks the presenter."""

    def __init__(self, confirmation: Confirmation) -> None:
        super().__init__(confirmation.question, confirmation.yes, danger=True)
        self.confirmation = confirmation

    def compose_question(self) -> ComposeResult:
        """Create the question, and name the keys of a remote."""
        yield from super().compose_question()
        keys = format_keys(self, "\nWith a remote: {demo-end.end} twice is yes, {demo-end.continue} is no.")
        yield Static(plain(keys, QUIET))


class ChooseLesson(ChooseLessonByNumber):
    """Asks for a lesson, beginning at the current one. The keys of a remote move the selection."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("demo-jump")

    def __init__(self, lessons: Sequence[Lesson], current: Lesson, text: Callable[[str], str]) -> None:
        """`text` fills in this lab's node names."""
        super().__init__("Select a lesson, or type its number", lessons, text)
        self._current = lessons.index(current)

    def on_mount(self) -> None:
        """Select the current lesson."""
        choices = self.query_one(OptionList)
        choices.highlighted = self._current
        self.call_after_refresh(choices.scroll_to_highlight, top=True)

    def action_down(self) -> None:
        """Select the next lesson."""
        self.query_one(OptionList).action_cursor_down()

    def action_up(self) -> None:
        """Select the previous lesson."""
        self.query_one(OptionList).action_cursor_up()


class PresenterWarnings(ModalScreen[None]):
    """Lists the current problems that the presenter should know about."""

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
