"""Run a presentation on the lab in memory, without a screen."""

import asyncio
from contextlib import asynccontextmanager
from random import Random

from pghalab.presenter.playlist import Playlist, create_playlist
from pghalab.presenter.position import STOPS
from pghalab.presenter.presentation import MIN_PAGE_SECONDS, Presentation
from pghalab.presenter.status import PresentationChanged
from pghalab.presenter.typing_simulator import TypingSpeed
from tests.support.fake_lab.projector import BashTerminal, FakeProjector
from tests.support.session.lifecycle import opened


class PresentationTester:
    def __init__(self, harness, session, published, **options):
        self.harness = harness
        self.session = session
        self.published = published
        self.now = 1000.0
        course = session.state.course
        first = options.pop("first", 0)
        lessons = options.pop("lessons", ())
        self.projector = FakeProjector(session)
        typing_speed = options.pop("typing_speed", TypingSpeed(1.0, 0.0))
        self.presentation = Presentation(
            session,
            create_playlist(course, lessons) if lessons else Playlist(course, course.lessons[first:]),
            self.projector,
            typing_speed=typing_speed,
            clock=lambda: self.now,
            random=Random(1),
            **options,
        )

    @property
    def notes(self):
        return self.presentation.notes

    @property
    def statuses(self):
        """All statuses that were published."""
        return [event.status for event in self.published.events if isinstance(event, PresentationChanged)]

    @property
    def shell(self):
        found = self.harness.lab.nodes[self.projector.front.node].shells[-1]
        assert isinstance(found, BashTerminal)
        return found

    async def until(self, holds, times=1.0):
        async with asyncio.timeout(10):
            while not holds():
                await asyncio.sleep(0.01)
                self.now += 0.01 * times
                self.presentation.tick()

    @property
    def is_busy(self):
        return self.presentation.position.phase in ("preparing", "running") or self.presentation.player.is_busy

    def is_at(self, phase):
        return self.presentation.position.phase == phase

    async def wait_for(self, phase, step=""):
        # The clock runs faster while a time limit is awaited.
        times = 20.0 if phase in STOPS else 1.0
        try:
            await self.until(lambda: self.is_at(phase) and step in ("", self.presentation.position.step.id), times)
        except TimeoutError:
            raise AssertionError(
                (phase, step, self.presentation.position.phase, self.presentation.position.step.id, self.notes.warnings)
            ) from None
        if phase == "result":
            self.advance(MIN_PAGE_SECONDS + 0.1)

    def advance(self, seconds):
        self.now += seconds
        self.presentation.tick()

    async def answer(self, words, *, yes):
        await self.until(lambda: self.projector.confirmation)
        assert words in self.projector.confirmation.question and self.notes.confirmation == self.projector.confirmation
        self.presentation.confirmations.answer(yes)

    async def go_to(self, step, phase="text"):
        """Press the key that continues until a step is in a phase."""
        async with asyncio.timeout(30):
            while (self.presentation.position.step.id, self.presentation.position.phase) != (step, phase):
                assert self.presentation.position.phase not in STOPS and not self.projector.confirmation, self.notes
                self.advance(MIN_PAGE_SECONDS + 0.1)
                self.presentation.press("next")
                await self.until(lambda: not self.is_busy)
        self.advance(MIN_PAGE_SECONDS + 0.1)

    async def run_command(self):
        self.presentation.press("next")
        await self.until(lambda: self.presentation.player.is_typing)
        self.presentation.press("next")
        await self.wait_for("ready")
        self.presentation.press("next")
        # A quick command has its result at once.
        await self.until(lambda: self.presentation.position.phase in ("running", "result", *STOPS))


@asynccontextmanager
async def presentation(harness, *steps, start=None, **options):
    async with opened(harness, *steps) as (session, published):
        made = PresentationTester(harness, session, published, **options)
        made.presentation.open(start)
        try:
            yield made
        finally:
            made.presentation.close()
