"""Draw the strip: a compact form of the cluster map, of up to three lines, for a small terminal."""

from __future__ import annotations

import math
from dataclasses import replace

from pghalab.cluster.map import legend
from pghalab.cluster.map.canvas import Canvas
from pghalab.cluster.map.drawing import get_placeholder
from pghalab.cluster.map.machines import (
    MAX_FIRST_ROW_MACHINES,
    SHORT_TEXTS,
    MapNode,
    ReplicationLink,
    list_links,
    list_machine_rows,
)
from pghalab.cluster.models import ClusterState
from pghalab.cluster.tables import Cell, Line, measure_line
from pghalab.text import shorten_name

MAX_NAME_CHARACTERS = 8


def draw_strip(cluster: ClusterState, width: int, *, has_line_per_writer: bool = False) -> tuple[Line, ...]:
    """Return the strip: the status of the writes, a column for each machine, and etcd with the leader key.

    Several writers share the first line, unless `has_line_per_writer` is set.
    """
    if (missing := get_placeholder(cluster)) is not None:
        return ((missing,),)
    canvas = Canvas(width)
    column = width // MAX_FIRST_ROW_MACHINES
    writers = legend.list_writers(cluster)
    per_line = 1 if has_line_per_writer else max(1, len(writers))
    share = width // per_line
    if writers and has_line_per_writer:
        shops = list(legend.draw_shop(cluster, writers, width, names_server=True))
    elif writers:
        shops = [legend.draw_shop(cluster, [writer], share - 2, names_server=True)[0] for writer in writers]
    else:
        shops = legend.draw_shop(cluster, (), width)
    for index, line in enumerate(shops):
        canvas.write(index % per_line * share, index // per_line, *line)
    rows = list_machine_rows(cluster)
    links = {link.target: link for link in list_links(cluster)}
    first = math.ceil(len(shops) / per_line)
    for y, row in enumerate(rows, first):
        for index, machine in enumerate(row):
            canvas.write(index * column, y, *_describe_machine(machine, links.get(machine.name), column - 1))
    if len(rows) > 1:
        canvas.write((MAX_FIRST_ROW_MACHINES - 1) * column, first + 1, *legend.draw_etcd(cluster, brief=True))
    else:
        canvas.write(0, first + 1, *legend.draw_etcd(cluster, brief=True))
        notes = legend.list_notes(cluster)
        counts_down = cluster.patroni.value is not None and cluster.patroni.value.lease_left is not None
        if notes and not counts_down:
            canvas.write(column, first + 1, *notes[0])
        else:
            canvas.write(column, first + 1, *legend.draw_leader_key(cluster, width - column))
    return canvas.lines


def _describe_machine(machine: MapNode, link: ReplicationLink | None, width: int) -> Line:
    """Return `pgha1 ★ leader` or `pgha2 ← pgha1 replica`. If space is short, a database problem replaces the role."""
    words = [Cell(shorten_name(machine.name, MAX_NAME_CHARACTERS), bold=True), machine.star]
    if link is not None:
        arrow = Cell("←", "ok") if link.state in ("streaming", "copying") else Cell("⇠", "warn")
        words += [arrow, Cell(shorten_name(link.source, MAX_NAME_CHARACTERS))]
    role = replace(machine.role, text=SHORT_TEXTS.get(machine.role.text, machine.role.text))
    trouble = [machine.database] if machine.database.tone in ("warn", "bad") else []
    for more in ([role, *trouble], trouble or [role], []):
        spaced = [cell for word in (*words, *more) if word.text for cell in (Cell(" "), word)]
        line = (Cell("▌", machine.tone), *spaced[1:])
        if measure_line(line) <= width:
            break
    return line
