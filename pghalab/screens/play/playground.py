"""The main screen of “What if?”.

It shows a map of the cluster, Patroni's settings, the story and the measured result. The map calls a node a "machine".
A question is an experiment that the screen suggests: a "what if" with the moves that answer it.
"""

from __future__ import annotations

import math
import time
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import ActiveBinding, BindingType
from textual.containers import Container, Horizontal, Vertical
from textual.content import Content
from textual.screen import Screen

from pghalab.cluster.map.overlay import Overlay
from pghalab.cluster.primaries import find_writable_servers
from pghalab.cluster.tables import Cell
from pghalab.cluster.write_status import describe_writes
from pghalab.play.history import find_answered_question
from pghalab.play.jobs import JobQueue
from pghalab.play.moves import MOVES, Move
from pghalab.play.observation import find_leader
from pghalab.play.playground import Playground
from pghalab.play.results import describe_guess
from pghalab.play.settings import SETTING_NAMES, SettingName
from pghalab.screens.dialogs import Confirm
from pghalab.screens.play.dialogs import GuessDialog, MoveMenu
from pghalab.screens.play.result import draw_result
from pghalab.screens.play.shell import NodeShell
from pghalab.theme import ACCENT, QUIET, WARN, cell_content, line_content
from pghalab.widgets.cluster_map import SelectableMap
from pghalab.widgets.common import StableStatic
from pghalab.widgets.key_links import build_key_button, link_keys
from pghalab.widgets.keys import KeyLine, bindings, format_keys, sort_bindings
from pghalab.widgets.story import StoryView
from pghalab.widgets.text import plain

PADDING_COLUMNS = 2


class PlaygroundScreen(Screen[None]):
    """Shows the sandbox's cluster, and queues the user's requests as background jobs."""

    HORIZONTAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-narrow"), (96, "-medium"), (170, "-wide")]  # noqa: RUF012
    VERTICAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-low"), (28, "-high"), (40, "-tall")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = bindings("play")
    AUTO_FOCUS = ""

    def __init__(self, playground: Playground, jobs: JobQueue, *, is_presenting: bool) -> None:
        super().__init__()
        self._playground = playground
        self._jobs = jobs
        self._is_presenting = is_presenting
        self._names = list(playground.lab.nodes)
        self._selected = find_leader(playground.cluster) or self._names[0]

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active key bindings in the order of `pghalab.actions`; none while a focused shell receives every key."""
        return sort_bindings(super().active_bindings) if self.focused is None else {}

    def compose(self) -> ComposeResult:
        """Create the parts."""
        yield StableStatic("", id="head")
        with Container(id="body"), Vertical(id="main"):
            with Horizontal(id="cluster"):
                yield SelectableMap()
                yield StableStatic("", id="settings")
            with Vertical(id="reading"):
                yield StoryView()
                yield StableStatic("", id="result")
                yield StableStatic("", id="prompt")
        yield KeyLine()

    def on_mount(self) -> None:
        """Show the cluster at once."""
        self.show()

    def show(self) -> None:
        """Show the current state. The app calls this several times a second."""
        playground = self._playground
        cluster_map = self.query_one(SelectableMap)
        cluster_map.show(playground.cluster)
        cluster_map.set_overlay(self._build_overlay())
        self.query_one(StoryView).show(playground.cluster, since=playground.story_since, own=playground.actions)
        self.query_one("#head", StableStatic).set_text(self._build_head())
        self.query_one("#settings", StableStatic).set_text(self._build_settings())
        self.query_one("#prompt", StableStatic).set_text(self._build_prompt())
        self._show_result()

    def _build_overlay(self) -> Overlay:
        labels = {}
        powered_off = set()
        for node in self._names:
            failures = self._playground.list_failures(node)
            if "power-cut" in failures:
                powered_off.add(node)
            elif failures:
                *earlier, last = failures
                labels[node] = MOVES[last].state + (f" +{len(earlier)}" if earlier else "")
        return Overlay(self._selected, labels, frozenset(powered_off))

    def _build_head(self) -> Content:
        experiment = self._playground.experiment
        question = self._jobs.question
        if question is None and experiment is not None:
            question = find_answered_question(experiment)
        title = plain("What if?" if question is None else question.text, "bold")
        writes = describe_writes(self._playground.cluster)
        if len(find_writable_servers(self._playground.cluster.nodes.value or ())) > 1:
            writes = Cell("split brain", "bad", "bad", bold=True)
        status = Content() if writes is None else cell_content(writes)
        gap = self.size.width - PADDING_COLUMNS - title.cell_length - status.cell_length
        # If the status does not fit, leave it out: the first line of the map shows it too.
        return title + " " * gap + status if gap > 1 else title

    def _build_settings(self) -> Content:
        lines = []
        for name in SETTING_NAMES:
            label = link_keys(self, f"{{play.{name}}}: {name}")
            value = self._playground.settings.format_value(name)
            is_pending = name in self._playground.pending_settings
            lines.append(label.truncate(15, pad=True) + plain(value, WARN if is_pending else "bold"))
            lines.append(plain("  not in effect yet" if is_pending else "", WARN))
        return Content("\n").join(lines)

    def _build_prompt(self) -> Content:
        """Return the line at the bottom: the running job, the wait for a result, or the suggested question."""
        jobs = self._jobs
        playground = self._playground
        if jobs.next_move_at is not None:
            return plain(f"{jobs.activity}, in {math.ceil(jobs.next_move_at - time.monotonic())} s", ACCENT)
        if jobs.activity:
            return plain(jobs.activity, ACCENT)
        if self._awaits_result():
            if playground.measuring_error:
                return plain(f"The result cannot be measured. {playground.measuring_error}", WARN)
            return self._build_wait()
        question = playground.history.question
        parts = [plain(question.text, f"bold {ACCENT}")]
        if question in playground.history.guesses:
            parts.append(plain(describe_guess(question.figure, playground.history.guesses[question])))
        else:
            parts.append(link_keys(self, "{play.guess}: guess"))
        return Content(" ").join([*parts, build_key_button(self, "{play.try}: try it")])

    def _build_wait(self) -> Content:
        wait = self._playground.describe_wait()
        with_hint = f"{wait} You can add a failure."
        fits = len(with_hint) <= self.query_one("#main").size.width - PADDING_COLUMNS
        return plain(with_hint if fits else wait, QUIET)

    def _awaits_result(self) -> bool:
        experiment = self._playground.experiment
        return experiment is not None and experiment.result is None and not experiment.is_over

    def _show_result(self) -> None:
        view = self.query_one("#result", StableStatic)
        experiment = self._playground.experiment
        lines = []
        if experiment is not None and experiment.result is not None and not self._jobs.activity:
            width = self.query_one("#main").size.width - PADDING_COLUMNS
            lines = draw_result(experiment, experiment.result, self._playground.history, width)
        view.display = bool(lines)
        view.set_text(Content("\n").join(map(line_content, lines)))

    def _refuse_if_busy(self) -> bool:
        if self._jobs.activity:
            self.notify(f"Wait until this is done. {self._jobs.activity}", markup=False)
        return bool(self._jobs.activity)

    def _refuse_without_question(self) -> bool:
        """Return True, with a notice, if the keys that act on the suggested question must be ignored now.

        The question is not on the screen while a job is running, or while the result of a move is awaited.
        """
        if self._refuse_if_busy():
            return True
        if self._awaits_result():
            self.notify(format_keys(self, "Wait for the result, or press {play.repair} to repair."), markup=False)
        return self._awaits_result()

    def action_select(self, by: int) -> None:
        """Select the next or the previous machine."""
        self._selected = self._names[(self._names.index(self._selected) + by) % len(self._names)]
        self.show()

    @on(SelectableMap.Clicked)
    def _clicked(self, event: SelectableMap.Clicked) -> None:
        self._selected = event.node
        self.show()
        self.action_open_menu()

    def action_open_menu(self) -> None:
        """Ask for a move on the selected machine, and make it."""
        node = self._selected

        def make(move: Move | None) -> None:
            if move is not None:
                self._jobs.make_move(move, node)

        if self.is_active and not self._refuse_if_busy():
            obstacles = {move: self._playground.find_obstacle(move, node) for move in MOVES}
            self.app.push_screen(MoveMenu(node, obstacles, is_presenting=self._is_presenting), make)

    def action_repair(self) -> None:
        """Undo all injected failures."""
        self._jobs.repair()

    def action_change(self, name: SettingName) -> None:
        """Toggle a Patroni setting between its two values."""
        if not self._refuse_if_busy():
            self._jobs.toggle(name)

    def action_try_question(self) -> None:
        """Make the moves of the suggested question."""
        if not self._refuse_without_question():
            self._jobs.try_question(self._playground.history.question)

    def action_guess(self) -> None:
        """Ask the user to guess the result of the suggested question."""
        history = self._playground.history
        question = history.question

        def save(guess: int | None) -> None:
            if guess is not None:
                history.guesses[question] = guess

        if not self._refuse_without_question():
            self.app.push_screen(GuessDialog(question), save)

    def action_turn(self, by: int) -> None:
        """Suggest the next or the previous question."""
        if not self._refuse_without_question():
            self._playground.history.turn(by)
            self.show()

    def action_scroll_story(self, by: int) -> None:
        """Show earlier or later lines of the story."""
        self.query_one(StoryView).scroll_lines(by)

    async def action_open_shell(self) -> None:
        """Open a shell on the selected machine, or return to it."""
        node = self._playground.lab.nodes[self._selected]
        if "power-cut" in self._playground.list_failures(node.name):
            self.notify(f"{node.name} has no power. Bring it back first.", markup=False)
            return
        self._hide_shells()
        self.add_class("-shell")
        shell = next((shell for shell in self.query(NodeShell) if shell.node is node), None)
        if shell is None:
            shell = NodeShell(node)
            await self.query_one("#body").mount(shell)
        shell.enter()

    @on(NodeShell.Closed)
    def _hide_shells(self) -> None:
        self.set_focus(None)
        self.query(NodeShell).set(display=False)
        self.remove_class("-shell")

    def action_leave(self) -> None:
        """Hide an open shell, or else quit.

        Ask first, because the start button of a presentation remote sends Escape.
        """

        async def leave(is_confirmed: bool | None) -> None:
            if is_confirmed:
                await self.app.action_quit()

        if self.has_class("-shell"):
            self._hide_shells()
        else:
            self.app.push_screen(Confirm("Leave, and stop this cluster? Its results are not saved.", "Leave"), leave)
