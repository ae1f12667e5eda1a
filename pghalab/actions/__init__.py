"""The tables of all actions that have a key, with their default key bindings.

Actions are grouped by *key context*: the screen, dialog or widget in which their keys work. Start with `models.py`,
then `console.py`; the other tables cover the other full-screen apps, and `help_groups.py` arranges the help. The
package is only data and does not import Textual.

A user's keymap refers to actions by id, such as `lesson.run`, so changing an id breaks keymaps. It may not give one key
to different actions whose contexts are active together (`contexts_overlap`); `pghalab/keymap.py` checks that.
"""

from __future__ import annotations

from pghalab.actions import classroom, console, night, play, presentation
from pghalab.actions.models import Action, KeyContext

__all__ = ["ACTIONS", "KEY_CONTEXTS", "Action", "contexts_overlap"]

KEY_CONTEXTS: dict[str, KeyContext] = {
    **console.KEY_CONTEXTS,
    **night.KEY_CONTEXTS,
    **play.KEY_CONTEXTS,
    **presentation.KEY_CONTEXTS,
    **classroom.KEY_CONTEXTS,
}
"""All key contexts by name. The name is the part of an action's id before the dot."""

ACTIONS: dict[str, Action] = {
    f"{name}.{action.name}": action for name, context in KEY_CONTEXTS.items() for action in context.actions
}
"""All actions, by id: `lesson.run`."""


def contexts_overlap(context: str, other: str) -> bool:
    """Return whether two key contexts can be active together, because they are equal or one encloses the other."""
    return context == other or context in _find_outer_contexts(other) or other in _find_outer_contexts(context)


def _find_outer_contexts(context: str) -> set[str]:
    within = KEY_CONTEXTS[context].within
    return {*within, *(outer for inner in within for outer in _find_outer_contexts(inner))}
