"""What a console may do."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from pghalab.actions import ACTIONS


@dataclass(frozen=True)
class ConsolePolicy:
    """The allowed parts of a console."""

    actions: frozenset[str] | None = None
    """Ids of `pghalab.actions`; None for all."""
    menu_entries: frozenset[str] | None = None
    """Titles of entries of the lab menu; None for all."""
    commands: frozenset[str] | None = None
    """Titles of Textual's own commands in the palette; None for all."""
    own_machine: bool = True
    """The user's own machine runs the console: it has their settings, and the doctor may examine it."""
    has_instructor: bool = False
    """The user can ask an instructor for help."""

    def allows(self, action: str) -> bool:
        """Return whether an action is allowed; `action` is its id."""
        return self.actions is None or action in self.actions

    def allows_entry(self, title: str) -> bool:
        """Return whether an entry of the lab menu is allowed."""
        return self.menu_entries is None or title in self.menu_entries

    def allows_command(self, title: str) -> bool:
        """Return whether one of Textual's own commands is allowed in the palette."""
        return self.commands is None or title in self.commands

    def allows_call(self, name: str, *, of_app: bool) -> bool:
        """Return whether Textual may run an action of this name, however it was chosen.

        Of the app only listed actions run. Screens and widgets have others too, such as moving a cursor.
        """
        if self.actions is None:
            return True
        if of_app:
            return name in self._app_calls
        return name not in self._forbidden_widget_calls

    @cached_property
    def _app_calls(self) -> frozenset[str]:
        return _TEXTUAL_CALLS | {_get_method_name(id_) for id_ in ACTIONS if _is_app_action(id_) and self.allows(id_)}

    @cached_property
    def _forbidden_widget_calls(self) -> set[str]:
        """The methods of screens and widgets that only forbidden actions run."""
        ids = [id_ for id_ in ACTIONS if not _is_app_action(id_)]
        allowed = {_get_method_name(id_) for id_ in ids if self.allows(id_)}
        return {_get_method_name(id_) for id_ in ids} - allowed


def _is_app_action(id_: str) -> bool:
    return id_.startswith("app.") or ACTIONS[id_].action.startswith("app.")


def _get_method_name(id_: str) -> str:
    return ACTIONS[id_].action.partition("(")[0].removeprefix("app.")


_TEXTUAL_CALLS = frozenset(("command_palette", "focus_next", "focus_previous", "help_quit"))
"""Textual's own actions of an app that a participant may run."""

UNRESTRICTED = ConsolePolicy()
"""The policy of a console that its user has started."""
