"""Load the nights, and open their lab and screen, for `pghalab night` and for the console."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from typing import TYPE_CHECKING

from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import open_lab_for_course, stop_afterwards
from pghalab.course.models import Course
from pghalab.course.parsing.discovery import NIGHTS_FOLDER, find_chosen_course, use_course
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import NIGHT
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from pghalab.oncall.lab import NIGHT_OWNER
from pghalab.oncall.night import Night, list_nights, pick_random_night
from pghalab.suggested_commands import NIGHT_LAB, use_lab

if TYPE_CHECKING:
    from pghalab.screens.oncall.app import NightApp


@contextmanager
def use_nights() -> Iterator[Course]:
    """Select and yield the course from which nights are loaded; raises LabError.

    That is the course that the user has chosen, if any, and otherwise the built-in collection of nights.
    """
    with use_course(None if find_chosen_course() else str(NIGHTS_FOLDER)):
        yield open_course()


def find_night(course: Course, name: str) -> Night:
    """Return the night of this name, or for the name `random` any one of the short nights; raises LabError."""
    nights = {night.name: night for night in list_nights(course)}
    if name == "random" and nights:
        return pick_random_night(list(nights.values()))
    if name not in nights:
        fix = f"Nights: {', '.join(nights)}" if nights else "This course has no nights."
        raise LabError(f"There is no night `{name}`.", fix=fix)
    return nights[name]


@asynccontextmanager
async def open_night_lab(course: Course, *, keep_running: bool = False) -> AsyncGenerator[tuple[LocalLab, Runner]]:
    """Open the lab of the nights, and stop its nodes after the block to free their memory; raises LabError."""
    async with (
        open_lab_for_course(NIGHT_LAB, NIGHT, NIGHT_OWNER.claim) as lab,
        stop_afterwards(lab, only_on_error=keep_running),
    ):
        yield lab, Runner.open(lab, state_dir(NIGHT_LAB), course=course)


def run_night_screen(course: Course, night: Night) -> NightApp:
    """Play a night on its screen, and return the app when it is closed and the nodes have stopped."""
    from pghalab.screens.oncall.app import NightApp

    with use_lab(NIGHT_LAB):
        app = NightApp(night, partial(open_night_lab, course))
        app.run()
    return app
