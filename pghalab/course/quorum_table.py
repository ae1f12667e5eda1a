"""The static table that stands for the widget `quorum-table` on the projector, the audience's page and in handouts."""

from __future__ import annotations

from pghalab.cluster.models import EtcdView

MAX_MEMBERS = 7
"""The last row. With more rows, the table and the text of lesson 2 would not fit on a projector with 24 rows."""


def format_quorum_table() -> str:
    """Return a Markdown table with the majority and the survived failures for each number of members."""
    lines = ["| Members | Majority | Failures survived |", "|---|---|---|"]
    for members in range(1, MAX_MEMBERS + 1):
        view = EtcdView((), members, members)
        lines.append(f"| {members} | {view.majority} | {view.can_lose} |")
    return "\n".join(lines)
