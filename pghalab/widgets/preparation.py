"""The box that is shown while the containers and the cluster for an exercise or the sandbox are being set up."""

from __future__ import annotations

import time

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.widgets import ProgressBar, Static

from pghalab.cluster.tables import format_duration
from pghalab.lab.types import ProgressLine
from pghalab.theme import QUIET
from pghalab.widgets.common import StableStatic
from pghalab.widgets.text import plain


class PreparationView(Vertical):
    """A text to read meanwhile, a progress bar, and the time so far. Its screen centres it."""

    DEFAULT_CSS = """
    PreparationView { width: 76; max-width: 100%; height: auto; padding: 0 2; }
    PreparationView #introduction, PreparationView #note { margin: 1 0; }
    PreparationView ProgressBar, PreparationView ProgressBar Bar { width: 1fr; }
    PreparationView #activity { height: 1; text-wrap: nowrap; text-overflow: ellipsis; }
    PreparationView #note { height: 2; }
    """

    def __init__(self, title: str, text: str) -> None:
        super().__init__()
        self._title = title
        self._text = text
        self._began = time.monotonic()

    def compose(self) -> ComposeResult:
        """Create the texts and the bar."""
        yield Static(plain(self._title, "bold"))
        yield Static(plain(self._text), id="introduction")
        yield ProgressBar(show_percentage=False, show_eta=False)
        yield StableStatic("", id="activity")
        yield StableStatic("", id="note")

    def show(self, progress: ProgressLine | None, note: str) -> None:
        """Show the current stage of the setup, and a note of up to two lines below it."""
        if progress is None:
            progress = ProgressLine("", 0, 0, "")
        self.query_one(ProgressBar).update(total=progress.of or None, progress=progress.number)
        activity = f"{format_duration(time.monotonic() - self._began)}  {progress.words}"
        self.query_one("#activity", StableStatic).set_text(plain(activity, QUIET))
        self.query_one("#note", StableStatic).set_text(plain(note))
