"""The page of an answer."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Static

from pghalab.course.answers.pages import format_page, list_commands
from pghalab.course.models import Answer, Course
from pghalab.course.places import find_practice
from pghalab.screens.base import ConsoleScreen
from pghalab.theme import WARN
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.text import plain


class AnswerScreen(ConsoleScreen):
    """Shows one answer. It needs no lab, and does not move the user's place."""

    DEFAULT_CSS = """
    AnswerScreen #head { height: auto; padding: 0 1; text-style: bold; background: $panel; }
    AnswerScreen #notice { height: auto; padding: 1 1 0 1; }
    AnswerScreen LessonText { max-width: 110; padding: 1 1 0 1; }
    AnswerScreen LessonText > MarkdownBlock:last-child { margin-bottom: 0; }
    AnswerScreen WrappedFence { margin: 0; padding: 0; }
    AnswerScreen WrappedFence > Label { padding: 0 1; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("answer")

    def __init__(self, course: Course, answer: Answer, notice: str = "") -> None:
        """`notice` names the words of the user's question that the course does not know."""
        super().__init__()
        self._course, self._answer, self._notice = course, answer, notice
        self._practice, self._commands = find_practice(course, answer), list_commands(answer)

    def compose(self) -> ComposeResult:
        """Create the question and the text."""
        yield Static(plain(self._answer.question), id="head")
        with KeyScroll(can_focus=True):
            if self._notice:
                yield Static(plain(f"{self._notice} This is the closest answer.", WARN), id="notice")
            yield LessonText(format_page(self._course, self._answer))
        yield KeyLine()

    def on_mount(self) -> None:
        """Let the keys scroll."""
        self.query_one(KeyScroll).focus()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Hide the keys for a lesson or commands that the answer does not have."""
        return {"practise": self._practice is not None, "copy": bool(self._commands)}.get(action, True)

    def action_practise(self) -> None:
        """Open the lesson of the answer."""
        if self._practice is not None:
            console = self.console
            console.pop_screen()
            console.open_step(self._practice.id)

    def action_copy(self) -> None:
        """Copy the commands of the answer."""
        self.console.copy("\n".join(self._commands), "the commands")

    def action_find(self) -> None:
        """Ask another question."""
        self.console.open_search()
