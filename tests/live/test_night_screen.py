"""A player on the screen of a night, on a real cluster."""

from contextlib import asynccontextmanager

import pytest

from pghalab.course.parsing.discovery import NIGHTS_FOLDER, use_course
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.screens.oncall.app import NightApp
from tests.support.live.subjects import NIGHT_COURSE, NIGHTS
from tests.support.ui.night import begin_night, see
from tests.support.waiting import until

pytestmark = pytest.mark.soak
MAX_WAIT_SECONDS = 600.0


@pytest.mark.nodes(5)
async def test_player_wins_with_the_solution(lab):
    @asynccontextmanager
    async def open_lab():
        yield lab, Runner.open(lab, state_dir(lab.name), course=NIGHT_COURSE)

    with use_course(str(NIGHTS_FOLDER)):
        app = NightApp(NIGHTS["password"], open_lab)
        app.has_seen_solution = True
        async with app.run_test(size=(160, 40)) as pilot:
            await begin_night(app, MAX_WAIT_SECONDS)
            await see(app, " left", "Note", "The shop is open: ", "postgres@", seconds=MAX_WAIT_SECONDS)
            session = app.session
            await until(
                lambda: "<leader>" not in session.solution.text and app.focused.accepts_pastes, MAX_WAIT_SECONDS
            )
            await pilot.press("f7", "enter", *"echo fin''ished", "enter")
            await see(app, "finished", seconds=MAX_WAIT_SECONDS)
            await pilot.press(*"exit", "enter")
            await see(app, "Go back to bed?")
            await pilot.press("y")
            await see(app, "You fall asleep", "No order for", seconds=MAX_WAIT_SECONDS)
            await see(app, "It is over.", seconds=MAX_WAIT_SECONDS)
            await pilot.press("enter")
            await see(app, "You won the night", "0 orders lost", "after the solution")
            assert any(command.command == "echo fin''ished" for command in session.attempt.commands)
