"""The base class of all Textual apps of pghalab."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from textual.app import App
from textual.filter import LineFilter

from pghalab.widgets.text import CONTROL_CHARACTER_FILTER


class RootApp(App[int]):
    """An app that prints no control characters, and runs its tasks in the same order with every Python."""

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Add the filter that removes control characters."""
        return [*super().get_line_filters(), CONTROL_CHARACTER_FILTER]

    def on_load(self) -> None:
        """Turn off eager tasks, which Textual uses with Python 3.12 and newer.

        An eager task can end before `create_task` returns. `NodePoller`, for example, would then store a finished
        poll as pending, and never poll that node again.
        """
        asyncio.get_running_loop().set_task_factory(None)
