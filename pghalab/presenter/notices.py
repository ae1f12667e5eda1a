"""Messages that only the presenter sees."""

from __future__ import annotations

from collections.abc import Callable

MAX_NOTICES = 3
NOTICE_SECONDS = 60.0
"""Seconds for which a message is shown if it has no `applies` predicate."""


class Notices:
    """The current messages. Each ends when it no longer applies."""

    def __init__(self, clock: Callable[[], float], on_change: Callable[[], object]) -> None:
        self._clock = clock
        self._on_change = on_change
        self._conditions_by_message: dict[str, Callable[[], bool]] = {}
        """A message is shown while its predicate returns True. The oldest message comes first."""

    def add(self, text: str, applies: Callable[[], bool] | None = None) -> None:
        """Show a message while `applies` returns True, by default for `NOTICE_SECONDS`."""
        end = self._clock() + NOTICE_SECONDS
        self._conditions_by_message.pop(text, None)
        self._conditions_by_message[text] = applies or (lambda: self._clock() < end)
        self._on_change()

    @property
    def current(self) -> list[str]:
        """The last messages that apply."""
        self._conditions_by_message = {
            text: applies for text, applies in self._conditions_by_message.items() if applies()
        }
        return list(self._conditions_by_message)[-MAX_NOTICES:]
