"""The cluster's map for the audience's web page: the console's drawing in two sizes, and a text alternative."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from pghalab.cluster.map import legend
from pghalab.cluster.map.drawing import draw_map, get_placeholder
from pghalab.cluster.map.machines import list_links, list_machine_rows
from pghalab.cluster.models import ClusterState
from pghalab.cluster.tables import Line, format_cell
from pghalab.cluster.write_status import describe_writes
from pghalab.presenter.audience.redaction import AudienceRedactor

SMALL_COLUMNS = 47
"""For a phone, on which more columns would be too small to read."""
LARGE_COLUMNS = 72
LARGE_ROWS = 25
_LINKS = {
    "streaming": "copies from",
    "copying": "gets a first copy from",
    "stalled": "receives nothing from",
    "doubtful": "may still copy from",
}


@dataclass(frozen=True, slots=True)
class PageMap:
    """The map. Each character of a line has one column."""

    small: tuple[Line, ...]
    large: tuple[Line, ...]
    description: str
    """For screen readers."""


def build_map(cluster: ClusterState, redactor: AudienceRedactor) -> PageMap | None:
    """Return the map without private data; None if there are no machines to draw."""
    if get_placeholder(cluster) is not None:
        return None
    return PageMap(
        tuple(_cover(line, redactor) for line in draw_map(cluster, SMALL_COLUMNS)),
        tuple(_cover(line, redactor) for line in draw_map(cluster, LARGE_COLUMNS, LARGE_ROWS)),
        redactor.redact(" ".join(f"{sentence}." for sentence in _describe(cluster))),
    )


def _cover(line: Line, redactor: AudienceRedactor) -> Line:
    """Return a line of the same length in which private data is masked."""
    texts = redactor.cover([cell.text for cell in line])
    return tuple(replace(cell, text=text) for cell, text in zip(line, texts, strict=True))


def _describe(cluster: ClusterState) -> Iterator[str]:
    if (writes := describe_writes(cluster)) is not None:
        yield writes.text
    links = {link.target: f"{_LINKS[link.state]} {link.source}" for link in list_links(cluster)}
    for machine in (machine for row in list_machine_rows(cluster) for machine in row):
        facts = (machine.role.text, machine.database.text, links.get(machine.name, ""))
        yield f"{machine.name}: {', '.join(filter(None, facts))}"
    # At width 0, the leader key is drawn without its countdown bar.
    for line in (legend.draw_etcd(cluster), legend.draw_leader_key(cluster, 0), *legend.list_notes(cluster)):
        if line:
            yield " ".join("".join(map(format_cell, line)).split())
