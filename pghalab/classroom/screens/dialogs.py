"""The dialogs of the instructor's board."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any, ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Button, Input, Static

from pghalab.classroom.board import BoardRow
from pghalab.classroom.screens.board_widgets import render_whole_work
from pghalab.classroom.status.reporter import MAX_NOTICE_CHARACTERS
from pghalab.lab.types import LabError
from pghalab.screens.dialogs import BOX_CSS, FormDialog
from pghalab.theme import ACCENT, BAD, QUIET
from pghalab.widgets.common import KeyScroll, StableStatic
from pghalab.widgets.keys import bindings, format_keys
from pghalab.widgets.qr_code import render_qr_code
from pghalab.widgets.text import plain


class ClassText(ModalScreen[None]):
    """Shows a text, or the answer to a command once it arrives."""

    DEFAULT_CSS = (
        BOX_CSS
        + """
    ClassText .box { padding: 0 2; max-height: 100%; }
    ClassText KeyScroll { height: auto; max-height: 75vh; margin: 1 0; scrollbar-size-vertical: 1; }
    """
    )
    BINDINGS: ClassVar[list[BindingType]] = bindings("class-text")

    def __init__(self, title: str, text: Content | Coroutine[Any, Any, str]) -> None:
        super().__init__()
        self._title = title
        self._text = text

    def compose(self) -> ComposeResult:
        """Create the title and the text."""
        with Vertical(classes="box"):
            yield Static(plain(self._title, "bold"))
            with KeyScroll():
                waiting = Content.styled("checking…", QUIET)
                yield Static(self._text if isinstance(self._text, Content) else waiting, id="text")
            yield Static(Content.styled(format_keys(self, "{class-text.close} closes this"), QUIET))

    def on_mount(self) -> None:
        """Wait for the answer."""
        self.query_one(KeyScroll).focus()
        if not isinstance(self._text, Content):
            self.run_worker(self._show_answer(self._text))

    async def _show_answer(self, answer: Coroutine[Any, Any, str]) -> None:
        try:
            text = plain(await answer)
        except LabError as error:
            text = plain(str(error), BAD)
        self.query_one("#text", Static).update(text)


class _WholeWork(StableStatic):
    """Shows all of a participant's goals and last commands."""

    def __init__(self, row: BoardRow) -> None:
        super().__init__(" ")
        self._row = row

    def on_resize(self) -> None:
        """Wrap the rows again."""
        self.set_text(Content("\n").join(render_whole_work(self._row, self.size.width)))


class DiagnosisDialog(ClassText):
    """Shows the problems of a participant's lab once they arrive, above their goals and last commands."""

    def __init__(self, row: BoardRow, problems: Coroutine[Any, Any, str]) -> None:
        super().__init__(f"{row.name} · {row.lab}", problems)
        self._row = row

    def on_mount(self) -> None:
        """Add the goals and the commands."""
        if self._row.goals or self._row.commands:
            self.query_one(KeyScroll).mount(_WholeWork(self._row))


class JoinAddress(ModalScreen[None]):
    """Shows the URL that participants open and its QR code, also on a projector."""

    DEFAULT_CSS = (
        BOX_CSS
        + """
    JoinAddress .box { padding: 0 2; max-height: 100%; }
    JoinAddress Horizontal { height: auto; width: 1fr; }
    JoinAddress #code { width: auto; margin: 0 3 0 0; }
    JoinAddress #note { width: 1fr; }
    """
    )
    BINDINGS: ClassVar[list[BindingType]] = bindings("class-text")

    def __init__(self, address: str, note: str) -> None:
        super().__init__()
        self._address = address
        self._note = note

    def compose(self) -> ComposeResult:
        """Create the URL at full width, then the QR code."""
        with Vertical(classes="box"):
            yield Static(plain(self._address, f"bold {ACCENT}"))
            with Horizontal():
                yield Static(render_qr_code(self._address), id="code")
                yield Static(plain(f"Open this address in your browser and type your name.\n\n{self._note}"), id="note")


class MessageDialog(FormDialog[str]):
    """Asks for a message; returns it or None."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("class-message")

    def __init__(self, to: str) -> None:
        super().__init__()
        self._to = to

    def compose(self) -> ComposeResult:
        """Create the input and two buttons."""
        with Vertical(classes="box"):
            yield Static(plain(f"Message to {self._to}", "bold"))
            yield Input(placeholder="for example: We continue at two", max_length=MAX_NOTICE_CHARACTERS, compact=True)
            yield from self.compose_buttons("Send", "class-message.send")

    @on(Input.Submitted)
    @on(Button.Pressed, "#send")
    def action_send(self) -> None:
        """Return the message."""
        self.dismiss(self.query_one(Input).value.strip() or None)
