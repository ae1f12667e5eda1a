"""Annotations on the cluster map: the machine that the user has selected, and the failures that the user injected."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Overlay:
    """Annotations on a map. A map with an overlay shows every node, and has the same height in every cluster state."""

    selected: str | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    """The name of the injected failure, by node. The border of a small box has room for 13 characters."""
    powered_off: frozenset[str] = frozenset()
    """The nodes to draw as powered off, whatever was observed.

    The lab simulates a power cut with firewall rules, behind which a dead PostgreSQL would seem to hang.
    """


@dataclass(frozen=True, slots=True)
class Area:
    """The screen rectangle in which a node is drawn, for hit testing."""

    node: str
    columns: range
    rows: range
