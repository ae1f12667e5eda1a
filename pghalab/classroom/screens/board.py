"""The instructor's board in the terminal: a dashboard of the participants, with commands for their labs.

The class's server process runs the labs and sends the board its data. The folder of the class is the directory with
that server's state and socket.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import ClassVar, cast

from textual import on, work
from textual.app import ComposeResult, SuspendNotSupported
from textual.binding import ActiveBinding, BindingType
from textual.content import Content
from textual.screen import Screen
from textual.widgets import OptionList, Static
from textual.widgets.option_list import Option
from textual.worker import Worker

from pghalab.classroom.board import Board, BoardRow
from pghalab.classroom.board_server import Action, BoardClient, BoardCommand
from pghalab.classroom.screens.board_widgets import (
    Columns,
    render_columns,
    render_details,
    render_lessons,
    render_poll,
    render_row,
    render_title,
    render_work,
)
from pghalab.classroom.screens.dialogs import ClassText, DiagnosisDialog, JoinAddress, MessageDialog
from pghalab.course.models import Course
from pghalab.lab.types import LabError
from pghalab.screens.companion_app import CompanionApp
from pghalab.screens.dialogs import ChooseLessonByNumber, Confirm, HelpScreen
from pghalab.theme import QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import KeyLine, bindings, format_keys, sort_bindings
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import plain

CONNECTING = "Connecting to the server of the class…"
NOT_RUNNING = "The server of the class is not running. Close the board and run `pghalab class` to start it again."
ENDED = "The class has ended. Close the board."
NOT_JOINED = "No participant has joined yet. They open the address above. {class.address} shows it with a QR code."
PAUSE_WARNING = "This closes their shells and editors, and unsaved text is lost. Files, data and progress remain."
MIN_LIST_ROWS = 6
"""The rows that the selected participant's goals and commands leave for the list of participants."""
FRAME_ROWS = 5
"""The rows of the title, the column titles with their margin, the border above the details, and the key bar."""
Watch = Callable[[int], Awaitable[None]]
"""Opens the console of a lab in this terminal until it is closed."""


class BoardScreen(Screen[None]):
    """Lists the participants, those who need help first."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("class")

    def __init__(self, folder: Path, course: Course, watch: Watch) -> None:
        """`folder` is the folder of the class."""
        super().__init__()
        self._course = course
        self._watch_lab = watch
        self._client = BoardClient(folder, self._receive)
        self._board: Board | None = None

    def compose(self) -> ComposeResult:
        """Create the parts, from the URL for joining at the top to the selected participant at the bottom."""
        yield Static("", id="class-title")
        yield StableStatic("", id="lessons")
        yield StableStatic(plain(CONNECTING, QUIET), id="problem")
        yield StableStatic("", id="columns")
        yield Choices(id="participants", markup=False)
        yield StableStatic("", id="participant")
        yield KeyLine()

    def on_mount(self) -> None:
        """Connect to the class's server, and start receiving updates of the board."""
        self.query_one(Choices).focus()
        self.run_worker(self._client.run(), group="follow")

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active key bindings, in the order in which `pghalab.actions` defines them."""
        return sort_bindings(super().active_bindings)

    def _receive(self, board: Board | None) -> None:
        if not self.app.is_running:
            return  # The app is closing, and has removed widgets of this screen.
        if board is None:
            has_ended = self._board is not None and self._board.ended
            self._show_problem(ENDED if has_ended else NOT_RUNNING)
            return
        self._board = board
        self._show()

    def on_resize(self) -> None:
        """Choose the columns that fit."""
        self.call_after_refresh(self._show)

    def _show(self) -> None:
        board = self._board
        if board is None:
            return
        self.query_one("#class-title", Static).update(render_title(board))
        room = self.size.width - 2
        lessons = render_lessons(board.lessons, room, max(1, self.size.height - len(board.rows) - 12))
        if board.forecast:
            lessons = Content.assemble(lessons, "\n", plain(board.forecast, QUIET))
        self._show_part("#lessons", lessons)
        self._show_problem("\n".join(filter(None, (board.activity, board.problem))))
        columns = Columns.fit(board.rows, room)
        self._show_part("#columns", render_columns(columns) if board.rows else Content(""))
        self._show_rows([(str(row.number), render_row(row, columns)) for row in board.rows])
        self._show_details()

    def _show_rows(self, rows: Sequence[tuple[str, Content]]) -> None:
        """Replace the rows. The selection stays with its participant."""
        options = self.query_one(Choices)
        if [option.id for option in options.options] == [number for number, _ in rows]:
            for index, (_, content) in enumerate(rows):
                options.replace_option_prompt_at_index(index, content)
            return
        selected = self._selected
        with self.app.batch_update():
            options.clear_options()
            options.add_options([Option(content, id=number) for number, content in rows])
            numbers = [number for number, _ in rows]
            if rows:
                options.highlighted = numbers.index(str(selected)) if str(selected) in numbers else 0

    def _show_part(self, selector: str, content: Content) -> None:
        part = self.query_one(selector, StableStatic)
        part.set_text(content)
        part.display = bool(content.plain)

    def _show_problem(self, text: str) -> None:
        self._show_part("#problem", plain(text, WARN))

    @property
    def _selected(self) -> int | None:
        """The number of the selected participant."""
        option = self.query_one(Choices).highlighted_option
        return int(option.id) if option is not None and option.id else None

    @property
    def _row(self) -> BoardRow | None:
        rows = self._board.rows if self._board is not None else ()
        return next((row for row in rows if row.number == self._selected), None)

    @on(OptionList.OptionHighlighted)
    def _show_details(self) -> None:
        if self._row is not None:
            self._show_part("#participant", self._render_participant(self._row))
        elif self._board is not None:
            self._show_part("#participant", plain(format_keys(self, NOT_JOINED), QUIET))

    def _render_participant(self, row: BoardRow) -> Content:
        """Return a participant's details, and as much of their goals and commands as the list can spare rows for."""
        width = max(1, self.size.width - 2)
        details = render_details(row).wrap(width)
        above = (self.query_one(part, Static) for part in ("#lessons", "#problem"))
        height = self.size.height - FRAME_ROWS
        height -= sum(len(cast(Content, part.content).wrap(width)) for part in above if part.display)
        height -= min(self.query_one(Choices).option_count, max(MIN_LIST_ROWS, height // 2)) + len(details)
        return Content("\n").join([*details, *render_work(row, width, max(0, height))])

    # Commands

    def _choose(self) -> BoardRow | None:
        """Return the selected participant. If no row is selected, show a notification and return None."""
        if self._row is None:
            self.notify("No participant is selected.", markup=False)
        return self._row

    def _choose_participants(
        self, everyone: bool, name_for_all: str = "all participants"
    ) -> tuple[tuple[int, ...], str] | None:
        """Return the numbers of the participants that a command applies to, and a name for them in messages.

        No numbers means all participants. Return None if one participant is needed, but no row is selected.
        """
        if everyone:
            return (), name_for_all
        row = self._choose()
        if row is None:
            return None
        return (row.number,), row.name

    @on(Worker.StateChanged)
    def _worker_changed(self, event: Worker.StateChanged) -> None:
        # Textual sends this event only to the screen that owns the worker.
        cast(CompanionApp, self.app).worker_changed(event)

    @work(exit_on_error=False)
    async def _do(self, action: Action, participants: tuple[int, ...] = (), text: str = "") -> None:
        try:
            answer = await self._client.do(BoardCommand(action, participants, text))
        except LabError as error:
            self.notify(str(error), severity="error", markup=False)
        else:
            self.notify(answer, markup=False)

    @on(OptionList.OptionSelected)
    def action_diagnose(self) -> None:
        """Show the problems of the selected participant's lab, and all of their goals and last commands."""
        if (row := self._choose()) is not None:
            problems = self._client.do(BoardCommand("diagnose", (row.number,)))
            self.app.push_screen(DiagnosisDialog(row, problems))

    @work(exclusive=True, group="watch", exit_on_error=False)
    async def action_watch(self) -> None:
        """Open the selected participant's console read-only until it is closed."""
        if (row := self._choose()) is None:
            return
        try:
            with self.app.suspend(), self.app.batch_update():
                await self._watch_lab(row.number)
        except SuspendNotSupported:
            message = f"This terminal cannot show it. In another one: pghalab class watch {row.number}"
            self.notify(message, severity="warning", markup=False)

    def action_helped(self) -> None:
        """Take the selected participant off the list of those who need help."""
        if (row := self._choose()) is not None:
            self._do("helped", (row.number,))

    def action_notice(self, everyone: bool = True) -> None:
        """Ask for a message, and send it."""
        selection = self._choose_participants(everyone)
        if selection is None:
            return
        numbers, name = selection

        def send(text: str | None) -> None:
            if text:
                self._do("notice", numbers, text)

        self.app.push_screen(MessageDialog(name), send)

    def action_move(self, everyone: bool) -> None:
        """Ask for a lesson, and move one lab or all labs to its start."""
        selection = self._choose_participants(everyone)
        if selection is None:
            return
        numbers, name = selection
        titles = {lesson.id: f"{lesson.number} {lesson.title}" for lesson in self._course.lessons}

        def move(lesson: str | None) -> None:
            if lesson and everyone:
                # The list begins with the first lesson, and Enter may be pressed once too often.
                question = f"Move all participants to the start of lesson {titles[lesson]}?"
                self._ask_and_do(question, "Move", BoardCommand("lesson", (), lesson))
            elif lesson:
                self._do("lesson", numbers, lesson)

        question = f"Move {name} to the start of which lesson? Select it, or type its number. The labs are saved first."
        self.app.push_screen(ChooseLessonByNumber(question, self._course.teaching_order), move)

    def action_restore(self, everyone: bool) -> None:
        """Bring back the state from before the last move, after confirmation."""
        self._confirm("restore", everyone, "Bring back the lab of {} from before the last move?", "Restore")

    def action_pause(self, everyone: bool) -> None:
        """Pause labs after confirmation, or resume them if they are paused."""
        selection = self._choose_participants(everyone, name_for_all="every participant")
        if selection is None or self._board is None:
            return
        numbers, name = selection
        if all(row.paused for row in self._board.rows if everyone or row.number in numbers):
            self._do("resume", numbers)
        else:
            self._ask_and_do(f"Pause the lab of {name}? {PAUSE_WARNING}", "Pause", BoardCommand("pause", numbers))

    def action_reset(self) -> None:
        """Return the selected participant's lab to the start of its current lesson, after confirmation."""
        self._confirm("reset", False, "Return the lab of {} to the start of its lesson? Its state is saved.", "Reset")

    def action_remove(self) -> None:
        """Remove the selected participant, after confirmation."""
        self._confirm("remove", False, "Remove {} from the class? This deletes their lab and its snapshots.", "Remove")

    def _confirm(self, action: Action, everyone: bool, question: str, yes: str) -> None:
        selection = self._choose_participants(everyone, name_for_all="every participant")
        if selection is None:
            return
        numbers, name = selection
        self._ask_and_do(question.format(name), yes, BoardCommand(action, numbers))

    def _ask_and_do(self, question: str, yes: str, command: BoardCommand) -> None:
        def answered(confirmed: bool | None) -> None:
            if confirmed:
                self._do(command.action, command.participants, command.text)

        self.app.push_screen(Confirm(question, yes, danger=True), answered)

    def action_answers(self) -> None:
        """Show the participants' answers to the lessons' questions: the votes for each choice, and guessed numbers."""
        polls = self._board.polls if self._board is not None else ()
        text = Content("\n\n").join(map(render_poll, polls)) if polls else plain("No question was answered yet.")
        self.app.push_screen(ClassText("Votes and estimates", text))

    def action_address(self) -> None:
        """Show the URL for joining and its QR code."""
        if self._board is not None and self._board.address:
            self.app.push_screen(JoinAddress(self._board.address, self._board.address_note))

    @work(exit_on_error=False)
    async def action_personal_address(self) -> None:
        """Show the URL that opens the selected participant's lab in any browser, after confirmation."""
        row = self._choose()
        if row is not None and await self._confirm_secret(f"The personal address of {row.name} opens their lab."):
            address = self._client.do(BoardCommand("address", (row.number,)))
            self.app.push_screen(ClassText(f"Personal address of {row.name}", address))

    @work(exit_on_error=False)
    async def action_page(self) -> None:
        """Show the URL of the board as a web page, after confirmation."""
        page = self._board.page if self._board is not None else ""
        if page and await self._confirm_secret("The address of the board controls the class."):
            text = plain(f"{page}\n\nKeep this address to yourself: it controls the class.")
            self.app.push_screen(ClassText("This board as a web page", text))

    async def _confirm_secret(self, warning: str) -> bool:
        """Ask before a secret URL appears: the board is also used on a projector, where one wrong key shows it."""
        return await self.app.push_screen_wait(Confirm(f"{warning} Do not project it. Show it now?", "Show"))


class BoardApp(CompanionApp):
    """The app for the board of the class."""

    TITLE = "pghalab class"
    CSS = """
    Screen { scrollbar-size-vertical: 1; }
    ModalScreen { align: center middle; }
    OptionList, OptionList:focus { border: none; }
    ToastRack { margin-bottom: 0; align: left bottom; }
    Toast { width: 1fr; max-width: 100%; margin: 0; padding: 0 1; }
    #class-title { height: 1; padding: 0 1; background: $panel; text-wrap: nowrap; text-overflow: ellipsis; }
    #lessons { height: auto; padding: 0 1; text-wrap: nowrap; }
    #problem { height: auto; max-height: 4; padding: 0 1; }
    #columns { height: 1; padding: 0 1; margin: 1 0 0 0; text-wrap: nowrap; }
    #participants > .option-list--option-highlighted { background: $foreground 18%; color: $foreground;
        text-style: none; }
    #participants { height: 1fr; padding: 0 1; background: transparent; text-wrap: nowrap; }
    #participant { height: auto; padding: 0 1; border-top: solid $panel; }
    """

    def __init__(self, folder: Path, course: Course, watch: Watch) -> None:
        """`folder` is the folder of the class, `watch` opens a participant's console."""
        super().__init__()
        self._folder = folder
        self._course = course
        self._watch_lab = watch

    def get_default_screen(self) -> Screen[None]:
        """The board."""
        return BoardScreen(self._folder, self._course, self._watch_lab)

    def action_help(self) -> None:
        """Show the help of the board."""
        if not isinstance(self.screen, HelpScreen):
            self.push_screen(HelpScreen(self.screen))
