"""Allowlists that restrict the features of a console, such as the browser console of a participant in a class.

Actions are named by their ids, such as `lesson.wide`.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from pghalab.actions import ACTIONS


@dataclass(frozen=True)
class ConsolePolicy:
    """The actions, menu entries and commands that a console allows. The default allows everything."""

    actions: frozenset[str] | None = None
    """The ids of the allowed actions in `pghalab.actions`; None for all."""
    menu_entries: frozenset[str] | None = None
    """The titles of the allowed entries in the lab menu, which creates, stops and removes nodes; None for all."""
    commands: frozenset[str] | None = None
    """The titles of Textual's built-in commands that the command palette offers; None for all."""
    is_users_machine: bool = True
    """Whether the console runs on the user's machine, so that it may read their settings and check the machine."""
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
        """Return whether Textual may run the action method `name`, whether a key, a click or the palette invoked it.

        `of_app` means that the method belongs to the app, whose actions must be on the allowlist. An action of a screen
        or widget is allowed unless only forbidden actions use it, so built-in ones such as cursor movement work.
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
"""Textual's built-in app actions that a restricted console still allows."""

UNRESTRICTED = ConsolePolicy()
"""The default policy, for a console that the user has started on their own machine."""
