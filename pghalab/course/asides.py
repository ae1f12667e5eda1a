"""Separate the paragraphs of a step that are not for every reader. A lesson key lists the first words of each one.

A learner reads them all in place. A presentation moves those in `asides` and `console_only` from the projector to the
presenter's notes. Handouts and the audience's web page leave out only those in `console_only`.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache

from pghalab.course.models import Step
from pghalab.markdown import create_block_parser


@dataclass(frozen=True, slots=True)
class SplitText:
    """The texts of a step without their side remarks, and those remarks."""

    prose: str
    after: str
    asides: tuple[str, ...]


def split_text(step: Step) -> SplitText:
    """Return a step's texts without the side remarks, for the projector, and the side remarks themselves."""
    beginnings = (*step.asides, *step.console_only)
    prose, before = _split(step.prose, beginnings)
    after, later = _split(step.after, beginnings)
    return SplitText(prose, after, (*before, *later))


def remove_console_text(step: Step, text: str) -> str:
    """Return one of a step's texts without the paragraphs that only apply to the console, such as keys to press."""
    return _split(text, step.console_only)[0]


def has_paragraph(step: Step, words: str) -> bool:
    """Return whether a paragraph of a step begins with these words."""
    return any(_split(text, (words,))[1] for text in (step.prose, step.after))


@lru_cache(maxsize=256)
def _split(text: str, beginnings: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
    if not beginnings:
        return text.strip("\n"), ()
    lines = text.split("\n")
    kept = []
    asides = []
    position = 0
    for token in create_block_parser().parse(text):
        if token.type != "paragraph_open" or token.level or token.map is None:
            continue
        start, end = token.map
        paragraph = " ".join(" ".join(lines[start:end]).split())
        if paragraph.startswith(beginnings):
            asides.append(paragraph)
            kept += lines[position:start]
            position = end
    return "\n".join([*kept, *lines[position:]]).strip("\n"), tuple(asides)
