"""The screens after a night: the debrief, and a sample solution."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widgets import Static

from pghalab.markdown import create_parser
from pghalab.oncall.debrief import TimelineEntry, build_timeline, describe_verdict, format_report
from pghalab.screens.oncall.base import NightScreen
from pghalab.screens.oncall.pages import compose_solution
from pghalab.theme import ACCENT, BAD, OK, QUIET, WARN
from pghalab.widgets.common import KeyScroll
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.text import plain

_INLINE_STYLES = {"em": "italic", "strong": "bold"}
_CLEAN = ("-won", "✓", OK)
"""The CSS class of the headline, its symbol, and the color of the result."""
_FLAWED = ("-flawed", "!", WARN)
_LOST = ("-lost", "✗", BAD)


class AfterNightScreen(NightScreen):
    """A text to scroll, after which the night can be played again."""

    AUTO_FOCUS = "KeyScroll"

    def action_play_again(self) -> None:
        """Start a new attempt from the exercise's initial state."""
        if self.is_active:
            self.night_app.begin()


class DebriefScreen(AfterNightScreen):
    """Shows the result, the timeline of the player's commands, and the author's explanation of the incident."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("debrief")

    def compose(self) -> ComposeResult:
        """Create the parts."""
        attempt = self.attempt
        names = self.session.names
        if attempt.is_clean:
            kind, sign, color = _CLEAN
        elif attempt.safe:
            kind, sign, color = _FLAWED
        else:
            kind, sign, color = _LOST
        with Horizontal(classes=f"head {kind}"):
            yield Static(plain(f"{sign} {describe_verdict(attempt)}{' · new best' if self.session.is_best else ''}"))
        with KeyScroll():
            result, *lines = format_report(attempt)
            yield Static(plain(result, f"bold {color}"), classes="part")
            with Vertical(id="report"):
                for line in lines:
                    # A margin keeps the indentation when the line is wrapped.
                    yield Static(plain(line.strip() or " "), classes="indented" if line.startswith(" ") else "")
            yield Static(plain("Your night", "bold"), classes="part")
            for entry in build_timeline(attempt, names.adapt_text):
                yield Horizontal(
                    Static(_render_mark(entry), classes="mark"), Static(_render_entry(entry)), classes="entry"
                )
            yield Static(plain(names.adapt_prose(attempt.night.debrief.title), "bold"), classes="part")
            yield LessonText(names.adapt_prose(attempt.night.debrief.prose))
        yield KeyLine()

    def action_show_solution(self) -> None:
        """Show the sample solution."""
        if self.is_active:
            self.night_app.has_seen_solution = True
            self.app.push_screen(SolutionScreen(self.session))


class SolutionScreen(AfterNightScreen):
    """Shows the author's sample solution: its explanation, and the shell command that resolves the incident."""

    BINDINGS: ClassVar[list[BindingType]] = bindings("solution")

    def compose(self) -> ComposeResult:
        """Create the parts."""
        with Horizontal(classes="head"):
            yield Static(plain(self.session.names.adapt_prose(self.attempt.night.solution.title)))
        with KeyScroll():
            yield from compose_solution(self.session)
        yield KeyLine()


def _render_mark(entry: TimelineEntry) -> Content:
    if not entry.node:
        sign = ("◆", ACCENT)
    elif entry.problem:
        sign = ("✗", BAD)
    else:
        sign = ("$", QUIET)
    return Content.assemble((f"{entry.clock:>6} ", QUIET), sign)


def _render_entry(entry: TimelineEntry) -> Content:
    if not entry.node:
        return _render_markdown(entry.text).stylize_before(f"bold {ACCENT}")
    line = Content.assemble(plain(f"{entry.node}  ", QUIET), plain(entry.text))
    if entry.problem:
        line += plain(f"  {entry.problem}", BAD)
    return Content.assemble(line, ("\n↳ ", OK), _render_markdown(entry.comment)) if entry.comment else line


def _render_markdown(line: str) -> Content:
    """Return a line of Markdown with its emphasis and code."""
    parts: list[Content] = []
    styles: list[str] = []
    for token in create_parser().parseInline(line)[0].children or ():
        if token.nesting > 0:
            styles.append(_INLINE_STYLES.get(token.tag, ""))
        elif token.nesting < 0:
            styles.pop()
        else:
            code = [ACCENT] if token.type == "code_inline" else []
            text = " " if token.type.endswith("break") else token.content
            parts.append(plain(text, " ".join(filter(None, [*styles, *code]))))
    return Content("").join(parts)
