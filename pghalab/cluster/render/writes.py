"""Render the status of the writers, each with a sparkline (a "strip") of its throughput in the last seconds."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Final

from pghalab.cluster.models import (
    WriterStatus,
    Writes,
)
from pghalab.cluster.render.notes import add_reading_error
from pghalab.cluster.tables import (
    Cell,
    Line,
    TableView,
    Tone,
    join_cells,
    measure_line,
)
from pghalab.cluster.write_status import is_down
from pghalab.cluster.writers import HISTORY_SECONDS
from pghalab.text import format_count

MIN_RATE_SHARE: Final = 0.75
"""The fraction of its target rate at which a writer still counts as keeping up, as the rows per second vary."""
MIN_STRIP_SECONDS: Final = 20
"""The minimum length of a sparkline. Facts beside it are dropped to make room."""


def build_writes(reading: Writes, width: int = 0) -> TableView:
    """Return two lines for a single writer, or one for each of several, at most `width` columns wide if it is set.

    Each has a strip with a character a second: `█` all rows accepted, `▄` fewer than the rate, `×` none.
    """
    writers = reading.value or ()
    width = width or 1000
    if len(writers) == 1:
        (writer,) = writers
        lines = [draw_sparkline(writer, min(width, HISTORY_SECONDS)), describe_writer(writer)]
    else:
        lines = _writer_lines(writers, width)
    return TableView(add_reading_error(reading, *lines), (), ())


def _writer_lines(writers: Sequence[WriterStatus], width: int) -> list[Line]:
    """Return a line for each writer, with as many facts as fit. The strips are aligned."""
    names = max((len(writer.name) for writer in writers), default=0)
    for count in (4, 3, 2, 1):
        facts = [describe_writer(writer, count) for writer in writers]
        longest = max((measure_line(line) for line in facts), default=0)
        space = width - names - longest - 4
        if space >= MIN_STRIP_SECONDS:
            break
    length = max(1, min(space, HISTORY_SECONDS))
    return [
        (Cell(writer.name.ljust(names + 2), bold=True), *draw_sparkline(writer, length), Cell("  "), *line)
        for writer, line in zip(writers, facts, strict=True)
    ]


def draw_sparkline(writer: WriterStatus, length: int, before: str = " ") -> Line:
    """Return a sparkline of the last `length` seconds, aligned to the right and padded with the character `before`."""
    seconds = [_mark_second(rows, writer.rate) for rows in writer.per_second[-length:]]
    cells = [Cell(mark * len(list(group)), tone) for (mark, tone), group in groupby(seconds)]
    return Cell(before * (length - len(seconds)), "quiet"), *cells


def _mark_second(rows: int, rate: int) -> tuple[str, Tone]:
    if not rows:
        return "×", "bad"
    return ("▄", "warn") if rows < int(rate * MIN_RATE_SHARE) else ("█", "ok")


def describe_writer(writer: WriterStatus, count: int = 4) -> Line:
    """Return the first `count` facts: the server that accepts the rows, the lost rows, the longest gap, the rate."""
    outage = is_down(writer)
    if not writer.runs:
        facts = [Cell("writer stopped", "quiet", "off")]
    elif outage:
        facts = [Cell(f"no row accepted for {writer.silent:.0f} s", "bad", "bad", bold=True)]
    else:
        facts = [Cell(f"{writer.server} is accepting rows", "ok", "on")]
    if writer.lost is not None:
        text = f"{format_count(writer.lost, 'row')} lost"
        facts.append(Cell(text, "bad", "bad", bold=True) if writer.lost else Cell(text, "ok"))
    if not outage or writer.gap > writer.silent:
        facts.append(Cell(f"longest gap {writer.gap:.1f} s"))
    facts.append(Cell(f"{writer.rate} rows/s"))
    return join_cells(facts[:count])
