"""The last screen of a route: what the user did, and the night that follows."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from pghalab.classroom.screens.participant import PARTICIPANT
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.screens.course_end import CourseEndScreen
from pghalab.screens.dialogs import Confirm
from pghalab.screens.next_app import OpenNight
from pghalab.session.events import RunFinished, TaskStarted
from tests.support.course.shipped import shipped_course
from tests.support.ui.console import Console, opened, shown, until

EVENING = [step.id for lesson in shipped_course().find_route("evening") for step in lesson.steps]
BUILD = [step.id for lesson in shipped_course().find_route("build") for step in lesson.steps]
NIGHT = "a night on call: “Some of tonight's orders are missing”"


async def open_end(console, pilot, route="evening", **solved):
    await opened(console, pilot)
    console.app.session.state.route = route
    for step, how in solved.items():
        console.runner.progress.record(step.replace("_", "-")).solved = how
    screen = CourseEndScreen()
    await console.app.push_screen(screen)
    await until(pilot, lambda: all(worker.is_finished for worker in screen.workers if worker.node is screen))
    return screen


async def test_finished_route_tells_exercises_apart_and_ends_with_its_night(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, done=EVENING)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await open_end(console, pilot, lost_strict="alone", backup_prices="solution", week_buffers="hints")
        text = shown(console)
        assert "You have finished the route “One evening”" in text and "7 of 7 lessons done" in text
        assert "Go home to continue" not in text
        assert "Your exercises: 1 alone, 1 with hints, 1 with the solution" in text
        assert f"with the solution  23 {shipped_course().step('backup-prices').title}" in text
        assert "How many rows can a failover lose?" in text and "with maintenance mode?" in text
        assert "dropped table" not in text and "prevent a split brain" not in text
        assert len(screen.query("#next .key")) == 5
        assert NIGHT in text
        await pilot.press("n")
        await until(pilot, lambda: isinstance(console.app.screen, Confirm))
        await pilot.press("y")
        await until(pilot, lambda: console.app.next_app == OpenNight("power-cut"))


async def test_measured_failure_is_listed_above_the_lessons_of_the_others(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, done=EVENING)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        console.runner.progress.record("lost-count").output = "lost rows  794\nlongest gap  25.4 s"
        await open_end(console, pilot)
        text = shown(console)
        assert "794 rows" in text and "Not measured yet: 24 failures in lessons 0, 14, 15, 18" in text


async def test_last_step_that_still_runs_is_named(folder):
    last = shipped_course().step(shipped_course().find_route("evening")[-1].end)
    console = Console(folder, lessons=LESSONS_FOLDER, done=[step for step in EVENING if step != last.id])
    async with console.app.run_test(size=(80, 24)) as pilot:
        await open_end(console, pilot)
        state = console.app.session.state
        state.running_step = last.id
        state.bus.publish(TaskStarted())
        await until(pilot, lambda: f"6 of 7 lessons done. Still running: {last.title}." in shown(console))
        state.running_step = ""
        state.bus.publish(RunFinished(last.id, "failed"))
        await until(pilot, lambda: "6 of 7 lessons done. Go home to continue." in shown(console))


@pytest.mark.parametrize("reason", ["unfinished", "class", "replay"])
async def test_night_is_not_offered(folder, reason):
    done = [step for step in EVENING if step != "backup-prices" or reason != "unfinished"]
    console = Console(folder, lessons=LESSONS_FOLDER, done=done)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await opened(console, pilot)
        if reason == "class":
            console.app.policy = PARTICIPANT
        elif reason == "replay":
            console.app.recorded = SimpleNamespace(title="A recording")
        screen = await open_end(console, pilot)
        await pilot.press("n")
        text = shown(console)
        assert console.app.screen is screen and NIGHT not in text
        assert ("6 of 7 lessons done. Go home to continue." in text) is (reason == "unfinished")
        assert ("You have finished" in text) is (reason != "unfinished")
        assert "You can now answer" not in text and "Your exercises" not in text


@pytest.mark.parametrize("policy", [None, PARTICIPANT], ids=["alone", "class"])
async def test_finished_route_offers_its_further_lesson(folder, policy):
    console = Console(folder, lessons=LESSONS_FOLDER, done=BUILD)
    async with console.app.run_test(size=(80, 24)) as pilot:
        console.app.policy = policy or console.app.policy
        await open_end(console, pilot, "build")
        text = shown(console)
        assert "You have finished the route “Build it yourself”" in text
        assert "continue with lesson 41: “Build it alone”" in text
        await pilot.press("o")
        await until(pilot, lambda: "Clear the nodes" in shown(console))
        assert console.app.session.state.find_follow_up().id == "alone"


async def test_unfinished_route_offers_no_further_lesson(folder):
    console = Console(folder, lessons=LESSONS_FOLDER, done=BUILD[:-1])
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await open_end(console, pilot, "build")
        await pilot.press("o")
        assert console.app.screen is screen
        assert "lesson 41" not in shown(console)
