"""The line at the bottom of the projector."""

from __future__ import annotations

import time
from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widgets import Static

from pghalab.cluster.tables import format_cell
from pghalab.presenter.position import STOPS
from pghalab.presenter.shown_cluster import cannot_write, fit_bottom_line
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import PresentationStatus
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

    def show(self, slide: Slide, keys: Sequence[str], *, has_countdown: bool) -> None:
        """Show the line for the step on the screen, with the last `keys` that the presenter pressed."""
        status = slide.status
        is_earlier = status.position.earlier is not None and not status.switches.cluster
        state = slide.state if is_earlier else slide.session.state
        stopped = status.position.active.phase in STOPS
        signs = " ".join([*keys, _render_indicators(status)])
        if status.switches.own_shell:
            signs = f"{signs} {format_keys(self, '{shell.leave} leaves the shell')}".strip()
        # Each of the three parts has a column of padding on both sides.
        width = self.screen.size.width - len(signs) - 6
        place, cluster = fit_bottom_line(state, slide.lesson, slide.step, width, has_countdown=has_countdown)
        shows_cluster = _shows_cluster(status)
        if not shows_cluster:
            cluster = ()
        self.query_one("#place", Static).update(plain("" if status.position.phase == "title" else place))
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


def _shows_cluster(status: PresentationStatus) -> bool:
    """Return whether the line has the cluster's state. A cluster that is being built would alarm the audience."""
    if status.switches.cluster:
        return True
    if status.position.earlier is not None:
        return status.capture is not None
    return status.position.phase != "title" and status.position.opening is None


def _mark_earlier_page(status: PresentationStatus) -> str:
    """Return the mark that tells the audience that the page and its cluster are not the present ones."""
    capture = status.capture
    if status.switches.cluster:
        return "◂"
    return "◂ EARLIER" if capture is None else f"◂ EARLIER {time.strftime('%H:%M', time.localtime(capture.at))}"


def _render_indicators(status: PresentationStatus) -> str:
    """Return the mark of an earlier page, and symbols that only the presenter understands."""
    signs = []
    if status.position.active.phase in STOPS:
        signs.append("◇")
    if status.position.earlier is not None:
        signs.append(_mark_earlier_page(status))
    if status.switches.paused:
        signs.append("‖")
    elif status.switches.auto:
        signs.append("▸")
    if status.switches.by_keys:
        signs.append("⌨")
    return " ".join(signs)
