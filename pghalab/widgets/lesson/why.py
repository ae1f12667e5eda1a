"""The collapsible “Why?” section of a step: common questions with their answers, taken from the presenter's notes."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from textual.content import Content
from textual.style import Style
from textual.widgets import Static

from pghalab.course.presenter_notes import split_notes
from pghalab.theme import ACCENT
from pghalab.widgets.keys import format_keys
from pghalab.widgets.text import paragraph, plain

_ASKED = re.compile(r"Asked: (.*?[?.])\s+(.+)", re.DOTALL)


class CommonQuestion(NamedTuple):
    """A question that people often ask, and its answer."""

    question: str
    answer: str


def find_common_questions(notes: str) -> list[CommonQuestion]:
    """Return the questions in a step's presenter notes, from paragraphs of the form `Asked: QUESTION? ANSWER`.

    The other paragraphs are for the presenter only.
    """
    matches = map(_ASKED.fullmatch, split_notes(notes))
    return [CommonQuestion(match[1], match[2]) for match in matches if match is not None]


class WhyView(Static):
    """Shows questions, and on request their answers. It never takes the focus, so that Enter still continues."""

    DEFAULT_CSS = """
    WhyView { height: auto; width: 1fr; max-width: 96; margin: 1 0 0 0; display: none; link-style: none; }
    """

    def __init__(self, questions: Sequence[CommonQuestion]) -> None:
        super().__init__("")
        self._questions = questions
        self._is_open = False
        self._key = "{lesson.why}"

    def on_mount(self) -> None:
        """Show the questions."""
        self._show()

    def show_typing(self, is_typing: bool) -> None:
        """Update the hint that names the key for the answers.

        `is_typing` means that a shell has the focus. The hint then begins with the key that leaves the shell.
        """
        self._key = "{shell.leave}, then {lesson.why}" if is_typing else "{lesson.why}"
        self._show()

    def toggle(self) -> None:
        """Show or hide the answers."""
        self._is_open = not self._is_open
        self._show()
        # The new height is known only after the layout.
        self.call_after_refresh(self.scroll_visible, animate=False)

    def _show(self) -> None:
        title = format_keys(self, f"{'▼' if self._is_open else '▶'} Why? ({self._key})")
        lines: list[Content] = []
        for common_question in self._questions:
            head = Content("") if lines else plain(f"{title} ", f"bold {ACCENT}")
            question = head + paragraph(common_question.question).stylize("bold" if self._is_open else "")
            lines.append(question.stylize(Style.from_meta({"@click": "screen.why"})))
            if self._is_open:
                lines.append(paragraph(common_question.answer))
        self.update(Content("\n").join(lines))
