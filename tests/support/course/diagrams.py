"""Write diagrams for tests, and find them on a screen."""

import re
from dataclasses import dataclass

from pghalab.course.diagrams import Diagram, find_diagrams
from pghalab.course.models import Step
from pghalab.course.pane_mentions import join_page_text
from tests.support.course.shipped import shipped_course

PREFIXES = ("pgha", "d", "a-very-long-prefix-of-30-chars")


def fence(*rows):
    """Return the Markdown of a diagram."""
    return "\n".join(["```diagram", *rows, "```"])


def list_joints(row):
    """Return the corners, vertical lines and arrowheads of a row with their columns."""
    return [(match.start(), match[0]) for match in re.finditer("[│╎╭╮╰╯├┤┬┴┼▶◀▲▼]", row)]


def shows_diagram(screen, rows):
    """Return whether a screen has all these rows, one below the other."""
    lines = screen.split("\n")
    return any(
        all(line.startswith(row, left) for line, row in zip(lines[top : top + len(rows)], rows, strict=True))
        for top in range(len(lines) - len(rows) + 1)
        for left in range(len(lines[top]))
    )


@dataclass(frozen=True)
class Place:
    """A diagram of the built-in course, and its page."""

    step: Step
    diagram: Diagram
    is_after: bool
    """Whether it appears only when the step is done."""


def list_course_diagrams():
    """Yield the place of each diagram of the built-in course."""
    for lesson in shipped_course().lessons:
        for step in lesson.steps:
            before = find_diagrams(join_page_text(lesson, step, is_done=False))
            yield from (Place(step, diagram, is_after=False) for diagram in before)
            yield from (Place(step, diagram, is_after=True) for diagram in find_diagrams(step.after))
