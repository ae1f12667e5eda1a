"""The framed block at the end of a lesson."""

from __future__ import annotations

from textual.content import Content
from textual.style import Style

from pghalab.course.conclusion import Conclusion
from pghalab.theme import ACCENT, QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.text import paragraph, plain, remove_emphasis


def format_conclusion(conclusion: Conclusion) -> Content:
    """Return the rule, the figures and the link, each as a paragraph."""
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
        parts.append(Content.assemble(("In the manual\n", QUIET), plain(conclusion.manual).stylize(link)))
    return Content("\n\n").join(parts)


class ConclusionView(StableStatic):
    """Shows a conclusion; it is hidden without one."""

    DEFAULT_CSS = """
    ConclusionView { height: auto; width: 1fr; max-width: 96; padding: 0 1; border: round $primary;
        border-title-color: $text-accent; border-title-style: bold; }
    """

    def __init__(self, conclusion: Conclusion | None = None) -> None:
        super().__init__("")
        self._url = ""
        self.show(conclusion)

    def show(self, conclusion: Conclusion | None) -> None:
        """Show another conclusion, or none."""
        self.display = conclusion is not None
        if conclusion is not None:
            self._url = conclusion.manual
            self.border_title = conclusion.title
            self.set_text(format_conclusion(conclusion))

    def action_copy_link(self) -> None:
        """Copy the URL of the manual."""
        self.app.copy_to_clipboard(self._url)
