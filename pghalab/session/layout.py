"""Save the console's hidden and zoomed panes, and the user's route (a named selection of lessons), in a file."""

from __future__ import annotations

import json
import logging
from pathlib import Path

from pghalab import __version__
from pghalab.lab.host.files import UnusableFile, read_json, write_atomic

VERSION = 1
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
        """Read the file; invalid parts are ignored."""
        layout = cls(path)
        try:
            data = read_json(path, MAX_FILE_BYTES)
        except FileNotFoundError:
            return layout
        except (OSError, UnusableFile) as error:
            _log.warning("%s cannot be used: %s", path, error)
            return layout
        if isinstance(data, dict) and data.get("version") == VERSION:
            hidden = data.get("hidden")
            zoomed = data.get("zoomed")
            if isinstance(hidden, list):
                layout.hidden = frozenset(name for name in HIDEABLE if name in hidden)
            if isinstance(zoomed, dict):
                layout.zoomed = {name: zoomed[name] for name in SCREENS if zoomed.get(name) in ZOOMABLE}
            if isinstance(added := data.get("added"), list):
                layout.added = frozenset(name for name in ON_REQUEST if name in added)
            else:
                layout._migrate_to_map_pane()
            layout.source_text = data.get("source_text") is True
            layout.route = str(data.get("route", ""))
        return layout

    def _migrate_to_map_pane(self) -> None:
        """Migrate a layout from a release without the map pane, which draws the cluster as a diagram.

        If all tables were hidden, the map is hidden too. A zoomed pane that is now shown only on request stays visible.
        """
        if self.hidden.issuperset(TABLES):
            self.hidden |= {"map"}
        self.added = frozenset(ON_REQUEST).intersection(self.zoomed.values())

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
        data = {
            "version": VERSION,
            "pghalab": __version__,
            "hidden": sorted(self.hidden),
            "added": sorted(self.added),
            "zoomed": self.zoomed,
            "source_text": self.source_text,
            "route": self.route,
        }
        try:
            write_atomic(self._path, json.dumps(data) + "\n")
        except OSError as error:
            # The layout still applies until the console closes.
            _log.warning("%s cannot be written: %s", self._path, error.strerror)
