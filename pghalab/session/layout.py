"""Save the console's hidden and zoomed panes, and the user's route (a named selection of lessons), in a file."""

from __future__ import annotations

import logging
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pghalab.codec import from_json, to_json
from pghalab.lab.host.files import format_versioned, read_versioned, write_atomic

VERSION = 2
MAX_FILE_BYTES = 10_000
"""Maximum bytes of the file."""
TABLES = ("nodes", "etcd", "patroni", "events")
PANES = ("map", *TABLES)
"""The live panes that always have something to show."""
ON_REQUEST = ("nodes", "writes", "events")
"""The panes that a lesson shows only after their key was pressed, because the cluster map summarizes them."""
HIDEABLE = (*PANES, "writes", "outline")
ZOOMABLE = (*PANES, "outline", "lesson", "live")
"""The panes that can be saved as zoomed. `writes` is left out, as no workload may be running at the next start."""
SCREENS = ("lesson", "live")
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class _SavedLayout:
    hidden: frozenset[str] = frozenset()
    added: frozenset[str] = frozenset()
    zoomed: dict[str, str] = field(default_factory=dict)
    source_text: bool = False
    route: str = ""


def _migrate(data: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a file in the current version."""
    # Before the map existed, all tables were shown without a request.
    if data["version"] == 1 and "added" not in data:
        data["added"] = list(dict(data.get("zoomed", {})).values())
        if set(TABLES).issubset(data.get("hidden", ())):
            data["hidden"] = [*data["hidden"], "map"]
    return data


class Layout:
    """The hidden panes, and the zoomed pane of each screen; changes are saved at once."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.hidden: frozenset[str] = frozenset()
        self.added: frozenset[str] = frozenset()
        """The panes of `ON_REQUEST` that the user has asked for."""
        self.zoomed: dict[str, str] = {}
        """The zoomed pane of each screen that has one."""
        self.source_text = False
        """Whether lessons show their notes on mistakes in the tutorial on which the course is based."""
        self.route = ""
        """The user's route through the course."""

    @classmethod
    def load(cls, path: Path) -> Layout:
        """Read the file. An invalid one, and unknown panes in it, are ignored."""
        layout = cls(path)
        try:
            saved: _SavedLayout = from_json(_SavedLayout, _migrate(read_versioned(path, VERSION, MAX_FILE_BYTES)))
        except FileNotFoundError:
            return layout
        except (OSError, ValueError, TypeError) as error:
            _log.warning("%s cannot be used: %s", path, error)
            return layout
        layout.hidden = saved.hidden.intersection(HIDEABLE)
        layout.added = saved.added.intersection(ON_REQUEST)
        layout.zoomed = {name: saved.zoomed[name] for name in SCREENS if saved.zoomed.get(name) in ZOOMABLE}
        layout.source_text = saved.source_text
        layout.route = saved.route
        return layout

    def hide(self, name: str) -> None:
        """Hide a pane."""
        self._set(self.hidden | {name}, self.added - {name}, self.zoomed)

    def show(self, name: str) -> None:
        """Show a pane."""
        self._set(self.hidden - {name}, self.added | {name}.intersection(ON_REQUEST), self.zoomed)

    def zoom(self, screen: str, name: str) -> None:
        """Let a pane fill a screen; an empty name ends that."""
        rest = {other: pane for other, pane in self.zoomed.items() if other != screen}
        self._set(self.hidden, self.added, {**rest, screen: name} if name in ZOOMABLE else rest)

    def set_corrections_visible(self, visible: bool) -> None:
        """Show or hide the notes on mistakes in the tutorial on which the course is based."""
        if visible != self.source_text:
            self.source_text = visible
            self._save()

    def choose_route(self, name: str) -> None:
        """Save the route through the course."""
        self.route = name
        self._save()

    def _set(self, hidden: frozenset[str], added: frozenset[str], zoomed: dict[str, str]) -> None:
        if (hidden, added, zoomed) != (self.hidden, self.added, self.zoomed):
            self.hidden = hidden
            self.added = added
            self.zoomed = zoomed
            self._save()

    def _save(self) -> None:
        saved = _SavedLayout(self.hidden, self.added, self.zoomed, self.source_text, self.route)
        try:
            write_atomic(self._path, format_versioned(VERSION, to_json(saved)))
        except OSError as error:
            # The layout still applies until the console closes.
            _log.warning("%s cannot be written: %s", self._path, error.strerror)
