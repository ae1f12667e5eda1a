"""The whole console takes a lesson of the tutorial from start to end, on the recording of a real lab."""

import asyncio
from contextlib import asynccontextmanager
from string import ascii_lowercase

import pytest

from pghalab.app import PghalabApp
from pghalab.course.steps import QuestionStep
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import recorded_backend
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.session.steps.conclusion import read_conclusion
from pghalab.suggested_commands import REPLAY_LAB
from pghalab.widgets.lesson.output import OutputView
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.ui.console import until
from tests.support.ui.screen_text import text

pytestmark = pytest.mark.usefixtures("no_engine", "own_state")
LESSON = shipped_course().lesson_of("leader-start")


@asynccontextmanager
async def open_console():
    position = PlaybackPosition(shipped_recording())
    app = PghalabApp(REPLAY_LAB, connect=recorded_backend(position), recorded=position)
    async with app.run_test(size=(120, 40)) as pilot:
        try:
            await until(pilot, lambda: app.state.cluster.recorded)
            yield app, pilot
        finally:
            await app.session.close()


async def press_until(pilot, key, condition, is_busy):
    """Press a key whenever the console waits for one, until a condition holds. A long page takes several."""
    async with asyncio.timeout(60):
        while not condition():
            await pilot.press(key)
            await until(pilot, lambda: not is_busy())


async def take_step(app, pilot, step):
    screen = app.screen
    await press_until(pilot, "enter", lambda: screen.step.id == step.id, lambda: app.is_busy)
    await until(pilot, lambda: step.title in text(app))
    assert not app.state.is_done(step.id)
    if isinstance(step.kind, QuestionStep):
        await pilot.press(ascii_lowercase[step.kind.right])
        verdict = "Your prediction is noted." if step.kind.is_prediction else "✓ Right."
        await until(pilot, lambda: verdict in text(app))
    else:
        await press_until(pilot, "enter", lambda: app.state.is_done(step.id), lambda: app.is_busy)
        recorded = shipped_recording().steps[step.id].output
        await until(pilot, lambda: screen.query_one(OutputView).text.split() == recorded.split())


async def test_learner_takes_a_lesson():
    async with open_console() as (app, pilot):
        app.open_step(LESSON.steps[0].id)
        await until(pilot, lambda: isinstance(app.screen, LessonScreen))
        screen = app.screen
        for step in LESSON.steps:
            await take_step(app, pilot, step)
        assert {app.state.steps[step.id] for step in LESSON.steps} == {"done"}
        await press_until(pilot, "enter", lambda: screen.lesson.id != LESSON.id, lambda: app.is_busy)
        assert screen.lesson.number == LESSON.number + 1


async def test_recorded_figures_are_not_the_learners():
    async with open_console() as (app, pilot):
        lesson = app.state.course.lesson_of("switchover-measure")
        app.open_step(lesson.pages[-1].id)
        await until(
            pilot, lambda: any(failure.lesson is lesson and failure.is_measured for failure in app.state.failures)
        )
        assert read_conclusion(app.state, lesson).figures == ()


async def test_instructor_presents_a_lesson():
    async with open_console() as (app, pilot):
        app.present(Playlist(app.state.course, (LESSON,)), TypingSpeed(instant=True))
        await until(pilot, lambda: app.presentation is not None and app.presentation.position.phase == "text")
        presentation = app.presentation

        def is_busy():
            return presentation.position.phase in ("typing", "running", "preparing")

        for step in LESSON.steps:
            await press_until(pilot, "pagedown", lambda step=step: presentation.position.step.id == step.id, is_busy)
            await until(pilot, lambda step=step: step.title in text(app))
        await press_until(pilot, "pagedown", lambda: presentation.position.phase == "ended", is_busy)
        await until(pilot, lambda: "Thank you" in text(app))
        typed = [command.step for command in presentation.player.status.commands]
        assert list(dict.fromkeys(typed)) == [step.id for step in LESSON.steps if step.kind.acts]
        assert {app.state.steps[step.id] for step in LESSON.steps} == {"done"}
