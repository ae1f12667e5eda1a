"""The line at the bottom of the projector."""

from __future__ import annotations

import time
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
    """Shows the position in the lesson, the state of the cluster, and status symbols for the presenter."""

    def compose(self) -> ComposeResult:
        """Create the three parts."""
        yield Static("", id="place")
        yield Static("", id="cluster")
        yield Static("", id="sign")

    def show(self, presentation: Presentation, step: Step, keys: Sequence[str], *, has_countdown: bool) -> None:
        """Show the line for the step on the screen, with the last `keys` that the presenter pressed."""
        is_earlier = presentation.history.page is not None and not presentation.cluster
        state = presentation.shown_state if is_earlier else presentation.session.state
        stopped = presentation.phase == "stopped"
        signs = " ".join([*keys, _render_indicators(presentation)])
        if presentation.own_shell:
            signs = f"{signs} {format_keys(self, '{shell.leave} leaves the shell')}".strip()
        lesson = presentation.playlist.course.lesson_of(step.id)
        # Each of the three parts has a column of padding on both sides.
        width = self.screen.size.width - len(signs) - 6
        place, cluster = fit_bottom_line(state, lesson, step, width, has_countdown=has_countdown)
        shows_cluster = _shows_cluster(presentation)
        if not shows_cluster:
            cluster = ()
        self.query_one("#place", Static).update(plain("" if presentation.phase == "title" else place))
        is_alarm = shows_cluster and cannot_write(state)
        line = self.query_one("#cluster", Static)
        line.set_class(is_alarm, "-alarm")
        # The colours of the cells cannot be read on a coloured line.
        line.update(plain("".join(map(format_cell, cluster))) if is_alarm or stopped else line_content(cluster))
        sign = self.query_one("#sign", Static)
        sign.update(plain(signs, "bold" if stopped or is_earlier else ACCENT))
        sign.set_class(is_earlier, "-earlier")
        # The presenter notices another colour from afar. To the audience, it means nothing.
        self.set_class(stopped, "-stopped")


def _shows_cluster(presentation: Presentation) -> bool:
    """Return whether the line has the cluster's state. A cluster that is being built would alarm the audience."""
    if presentation.cluster:
        return True
    if presentation.history.page is not None:
        return presentation.history.moment is not None
    return presentation.phase != "title" and presentation.opening is None


def _mark_earlier_page(presentation: Presentation) -> str:
    """Return the mark that tells the audience that the page and its cluster are not the present ones."""
    moment = presentation.history.moment
    if presentation.cluster:
        return "◂"
    return "◂ EARLIER" if moment is None else f"◂ EARLIER {time.strftime('%H:%M', time.localtime(moment.at))}"


def _render_indicators(presentation: Presentation) -> str:
    """Return the mark of an earlier page, and symbols that only the presenter understands."""
    signs = []
    if presentation.phase == "stopped":
        signs.append("◇")
    if presentation.history.page is not None:
        signs.append(_mark_earlier_page(presentation))
    if presentation.paused:
        signs.append("‖")
    elif presentation.auto:
        signs.append("▸")
    if presentation.by_keys:
        signs.append("⌨")
    return " ".join(signs)
