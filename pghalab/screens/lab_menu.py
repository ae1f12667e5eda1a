"""The lab menu: commands that create, change and remove the lab, with their output."""

from __future__ import annotations

from typing import ClassVar

from textual import on, work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from pghalab.lab.types import LabError
from pghalab.screens.base import ActivityLine, ConsoleScreen, describe_activity, on_session_event
from pghalab.screens.dialogs import SettingsDialog
from pghalab.screens.menu_entries import MENU_ENTRIES, MenuEntry, find_entry, start_entry
from pghalab.screens.snapshots import SNAPSHOT_DIALOGS
from pghalab.session.events import (
    ClusterUpdated,
    LabCommandFinished,
    LabCommandProgressed,
    LabErrorChanged,
    LabOpened,
    TaskStarted,
)
from pghalab.theme import BAD, OK, QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.headline import Headline
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import plain


class LabMenuScreen(ConsoleScreen):
    """Lists the commands for the lab itself."""

    DEFAULT_CSS = """
    LabMenuScreen OptionList { height: auto; max-height: 50%; border: none; padding: 0 1; margin: 1 0;
        background: transparent; }
    LabMenuScreen #status { height: 1; width: 1fr; padding: 0 1; }
    LabMenuScreen OutputView { height: 1fr; max-height: 100%; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("lab")

    def __init__(self) -> None:
        super().__init__()
        self._shown = -1

    @property
    def shows_running_command(self) -> bool:
        """Whether a command that is running now would have its output on this screen.

        That is true for the commands of this menu, and false while a lesson's step is running.
        """
        return self.console.session.task_runner.active is None

    def compose(self) -> ComposeResult:
        """Create the lab's health summary, the list of commands and the output."""
        yield Headline(id="condition")
        yield ActivityLine()
        entries = [entry for entry in MENU_ENTRIES if self.console.policy.allows_entry(entry.title)]
        yield Choices(*(Option(_describe_entry(entry), id=entry.title) for entry in entries))
        yield StableStatic("", id="status")
        yield TaskProgressBar()
        yield OutputView()
        yield KeyLine()

    def on_mount(self) -> None:
        """Focus the list."""
        self.query_one(OptionList).focus()
        self.set_interval(1.0, self._show)
        self._show()

    @on_session_event(TaskStarted)
    def _task_started(self) -> None:
        self._shown = -1
        self._show()
        self.refresh_bindings()

    @on_session_event(LabCommandProgressed, LabCommandFinished, ClusterUpdated, LabOpened, LabErrorChanged)
    def _show(self) -> None:
        session = self.console.session
        self.query_one(Headline).show(self.build_headline())
        self.query_one("#status", StableStatic).set_text(self._status())
        running = session.task_runner.busy and session.task_runner.active is None
        self.query_one(TaskProgressBar).show(session.task_runner.lab_wait.progress if running else None)
        if session.task_runner.lab_output.pieces != self._shown:
            self._shown = session.task_runner.lab_output.pieces
            self.query_one(OutputView).show(session.task_runner.lab_output.lines)

    def _status(self) -> Content:
        session = self.console.session
        if not session.task_runner.lab_command:
            return Content.styled("Press Enter to run a command.", QUIET)
        if session.task_runner.lab_result is None:
            return plain(describe_activity(self, session.task_runner), WARN)
        text, has_failed = session.task_runner.lab_outcome()
        return plain(f"{'✗' if has_failed else '✓'} {text}", BAD if has_failed else OK)

    @on(OptionList.OptionSelected)
    def _selected(self, event: OptionList.OptionSelected) -> None:
        self.begin(find_entry(str(event.option.id)))

    def begin(self, entry: MenuEntry) -> None:
        """Run a menu entry, after its dialog or confirmation."""
        if entry.dialog == "settings":
            self._choose_settings(entry)
        elif entry.dialog:
            self._open_dialog(entry.dialog)
        elif entry.warning:
            self.console.confirm(
                entry.warning, entry.title, lambda: start_entry(self.console.session, entry), danger=True
            )
        else:
            start_entry(self.console.session, entry)

    @work(exclusive=True, group="settings", exit_on_error=False)
    async def _choose_settings(self, entry: MenuEntry) -> None:
        press = self.console.last_press
        session = self.console.session
        backend = session.task_runner.request_backend()
        if backend is None:
            return
        lab = backend.lab
        if any(container.state not in ("absent", "foreign") for container in await lab.containers()):
            self.notify(
                "The nodes of this lab already exist. Remove the lab to change its settings.",
                severity="warning",
                markup=False,
            )
            return
        settings = await self.console.open_dialog(press, SettingsDialog(lab.settings))
        if settings is not None:
            start_entry(session, entry, settings)

    @work(exclusive=True, group="going back", exit_on_error=False)
    async def _open_dialog(self, name: str) -> None:
        try:
            await SNAPSHOT_DIALOGS[name](self.console)
        except LabError as error:
            self.notify(error.what, severity="warning", markup=False)

    def action_copy_output(self) -> None:
        """Copy the output."""
        self.console.copy(self.query_one(OutputView).text, "the output")


def _describe_entry(entry: MenuEntry) -> Content:
    asks = ("  asks first", WARN) if entry.warning or entry.dialog == "lesson" else ""
    return Content.assemble((f"{entry.title:<22} ", "bold"), (entry.description, QUIET), asks)
