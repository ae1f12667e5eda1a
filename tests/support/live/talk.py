"""A presentation in a real terminal, and a speaker who has only a remote."""

import asyncio
import contextlib
import sys
import time
from dataclasses import dataclass, field

from pghalab.lab.host.paths import lab_folder
from pghalab.presenter.notes_server import NotesClient
from pghalab.presenter.position import STOPS
from tests.support.paths import ROOT
from tests.support.terminal.drawn import Drawn

# The keys of a presentation remote.
NEXT = "\x1b[6~"
BACK = "\x1b[5~"
BLACK = "b"
ESCAPE = "\x1b"

SPEAKING_SECONDS = 1.2
"""How long the speaker stays on a page."""
MAX_DRAWING_SECONDS = 60.0
MAX_STEP_SECONDS = 900.0


class Projector:
    """`pghalab demo` in a terminal, and its status as the presenter's notes receive it."""

    def __init__(self, lab, arguments, size):
        argv = [sys.executable, "-m", "pghalab", "--lab", lab, "demo", *arguments]
        self.screen = Drawn(argv, *size, {"PYTHONPATH": str(ROOT)})
        self.received = []
        self.timeline = []
        """Each status with the time of its arrival."""
        self._client = NotesClient(lab_folder(lab), self._receive)
        self._task = asyncio.ensure_future(self._client.follow())

    def _receive(self, update):
        if update.notes is not None:
            self.received.append(update.notes)
            self.timeline.append((time.monotonic(), update.notes))

    async def close(self):
        self._task.cancel()
        await asyncio.wait([self._task])
        self.screen.close()

    async def until(self, condition, limit):
        """Wait for a status; meanwhile read the terminal, which would block otherwise."""
        end = time.monotonic() + limit
        while not self.received or not condition(self.received[-1]):
            shown = self.screen.screen
            now = self.received[-1] if self.received else None
            assert now is None or now.phase not in STOPS, f"{now.warnings}\n{shown}"
            assert now is None or not now.readiness.startswith("✗"), now.warnings
            assert time.monotonic() < end, f"{now}\n{shown}"
            await asyncio.sleep(0.05)
        return self.received[-1]


@contextlib.asynccontextmanager
async def open_projector(lab, *arguments, size=(120, 40)):
    projector = Projector(lab, arguments, size)
    try:
        yield projector
    finally:
        await projector.close()


def awaits_click(status):
    if status.phase == "title":
        return status.readiness.startswith("✓")
    return status.phase in ("text", "ready", "result", "recap", "ended") and not status.does.startswith("nothing until")


def measure_waits(timeline):
    """Return the seconds and the step of each wait after the title page, the longest first. Typing is no wait."""
    waits = []
    began = None
    for at, status in timeline:
        is_waiting = status.phase != "title" and status.does.startswith("nothing until")
        if began is not None and (not is_waiting or status.step != began[1]):
            waits.append((round(at - began[0], 1), began[1]))
            began = None
        if is_waiting and began is None:
            began = at, status.step
    return sorted(waits, reverse=True)


@dataclass
class Speaker:
    """Clicks through a presentation, and notes what the audience sees."""

    projector: Projector
    pages: list = field(default_factory=list)
    """The status and the screen before each click."""
    still_seconds_by_step: dict = field(default_factory=dict)
    """The longest time in which the speaker had to wait, and the screen did not change."""

    async def present(self):
        while (status := await self.wait_for_page()).phase != "ended":
            self.click(status)

    async def present_until(self, step, phase):
        while ((status := await self.wait_for_page()).step, status.phase) != (step, phase):
            self.click(status)
        return status

    def click(self, status):
        self.pages.append((status, self.projector.screen.screen))
        self.projector.screen.press(NEXT)

    async def wait_for_page(self):
        """Return the status once a page has waited for a click for `SPEAKING_SECONDS`."""
        # Changes of the screen are only noticed once there is a status.
        await self.projector.until(bool, MAX_STEP_SECONDS)
        shown = self.projector.screen.screen
        changed_at = time.monotonic()
        busy_at = changed_at
        clicked = self.pages[-1][1] if self.pages else None

        def has_spoken(status):
            nonlocal shown, changed_at, busy_at
            now = time.monotonic()
            assert shown != clicked or now - changed_at < MAX_DRAWING_SECONDS, f"A click showed nothing new:\n{shown}"
            if shown == clicked or not awaits_click(status):
                busy_at = now
                longest = self.still_seconds_by_step.get(status.step, 0.0)
                self.still_seconds_by_step[status.step] = max(longest, now - changed_at)
            if (screen := self.projector.screen.screen) != shown:
                shown = screen
                changed_at = now
            return now - busy_at >= SPEAKING_SECONDS

        return await self.projector.until(has_spoken, MAX_STEP_SECONDS)
