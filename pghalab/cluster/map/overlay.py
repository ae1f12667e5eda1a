"""The user's part of a map: the selected machine, and the failures that the user has caused."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Overlay:
    """Marks on a map. Such a map shows every node, and its height does not depend on the cluster's state."""

    selected: str | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    """The failure of each node. The frame of a small box has room for 13 characters."""
    powered_off: frozenset[str] = frozenset()
    """The lab imitates a power cut with a firewall, behind which a dead PostgreSQL would seem to hang."""


@dataclass(frozen=True, slots=True)
class Area:
    """A part of the map that stands for a node."""

    node: str
    columns: range
    rows: range
