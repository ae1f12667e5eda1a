"""Track the focused area of the lesson screen: the lesson, the shell, the live cluster or the outline."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual.widget import Widget
from textual.widgets import OptionList

from pghalab.widgets.keys import keys
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.question import QuestionCard, QuorumTable
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import PaneColumn
from pghalab.widgets.shell.shell_pane import ShellPane
from pghalab.widgets.shell.terminal import TerminalView

if TYPE_CHECKING:
    from pghalab.screens.lesson.screen import LessonScreen

AREAS = ("lesson", "shell", "live", "outline")


class FocusManager:
    """Selects which area of the lesson screen has the keyboard focus, or is maximized.

    The focus indicators and the routing of keys both follow `area`, because Textual's focus can be lost while a widget
    is replaced.
    """

    def __init__(self, screen: LessonScreen) -> None:
        self._screen = screen
        self.area = "lesson"
        self.has_shell = False
        """Whether a shell is open, and the user has not hidden it."""
        self.is_reading = False
        """Whether the shell has the focus, but the full page replaces the compact step view until the user types."""
        self._pending_moves = 0
        """The number of changes of `area` that Textual's focus has not followed yet."""
        self._is_leaving_shell = False

    def show(self, area: str, target: Widget | None = None) -> None:
        """Show an area, and focus it or one of its widgets."""
        self._set_area(area)
        self._pending_moves += 1
        # Wait for the layout: the area may not be visible yet.
        self._screen.call_after_refresh(self._focus, area, target)

    def return_to_page(self) -> None:
        """Move from the shell to the lesson area without focusing a widget.

        The page that is about to open does that.
        """
        self._screen.minimize()
        self._screen.set_focus(None)
        self._set_area("lesson")

    def _set_area(self, area: str) -> None:
        self.area = area
        self._is_leaving_shell = False
        self.is_reading = self.is_reading and area == "shell"
        self.set_shell(is_shown=self.has_shell or area == "shell")

    def set_shell(self, *, is_shown: bool) -> None:
        """Show or hide the shell, and update the layout."""
        self.has_shell = is_shown
        self._screen.set_class(is_shown, "-shell")
        self._screen.display_controller.update()

    def set_reading(self, *, is_reading: bool) -> None:
        """Show the full page above the shell, or else the compact step view."""
        self.is_reading = is_reading
        self._screen.display_controller.update()

    def follow_focus(self) -> None:
        """Select the area to which a click or the Tab key has moved the focus."""
        focused = self._screen.focused
        if focused is None or self._pending_moves:
            return
        area = next((node.id for node in focused.ancestors_with_self if node.id in AREAS), None)
        if area is not None and area != self.area:
            self._set_area(area)

    def route_key(self, key: str) -> None:
        """Before a key is dispatched, give the shell Textual's focus if the screen shows the shell as focused."""
        if self.area != "shell" or self._is_leaving_shell:
            return
        shells = self._screen.query_one(ShellPane)
        if not shells.has_focus_within and shells.view is not None:
            self._screen.set_focus(shells.view)
        # On these keys, the terminal gives up the focus at once, but the next key can arrive before its `Left` message.
        exits = (*keys(self._screen, "shell.leave"), *keys(self._screen, "shell.cluster"))
        self._is_leaving_shell = self.is_shell_focused and key in exits

    @property
    def is_page_covered(self) -> bool:
        """Whether the page is hidden by another pane or by the compact step view."""
        screen = self._screen
        return not screen.display_controller.panes.page or screen.maximized not in (None, screen.query_one("#lesson"))

    def _focus(self, area: str, target: Widget | None) -> None:
        self._pending_moves -= 1
        if area != self.area or self._is_leaving_shell:
            return
        if target is not None:
            self._screen.set_focus(target)
        elif (widget := self._find_area(area)) is not None:
            self._screen.set_focus(widget, scroll_visible=False)

    def _find_area(self, name: str) -> Widget | None:
        """Return the widget that gets the focus with an area."""
        match name:
            case "lesson":
                return self._screen.step_view
            case "shell":
                return self._screen.query_one(ShellPane).view
            case "live":
                return self._screen.query_one(PaneColumn).first
            case _:
                return self._screen.query_one("#outline")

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
        self._screen.set_focus(target, scroll_visible=False)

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
        if not self.is_page_covered:
            return False
        self.minimize_and_show("lesson")
        return True

    def toggle_zoom(self) -> bool:
        """Maximize the current area, or restore it.

        Return False and do nothing if a command's output has the focus, because output has a separate full-screen
        viewer.
        """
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
