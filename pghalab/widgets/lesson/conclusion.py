"""The framed summary at the end of a lesson.

It has the lesson's rule to remember, the numbers that the learner has measured, such as the outage and the lost rows,
and a link to the manual.
"""

from __future__ import annotations

from textual.content import Content
from textual.selection import Selection
from textual.style import Style

from pghalab.course.conclusion import Conclusion
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.text import paragraph, plain, remove_emphasis


def format_conclusion(conclusion: Conclusion, width: int) -> Content:
    """Return the rule to remember, the measured numbers and the link to the manual, each as a paragraph.

    A URL that is longer than `width` is wrapped before its `#` fragment.
    """
    parts = []
    if conclusion.rule:
        parts.append(paragraph(remove_emphasis(conclusion.rule)).stylize("bold"))
    if conclusion.figures:
        lines = [plain("You measured", QUIET)]
        for figure in conclusion.figures:
            lines.append(Content.assemble(paragraph(figure.label), " ", plain(figure.value, f"bold {ACCENT}")))
        parts.append(Content("\n").join(lines))
    if conclusion.manual:
        # The terminal's own selection would break a wrapped URL, so a click copies it.
        link = Style(link=conclusion.manual) + Style.from_meta({"@click": "copy_link"})
        url = conclusion.manual.replace("#", "\n#", 1) if 0 < width < len(conclusion.manual) else conclusion.manual
        parts.append(Content.assemble(("In the manual\n", QUIET), plain(url).stylize(link)))
    return Content("\n\n").join(parts)


class ConclusionView(StableStatic):
    """Shows a conclusion; it is hidden without one."""

    DEFAULT_CSS = """
    ConclusionView { height: auto; width: 1fr; max-width: 96; padding: 0 1; border: round $primary;
        border-title-color: $text-accent; border-title-style: bold; }
    """

    def __init__(self, conclusion: Conclusion | None = None) -> None:
        super().__init__("")
        self._conclusion = conclusion
        self.show(conclusion)

    def show(self, conclusion: Conclusion | None) -> None:
        """Show another conclusion, or none."""
        self._conclusion = conclusion
        self.display = conclusion is not None
        if conclusion is not None:
            self.border_title = conclusion.title
            self.set_text(format_conclusion(conclusion, self.content_size.width))

    def on_resize(self) -> None:
        """Wrap the URL for the new width."""
        self.show(self._conclusion)

    def get_selection(self, selection: Selection) -> tuple[str, str] | None:
        """Return the selected text, with the URL in one piece."""
        selected = super().get_selection(selection)
        return None if selected is None else (selected[0].replace("\n#", "#"), selected[1])

    def action_copy_link(self) -> None:
        """Copy the URL of the manual."""
        if self._conclusion is not None:
            self.app.copy_to_clipboard(self._conclusion.manual)
