"""The incident screen of a night: the alert, the shell, a chart of orders and the time left.

If the shop is down after the player has gone to bed, a "second call" alerts them again.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any, ClassVar, cast

from textual import on
from textual.app import ComposeResult, SuspendNotSupported
from textual.binding import BindingType
from textual.containers import Container, Horizontal, Vertical
from textual.content import Content
from textual.widgets import Static

from pghalab.lab.ssh.shell import run_shell
from pghalab.lab.types import LabError
from pghalab.oncall.session import NightSession
from pghalab.oncall.shell import NightShell
from pghalab.out import clear, say_markdown
from pghalab.screens.dialogs import Confirm
from pghalab.screens.oncall.base import NightScreen
from pghalab.screens.oncall.orders import OrdersChart
from pghalab.screens.oncall.pages import Pages, PageScroll, SidePage, compose_solution
from pghalab.session.shells.reconnecting_shell import ShellDisplay
from pghalab.session.shells.screen_programs import identify_program
from pghalab.theme import BAD
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.text import plain

LAST_SECONDS = 60
"""The player is warned when so many seconds are left."""
MIN_WIDE_COLUMNS = 160
"""From this width on, the pages are beside the shell."""
MAX_PAGE_COLUMNS = 76
SHELL_COLUMNS = 110
"""The width that `patronictl list` needs if a member has a tag. Without tags, it needs 86 columns."""
HINTS = "Colleague"


class IncidentScreen(NightScreen):
    """The shell with the pages above or beside it."""

    HORIZONTAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-narrow"), (MIN_WIDE_COLUMNS, "-wide")]  # noqa: RUF012
    VERTICAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-low"), (34, "-high")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = bindings("night")

    def __init__(self, session: NightSession, shell: NightShell) -> None:
        super().__init__(session)
        self._shell = shell
        self._view = TerminalView(lambda _, data: shell.write(data))
        self._pages = Pages()
        self._warned_of = 0.0
        """The deadline whose last minute was announced."""
        self._rang_again = False

    def compose(self) -> ComposeResult:
        """Create the parts."""
        with Horizontal(classes="head"):
            yield StableStatic(plain(self.session.names.adapt_prose(self.attempt.night.begin.title)), id="alert")
            yield StableStatic("", id="clock")
        with Container(id="desk"):
            yield self._pages
            with Vertical(id="work"):
                yield OrdersChart()
                yield self._view
                yield StableStatic("", id="leave-keys")
        yield KeyLine()

    def on_mount(self) -> None:
        """Fill the pages, and focus the shell."""
        session = self.session
        pages = [SidePage("Alert", LessonText(session.names.adapt_prose(self.attempt.night.begin.prose)))]
        pages += [SidePage(name.capitalize(), Static(plain(text))) for name, text in session.files.items()]
        if self.attempt.after_solution:
            pages.insert(0, SidePage("Solution", *compose_solution(session)))
        self._pages.add(*pages)
        self.set_focus(self._view)
        # Connect after the layout, so that the shell's PTY starts with the right size.
        self.call_after_refresh(self._connect)
        self.app.bell()

    def on_resize(self) -> None:
        """Give the pages the columns that the shell can spare."""
        spare = min(MAX_PAGE_COLUMNS, self.size.width - SHELL_COLUMNS)
        self._pages.styles.width = spare if self.size.width >= MIN_WIDE_COLUMNS else None

    def _connect(self) -> None:
        self._shell.resize(*self._view.available_size)
        self._shell.on_hint = self.action_phone
        self._shell.connect(ShellDisplay(self._view.receive, self._ask_after_exit))

    def show(self) -> None:
        """Show the orders and the time, and announce the last minute and the second call."""
        attempt = self.attempt
        self.query_one(OrdersChart).show(attempt.shop)
        self._show_program()
        for view in self.query(CommandView):
            view.show(self.session.solution)
        left = max(0, math.ceil(attempt.deadline - time.time()))
        clock = self.query_one("#clock", StableStatic)
        # With units, because the alert beside it begins with a time of day.
        clock.set_text(plain(f"{left // 60} min {left % 60:2} s left"))
        clock.set_class(left <= LAST_SECONDS, "-late")
        if attempt.rang_again and not self._rang_again:
            self._rang_again = True
            self._ring_again()
        if left <= LAST_SECONDS and self._warned_of != attempt.deadline:
            self._warned_of = attempt.deadline
            self.notify("One minute is left. Then the night continues without you.", severity="warning")
            self.app.bell()

    def _show_program(self) -> None:
        """While an editor or a pager is open, give the shell more rows, and show the keys that quit the program."""
        command = self._shell.parser.screen_command
        self.set_class(command is not None, "-program")
        if command is None:
            return
        if command.leave_keys is None:
            command.leave_keys = ()
            self.run_worker(identify_program(command, self.session.nodes), exit_on_error=False)
        self.query_one("#leave-keys", StableStatic).set_text(plain("  ".join(command.leave_keys), "bold"))

    def _ring_again(self) -> None:
        self.query_one("#alert", StableStatic).set_text(plain("The phone rings again"))
        title = self.session.names.adapt_prose(self.attempt.night.ending.title)
        text = Content.assemble(
            plain("The phone rings again: the shop is not taking orders. You have a new shell and a new clock.\n", BAD),
            plain(f"{title.rstrip('.')}.\n", "bold"),
            plain(self.attempt.ending.strip()),
        )
        self._pages.add(SidePage("Second call", Static(text)))
        self.set_focus(self._view)
        self.app.bell()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable the key that pastes the solution only if the player has seen the solution before this attempt."""
        return self.attempt.after_solution if action == "insert_solution" else True

    def action_turn_page(self) -> None:
        """Show more of the current page, or the next one."""
        self._pages.turn()
        self.action_focus_shell()

    def action_turn_to(self, index: int) -> None:
        """Show the page whose tab was clicked."""
        self._pages.turn_to(index)
        self.action_focus_shell()

    def action_focus_shell(self) -> None:
        """Focus the shell."""
        self.set_focus(self._view)

    def action_phone(self) -> None:
        """Phone the simulated colleague: show the next hint, after confirmation."""
        taken = self.attempt.hints
        total = len(self.attempt.night.solution.hints)
        if taken < total:
            self._ask(f"Phone a colleague for hint {taken + 1} of {total}? Your result counts it.", "Phone", self._hint)
            return
        if (index := self._pages.find(HINTS)) is not None:
            self._pages.turn_to(index)
        self.notify("Your colleague has no other hint." if total else "This night has no hints.")

    def _hint(self) -> None:
        attempt = self.attempt
        if not attempt.take_hint():
            return
        hint = self.session.names.adapt_prose(attempt.night.solution.hints[attempt.hints - 1])
        text = LessonText(f"**Hint {attempt.hints}:** {hint}")
        if (index := self._pages.find(HINTS)) is None:
            self._pages.add(SidePage(HINTS, text))
        else:
            self._pages.extend(index, text)

    def action_go_to_bed(self) -> None:
        """End the player's time, after confirmation."""
        running = self._shell.parser.running
        warning = f" Your shell closes, and {running.name} is still running in it." if running is not None else ""
        self._ask(f"Go back to bed?{warning}", "Go to bed", self.session.go_to_bed)

    def _ask_after_exit(self) -> None:
        if self.is_active:
            self._ask("Go back to bed?", "Go to bed", self.session.go_to_bed, otherwise=self._shell.reopen)
        else:
            self._shell.reopen()

    def _ask(
        self, question: str, yes: str, then: Callable[[], object], otherwise: Callable[[], object] = lambda: None
    ) -> None:
        def answered(answer: bool | None) -> None:
            if self.attempt.phase != "awake":
                return
            if answer:
                then()
            else:
                otherwise()

        if self.is_active:
            self.app.push_screen(Confirm(question, yes), answered)

    def action_insert_solution(self) -> None:
        """Paste the solution at the prompt, without running it."""
        solution = self.session.solution
        parser = self._shell.parser
        node, user = parser.location or ("", "")
        if parser.is_idle and self._view.accepts_pastes and solution.who == f"{user}@{node}":
            self._view.paste(solution.text.rstrip())
            self.action_focus_shell()
        else:
            self.notify(f"The solution needs a prompt of {solution.who}.", severity="warning", markup=False)

    @on(TerminalView.Resized)
    def _resized(self, event: TerminalView.Resized) -> None:
        self._shell.resize(event.columns, event.rows)

    @on(TerminalView.Left)
    def _left(self) -> None:
        if self.has_class("-shell-only"):
            self._pages.turn_to(0)
        self.set_focus(self.query_one(PageScroll))

    @on(TerminalView.Copied)
    def _copied(self, event: TerminalView.Copied) -> None:
        self.app.copy_to_clipboard(event.text)

    @on(TerminalView.FullScreenRequested)
    async def _fill_with_shell(self) -> None:
        """Run a shell in the user's whole terminal until it ends or the time is over.

        This is the fallback for machines without the terminal emulator library.
        """
        begin = self.attempt.night.begin
        try:
            with self.app.suspend(), self.app.batch_update():
                clear()
                say_markdown(self.session.names.adapt_prose(f"# {begin.title}\n\n{begin.prose}"))
                with closing(self._shell.create_parser()) as parser, suppress(TimeoutError):
                    async with asyncio.timeout(self.attempt.deadline - time.time()):
                        await run_shell(cast(Any, self._shell.node), "postgres", parser)
        except (LabError, SuspendNotSupported) as error:
            self.notify(str(error), severity="error", markup=False)
        else:
            self.action_go_to_bed()
