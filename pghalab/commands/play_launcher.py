"""Open the lab and the screen of "What if?" for `pghalab play` and for the console."""

from __future__ import annotations

import logging
from collections.abc import AsyncGenerator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING

from pghalab.commands.lab_context import open_lab, stop_afterwards
from pghalab.course.parsing.discovery import LESSONS_FOLDER, use_course
from pghalab.lab.lab_lock import WHAT_IF, LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.session.scratch_lab import PLAY
from pghalab.suggested_commands import PLAY_LAB, find_program, use_lab

if TYPE_CHECKING:
    from pghalab.screens.scratch_lab_app import ScratchLabApp

log = logging.getLogger(__name__)


@contextmanager
def use_play_lab() -> Iterator[None]:
    """During the block, select the sandbox's lab and the built-in course.

    The `pghalab` commands that messages suggest then name that lab. A custom course is not used, because it may need
    other nodes than the sandbox has.
    """
    with use_lab(PLAY_LAB, find_program()), use_course(str(LESSONS_FOLDER)):
        yield


@asynccontextmanager
async def open_play_lab() -> AsyncGenerator[LocalLab]:
    """Lock and open the sandbox's lab, and stop its nodes after the block; raises LabError.

    It refuses a lab with data that the sandbox has not created, because the sandbox replaces the data.
    """
    # Each change takes its own lock. One for the whole time would block a repair that runs in another task.
    with LabLock(PLAY_LAB, doing=WHAT_IF):
        # A printed notice would be drawn over the screen.
        async with (
            open_lab(PLAY_LAB, creates=True, notify=log.warning, claim=PLAY.owner.claim) as lab,
            stop_afterwards(lab),
        ):
            # Opened with `link`, the lab would first finish an interrupted restore, which the next one replaces.
            lab.link()
            yield lab


def run_play_screen() -> ScratchLabApp:
    """Show the screen, and return the app when it is closed and the nodes have stopped."""
    from pghalab.screens.play.app import PlayApp

    with use_play_lab():
        app = PlayApp(open_play_lab)
        app.run()
    return app
