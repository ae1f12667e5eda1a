"""Every action that has a key. A user's keymap names them, and no two may share a key at the same place."""

from __future__ import annotations

from pghalab.actions import classroom, console, night, play, presentation
from pghalab.actions.models import Action, KeyContext

__all__ = ["ACTIONS", "PLACES", "Action", "overlap"]

PLACES: dict[str, KeyContext] = {
    **console.PLACES,
    **night.PLACES,
    **play.PLACES,
    **presentation.PLACES,
    **classroom.PLACES,
}
"""The places, by the first part of their actions' ids."""

ACTIONS: dict[str, Action] = {
    f"{name}.{action.name}": action for name, place in PLACES.items() for action in place.actions
}
"""All actions, by id: `lesson.run`."""


def overlap(place: str, other: str) -> bool:
    """Return whether the keys of two places work at the same time."""
    return place == other or place in _find_outer_places(other) or other in _find_outer_places(place)


def _find_outer_places(place: str) -> set[str]:
    within = PLACES[place].within
    return {*within, *(outer for inner in within for outer in _find_outer_places(inner))}
