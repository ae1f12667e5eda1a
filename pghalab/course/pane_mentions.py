"""Find which live panes of the console, such as the cluster map or the etcd pane, a step's text mentions."""

from __future__ import annotations

import re
from functools import lru_cache

from pghalab.course.diagrams import remove_diagrams
from pghalab.course.models import Lesson, Step

_MENTION = re.compile(
    r"\bthe\s+(map)\b|\b(nodes|writes|etcd|patroni|events)[*`]*\s+(?=and\s+\S+\s+panes|panes?\b)", re.IGNORECASE
)


@lru_cache(maxsize=32)
def find_mentioned_panes(markdown: str) -> tuple[str, ...]:
    """Return the panes that a text calls “the map” or, for example, “the etcd pane”."""
    names = (match[1] or match[2] for match in _MENTION.finditer(remove_diagrams(markdown)))
    return tuple(dict.fromkeys(name.lower() for name in names))


def join_page_text(lesson: Lesson, step: Step, *, is_done: bool) -> str:
    """Return the Markdown that the learner sees for a step. The first step includes the lesson's introduction."""
    intro = lesson.intro if step is lesson.steps[0] else ""
    return "\n\n".join((intro, step.prose, step.after if is_done else ""))
