"""Run a presentation on the console's screen."""

from contextlib import asynccontextmanager

from pghalab.presenter.playlist import Playlist
from pghalab.presenter.screens.presentation import PresentationScreen
from pghalab.presenter.typing_simulator import TypingSpeed
from tests.support.cluster import views
from tests.support.ui.console import opened, until

FAST = TypingSpeed(instant=True)


class PresentationTester:
    """A presentation on the screen."""

    def __init__(self, console, pilot, screen):
        self.console = console
        self.pilot = pilot
        self.screen = screen
        self.presentation = screen.presentation
        self.press = pilot.press

    async def until(self, condition):
        await until(self.pilot, condition)

    async def wait_for(self, phase, step=""):
        """Wait for a phase, of any step or of this one."""
        try:
            await self.until(
                lambda: self.presentation.position.phase == phase and step in ("", self.presentation.position.step.id)
            )
        except TimeoutError:
            at = (
                self.presentation.position.phase,
                self.presentation.position.step.id,
                self.presentation.notes.warnings,
                self.text,
            )
            raise AssertionError(f"not at {phase} of {step}: {at}") from None

    async def skip_to(self, step):
        """Skip to a step."""
        await self.wait_for("text")
        while self.presentation.position.step.id != step:
            await self.press("S")
        state = self.presentation.session.state
        is_first = (
            self.presentation.position.playlist.begins_lesson(self.presentation.position.step)
            and self.presentation.slide.lesson.intro
        )
        await self.wait_for_text(
            state.text(self.presentation.slide.lesson.intro[:20] if is_first else self.presentation.position.step.title)
        )

    async def type_command(self, step="second-start"):
        """Wait until the command of a step is typed at the prompt."""
        await self.skip_to(step)
        await self.press("pagedown")
        await self.wait_for("ready")

    @property
    def text(self):
        """The text on the screen."""
        strips = self.console.app.screen._compositor.render_strips(self.console.app.size)
        return "\n".join(strip.text for strip in strips)

    async def wait_for_text(self, *words):
        await self.until(lambda: all(word in self.text for word in words))

    @property
    def shell(self):
        """The shell that was opened last."""
        return [shell for node in self.console.lab.nodes.values() for shell in node.shells][-1]


async def present(console, pilot, typing_speed=FAST, **options):
    """Present the tests' course."""
    await opened(console, pilot)
    console.feed(views.nodes(), views.etcd(), views.patroni())
    course = console.app.session.state.course
    console.app.present(Playlist(course, course.lessons), typing_speed, **options)
    await until(pilot, lambda: isinstance(console.app.screen, PresentationScreen) and console.app.presentation)
    return PresentationTester(console, pilot, console.app.screen)


@asynccontextmanager
async def presentation(console, size=(120, 40), typing_speed=FAST, **options):
    async with console.app.run_test(size=size) as pilot:
        yield await present(console, pilot, typing_speed, **options)


async def kill_leader(tester):
    await tester.type_command("kill")
    await tester.press("pagedown")
    await tester.wait_for("result", "kill")
