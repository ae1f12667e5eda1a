"""The documents (pages) beside the shell in a night.

They are the alert that has woken the player, the exercise's text files (a note and the runbook), the hints from a
simulated colleague, and the solution.
"""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.style import Style
from textual.widget import Widget
from textual.widgets import Static

from pghalab.oncall.session import NightSession
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.keys import bindings
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.text import plain


class SidePage(Vertical):
    """A page with its title."""

    def __init__(self, title: str, *parts: Widget) -> None:
        super().__init__(Static(plain(title, f"bold {ACCENT}"), classes="title"), *parts, name=title)


class PageScroll(KeyScroll):
    """The scrollable container of the pages, with the key bindings that apply while it has the focus."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("night-pages")


class Pages(Vertical):
    """A row of tabs and the pages. A narrow screen shows only the current page, a wide one all."""

    def __init__(self) -> None:
        super().__init__()
        self._pages: list[SidePage] = []
        self._current = 0
        """The index of the current page. If it is one past the last page, only the tabs are shown."""

    def compose(self) -> ComposeResult:
        """Create the tabs and the container for the pages."""
        yield Static("", id="tabs")
        yield PageScroll()

    def add(self, *pages: SidePage) -> None:
        """Add pages, and turn to the first of them."""
        self._pages += pages
        self.query_one(PageScroll).mount(*pages)
        self.turn_to(self._pages.index(pages[0]))

    def find(self, title: str) -> int | None:
        """Return the index of a page, if it exists."""
        return next((index for index, page in enumerate(self._pages) if page.name == title), None)

    def extend(self, index: int, part: Widget) -> None:
        """Add a part to the end of a page, and show it."""
        self._pages[index].mount(part)
        self.turn_to(index)
        self.call_after_refresh(part.scroll_visible, animate=False)

    def turn(self) -> None:
        """Scroll the current page down, or show the next page.

        After the last one, hide the pages to enlarge the shell.
        """
        scroll = self.query_one(PageScroll)
        end = self._pages[self._current].virtual_region.bottom if self._current < len(self._pages) else 0
        if end > scroll.scroll_y + scroll.size.height:
            scroll.scroll_relative(y=max(1, scroll.size.height - 1), animate=False, immediate=True)
            return
        index = self._current + 1
        if self.screen.has_class("-wide"):
            # Skip the pages that are already fully visible.
            bottom = scroll.scroll_y + scroll.size.height
            while index < len(self._pages) and self._pages[index].virtual_region.bottom <= bottom:
                index += 1
        self.turn_to(index % (len(self._pages) + 1))

    def turn_to(self, index: int) -> None:
        """Show a page from its beginning."""
        self._current = index
        self.screen.set_class(index == len(self._pages), "-shell-only")
        for number, page in enumerate(self._pages):
            page.set_class(number == index, "-current")
        tabs = [
            plain(f" {title} ", "bold reverse" if number == index else QUIET).stylize(
                Style.from_meta({"@click": f"screen.turn_to({number})"})
            )
            for number, title in enumerate([*(str(page.name) for page in self._pages), "Only the shell"])
        ]
        self.query_one("#tabs", Static).update(Content("").join(tabs))
        if index < len(self._pages):
            self.call_after_refresh(self._pages[index].scroll_visible, animate=False, top=True)


def compose_solution(session: NightSession) -> ComposeResult:
    """Create the text and the command of the solution."""
    if prose := session.attempt.night.solution.prose.strip():
        yield LessonText(session.names.adapt_prose(prose))
    command = CommandView()
    command.show(session.solution)
    yield command
