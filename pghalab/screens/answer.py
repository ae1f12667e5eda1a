"""The screen that shows an answer that the search has found."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import cycle
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widget import Widget
from textual.widgets import Static

from pghalab.course.answers.pages import Part, format_page, list_commands, split_page, to_pattern
from pghalab.course.models import Answer, Course
from pghalab.course.step_lookup import find_practice_step
from pghalab.screens.base import ConsoleScreen
from pghalab.theme import ACCENT, WARN
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.text import plain


class AnswerScreen(ConsoleScreen):
    """Shows one answer. It needs no running lab, and does not change the user's position in the course."""

    DEFAULT_CSS = """
    AnswerScreen #head { height: auto; padding: 0 1; text-style: bold; background: $panel; }
    AnswerScreen KeyScroll > * { height: auto; max-width: 110; margin: 1 1 0 1; padding: 0; }
    AnswerScreen LessonText > MarkdownBlock:last-child { margin-bottom: 0; }
    AnswerScreen KeyScroll > .heading { color: $text-primary; text-style: bold underline; }
    AnswerScreen KeyScroll > .warning { color: $text-error; }
    AnswerScreen KeyScroll > .code { padding: 0 1; background: $panel; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("answer")

    def __init__(self, course: Course, answer: Answer, notes: Sequence[str] = ()) -> None:
        """`notes` are shown above the answer, and comment on the search text, such as which pasted line it explains."""
        super().__init__()
        self._course = course
        self._answer = answer
        self._notes = notes
        self._practice = find_practice_step(course, answer)
        self._commands = list_commands(answer)
        self._next_command = cycle(enumerate(self._commands, 1))

    def compose(self) -> ComposeResult:
        """Create the question and the text."""
        yield Static(plain(self._answer.question), id="head")
        with KeyScroll(can_focus=True):
            for note in self._notes:
                yield Static(plain(note, WARN))
            yield from map(self._create_part, split_page(format_page(self._course, self._answer)))
        yield KeyLine()

    def _create_part(self, part: Part) -> Widget:
        if part.kind == "heading":
            return Static(plain(part.text.lstrip("# ")), classes=part.kind)
        if part.kind == "code":
            # Unlike Markdown code, this text gets no line breaks from wrapping when it is selected and copied.
            code = plain(part.text).highlight_regex(to_pattern(self._answer.placeholders), style=f"bold {ACCENT}")
            return Static(code, classes=part.kind)
        return LessonText(part.text, classes=part.kind)

    def on_mount(self) -> None:
        """Focus the text, so that the arrow keys scroll it."""
        self.query_one(KeyScroll).focus()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Hide the Practise key if the answer has no lesson, and the Copy key if it has no commands."""
        return {"practise": self._practice is not None, "copy": bool(self._commands)}.get(action, True)

    def action_practise(self) -> None:
        """Open the lesson in which the user can practise on the lab what this answer describes."""
        if self._practice is not None:
            console = self.console
            console.pop_screen()
            console.open_step(self._practice.id)

    def action_copy(self) -> None:
        """Copy the answer's commands.

        For a multi-step procedure, each press copies only the next command, so that a paste cannot run past a failed
        check.
        """
        if not self._answer.is_procedure:
            self.console.copy("\n".join(self._commands), "the commands")
            return
        number, command = next(self._next_command)
        self.console.copy(command, f"command {number} of {len(self._commands)}")

    def action_find(self) -> None:
        """Ask another question."""
        self.console.open_search()
