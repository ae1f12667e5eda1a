"""Export a Markdown table of the write outage and the lost rows that the user measured for each failure."""

from __future__ import annotations

from collections.abc import Iterator

from pghalab.course.failures import HEADINGS, LIMITS, MeasuredFailure, describe_unmeasured, list_failures
from pghalab.course.figures import Figures
from pghalab.course.journal.attempts import choose_own_runs
from pghalab.course.journal.export import JournalExport


def measure_failures(export: JournalExport) -> list[MeasuredFailure]:
    """Return the failures that the course injects, each with the measurements of the user's own last attempt."""
    own_runs = choose_own_runs(export.course, export.attempts)

    def get_result(step: str) -> tuple[Figures, str]:
        runs = own_runs.get(step, ())
        return next((run.figures for run in reversed(runs) if run.figures), Figures()), export.join_outputs(runs)

    return list_failures(export.course, get_result)


def to_failure_table(export: JournalExport) -> Iterator[str]:
    """Yield the lines of the file: a table of the measured failures, and a line that names the others."""
    failures = measure_failures(export)
    yield "# What each failure cost\n"
    if rows := [failure.format_cells() for failure in failures if failure.is_measured]:
        yield "\n"
        yield from _format_table(export, [HEADINGS, *rows])
        yield f"\n{LIMITS}\n"
    if unmeasured := describe_unmeasured(failures):
        yield f"\n{export.text(unmeasured)}\n"


def _format_table(export: JournalExport, rows: list[tuple[str, ...]]) -> Iterator[str]:
    """Yield the lines of a table. The columns are aligned, so that it can be read in a terminal too."""
    cells = [[export.text(cell).replace("|", r"\|") for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    cells.insert(1, ["-" * width for width in widths])
    yield from (f"| {' | '.join(map(str.ljust, row, widths))} |\n" for row in cells)
