"""The table of key bindings in the help: a screen's most important keys grouped by purpose, and then all others."""

from __future__ import annotations

from collections.abc import Container, Iterable, Sequence
from typing import Any, NamedTuple

from textual.binding import Binding
from textual.content import Content
from textual.screen import Screen

from pghalab.actions import ACTIONS, KEY_CONTEXTS
from pghalab.actions.help_groups import CONTEXTS_WITH_SHELL, HELP_GROUPS
from pghalab.keymap import format_key
from pghalab.policy import ConsolePolicy
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.columns import arrange_in_columns
from pghalab.widgets.keys import format_keys, keys

GAP = 2


class KeyRow(NamedTuple):
    """The keys of an action as the user reads them, and what they do."""

    keys: Sequence[str]
    label: str

    def render_keys(self) -> Content:
        """Return the first key highlighted, and the others dimmed."""
        first, *others = self.keys
        return Content.assemble((first, f"bold {ACCENT}"), *((f" {key}", QUIET) for key in others))


class KeyTable:
    """The keys of a screen, as they are when its help opens."""

    def __init__(self, screen: Screen[Any], policy: ConsolePolicy) -> None:
        self._screen = screen
        self._policy = policy
        ids = (binding.id for binding in screen.BINDINGS if isinstance(binding, Binding) and binding.id)
        place = next(ids, "app").partition(".")[0]
        purposes = HELP_GROUPS.get(place, {})
        listed = {name for labels in purposes.values() for name in labels}
        self.title = KEY_CONTEXTS[place].title
        self._main = {purpose: self._list_rows(labels.items()) for purpose, labels in purposes.items()}
        self._others = {"Other keys": self._list_active_keys(listed)}
        if place in CONTEXTS_WITH_SHELL:
            names = [name for name in ACTIONS if name.startswith("shell.") and name not in listed]
            self._others["In a shell"] = self._list_rows((name, ACTIONS[name].label) for name in names)

    def _list_rows(self, labels: Iterable[tuple[str, str]]) -> list[KeyRow]:
        rows = []
        for name, label in labels:
            if name not in ACTIONS:
                rows.append(KeyRow([name], label))
            elif self._policy.allows(name):
                key_labels = [format_key(key) for key in keys(self._screen, name)]
                rows.append(KeyRow(key_labels, format_keys(self._screen, label)))
        return rows

    def _list_active_keys(self, listed: Container[str]) -> list[KeyRow]:
        """Return the keys that are not listed yet: the screen's, then the focused widget's, then the global ones."""
        order = {self._screen: 0, self._screen.app: 2}
        by_label: dict[str, list[str]] = {}
        for _, binding, *_ in sorted(self._screen.active_bindings.values(), key=lambda key: order.get(key.node, 1)):
            if binding.id in ACTIONS and binding.id not in listed and binding.description:
                by_label.setdefault(binding.description, []).append(format_key(binding.key))
        return [KeyRow(names, label) for label, names in by_label.items()]

    def render(self, width: int) -> Content:
        """Return the table. The less important keys are arranged in two columns if those fit."""
        main = {purpose: rows for purpose, rows in self._main.items() if rows}
        purpose_width = max(map(len, main), default=0) + GAP
        lines = iter(_align([row for rows in main.values() for row in rows]))
        blocks = []
        for purpose, rows in main.items():
            headings = [purpose] + [""] * (len(rows) - 1)
            blocks.append([Content.styled(heading.ljust(purpose_width), "bold") + next(lines) for heading in headings])
        for title, rows in self._others.items():
            if rows:
                blocks.append([Content.styled(title, "bold"), *arrange_in_columns(_align(rows), width)])
        return Content("\n\n").join(Content("\n").join(block) for block in blocks)


def _align(rows: Sequence[KeyRow]) -> list[Content]:
    names = [row.render_keys() for row in rows]
    width = max((name.cell_length for name in names), default=0) + GAP
    return [name.truncate(width, pad=True) + row.label for name, row in zip(names, rows, strict=True)]
