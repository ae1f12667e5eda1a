"""The modal dialogs of the console: confirmation, choice, command editor, lab settings, help and "About"."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, ClassVar, TypeVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.screen import ModalScreen, Screen
from textual.widgets import Button, Checkbox, Input, Label, OptionList, Static, TextArea
from textual.widgets.option_list import Option

from pghalab import __version__
from pghalab.course.models import Lesson
from pghalab.lab.host.environment import describe_intercepted_keys
from pghalab.lab.settings import LabSettings, validate_settings
from pghalab.lab.types import LabError
from pghalab.policy import UNRESTRICTED, ConsolePolicy
from pghalab.text import clean
from pghalab.theme import ACCENT, BAD, OK, QUIET
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.key_table import KeyTable
from pghalab.widgets.keys import bindings, label
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import plain
from pghalab.widgets.typed_number import TypedNumber

T = TypeVar("T")

BOX_CSS = """
    .box { width: 90%; max-width: 96; height: auto; max-height: 90%; background: $surface; border: round $primary;
        padding: 1 2; }
    .box Static { height: auto; width: 1fr; }
    .box .buttons { height: auto; margin: 1 0 0 0; }
    .box Button { margin: 0 2 0 0; min-width: 6; }
    .box .scroll { height: auto; max-height: 50vh; background: $boost; padding: 0 1; margin: 1 0 0 0; }
    .box TextArea { height: 8; margin: 1 0 0 0; }
    .box OptionList { height: auto; max-height: 16; border: none; margin: 1 0 0 0; }
"""


class Confirm(ModalScreen[bool]):
    """Asks for confirmation; No is the default."""

    DEFAULT_CSS = BOX_CSS
    BINDINGS: ClassVar[list[BindingType]] = bindings("confirm")

    def __init__(self, question: str, yes: str, *, danger: bool = False) -> None:
        super().__init__()
        self._question = question
        self._yes = yes
        self._danger = danger

    def compose(self) -> ComposeResult:
        """Create the question and two buttons."""
        with Vertical(classes="box"):
            yield from self.compose_question()
            with Horizontal(classes="buttons"):
                yield Button(
                    label(self, self._yes, "confirm.yes"),
                    id="yes",
                    variant="error" if self._danger else "primary",
                    compact=True,
                )
                yield Button(label(self, "No", "confirm.no"), id="no", compact=True)

    def compose_question(self) -> ComposeResult:
        """Create the question."""
        yield Static(plain(self._question))

    def on_mount(self) -> None:
        """Focus No, since the user may press Enter once too often."""
        self.query_one("#no").focus()

    def action_other(self) -> None:
        """Focus the other button."""
        self.focus_next()

    def action_answer(self, yes: bool) -> None:
        """Close the dialog with this answer."""
        self.dismiss(yes)

    @on(Button.Pressed)
    def _pressed(self, event: Button.Pressed) -> None:
        self.dismiss(event.button.id == "yes")


class ConfirmChange(Confirm):
    """Asks to confirm a change of Patroni's dynamic configuration, with the diff that `patronictl` prints."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("change")

    def __init__(self, diff: str) -> None:
        super().__init__("Apply this change of the cluster's configuration?", "Apply")
        self._diff = diff

    def compose_question(self) -> ComposeResult:
        """Create the question and the diff."""
        yield Static(plain(self._question, "bold"))
        with VerticalScroll(classes="scroll"):
            yield Static(Content("\n").join([_diff_line(line) for line in clean(self._diff).splitlines()]))

    def action_scroll(self, by: int) -> None:
        """Scroll the diff by lines."""
        self.query_one(VerticalScroll).scroll_relative(y=by, animate=False)

    def action_edge(self, last: int) -> None:
        """Scroll to the first or the last line of the diff."""
        view = self.query_one(VerticalScroll)
        view.scroll_to(y=view.max_scroll_y if last else 0, animate=False)


def _diff_line(line: str) -> Content:
    if line.startswith("+"):
        return Content.styled(line, OK)
    return Content.styled(line, BAD if line.startswith("-") else "")


class FormDialog(ModalScreen[T | None]):
    """Asks for input, with a button to accept it and one to cancel; returns None if it is cancelled."""

    DEFAULT_CSS = BOX_CSS

    def compose_buttons(self, text: str, action: str) -> ComposeResult:
        """Create the accept button, labelled `text`, and the Cancel button.

        `action` is the id of a key binding, such as `edit.run`. The accept button shows the key that is bound to it,
        and the part after the dot (`run`) becomes the button's widget id.
        """
        place, _, name = action.partition(".")
        with Horizontal(classes="buttons"):
            yield Button(label(self, text, action), id=name, variant="primary", compact=True)
            yield Button(label(self, "Cancel", f"{place}.cancel"), id="cancel", compact=True)

    def on_mount(self) -> None:
        """Focus the first field."""
        self.query("Input, TextArea").first().focus()

    @on(Button.Pressed, "#cancel")
    def _cancel(self) -> None:
        self.dismiss(None)


class EditCommandDialog(FormDialog[str]):
    """Lets the user edit a step's command before it runs; returns the command or None."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("edit")

    def __init__(self, who: str, command: str) -> None:
        super().__init__()
        self._who = who
        self._command = command

    def compose(self) -> ComposeResult:
        """Create the editor and two buttons."""
        with Vertical(classes="box"):
            yield Static(Content.assemble((f"{self._who} $", f"bold {ACCENT}"), "  edit, then run"))
            yield TextArea(self._command.rstrip("\n"), soft_wrap=True, tab_behavior="focus", show_line_numbers=False)
            yield from self.compose_buttons("Run", "edit.run")

    def on_mount(self) -> None:
        """Place the cursor at the end of the command."""
        editor = self.query_one(TextArea)
        editor.cursor_blink = False
        editor.move_cursor(editor.document.end)

    @on(Button.Pressed, "#run")
    def action_run_it(self) -> None:
        """Return the edited command."""
        text = self.query_one(TextArea).text
        self.dismiss(text if text.strip() else None)


class Choose(ModalScreen[str | None]):
    """Asks to select one option; returns its id or None."""

    DEFAULT_CSS = BOX_CSS
    BINDINGS: ClassVar[list[BindingType]] = bindings("choose")

    def __init__(self, question: str, choices: Sequence[tuple[str, str]]) -> None:
        super().__init__()
        self._question = question
        self._choices = choices

    def compose(self) -> ComposeResult:
        """Create the dialog's frame with the question and the list of options."""
        with Vertical(classes="box"):
            yield from self.compose_choices()

    def compose_choices(self) -> ComposeResult:
        """Create the question and the list."""
        yield Static(plain(self._question, "bold"))
        yield Choices(*(Option(plain(label), id=key) for key, label in self._choices))
        yield Static(link_keys(self, "Enter selects, {choose.cancel} cancels", QUIET))

    def on_mount(self) -> None:
        """Focus the list."""
        self.query_one(OptionList).focus()

    @on(OptionList.OptionSelected)
    def _selected(self, event: OptionList.OptionSelected) -> None:
        self.dismiss(event.option.id)


class ChooseLessonByNumber(Choose):
    """Asks for a lesson; returns its id or None. Digits select a lesson by its number."""

    DEFAULT_CSS = "ChooseLessonByNumber .box OptionList { max-height: 50vh; }"

    def __init__(self, question: str, lessons: Sequence[Lesson], text: Callable[[str], str] = str) -> None:
        """`text` fills in the lab's node names."""
        super().__init__(question, [(lesson.id, f"{lesson.number:>2}  {text(lesson.title)}") for lesson in lessons])
        self._numbers = [lesson.number for lesson in lessons]
        self._typed = TypedNumber()

    def on_key(self, event: events.Key) -> None:
        """Select the lesson with the typed number."""
        if (number := self._typed.add_key(event.character, self._numbers)) is not None:
            self.query_one(OptionList).highlighted = self._numbers.index(number)


class About(ModalScreen[None]):
    """Shows pghalab's version and purpose, and credits the Patroni training on which the course is based."""

    DEFAULT_CSS = BOX_CSS
    BINDINGS: ClassVar[list[BindingType]] = bindings("about")

    def compose(self) -> ComposeResult:
        """Create the text."""
        with Vertical(classes="box"):
            yield Static(
                Content.assemble(
                    (f"pghalab {__version__}\n", "bold"),
                    "Build, break and repair a real PostgreSQL cluster with Patroni and etcd, lesson by lesson.\n\n",
                    "The course follows ",
                    ("Postgres High Availability with Patroni Training", "bold"),
                    "\nby ",
                    ("Jorge Torralba", "bold"),
                    ", ",
                    ("postgressolutions.com", f"underline {ACCENT}"),
                    ".\nThe facts, commands and order are his. The text and scripts were written for pghalab.\n\n",
                    "MIT licence.",
                )
            )
            with Horizontal(classes="buttons"):
                yield Button(label(self, "Close", "about.close"), variant="primary", compact=True)

    @on(Button.Pressed)
    def _pressed(self) -> None:
        self.dismiss(None)


FIELDS = {
    "nodes": "Nodes",
    "prefix": "Names begin with",
    "network": "Network",
    "subnet": "Subnet, three octets",
    "image": "Image",
    "password": "Password of postgres",
}


class SettingsDialog(FormDialog[LabSettings]):
    """Asks for the settings of a new lab; returns valid settings or None."""

    DEFAULT_CSS = (
        BOX_CSS
        + """
    SettingsDialog .fields { height: auto; max-height: 1fr; }
    SettingsDialog .field { height: 1; }
    SettingsDialog Label { width: 22; }
    SettingsDialog Input { width: 1fr; }
    """
    )
    BINDINGS: ClassVar[list[BindingType]] = bindings("settings")

    def __init__(self, settings: LabSettings) -> None:
        super().__init__()
        self._settings = settings

    def compose(self) -> ComposeResult:
        """Create a field for each setting, a line for errors, and two buttons."""
        with Vertical(classes="box"):
            yield Static(plain(f"Create the lab {self._settings.name} with these settings", "bold"))
            with VerticalScroll(classes="fields", can_focus=False):
                for name, description in FIELDS.items():
                    with Horizontal(classes="field"):
                        yield Label(description)
                        yield Input(str(getattr(self._settings, name)), id=name, compact=True)
                yield Checkbox(
                    "store passwords as md5 instead of scram-sha-256",
                    self._settings.auth_method == "md5",
                    id="md5",
                    compact=True,
                )
            yield Static("", id="wrong")
            yield from self.compose_buttons("Create", "settings.create")

    @on(Input.Submitted)
    @on(Button.Pressed, "#create")
    def action_create(self) -> None:
        """Return the settings if they are valid, else show the error."""
        texts: dict[str, Any] = {name: self.query_one(f"#{name}", Input).value.strip() for name in FIELDS}
        nodes = texts.pop("nodes")
        md5 = self.query_one("#md5", Checkbox).value
        try:
            if not nodes.isdecimal():
                raise LabError(f"{nodes!r} is not a number of nodes.", fix="The course needs 5.")
            settings = validate_settings(
                replace(self._settings, **texts, nodes=int(nodes), auth_method="md5" if md5 else "scram-sha-256")
            )
        except LabError as error:
            self.query_one("#wrong", Static).update(plain(str(error), BAD))
            return
        self.dismiss(settings)


class HelpScreen(ModalScreen[None]):
    """Shows the key bindings of the screen from which the help was opened."""

    DEFAULT_CSS = """
    HelpScreen { align: center middle; }
    /* The top line stays visible: it may mark a recording. */
    HelpScreen .box { width: 100%; max-width: 104; height: auto; max-height: 92%; background: $surface;
        border: round $primary; border-title-style: bold; padding: 1 1 0 2; }
    HelpScreen KeyScroll { height: auto; max-height: 100%; scrollbar-size-vertical: 1; scrollbar-gutter: stable; }
    HelpScreen Static { height: auto; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("help")
    _FRAME = 6
    """The columns of the box's border, padding and scrollbar."""
    _WIDTH = 104

    def __init__(self, about: Screen[Any], policy: ConsolePolicy = UNRESTRICTED) -> None:
        super().__init__()
        self._table = KeyTable(about, policy)
        palette = "Ctrl+P finds every command by name. " if about.app.ENABLE_COMMAND_PALETTE else ""
        self._how = link_keys(about, f"\n{palette}{{help.close}} closes this.", QUIET)

    def compose(self) -> ComposeResult:
        """Create the table of keys."""
        with Vertical(classes="box") as box, KeyScroll():
            box.border_title = f"Keys · {self._table.title}"
            yield from self.compose_introduction()
            if withheld_keys := describe_intercepted_keys(os.environ):
                yield Static(plain(f"{withheld_keys}\n", QUIET))
            yield Static(self._render_table(), id="keys")
            yield Static(self._how)

    def compose_introduction(self) -> ComposeResult:
        """Create the widgets above the table. Subclasses override this; by default there are none."""
        yield from ()

    def on_resize(self) -> None:
        """Fit the table's columns to the new width."""
        self.query_one("#keys", Static).update(self._render_table())

    def _render_table(self) -> Content:
        return self._table.render(min(self.app.size.width, self._WIDTH) - self._FRAME)
