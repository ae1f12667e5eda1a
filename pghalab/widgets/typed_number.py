"""Select an entry of a list, such as a lesson, by typing its number."""

from __future__ import annotations

from collections.abc import Collection


class TypedNumber:
    """Joins the digits that the user types into a number."""

    def __init__(self) -> None:
        self._digits = ""

    def add_key(self, character: str | None, numbers: Collection[int]) -> int | None:
        """Return the one of `numbers` that is typed so far, if any.

        A digit that cannot continue a number begins another one, and any other key ends the number.
        """
        if character is None or not character.isdecimal():
            self._digits = ""
            return None
        self._digits += character
        if not any(str(number).startswith(self._digits) for number in numbers):
            self._digits = character
        return int(self._digits) if int(self._digits) in numbers else None
