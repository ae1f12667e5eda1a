"""The screen of an in-memory terminal, with its scrollback.

A run is a sequence of neighbouring cells with the same style.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import lru_cache
from typing import Any, NamedTuple

from pghalab.terminal.engine import CELL_BITS, CrashingModeFilter, TerminalEngine, load_engine
from pghalab.text import remove_control_characters

Color = None | int | tuple[int, int, int]
"""The default colour, an index of the palette (0 to 255), or red, green and blue."""

MAX_CODE_POINTS = 16
"""The maximum number of code points in a cell. Of a longer grapheme cluster, only the first code point is shown."""
_CELL_BYTES = CELL_BITS // 8


class Style(NamedTuple):
    """The style of a run; `underline` is the kind of line, 0 for none."""

    foreground: Color = None
    background: Color = None
    bold: bool = False
    faint: bool = False
    italic: bool = False
    underline: int = 0
    blink: bool = False
    inverse: bool = False
    invisible: bool = False
    strike: bool = False


PLAIN = Style()


class CellRun(NamedTuple):
    """Neighbouring cells of one style: characters of one cell each, or one character that is `width` cells wide."""

    text: str
    width: int
    style: Style = PLAIN


Row = tuple[CellRun, ...]
"""A row from its left edge. The rest up to the right edge is blank."""


class RowDecoder:
    """Reads rows from the engine. It holds buffers of the engine, so each terminal needs a separate decoder."""

    def __init__(self, engine: TerminalEngine) -> None:
        self._engine = engine
        self._lib = engine.lib
        new = engine.ffi.new
        self._cells = new("GhosttyRenderStateRowCells*")
        self._lib.ghostty_render_state_row_cells_new(engine.ffi.NULL, self._cells)
        self._view = new("GhosttyCellsView*")
        self._style = engine.pyghostty.core.init_sized("GhosttyStyle")
        self._index = new("uint8_t*")
        self._rgb = new("GhosttyColorRgb*")
        self._text = new("uint32_t[]", MAX_CODE_POINTS)
        self._text_bits = engine.codepoint.mask << engine.codepoint.shift
        self._style_bits = engine.style.mask << engine.style.shift
        self._special_bits = engine.content.mask << engine.content.shift | engine.wide.mask << engine.wide.shift
        """These bits are 0 in a cell with one character of normal width, and in an empty cell."""

    def read_row(self, iterator: Any) -> Row:
        """Return the current row of the engine's iterator."""
        cells = self._read_cells(iterator)
        self._lib.ghostty_render_state_row_get(iterator, self._lib.GHOSTTY_RENDER_STATE_ROW_DATA_CELLS, self._cells)
        runs: list[CellRun] = []
        start = 0
        while start < len(cells):
            is_special = cells[start] & self._special_bits
            run = self._read_special_run(cells, start) if is_special else self._read_text_run(cells, start)
            runs.append(run)
            start += run.width
        return tuple(runs)

    def _read_cells(self, iterator: Any) -> list[int]:
        """Return a row's cells as the engine packs them, 64 bits each, without the blank ones at the end of the row."""
        engine = self._engine
        lib = self._lib
        lib.ghostty_render_state_row_get(iterator, lib.GHOSTTY_RENDER_STATE_ROW_DATA_CELLS_RAW, self._view)
        view = self._view[0]
        # Most cells of most rows are empty, and stripping bytes is faster than unpacking the cells.
        used = len(bytes(engine.ffi.buffer(view.ptr, view.len * _CELL_BYTES)).rstrip(b"\0"))
        cells: list[int] = engine.ffi.unpack(view.ptr, math.ceil(used / _CELL_BYTES)) if used else []
        visible = self._text_bits | self._style_bits | self._special_bits
        while cells and not cells[-1] & visible:
            cells.pop()
        return cells

    def _read_text_run(self, cells: list[int], start: int) -> CellRun:
        """Return the run of characters with the same style that begins at a column."""
        style = cells[start] & self._style_bits
        other_bits = self._style_bits | self._special_bits
        stop = start + 1
        while stop < len(cells) and cells[stop] & other_bits == style:
            stop += 1
        shift = self._engine.codepoint.shift
        mask = self._engine.codepoint.mask
        text = "".join([chr(cell >> shift & mask or 32) for cell in cells[start:stop]])
        if not text.isprintable():
            text = "".join([remove_control_characters(letter) or " " for letter in text])
        return CellRun(text, stop - start, self._style_at(start) if style else PLAIN)

    def _read_special_run(self, cells: list[int], start: int) -> CellRun:
        """Return the run at a column that has a grapheme cluster, a wide character or only a background colour."""
        wide = self._engine.wide
        tail = self._lib.GHOSTTY_CELL_WIDE_SPACER_TAIL
        has_tail = start + 1 < len(cells) and wide.of(cells[start + 1]) == tail
        run = self._read_special_cell(start, cells[start], has_tail)
        if run.text != " " or run.width != 1:
            return run
        stop = start + 1
        while stop < len(cells) and cells[stop] == cells[start]:
            stop += 1
        return run._replace(text=" " * (stop - start), width=stop - start)

    def _read_special_cell(self, column: int, cell: int, has_tail: bool) -> CellRun:
        """Return the run for a cell with a grapheme cluster, a wide character or only a background colour.

        `has_tail` means that the next cell is the second half of a wide character.
        """
        lib = self._lib
        content = self._engine.content.of(cell)
        if content == lib.GHOSTTY_CELL_CONTENT_BG_COLOR_PALETTE:
            lib.ghostty_cell_get(cell, lib.GHOSTTY_CELL_DATA_COLOR_PALETTE, self._index)
            return CellRun(" ", 1, Style(background=int(self._index[0])))
        if content == lib.GHOSTTY_CELL_CONTENT_BG_COLOR_RGB:
            lib.ghostty_cell_get(cell, lib.GHOSTTY_CELL_DATA_COLOR_RGB, self._rgb)
            return CellRun(" ", 1, Style(background=(self._rgb.r, self._rgb.g, self._rgb.b)))
        style = self._style_at(column)
        wide = self._engine.wide.of(cell)
        if wide in (lib.GHOSTTY_CELL_WIDE_SPACER_TAIL, lib.GHOSTTY_CELL_WIDE_SPACER_HEAD):
            return CellRun(" ", 1, style)
        text = chr(self._engine.codepoint.of(cell) or 32)
        if content == lib.GHOSTTY_CELL_CONTENT_CODEPOINT_GRAPHEME:
            text = self._read_grapheme() or text
        width = 2 if has_tail and wide == lib.GHOSTTY_CELL_WIDE_WIDE else 1
        return CellRun(remove_control_characters(text).strip() or " " * width, width, style)

    def _read_grapheme(self) -> str:
        """Return the grapheme cluster in the cell that `_style_at` selected; empty if it is too long."""
        lib = self._lib
        key = self._lib.GHOSTTY_RENDER_STATE_ROW_CELLS_DATA_GRAPHEMES_LEN
        length = self._engine.ffi.new("uint32_t*")
        if lib.ghostty_render_state_row_cells_get(self._cells[0], key, length) or length[0] > MAX_CODE_POINTS:
            return ""
        key = lib.GHOSTTY_RENDER_STATE_ROW_CELLS_DATA_GRAPHEMES_BUF
        lib.ghostty_render_state_row_cells_get(self._cells[0], key, self._text)
        return "".join(chr(point) for point in self._text[0 : length[0]])

    def _style_at(self, column: int) -> Style:
        lib = self._lib
        lib.ghostty_render_state_row_cells_select(self._cells[0], column)
        lib.ghostty_render_state_row_cells_get(
            self._cells[0], lib.GHOSTTY_RENDER_STATE_ROW_CELLS_DATA_STYLE, self._style
        )
        return _unpack_style(bytes(self._engine.ffi.buffer(self._style)))

    def close(self) -> None:
        """Free the engine's memory."""
        self._lib.ghostty_render_state_row_cells_free(self._cells[0])


@lru_cache(maxsize=4096)
def _unpack_style(packed: bytes) -> Style:
    """Return a style from the bytes of its C struct. Cached, since there are few styles and reading fields is slow."""
    engine = load_engine()
    style = engine.ffi.from_buffer("GhosttyStyle*", packed)
    return Style(
        foreground=_unpack_color(engine, style.fg_color),
        background=_unpack_color(engine, style.bg_color),
        bold=bool(style.bold),
        faint=bool(style.faint),
        italic=bool(style.italic),
        underline=int(style.underline),
        blink=bool(style.blink),
        inverse=bool(style.inverse),
        invisible=bool(style.invisible),
        strike=bool(style.strikethrough),
    )


def _unpack_color(engine: TerminalEngine, color: Any) -> Color:
    if color.tag == engine.lib.GHOSTTY_STYLE_COLOR_PALETTE:
        return int(color.value.palette)
    if color.tag == engine.lib.GHOSTTY_STYLE_COLOR_RGB:
        return (int(color.value.rgb.r), int(color.value.rgb.g), int(color.value.rgb.b))
    return None


MIN_SCROLLBACK_LINES = 10_000
"""The number of lines that the scrollback holds at least, unless they have unusually many styles."""

_MAX_LINES = 4 * MIN_SCROLLBACK_LINES
"""The engine's scrollback limit in lines.

It must not be reached before the byte limit, or `feed` is ten times slower.
"""


def _max_bytes(columns: int) -> int:
    """Return the scrollback limit in bytes: 8 for each cell, and the overhead of lines and memory pages."""
    return MIN_SCROLLBACK_LINES * (9 * columns + 256)


MIN_SIZE_CELLS = 2
"""The minimum number of columns and rows. A smaller pane shows a part of the screen."""


class Cursor(NamedTuple):
    """The cursor's position in the visible part."""

    x: int
    y: int


class ScrollPosition(NamedTuple):
    """The viewport in the scrollback: the number of all lines, the first visible one, and how many are visible."""

    total: int
    first: int
    visible: int

    @property
    def below(self) -> int:
        """The number of lines below the visible part."""
        return max(0, self.total - self.first - self.visible)


class Modes(NamedTuple):
    """The terminal modes that the program has set, such as mouse reporting, bracketed paste and focus reporting."""

    mouse: bool
    paste: bool
    focus: bool
    alternate: bool
    """The program is using the alternate screen, which has no scrollback."""
    alternate_scroll: bool
    """On the alternate screen, the mouse wheel sends arrow keys."""


class Screen:
    """The screen of an in-memory terminal. Raises NoEngineError if the engine is missing.

    During `feed`, `reply` is called with the terminal's replies to the program, such as the position of the cursor.
    """

    def __init__(self, columns: int, rows: int, reply: Callable[[bytes], None]) -> None:
        engine = load_engine()
        self._engine = engine
        self._ffi = engine.ffi
        self._lib = engine.lib
        new = self._ffi.new
        lib = self._lib
        self.columns = max(MIN_SIZE_CELLS, columns)
        self.rows = max(MIN_SIZE_CELLS, rows)
        self._terminal = engine.pyghostty.Terminal(cols=self.columns, rows=self.rows, scrollback=_MAX_LINES)
        self._terminal.on_reply(reply)
        self._filter = CrashingModeFilter()
        self.handle = self._terminal._t[0]
        """The engine's C handle of this terminal, which `InputEncoder` and `Selection` need."""
        self._limit_scrollback()
        self._set_option(lib.GHOSTTY_TERMINAL_OPT_KITTY_IMAGE_STORAGE_LIMIT, new("uint64_t*", 0))
        self._state = new("GhosttyRenderState*")
        lib.ghostty_render_state_new(self._ffi.NULL, self._state)
        self._iterator = new("GhosttyRenderStateRowIterator*")
        lib.ghostty_render_state_row_iterator_new(self._ffi.NULL, self._iterator)
        self._decoder = RowDecoder(engine)
        self._row_number = new("uint16_t*")
        self._row_selection = engine.pyghostty.core.init_sized("GhosttyRenderStateRowSelection")
        self._cursor = engine.pyghostty.core.init_sized("GhosttyRenderStateCursor")
        self.cursor: Cursor | None = None
        """The cursor as of the last `update`; None if it is hidden or not in the visible part."""
        self._scrollbar = new("GhosttyTerminalScrollbar*")
        self._compressed = new("GhosttyTerminalCompressionResult*")
        self.lines: list[Row] = []
        """The visible rows as of the last `update`."""
        self.selection: list[tuple[int, int] | None] = []
        """The first and the last selected column of each row, as of the last `update`."""
        self._closed = False
        self.update()

    def _limit_scrollback(self) -> None:
        limit = self._ffi.new("size_t*", _max_bytes(self.columns))
        self._set_option(self._lib.GHOSTTY_TERMINAL_OPT_SCROLLBACK_MAX_BYTES, limit)

    def _set_option(self, option: int, value: Any) -> None:
        self._check(self._lib.ghostty_terminal_set(self.handle, option, value))

    def _check(self, result: int) -> None:
        if result:
            raise self._engine.pyghostty.GhosttyError(f"the terminal engine refused: {result}")

    def feed(self, data: bytes) -> None:
        """Process output of the program, in pieces of any size."""
        self._terminal.feed(self._filter.filter(data))

    def resize(self, columns: int, rows: int) -> None:
        """Change the size, and wrap long lines again."""
        wider = columns > self.columns
        self.columns = max(MIN_SIZE_CELLS, columns)
        self.rows = max(MIN_SIZE_CELLS, rows)
        if wider:
            self._limit_scrollback()
        self._terminal.resize(self.columns, self.rows)
        if not wider:
            self._limit_scrollback()

    def update(self) -> list[int]:
        """Read the rows that changed since the last call, and return their numbers."""
        lib = self._lib
        state = self._state[0]
        self._check(lib.ghostty_render_state_update(state, self.handle))
        if len(self.lines) != self.rows:
            self.lines = [()] * self.rows
            self.selection = [None] * self.rows
        changed = []
        lib.ghostty_render_state_get(state, lib.GHOSTTY_RENDER_STATE_DATA_ROW_ITERATOR, self._iterator)
        iterator = self._iterator[0]
        while lib.ghostty_render_state_row_iterator_next_dirty(iterator, self._row_number):
            number = int(self._row_number[0])
            self.lines[number] = self._decoder.read_row(iterator)
            self.selection[number] = self._read_selected_columns(iterator)
            changed.append(number)
        lib.ghostty_render_state_get(state, lib.GHOSTTY_RENDER_STATE_DATA_CURSOR, self._cursor)
        self.cursor = self._read_cursor()
        lib.ghostty_render_state_clean(state)
        return changed

    def _read_selected_columns(self, iterator: Any) -> tuple[int, int] | None:
        lib = self._lib
        selection = self._row_selection
        error = lib.ghostty_render_state_row_get(iterator, lib.GHOSTTY_RENDER_STATE_ROW_DATA_SELECTION, selection)
        if error:
            return None
        return int(selection.start_x), int(selection.end_x)

    def _read_cursor(self) -> Cursor | None:
        cursor = self._cursor
        if not (cursor.visible and cursor.viewport_has_value):
            return None
        return Cursor(int(cursor.viewport_x), int(cursor.viewport_y))

    @property
    def scroll_position(self) -> ScrollPosition:
        """The position of the viewport in the scrollback."""
        self._lib.ghostty_terminal_get(self.handle, self._lib.GHOSTTY_TERMINAL_DATA_SCROLLBAR, self._scrollbar)
        return ScrollPosition(int(self._scrollbar.total), int(self._scrollbar.offset), int(self._scrollbar.len))

    def scroll(self, lines: int) -> None:
        """Scroll down by some lines, or up if negative."""
        self._scroll(self._lib.GHOSTTY_SCROLL_VIEWPORT_DELTA, lines)

    def scroll_to_end(self) -> None:
        """Scroll to the end, and follow new output."""
        self._scroll(self._lib.GHOSTTY_SCROLL_VIEWPORT_BOTTOM, 0)

    def _scroll(self, kind: int, lines: int) -> None:
        self._engine.scroll_viewport(self.handle, {"tag": kind, "value": {"delta": lines}})

    @property
    def modes(self) -> Modes:
        """The current modes."""
        mode = self._terminal.mode
        active_screen = self._terminal.get("active_screen", "GhosttyTerminalScreen")
        return Modes(
            mouse=any(mode(number) for number in (9, 1000, 1002, 1003)),
            paste=mode(2004),
            focus=mode(1004),
            alternate=active_screen == self._lib.GHOSTTY_TERMINAL_SCREEN_ALTERNATE,
            alternate_scroll=mode(1007),
        )

    @property
    def text(self) -> str:
        """The visible rows as plain text, as of the last `update`."""
        return "\n".join("".join(run.text for run in row).rstrip() for row in self.lines)

    def compress_scrollback(self) -> bool:
        """Compress a part of the scrollback. Return whether there is more to compress."""
        lib = self._lib
        mode = lib.GHOSTTY_TERMINAL_COMPRESSION_MODE_INCREMENTAL
        self._check(lib.ghostty_terminal_compress(self.handle, mode, self._compressed))
        return bool(self._compressed[0] == lib.GHOSTTY_TERMINAL_COMPRESSION_RESULT_PENDING)

    def close(self) -> None:
        """Free the engine's memory. `lines` stays readable."""
        if self._closed:
            return
        self._closed = True
        self._decoder.close()
        self._lib.ghostty_render_state_row_iterator_free(self._iterator[0])
        self._lib.ghostty_render_state_free(self._state[0])
        self._terminal.close()
