"""An option list with vi keys, and the outline of the course: its lessons and steps."""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import ClassVar, Literal

from textual.binding import BindingType
from textual.content import Content
from textual.geometry import Region
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from pghalab.course.models import Course, Lesson, Step, StepState
from pghalab.course.progress.course_progress import States, lesson_state, list_lessons
from pghalab.session.home.home_menu import has_optional_label
from pghalab.theme import QUIET, state_symbol
from pghalab.widgets.keys import bindings
from pghalab.widgets.text import plain


class Choices(OptionList):
    """An OptionList with the keys j, k, g and G."""

    # Textual's solid cursor leaves coloured text in the selected row unreadable.
    DEFAULT_CSS = """
    Choices:focus > .option-list--option-highlighted { color: $foreground; background: $foreground 18%;
        text-style: bold; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("list")


class Outline(Choices):
    """The lessons with number and state, and the steps of the current lesson."""

    DEFAULT_CSS = """
    Outline { border: none; padding: 0; background: transparent; height: 1fr; scrollbar-size-vertical: 1;
        text-wrap: nowrap; text-overflow: ellipsis; }
    Outline > .option-list--option-disabled { color: $foreground; text-style: bold; }
    """

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002
        super().__init__(id=id, markup=False)
        self._shown: dict[str, Content] = {}

    def show(
        self,
        course: Course,
        states: States,
        step: Step | None = None,
        *,
        skipped: Container[str] = (),
        text: Callable[[str], str] = str,
        route: str = "",
    ) -> None:
        """Show the lessons, and the steps of the lesson that contains `step`. `text` fills node names into the titles.

        `route` names a selection of lessons. Those come first, in the route's order, and the others are grey.
        """
        prompts: dict[str, Content] = {}
        listed = list_lessons(course, states, route)

        def is_shown(lesson: Lesson) -> bool:
            return lesson in listed or (step is not None and step in lesson.steps)

        on_route = course.find_route(route) if route in course.definition.routes else ()
        parts = [("", course.teaching_order)]
        if on_route:
            beside = tuple(lesson for lesson in course.teaching_order if lesson not in on_route)
            parts = [(f"Your route: {course.definition.routes[route].title}", on_route), ("Other lessons", beside)]
        parts = [(title, tuple(filter(is_shown, lessons))) for title, lessons in parts]
        headings = {
            lessons[0].id: f"{title} · {sum(lesson.minutes for lesson in lessons)} min"
            for title, lessons in parts
            if title and lessons
        }
        shown_lessons = [lesson for _, lessons in parts for lesson in lessons]
        for lesson in shown_lessons:
            if lesson.id in headings:
                prompts[f"part:{lesson.id}"] = plain(headings[lesson.id])
            state, label = lesson_state(lesson, states, skipped)
            prompts[f"lesson:{lesson.id}"] = self._format_lesson(
                lesson,
                text(lesson.title),
                state,
                label,
                optional=has_optional_label(course, lesson) and lesson not in on_route,
                beside=bool(on_route) and lesson not in on_route,
            )
            if step is not None and any(step.id == lesson_step.id for lesson_step in lesson.steps):
                # A setup step is listed only while it is the open step, for example after it has failed.
                shown_ids = {step.id, *(page.id for page in lesson.pages)}
                for lesson_step in lesson.steps:
                    if lesson_step.id not in shown_ids:
                        continue
                    prompts[f"step:{lesson_step.id}"] = _format_step(
                        lesson_step, states.get(lesson_step.id, "unseen"), lesson_step.id == step.id, text
                    )
        if list(prompts) == list(self._shown):
            for key, prompt in prompts.items():
                if not prompt.is_same(self._shown[key]):
                    self.replace_option_prompt(key, prompt)
        else:
            at = self.highlighted_option.id if self.highlighted_option else None
            self.clear_options()
            options = [Option(prompt, key, disabled=key.startswith("part:")) for key, prompt in prompts.items()]
            self.add_options(options)
            if at in prompts:
                self.highlighted = list(prompts).index(at)
        self._shown = prompts

    def point_at(self, key: str) -> None:
        """Move the cursor to `lesson:ID` or `step:ID`."""
        if key in self._shown:
            self.highlighted = list(self._shown).index(key)

    def scroll_to_highlight(self, top: bool = False) -> None:
        """Scroll to the highlighted row, and to the heading above it."""
        at = self.highlighted
        if at and self.options[at - 1].disabled:
            self.scroll_to_region(Region(0, at - 1, 1, 1), force=True, animate=False, immediate=True)
        super().scroll_to_highlight(top)

    def _format_lesson(
        self, lesson: Lesson, title: str, state: str, label: str, *, optional: bool, beside: bool
    ) -> Content:
        sign, style = state_symbol(state)
        tail = f" · {label}" if state == "begun" else ""
        if optional:
            tail += " · optional"
        return Content.assemble(
            (f"{sign} ", style),
            (f"{lesson.number:>2}  ", QUIET),
            plain(title, QUIET if beside else ""),
            (tail, style if state == "begun" else QUIET),
        )


def _format_step(
    step: Step, state: StepState | Literal["unseen"], is_current: bool, text: Callable[[str], str]
) -> Content:
    sign, style = state_symbol(state)
    optional = " · optional" if step.optional else ""
    return Content.assemble(
        ("   ▸ " if is_current else "     ", "bold"),
        (f"{sign} ", style),
        plain(text(step.title), "bold" if is_current else ""),
        (optional, QUIET),
    )
