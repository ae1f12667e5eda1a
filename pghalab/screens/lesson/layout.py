"""The head of the lesson screen, and its focus."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import OptionList, Static

from pghalab.cluster.tables import Cell, Line, join_cells, list_statements
from pghalab.session.repair import find_repair
from pghalab.session.state import SessionState
from pghalab.theme import WARN
from pghalab.widgets.banner import describe_problem, describe_way_back, offer_build
from pghalab.widgets.cluster_map import MapStrip
from pghalab.widgets.common import StableStatic
from pghalab.widgets.headline import Headline
from pghalab.widgets.key_links import link_keys
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.question import QuestionCard, QuorumTable
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView
from pghalab.widgets.story import StoryView
from pghalab.widgets.text import plain

TABS = {
    "live": "[{panes.map}] Map",
    "lesson": "[{lesson.area-lesson}] Lesson",
    "outline": "[{lesson.area-outline}] Outline",
    "shell": "[{lesson.area-shell}] Shell",
}


class LessonHead(Vertical):
    """The lab's condition, a banner while there is a problem, and the tabs and the map of a small terminal."""

    def compose(self) -> ComposeResult:
        """Create the lines."""
        yield Headline(id="top")
        yield MapStrip()
        yield StoryView(id="short-story")
        yield Static("", id="tabs")
        yield StableStatic("", id="banner")
        yield StableStatic("", id="place")

    def show_area(self, area: str) -> None:
        """Highlight the tab of the visible area."""
        tabs = Content(" ").join(
            link_keys(self, f" {title} ", "bold reverse" if name == area else "dim") for name, title in TABS.items()
        )
        self.query_one("#tabs", Static).update(tabs)

    def show(self, headline: Line, state: SessionState, *, offers_recording: bool) -> None:
        """Show the lab's condition, the most severe problem, and the way back from another lesson."""
        prefix = Content("")
        if state.paused:
            prefix += link_keys(self, "‖ PAUSED, {lesson.pause} continues  ", f"bold {WARN}")
        if state.read_only:
            prefix += Content.assemble(("‖ READ-ONLY  ", f"bold {WARN}"), plain(state.read_only_reason, WARN), "  ")
        parts = list_statements(headline)
        if state.cluster.patroni.value:
            # The map has the good news.
            parts = [cell for cell in parts if cell.bold or cell.tone != "ok"]
        if (repair := find_repair(state)) is not None and repair.by == "lesson":
            parts.append(Cell("this lesson has caused it", "warn"))
        self.query_one(Headline).show(join_cells(parts), prefix)
        note = describe_way_back(self, state) or offer_build(self, state)
        problem = describe_problem(self, state, offers_recording=offers_recording)
        for name, text in (("banner", problem), ("place", note)):
            line = self.query_one(f"#{name}", StableStatic)
            line.display = bool(text.plain)
            line.set_text(text)


class FocusManager:
    """Selects which area of a lesson is shown and focused, or fills the screen."""

    def __init__(self, screen: Screen[None]) -> None:
        self._screen = screen
        self.area = "lesson"
        """The focused area. A small terminal shows only this one."""

    def show(self, area: str, target: Widget | None = None) -> None:
        """Show an area, and focus it or one of its widgets."""
        self._set_area(area)
        # Wait for the layout: the area may not be visible yet.
        self._screen.call_after_refresh(self._focus, area, target)

    def return_to_page(self) -> None:
        """Leave the shell for a page that is about to open, and that focuses its own question or text."""
        self._screen.minimize()
        self._screen.set_focus(None)
        self._set_area("lesson")

    def _set_area(self, area: str) -> None:
        self.area = area
        # Set all classes at once: each change restyles every widget.
        classes = {f"-area-{name}": name == area for name in TABS}
        classes["-shell"] = self._screen.has_class("-shell") or area == "shell"
        classes["-reading"] = self.is_reading and area == "shell"
        self._screen.update_classes(classes)
        self._screen.query_one(LessonHead).show_area(area)

    @property
    def is_reading(self) -> bool:
        """Whether the shell has the focus, but the page comes first until the user types."""
        return self._screen.has_class("-reading")

    def set_reading(self, *, is_reading: bool) -> None:
        """Put the page first, or the shell again. On a small terminal, the shell shrinks to its prompt meanwhile."""
        self._screen.set_class(is_reading, "-reading")

    @property
    def is_page_covered(self) -> bool:
        """Whether the shell has taken the place of the lesson."""
        if self.area != "shell":
            return False
        return self._screen.maximized is not None or (self._screen.has_class("-one") and not self.is_reading)

    def _focus(self, area: str, target: Widget | None) -> None:
        if target is not None:
            target.focus()
        elif area != "shell":
            self._find_area(area).focus(scroll_visible=False)
        elif (view := self._screen.query_one(ShellPane).view) is not None:
            view.focus()

    def _find_area(self, name: str) -> Widget:
        """Return the widget that gets the focus with an area."""
        panes = self._screen.query_one(PaneColumn)
        return (panes.first or panes) if name == "live" else self._screen.query_one(f"#{name}")

    def focus_step(self, *, is_done: bool) -> None:
        """Focus the step's question, field or table if it has one, else its text."""
        if self.area != "lesson":
            return
        target: Widget = self._screen.query_one(StepView)
        for table in self._screen.query(QuorumTable):
            target = table
        if not is_done:
            for card in self._screen.query(QuestionCard):
                if card.earlier_guess is None:
                    target = card.query_one(OptionList)
            for field in self._screen.query("EstimateCard TextField"):
                target = field
        target.focus(scroll_visible=False)

    def minimize_and_show(self, area: str) -> None:
        """Show an area, even if another one fills the screen."""
        self._screen.minimize()
        self.show(area)

    @property
    def is_shell_focused(self) -> bool:
        """Whether a shell has the focus. Then an Enter that arrives late is not meant for the step."""
        return isinstance(self._screen.focused, TerminalView)

    def focus_output(self) -> bool:
        """Focus the output of the step. Return False if there is none."""
        for view in self._screen.query("StepCard OutputView.-some"):
            self._screen.minimize()
            self.show("lesson", view)
            return True
        return False

    def reveal_step(self) -> bool:
        """Show the step if another pane covers it. Return whether it was hidden."""
        view = self._screen.query_one(StepView)
        if view.display and self._screen.maximized in (None, view):
            return False
        self.minimize_and_show("lesson")
        return True

    def toggle_zoom(self) -> bool:
        """Enlarge the current area to the whole screen, or restore it. Return False for an output, which has its own
        screen."""
        screen = self._screen
        if screen.maximized is not None:
            screen.minimize()
            return True
        focused = screen.focused
        for widget in focused.ancestors_with_self if focused is not None else ():
            if isinstance(widget, OutputView):
                return False
            if isinstance(widget, Widget) and widget.ALLOW_MAXIMIZE:
                screen.maximize(widget, container=False)
                return True
        screen.maximize(screen.query_one(f"#{self.area}"), container=False)
        return True
