"""A browser that shows a participant's console, without a browser."""

import asyncio

from pghalab.terminal.screen import Screen


class ConsoleView:
    """A view with a terminal in memory."""

    def __init__(self, size=(80, 24)):
        self.messages = []
        self._changed = asyncio.Event()
        self.start_again(size)

    def start_again(self, size):
        """Start with an empty screen."""
        self.size = size
        self._screen = Screen(*size, lambda reply: None)

    def write(self, output):
        self._screen.feed(output)
        self._changed.set()

    def send(self, kind, value=None):
        self.messages.append((kind, value))
        self._changed.set()

    @property
    def rows(self):
        """The screen with its styles."""
        self._screen.update()
        return list(self._screen.lines)

    @property
    def text(self):
        return "\n".join("".join(run.text for run in row) for row in self.rows)

    @property
    def modes(self):
        return self._screen.modes

    async def until(self, condition, limit=30.0):
        """Wait until a condition holds; checked after each output and each message."""
        async with asyncio.timeout(limit):
            while not condition():
                self._changed.clear()
                await self._changed.wait()

    async def until_shown(self, text, limit=30.0):
        try:
            await self.until(lambda: text in self.text, limit)
        except TimeoutError:
            raise AssertionError(f"{text!r} is not on the screen:\n{self.text}\n{self.messages}") from None
