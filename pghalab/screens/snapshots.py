"""The dialogs that save, restore and remove snapshots, and that undo an operation."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, Input, OptionList, Static
from textual.widgets.option_list import Option

from pghalab.lab.snapshots.store import SnapshotInfo, require_name
from pghalab.lab.types import LabError
from pghalab.out import table
from pghalab.screens.base_app import BaseApp
from pghalab.screens.dialogs import BOX_CSS, Choose, FormDialog
from pghalab.screens.restart_dialog import ask_to_restart
from pghalab.session.undo import find_undo_point, open_history
from pghalab.text import format_size, start_sentence
from pghalab.theme import BAD, QUIET
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.keys import bindings
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import plain


class SnapshotNameDialog(FormDialog[str]):
    """Asks for the name of a snapshot. An empty name means that it is named after the current time."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("snapshot-name")

    def compose(self) -> ComposeResult:
        """Create the input, a line for errors, and two buttons."""
        with Vertical(classes="box"):
            yield Static(plain("Save a snapshot of the lab and the course progress", "bold"))
            yield Static("All nodes pause for a moment, too short to trigger a failover.")
            yield Input(placeholder="for example before-lunch; unnamed ones expire", compact=True)
            yield Static("", id="wrong")
            yield from self.compose_buttons("Keep", "snapshot-name.keep")

    @on(Input.Submitted)
    @on(Button.Pressed, "#keep")
    def action_keep(self) -> None:
        """Return the name if it is valid, else show the error."""
        name = self.query_one(Input).value.strip()
        try:
            self.dismiss(require_name(name) if name else "")
        except LabError as error:
            self.query_one("#wrong", Static).update(plain(error.what + " Small letters, digits, - and _.", BAD))


class SnapshotListDialog(ModalScreen[tuple[str, str] | None]):
    """Lists the snapshots, the newest first; returns the selected action and snapshot."""

    DEFAULT_CSS = BOX_CSS + "SnapshotListDialog OptionList { text-wrap: nowrap; text-overflow: ellipsis; }"
    BINDINGS: ClassVar[list[BindingType]] = bindings("snapshots")

    def __init__(self, snapshots: Sequence[SnapshotInfo], titles: Mapping[str, str]) -> None:
        super().__init__()
        self._snapshots = tuple(reversed(snapshots))
        self._titles = titles
        """The titles of the lessons, by id."""

    def compose(self) -> ComposeResult:
        """Create a row for each snapshot."""
        head, *rows = table([("NAME", "MADE", "SIZE", "WHERE"), *map(self._row, self._snapshots)]).split("\n")
        with Vertical(classes="box"):
            yield Static(plain("Select a snapshot to restore", "bold"))
            yield Static(plain(f" {head}", QUIET))
            yield Choices(
                *(Option(plain(row), id=snapshot.name) for row, snapshot in zip(rows, self._snapshots, strict=True))
            )
            yield Static(link_keys(self, "Enter restores it, {snapshots.remove} removes it. Both ask first.", QUIET))

    def _row(self, info: SnapshotInfo) -> tuple[str, ...]:
        saved_at = time.strftime("%d %b %H:%M", time.localtime(info.made))
        where = f"before “{info.undo}”" if info.undo else self._titles.get(info.before, "")
        return info.name, saved_at, format_size(info.size), where

    def on_mount(self) -> None:
        """Focus the newest snapshot."""
        options = self.query_one(OptionList)
        options.focus()
        options.highlighted = 0

    def action_remove(self) -> None:
        """Remove the selected snapshot."""
        at = self.query_one(OptionList).highlighted
        if at is not None:
            self.dismiss(("remove", self._snapshots[at].name))

    @on(OptionList.OptionSelected)
    def _selected(self, event: OptionList.OptionSelected) -> None:
        self.dismiss(("restore", self._snapshots[event.option_index].name))


async def save_snapshot(console: BaseApp) -> None:
    if refusal := console.session.operations.refusal_to_save():
        console.notify(refusal, severity="warning", markup=False)
        return
    name = await console.push_screen_wait(SnapshotNameDialog())
    if name is not None:
        console.session.operations.save_snapshot(name)


async def manage_snapshots(console: BaseApp) -> None:
    course = console.session.state.course
    backend = console.session.task_runner.request_backend()
    if backend is None:
        return
    press = console.last_press
    # The dialog begins with the last one, which must be the snapshot that a plain restore would choose.
    snapshots = sorted(await backend.lab.snapshots(), key=lambda snapshot: not snapshot.undo)
    if not snapshots:
        console.notify("The lab has no snapshots yet. To save one, choose “Save snapshot…”.", markup=False)
        return
    text = console.session.state.text
    titles = {lesson.id: f"before {lesson.number} {text(lesson.title)}" for lesson in course.lessons}
    choice = await console.open_dialog(press, SnapshotListDialog(snapshots, titles))
    if choice is None:
        return
    action, name = choice
    if action == "remove":
        question = f"Remove the snapshot {name}? This cannot be undone. The lab does not change."
        console.confirm(question, "Remove", lambda: console.session.operations.remove_snapshot(name), danger=True)
        return
    question = (
        f"Restore the lab and the course progress to the snapshot {name}? Pages you read and questions you answered "
        "stay completed. You can undo this."
    )
    console.confirm(question, "Restore", lambda: console.session.operations.restore(name), danger=True)


async def restart_lesson(console: BaseApp) -> None:
    state = console.session.state
    place = state.next_step()
    step_id = state.current_step or (place[1].id if place is not None else "")
    if not step_id:
        console.notify("No lesson is open. Open the lesson to restart.", severity="warning", markup=False)
        return
    await ask_to_restart(console, console.last_press, state.course.lesson_of(step_id))


async def choose_undo(console: BaseApp) -> None:
    backend = console.session.task_runner.request_backend()
    if backend is None:
        return
    first = find_undo_point(backend.runner)
    others = [point for point in open_history(backend.runner).read() if point != first]
    choices = [(point.name, start_sentence(point.describe())) for point in (first, *others)]
    name = await console.push_screen_wait(Choose("Choose the state to bring back. You can undo that too.", choices))
    if name is not None:
        console.session.operations.restore(name, is_undo=True)


SNAPSHOT_DIALOGS: Mapping[str, Callable[[BaseApp], Awaitable[None]]] = {
    "name": save_snapshot,
    "snapshot": manage_snapshots,
    "lesson": restart_lesson,
    "undo": choose_undo,
}
"""The dialogs of the lab menu by name."""
