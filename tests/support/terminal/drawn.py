"""A program in a terminal, with the screen that a user sees."""

import time

from pghalab.terminal import TerminalEmulator
from tests.support.terminal.program import Terminal


class Drawn:
    """A program, its screen and its keys."""

    def __init__(self, argv, columns, rows, env):
        self._terminal = Terminal(argv, columns=columns, rows=rows, env={"TEXTUAL_ANIMATIONS": "none", **env})
        self._emulator = TerminalEmulator(columns, rows, lambda reply: self._terminal.press(reply.decode()))
        self.press = self._terminal.press

    def close(self):
        self._terminal.__exit__()
        self._emulator.close()

    @property
    def is_running(self):
        return self._terminal.is_running

    @property
    def screen(self):
        """The text on the screen."""
        while data := self._terminal.read(0):
            self._emulator.screen.feed(data)
        self._emulator.screen.update()
        return self._emulator.screen.text

    def until(self, condition, what, limit=30.0):
        """Wait until the screen meets a condition, and return its text."""
        end = time.monotonic() + limit
        while not condition(screen := self.screen):
            if time.monotonic() > end:
                raise TimeoutError(f"{what} was not seen; the screen:\n{screen}")
            if data := self._terminal.read(0.05):
                self._emulator.screen.feed(data)
        return screen
