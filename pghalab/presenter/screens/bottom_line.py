"""The line at the bottom of the projector."""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widgets import Static

from pghalab.cluster.tables import format_cell
from pghalab.course.models import Step
from pghalab.presenter.presentation import Presentation
from pghalab.presenter.status import cannot_write, fit_bottom_line
from pghalab.theme import ACCENT, line_content
from pghalab.widgets.keys import format_keys
from pghalab.widgets.text import plain


class BottomLine(Horizontal):
    """Shows the place in the lesson, the state of the cluster, and signs for the presenter."""

    def compose(self) -> ComposeResult:
        """Create the three parts."""
        yield Static("", id="place")
        yield Static("", id="cluster")
        yield Static("", id="sign")

    def show(self, presentation: Presentation, step: Step, keys: Sequence[str], *, has_countdown: bool) -> None:
        """Show the line for the step on the screen, with the last `keys` that the presenter pressed."""
        state = presentation.session.state
        stopped = presentation.phase == "stopped"
        signs = " ".join([*keys, _render_signs(presentation)])
        if presentation.own_shell:
            signs = f"{signs} {format_keys(self, '{shell.leave} leaves the shell')}".strip()
        lesson = presentation.playlist.course.lesson_of(step.id)
        # Each of the three parts has a column of padding on both sides.
        width = self.screen.size.width - len(signs) - 6
        place, cluster = fit_bottom_line(state, lesson, step, width, has_countdown=has_countdown)
        self.query_one("#place", Static).update(plain(place))
        is_alarm = cannot_write(state)
        line = self.query_one("#cluster", Static)
        line.set_class(is_alarm, "-alarm")
        # The colours of the cells cannot be read on a coloured line.
        line.update(plain("".join(map(format_cell, cluster))) if is_alarm or stopped else line_content(cluster))
        self.query_one("#sign", Static).update(plain(signs, "bold" if stopped else ACCENT))
        # The presenter notices another colour from afar. To the audience, it means nothing.
        self.set_class(stopped, "-stopped")


def _render_signs(presentation: Presentation) -> str:
    """Return symbols that only the presenter understands."""
    signs = []
    if presentation.phase == "stopped":
        signs.append("◇")
    if presentation.history.page is not None:
        signs.append("◂")
    if presentation.paused:
        signs.append("‖")
    elif presentation.auto:
        signs.append("▸")
    if presentation.by_keys:
        signs.append("⌨")
    return " ".join(signs)
