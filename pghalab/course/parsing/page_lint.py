"""Check that a built-in lesson's diagrams fit every screen, and that each step shows the live panes it mentions."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator

from pghalab.course.diagrams import MAX_COLUMNS, MAX_ROWS, Diagram, find_diagrams
from pghalab.course.models import Lesson
from pghalab.course.pane_mentions import find_mentioned_panes, join_page_text
from pghalab.course.templating import find_placeholders


def check_pages(lesson: Lesson) -> Iterator[tuple[int, str]]:
    """Yield the line and the message of each problem."""
    for step in lesson.steps:
        text = join_page_text(lesson, step, is_done=True)
        for diagram in find_diagrams(text):
            yield from ((step.line, message) for message in _check_diagram(diagram))
        if not step.kind.acts and find_diagrams(step.after):
            yield step.line, "the projector shows no text after this step's block: move the diagram to the next page"
        for name in find_mentioned_panes(text):
            if name not in step.watch:
                yield step.line, f"the text mentions the pane `{name}`: add it to `watch`, or reword the text"


def _check_diagram(diagram: Diagram) -> Iterator[str]:
    if diagram.columns > MAX_COLUMNS:
        yield f"the diagram has {diagram.columns} columns, but only {MAX_COLUMNS} fit every screen"
    if len(diagram.rows) > MAX_ROWS:
        yield f"the diagram has {len(diagram.rows)} rows, but only {MAX_ROWS} fit every screen"
    for character in dict.fromkeys("".join(diagram.rows)):
        if not _has_one_column(character):
            yield f"the diagram has the character U+{ord(character):04X}, which is not one column wide"
    if find_placeholders(*diagram.rows):
        yield "the diagram has a placeholder, whose value would shift its lines: write a word such as `leader`"


def _has_one_column(character: str) -> bool:
    is_wide = unicodedata.east_asian_width(character) in ("W", "F")
    # Control characters and combining marks have no column of their own.
    return not is_wide and unicodedata.category(character)[0] not in "CM"
