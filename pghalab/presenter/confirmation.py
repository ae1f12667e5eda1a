"""The questions that a presentation asks before it undoes or repeats something."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Confirmation:
    """A question for the presenter. No is the safe answer."""

    question: str
    yes: str
    """The label of the answer that changes the lab."""


class Confirmations:
    """Asks one question at a time. The presenter can answer on the projector or in the notes' terminal."""

    def __init__(self, on_change: Callable[[], object]) -> None:
        """`on_change` is called when a question is opened or closed."""
        self._on_change = on_change
        self._then: Callable[[bool], object] | None = None
        self.current: Confirmation | None = None
        self.is_armed = False
        """Back was pressed once in the notes, so a second Back answers yes.

        A single press on a presentation remote must not change the lab.
        """

    def ask(self, confirmation: Confirmation, then: Callable[[bool], object]) -> None:
        """Open a question; `then` is called with the answer. A question that is still open gets a no."""
        self.answer(False)
        self.current = confirmation
        self._then = then
        self._on_change()

    async def wait_for_answer(self, confirmation: Confirmation) -> bool:
        """Open a question, and return the answer."""
        answer: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.ask(confirmation, answer.set_result)
        try:
            return await answer
        finally:
            if self.current is confirmation:
                self.close()

    def answer(self, yes: bool) -> None:
        """Answer the open question, if there is one."""
        then = self._then
        self.close()
        if then is not None:
            then(yes)

    def press(self, key: str) -> None:
        """Answer with a key of the notes' terminal: `next` is no, and `back` twice is yes."""
        if key == "next":
            self.answer(False)
        elif key == "back" and self.is_armed:
            self.answer(True)
        else:
            self.is_armed = key == "back"

    def close(self) -> None:
        """Close the open question without an answer."""
        if self.current is not None:
            self.current = None
            self._then = None
            self.is_armed = False
            self._on_change()
