"""Which steps have the map on the projector, and how many rows it gets."""

from __future__ import annotations

from pghalab.course.goals import list_goals
from pghalab.course.models import Step
from pghalab.course.progress.step_status import StepStatus

MAP = "map"
"""The name of the map among the live panes."""
STRIP_ROWS = 4
BOX_ROWS = 11
"""The rows of the map with its smallest boxes. Each of these heights includes an empty row above the map."""
LARGE_ROWS = 19
"""The rows of the map with its largest boxes and a note."""
TEXT_ROWS = 12
"""The rows that a page of text keeps."""
PANE_ROWS = 9
"""The rows of a table below the step."""
TABLES_ROWS = 19
"""The rows of the member list and etcd's status together."""
_COMMAND_FRAME = 5
"""The title, the prompt after the command, the rule above the goals, and two empty rows."""


def has_map(step: Step) -> bool:
    """Return whether a step shows the map: it names the map, or causes a failure."""
    return MAP in step.watch or step.disrupts


def count_work_rows(step: Step, command: str, width: int) -> int:
    """Return the rows that a step's command, its usual output and its goals need."""
    lines = [*(command.strip().splitlines() or [""]), *step.expect.splitlines()]
    prompt = len("postgres@pgha1:~$ ")
    results = len(list_goals(step, StepStatus())) or len(step.checks) + 1
    return _COMMAND_FRAME + len(lines) + (prompt + len(lines[0])) // max(1, width) + results


def fit_map(height: int, needed: int) -> int:
    """Return the rows of the map on a screen of which the step needs some; 0 if not even the strip has room.

    They do not depend on the cluster, so that the shell keeps its size while a failure runs.
    """
    rows = min(height - needed, max(LARGE_ROWS, height // 2))
    if rows >= BOX_ROWS:
        return rows
    return STRIP_ROWS if height >= STRIP_ROWS + TEXT_ROWS else 0
