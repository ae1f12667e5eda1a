"""How a presentation divides a step into pages, which the presenter turns like slides.

The division does not depend on the terminal's size, so a talk takes the same key presses as its rehearsal. A step with
a command has two pages: its text with the typed command, and its result with the explanation. A text that is too long
for that gets a separate page. The map and the measured outage and lost rows leave less room for text.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence

from pghalab.course.asides import split_text
from pghalab.course.command_lines import break_lines, split_commands
from pghalab.course.diagrams import find_diagrams
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.predictions import has_figures
from pghalab.course.steps import EVERY_NODE, WaitStep, is_page
from pghalab.presenter.written_files import writes_file

MAP = "map"
"""The name of the map among the panes that show the cluster's live state."""
USUAL_COLUMNS = 96
"""The width at which the rows of a text are counted."""
MAX_TEXT_ROWS = 14
"""The maximum rows of a text together with its command, or with the most important part of its output."""
MAX_SHORT_TEXT_ROWS = 4
"""The maximum rows of a text that shares its page with the map or with measured numbers."""
IMPORTANT_OUTPUT_ROWS = 6
_CHANGING_PANES = (MAP, "etcd", "patroni")
_STARTS_SERVICE = re.compile(r"\b(?:systemctl (?:re)?start|nohup) (?:etcd|patroni)\b")
_PROMPT = len("postgres@pgha1:~$ ")
_EMPTY_LINES = re.compile(r"\n{3,}")


def get_caption(step: Step) -> str:
    """Return the text that is shown above a step's command; empty if it has none, or if the text needs a separate page.

    The audience must have the time to read it, and to think about an exercise before they see the solution.
    """
    if not step.kind.acts or step.kind.exercise or step.widget or runs_at_once(step):
        return ""
    prose = split_text(step).prose
    if find_diagrams(prose):
        return ""
    command = count_command_rows(step.kind.target.command, USUAL_COLUMNS) if is_typed(step) else 0
    limit = MAX_SHORT_TEXT_ROWS if has_map(step) else MAX_TEXT_ROWS - command
    return prose if count_text_rows(prose) <= limit else ""


def has_explanation_page(course: Course, step: Step, *, with_correction: bool) -> bool:
    """Return whether the explanation after a step's command is too long for the page of its result.

    With `with_correction`, a step's note about an error in the original tutorial is shown, which always needs a
    separate page.
    """
    if with_correction and step.correction:
        return True
    rows = count_text_rows(split_text(step).after)
    if has_figures(course, step):
        return rows > MAX_SHORT_TEXT_ROWS
    if is_report_only_setup_step(step):
        # Its result has only the output, which that page would repeat.
        return False
    output = min(len(step.expect.splitlines()), IMPORTANT_OUTPUT_ROWS)
    shares_with_map = has_map(step) and not writes_file(step)
    return rows > (MAX_SHORT_TEXT_ROWS if shares_with_map else MAX_TEXT_ROWS - output)


def count_text_rows(markdown: str) -> int:
    """Return the rows of a text at the usual width."""
    return count_rows(_EMPTY_LINES.sub("\n\n", markdown).splitlines(), USUAL_COLUMNS)


def runs_at_once(step: Step) -> bool:
    """Return whether a step has no command or effect to announce before it runs."""
    return isinstance(step.kind, WaitStep) or not is_page(step) or is_report_only_setup_step(step)


def is_report_only_setup_step(step: Step) -> bool:
    """Return whether a step is a setup step that only reports a result, so that it need not be announced.

    A setup step is a script that pghalab runs for the user. It counts as setting up a failure, and so is announced, if
    it is marked as a disruption, if later steps need its effect, or if it captures a value from its output and has no
    explanation.
    """
    prepares_failure = step.disrupts or bool(step.needed_until) or bool(step.keeps and not step.after)
    return step.kind.is_setup and step.reads_output and not prepares_failure


def is_typed(step: Step) -> bool:
    """Return whether a step's command is typed in a shell.

    Commands that run on all nodes, and actions on the lab itself, are not typed: the console runs them directly.
    """
    card = step.kind.card
    return card is not None and card.copyable and step.kind.target.node != EVERY_NODE


def appears_at_once(step: Step) -> bool:
    """Return whether a step's command is shown without simulated typing. A file is pasted into the shell."""
    return not is_typed(step) or writes_file(step)


def describe_action(step: Step) -> str:
    """Return the text that the audience sees in place of a command; empty if the step has none.

    The card of a setup step only says that there is nothing to type, which an audience does not need to know.
    """
    card = step.kind.card
    return "" if card is None or step.kind.is_setup else card.text


def has_map(step: Step) -> bool:
    """Return whether a step shows the map: it watches the cluster, starts etcd or Patroni, or causes a failure."""
    return any(name in _CHANGING_PANES for name in step.watch) or changes_cluster(step)


def changes_cluster(step: Step) -> bool:
    """Return whether a step starts etcd or Patroni, or causes a failure."""
    return step.disrupts or bool(step.kind.starts_patroni_on or _STARTS_SERVICE.search(step.kind.target.command))


def follows_failure(lesson: Lesson, step: Step) -> bool:
    """Return whether a step causes a failure, or comes after one in its lesson."""
    return any(other.disrupts for other in lesson.steps[: lesson.steps.index(step) + 1])


def count_command_rows(command: str, width: int) -> int:
    """Return the rows of a step's commands in a shell, each after its prompt."""
    typed = (" " * _PROMPT + break_lines(part, width, _PROMPT) for part in split_commands(command.strip()))
    return count_rows([line for part in typed for line in part.split("\n")], width)


def count_rows(lines: Sequence[str], width: int) -> int:
    """Return how many rows these lines take in a terminal that wraps them at `width`."""
    return sum(max(1, math.ceil(len(line) / max(1, width))) for line in lines)
