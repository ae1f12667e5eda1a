"""The history screen, which steps back through the recorded states of the cluster.

A moment is a point in time in the journal to which the user can move.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.widgets import Static

from pghalab.cluster.tables import format_age
from pghalab.course.journal.reader import RECENT_LINES, History, LabCommandRun
from pghalab.course.run import Run
from pghalab.course.steps import EVERY_NODE
from pghalab.screens.base import ConsoleScreen
from pghalab.screens.text_viewer import LogScreen
from pghalab.session.steps.fault_concealment import hide_causes, hide_story
from pghalab.text import clean, one_line, shorten
from pghalab.theme import BAD, OK, QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.text import plain

MAX_NEARBY_COMMANDS = 5
"""The number of commands shown before and after the current one."""
MAX_OUTPUT_LINES = 200
"""The maximum number of lines shown of a command's output, counted from its end."""
READ_MORE_FACTOR = 8
"""The factor by which the number of journal lines to read grows when the user goes back past the oldest one."""

Move = Callable[[History, int], int]
"""A navigation step: returns the index of the moment to show, given the history and the current index."""


class HistoryScreen(ConsoleScreen):
    """Shows the cluster and the last command at an earlier moment."""

    DEFAULT_CSS = """
    HistoryScreen #when, HistoryScreen #bar { height: 1; width: 1fr; padding: 0 1; background: $panel; }
    HistoryScreen #bar { text-wrap: nowrap; }
    HistoryScreen #sides { height: 1fr; }
    HistoryScreen #done { width: 1fr; height: 1fr; padding: 0 1; overflow: auto auto; }
    HistoryScreen #done > Static { width: auto; height: auto; text-wrap: nowrap; }
    HistoryScreen PaneColumn { width: 1fr; height: 1fr; }
    HistoryScreen.-small #sides { layout: vertical; }
    HistoryScreen.-small #done { height: 8; border-bottom: solid $panel; }
    """
    HORIZONTAL_BREAKPOINTS: list[tuple[int, str]] | None = [(0, "-small"), (100, "-wide")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [*bindings("time"), *bindings("panes")]

    def __init__(self) -> None:
        super().__init__()
        self._history: History | None = None
        self._depth = RECENT_LINES
        """The number of lines that were read of each journal file."""
        self._reading = False
        """Whether earlier moments are being read."""
        self._marks: list[str] = []
        """The characters of the timeline bar, without the marker of the current moment."""
        self._moment_index = 0
        self._output = ""

    def compose(self) -> ComposeResult:
        """Create the time, the timeline, the commands and the panes."""
        yield StableStatic(plain("Reading the journal…", QUIET), id="when")
        yield StableStatic("", id="bar")
        with Horizontal(id="sides"):
            with VerticalScroll(id="done"):
                yield Static("", id="command")
            yield PaneColumn(with_events=True)
        yield KeyLine()

    def on_mount(self) -> None:
        """Read the journal and show the newest moment."""
        self.query_one("#done", VerticalScroll).focus()
        self._read()

    @work(group="journal", exit_on_error=False)
    async def _read(self) -> None:
        """Read the newest moments, and show the last one."""
        backend = self.console.session.state.backend
        history = None if backend is None else await asyncio.to_thread(backend.runner.read_history, self._depth)
        if history is None or not history.moments:
            self._show_nothing(history)
            return
        self._set_history(history)
        recorded = self.console.recorded
        self._show(len(history.moments) - 1 if recorded is None else history.find_moment(recorded.at))

    @work(group="journal", exit_on_error=False)
    async def _read_earlier(self, move: Move) -> None:
        """Read older parts of the journal, then apply `move`, unless the user has navigated meanwhile."""
        backend = self.console.session.state.backend
        history = self._history
        place = self._moment_index
        if backend is None or history is None or self._reading:
            return
        self._reading = True
        self.query_one("#when", StableStatic).set_text(plain("Reading earlier moments…", QUIET))
        self._depth *= READ_MORE_FACTOR
        try:
            longer = await asyncio.to_thread(backend.runner.read_history, self._depth)
        finally:
            self._reading = False
        stayed = self._moment_index == place
        self._moment_index = longer.find_moment(history.moments[self._moment_index])
        self._set_history(longer)
        if stayed:
            self._move(move, back=True)
        else:
            self._show(self._moment_index)

    def _set_history(self, history: History) -> None:
        self._history = history
        self._marks = self._build_marks(history)

    def _show_nothing(self, history: History | None) -> None:
        text = "This lab has no history yet."
        if history is not None and history.gaps:
            text = f"The journal is empty: {history.gaps[0].file} {history.gaps[0].reason}."
        self.query_one("#when", StableStatic).set_text(plain(text))

    # Navigation

    def _move(self, move: Move, *, back: bool) -> None:
        """Show the moment whose index the function `move` returns.

        `back` means that the user is going back in time. If that reaches the oldest loaded moment, load older ones
        first.
        """
        history = self._history
        if history is None:
            return
        place = max(0, min(move(history, self._moment_index), len(history.moments) - 1))
        if back and place == 0 and history.since:
            self._read_earlier(move)
        else:
            self._show(place)

    def _show(self, place: int) -> None:
        history = self._history
        assert history is not None
        self._moment_index = place
        at = history.moments[place]
        state = self.console.session.state
        cluster = replace(history.timeline.at(at), taught=state.cluster.taught, data_nodes=state.cluster.data_nodes)
        if state.in_exercise:
            cluster = hide_causes(cluster)
        elif state.cluster.hides_story:
            cluster = hide_story(cluster)
        self.query_one(PaneColumn).show(cluster)
        self._show_when(history, at)
        self._show_command()

    @property
    def _last_command(self) -> Run | LabCommandRun | None:
        """The last command that had started by the current moment."""
        history = self._history
        if history is None:
            return None
        count = history.count_commands(history.moments[self._moment_index])
        return history.commands[count - 1] if count else None

    def _show_when(self, history: History, at: float) -> None:
        moment = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at))
        place = (
            f"moment {self._moment_index + 1} of {len(history.moments)} · {format_age(max(0.0, time.time() - at))} ago"
        )
        self.query_one("#when", StableStatic).set_text(
            Content.assemble((f"History {moment}", f"bold {WARN}"), f" · {place}")
        )
        self.query_one("#bar", StableStatic).set_text(self._bar(history))

    def _bar(self, history: History) -> Content:
        """Return the timeline in one line, with the current moment marked."""
        here = self._moment_index * len(self._marks) // len(history.moments)
        return Content.assemble(
            ("".join(self._marks[:here]), QUIET), ("◆", f"bold {WARN}"), ("".join(self._marks[here + 1 :]), QUIET)
        )

    def _build_marks(self, history: History) -> list[str]:
        """Return the characters of the timeline bar. If the bar is too short, each stands for several moments."""
        count = len(history.moments)
        cells = ["·"] * min(max(10, self.size.width - 2), count)

        def cell(at: float) -> int:
            return history.find_moment(at) * len(cells) // count

        for command in history.commands:
            if command.at >= history.moments[0]:
                cells[cell(command.at)] = "▪"
        for event in history.timeline.events:
            if not event.good and event.at >= history.moments[0]:
                cells[cell(event.at)] = "!"
        return cells

    @work(group="output", exclusive=True, exit_on_error=False)
    async def _show_command(self) -> None:
        last = self._last_command
        history = self._history
        assert history is not None
        at = history.moments[self._moment_index]
        self._output = ""
        if isinstance(last, Run) and (not last.ended or last.ended <= at):
            self._output = await asyncio.to_thread(history.output, last)
        self.query_one("#command", Static).update(Content("\n").join(self._describe_moment(history, at, last)))

    def _describe_moment(self, history: History, at: float, last: Run | LabCommandRun | None) -> list[Content]:
        count = history.count_commands(at)
        if last is None:
            lines = [plain("No command had run yet.", QUIET)]
        elif isinstance(last, LabCommandRun):
            lines = [self._describe_command(last)]
        else:
            lines = self._describe_run(last, at)
        earlier = history.commands[max(0, count - 1 - MAX_NEARBY_COMMANDS) : max(0, count - 1)]
        later = history.commands[count : count + MAX_NEARBY_COMMANDS]
        for heading, commands in (("Before", earlier), ("After", later)):
            if commands:
                lines += [Content(""), plain(heading, f"bold {QUIET}")]
                lines += [self._describe_command(command, short=True) for command in commands]
        return lines

    def _describe_run(self, run: Run, at: float) -> list[Content]:
        """Return a command with its output and its checks, as they were at a moment."""
        lines = [self._describe_command(run)]
        if title := self._title(run.step):
            lines.append(plain(title, "bold"))
        first_line, *other_lines = _split_command(run)
        lines.append(plain(f"$ {first_line}"))
        lines += [plain(f"> {line}") for line in other_lines]
        is_running = run.ended and run.ended > at
        if is_running:
            lines.append(plain("still running", WARN))
        if self._output:
            lines += [plain(shorten(line), QUIET) for line in self._output.split("\n")[-MAX_OUTPUT_LINES:]]
        if not is_running:
            for result in run.results:
                text = f"{one_line(result.check)}: {one_line(result.actual)}"
                lines.append(plain(f"✓ {text}", OK) if result.ok else plain(f"✗ {text}", BAD))
        return lines

    def _describe_command(self, command: Run | LabCommandRun, *, short: bool = False) -> Content:
        """Return the command with its time, node and result."""
        clock = time.strftime("%H:%M:%S", time.localtime(command.at))
        if isinstance(command, LabCommandRun):
            return plain(f"{clock}  the lab: {one_line(command.title)}", OK if command.succeeded else BAD)
        node = "every node" if command.node == EVERY_NODE else command.node
        who = one_line(f"{command.user}@{node}" if node else "the lab")
        if short:
            return plain(shorten(f"{clock}  {who}  {one_line(_split_command(command)[0])}", 100), QUIET)
        typed = ", typed" if command.typed else ""
        return plain(f"{clock}  {who}{typed}  {command.seconds:.1f} s", OK if command.succeeded else BAD)

    def _title(self, step: str) -> str:
        """Return a step's title with the actual node names filled in; empty for a step that is not in the course."""
        state = self.console.session.state
        titles = {course_step.id: course_step.title for course_step in state.course.steps}
        return state.text(titles[step]) if step in titles else ""

    def on_resize(self) -> None:
        """Redraw the timeline."""
        if self._history is not None:
            self._set_history(self._history)
            self._show_when(self._history, self._history.moments[self._moment_index])

    # Actions

    def action_step(self, by: int) -> None:
        """Go to the previous or next moment."""
        self._move(lambda history, place: place + by, back=by < 0)

    def action_command(self, by: int) -> None:
        """Go to the previous or next command."""
        self._move(lambda history, place: history.find_next_command(place, by), back=by < 0)

    def action_edge(self, last: int) -> None:
        """Go to the first or the last moment."""
        self._move(lambda history, place: len(history.moments) - 1 if last else 0, back=not last)

    def action_pane(self, name: str) -> None:
        """Focus a pane."""
        panes = self.query_one(PaneColumn)
        panes.add(name)
        self.call_after_refresh(panes.query_one(f"#{name}").focus)

    def action_copy(self) -> None:
        """Copy the output of the command."""
        self.console.copy(self._output, "its output")

    def action_log(self) -> None:
        """Open the full log of the command."""
        last = self._last_command
        backend = self.console.session.state.backend
        log = last.log if isinstance(last, Run) else None
        path = backend.runner.journal.folder / "logs" / log.name if backend and log is not None else None
        if path is not None and path.is_file():
            self.app.push_screen(LogScreen(path))
        else:
            self.show_notice("This command has no log.")


def _split_command(run: Run) -> list[str]:
    """Return the lines of a command without control characters."""
    return clean(run.command).split("\n")
