"""Select and search text on a terminal screen."""

from __future__ import annotations

from enum import Enum
from typing import Any

from pghalab.terminal.engine import load_engine
from pghalab.terminal.screen import Screen
from pghalab.text import remove_control_characters

MAX_NEEDLE_CHARACTERS = 1000
"""The maximum length of a searched text."""


class SelectionUnit(Enum):
    """The unit that a click selects."""

    CELL = 1
    WORD = 2
    LINE = 3


class Selection:
    """The selection on one screen. It moves with its text when lines scroll."""

    def __init__(self, screen: Screen) -> None:
        engine = load_engine()
        self._screen = screen
        self._ffi = engine.ffi
        self._lib = engine.lib
        self._pyghostty = engine.pyghostty
        self._anchor: Any = None
        self._anchor_screen: tuple[int, int, bool] = (0, 0, False)
        """The screen on which the selection was started: its size, and whether it is the alternate screen."""
        self._unit = SelectionUnit.CELL
        self._selected = False
        """Whether something was selected since the last `clear`."""
        self._search: Any = None
        self._needle = ""

    def _new_struct(self, name: str) -> Any:
        return self._pyghostty.core.init_sized(name)

    def start(self, x: int, y: int, unit: SelectionUnit = SelectionUnit.CELL) -> None:
        """Start a selection at a visible cell; select a word or line immediately."""
        self.clear()
        anchor = self._ffi.new("GhosttyTrackedGridRef*")
        error = load_engine().track(self._screen.handle, self._point(x, y), anchor)
        if not error:
            self._anchor = anchor
            self._unit = unit
            self._anchor_screen = self._current_screen
        if unit is not SelectionUnit.CELL:
            self.extend(x, y)

    def extend(self, x: int, y: int) -> None:
        """Extend the selection to a visible cell."""
        if self._anchor is None:
            return
        start = self._new_struct("GhosttyGridRef")
        gone = self._lib.ghostty_tracked_grid_ref_snapshot(self._anchor[0], start)
        if gone or self._anchor_screen != self._current_screen:
            # The clicked cell is gone or on another screen. The engine would crash on a selection across two screens.
            self.clear()
            return
        end = self._terminal_ref(x, y)
        selection = self._new_struct("GhosttySelection")
        selection.start = start[0]
        selection.end = end[0]
        if self._unit is not SelectionUnit.CELL:
            first = self._unit_at(start)
            last = self._unit_at(end)
            if first is None or last is None:
                return
            down = self._order(selection) == self._lib.GHOSTTY_SELECTION_ORDER_FORWARD
            selection.start = first.start if down else first.end
            selection.end = last.end if down else last.start
        self._select(selection)

    @property
    def _current_screen(self) -> tuple[int, int, bool]:
        return self._screen.columns, self._screen.rows, self._screen.modes.alternate

    def _unit_at(self, ref: Any) -> Any:
        """Return the word or line around a cell; None if there is none."""
        lib = self._lib
        terminal = self._screen.handle
        unit = self._new_struct("GhosttySelection")
        if self._unit is SelectionUnit.WORD:
            options = self._new_struct("GhosttyTerminalSelectWordOptions")
            options.ref = ref[0]
            result = lib.ghostty_terminal_select_word(terminal, options, unit)
        else:
            options = self._new_struct("GhosttyTerminalSelectLineOptions")
            options.ref = ref[0]
            result = lib.ghostty_terminal_select_line(terminal, options, unit)
        return None if result else unit

    def _order(self, selection: Any) -> int:
        order = self._ffi.new("GhosttySelectionOrder*")
        self._lib.ghostty_terminal_selection_order(self._screen.handle, selection, order)
        return int(order[0])

    def _point(self, x: int, y: int) -> Any:
        point = self._ffi.new("GhosttyPointS*")
        point.tag = self._lib.GHOSTTY_POINT_TAG_VIEWPORT
        point.value.x = min(max(0, x), self._screen.columns - 1)
        point.value.y = min(max(0, y), self._screen.rows - 1)
        return point[0]

    def _terminal_ref(self, x: int, y: int) -> Any:
        ref = self._new_struct("GhosttyGridRef")
        load_engine().grid_ref(self._screen.handle, self._point(x, y), ref)
        return ref

    def _select(self, selection: Any) -> None:
        self._selected = selection != self._ffi.NULL
        self._lib.ghostty_terminal_set(self._screen.handle, self._lib.GHOSTTY_TERMINAL_OPT_SELECTION, selection)

    def clear(self) -> bool:
        """Clear the selection. Return whether there was one."""
        if self._anchor is not None:
            self._lib.ghostty_tracked_grid_ref_free(self._anchor[0])
            self._anchor = None
        existed = self._selected
        if existed:
            self._select(self._ffi.NULL)
        return existed

    @property
    def text(self) -> str:
        """The selected text without control characters; wrapped lines are joined."""
        options = self._new_struct("GhosttyTerminalSelectionFormatOptions")
        options.emit = self._lib.GHOSTTY_FORMATTER_FORMAT_PLAIN
        options.unwrap = options.trim = True
        selection = self._new_struct("GhosttySelection")
        if self._lib.ghostty_terminal_get(self._screen.handle, self._lib.GHOSTTY_TERMINAL_DATA_SELECTION, selection):
            return ""
        options.selection = selection
        text: str = self._pyghostty.core.read_buf(
            lambda buffer, room, length: self._lib.ghostty_terminal_selection_format_buf(
                self._screen.handle, options[0], buffer, room, length
            )
        )
        return "\n".join(remove_control_characters(line) for line in text.split("\n"))

    def find(self, needle: str, *, back: bool = False) -> tuple[int, int]:
        """Select the next match above, or with `back` the next one below, and scroll to it.

        Return the number of the match, counted from the end, and the number of matches. The case of ASCII letters does
        not matter. A new text starts a new search at the end.
        """
        lib = self._lib
        new = self._ffi.new
        needle = needle[:MAX_NEEDLE_CHARACTERS]
        if needle != self._needle or self._search is None:
            self.end_search()
            if not needle:
                return 0, 0
            self._search = new("GhosttySearch*")
            lib.ghostty_search_new(self._ffi.NULL, self._search, self._screen.handle)
            data = needle.encode(errors="replace")
            text = new("uint8_t[]", data)
            lib.ghostty_search_set(
                self._search[0], lib.GHOSTTY_SEARCH_OPT_NEEDLE, new("GhosttyString*", {"ptr": text, "len": len(data)})
            )
            # If the engine itself scrolls to a match, reading the screen later can crash the process.
            stay = new("GhosttySearchScroll*", lib.GHOSTTY_SEARCH_SCROLL_NONE)
            lib.ghostty_search_set(self._search[0], lib.GHOSTTY_SEARCH_OPT_SELECT_SCROLL, stay)
            self._needle = needle
        lib.ghostty_search_run(self._search[0])
        direction = lib.GHOSTTY_SEARCH_OPT_SELECT_PREV if back else lib.GHOSTTY_SEARCH_OPT_SELECT_NEXT
        lib.ghostty_search_set(self._search[0], direction, self._ffi.NULL)
        total = new("size_t*")
        index = new("size_t*")
        lib.ghostty_search_get(self._search[0], lib.GHOSTTY_SEARCH_DATA_TOTAL_MATCHES, total)
        match = self._new_struct("GhosttySelection")
        self.clear()
        if lib.ghostty_search_get(self._search[0], lib.GHOSTTY_SEARCH_DATA_SELECTED_MATCH, match):
            return 0, int(total[0])
        lib.ghostty_search_get(self._search[0], lib.GHOSTTY_SEARCH_DATA_SELECTED_INDEX, index)
        self._select(match)
        self._scroll_to(match)
        return int(index[0]) + 1, int(total[0])

    def _scroll_to(self, match: Any) -> None:
        """Scroll to a match unless it is visible."""
        point = self._ffi.new("GhosttyPointCoordinate*")
        start = self._ffi.addressof(match[0], "start")
        tag = self._lib.GHOSTTY_POINT_TAG_SCREEN
        if self._lib.ghostty_terminal_point_from_grid_ref(self._screen.handle, start, tag, point):
            return
        position = self._screen.scroll_position
        row = int(point.y) - position.first
        if not 0 <= row < position.visible:
            self._screen.scroll(row - position.visible // 2)

    def end_search(self) -> None:
        """End the search. Its last match stays selected."""
        self._needle = ""
        if self._search is not None:
            self._lib.ghostty_search_free(self._search[0])
            self._search = None

    def close(self) -> None:
        """Free the engine's memory. Call this before closing the screen."""
        self.end_search()
        self.clear()
