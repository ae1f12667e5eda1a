"""An in-memory terminal emulator: it renders a program's output, and encodes keys, mouse events and pastes for it.

The C library libghostty-vt, called the engine here, does the work. Start with `TerminalEmulator` below, which combines
`screen.py`, `keys.py` and `selection.py`; `engine.py` loads the library. This package knows neither Textual nor the
source of the output. Titles, notifications, links and clipboard requests of the program are ignored.
"""

from __future__ import annotations

from collections.abc import Callable

from pghalab.terminal.keys import InputEncoder
from pghalab.terminal.screen import MIN_SIZE_CELLS, Screen
from pghalab.terminal.selection import Selection


def _ignore(data: bytes) -> None:
    """Drop the replies of a terminal that has no program."""


class TerminalEmulator:
    """A screen, its selection, and the encoder of the user's input. Raises NoEngineError if the engine is missing.

    `reply` is called with the terminal's replies to the program's queries, such as for the cursor position.
    """

    def __init__(self, columns: int, rows: int, reply: Callable[[bytes], None] = _ignore) -> None:
        self.screen = Screen(columns, rows, reply)
        self.encoder = InputEncoder(self.screen)
        self.selection = Selection(self.screen)

    def close(self) -> None:
        """Free the engine's memory. The last lines stay readable."""
        self.selection.close()
        self.encoder.close()
        self.screen.close()


def warm_up() -> None:
    """Load the engine and call its functions once, since each first call takes milliseconds. Raises NoEngineError.

    Takes about 0.3 s.
    """
    terminal = TerminalEmulator(MIN_SIZE_CELLS, MIN_SIZE_CELLS)
    terminal.encoder.key("a")
    terminal.screen.feed(b"a\x1b[1mb")
    terminal.screen.update()
    terminal.selection.clear()
    terminal.close()
