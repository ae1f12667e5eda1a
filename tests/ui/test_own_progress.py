"""The user's progress and place in the built-in course, on a cluster that pghalab has built."""

from unittest.mock import AsyncMock

import pytest

from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.progress.course_progress import lesson_state
from pghalab.course.progress.progress import Progress
from pghalab.course.running.preparation import find_building_steps
from pghalab.lab.snapshots.store import CoursePosition
from pghalab.screens.dialogs import Choose, Confirm
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.session import lesson_restart
from tests.support.course.shipped import list_step_ids, shipped_course
from tests.support.ui.console import Console, at_step, open_first_hit, opened, shown, until
from tests.support.ui.home import continue_label, list_lines, select
from tests.support.ui.night import see

COURSE = shipped_course()
EVENING = [lesson.id for lesson in COURSE.find_route("evening")]


def console_after(folder, *lessons, last=""):
    """Return a console whose user has pressed `b`, and has done some lessons."""
    progress = Progress(folder / "progress.json")
    for step in find_building_steps(COURSE, COURSE.first_failure):
        progress.mark_done(step.id, prepared=True)
    folder.mkdir(parents=True, exist_ok=True)
    progress.save()
    done = list_step_ids(*lessons)
    return Console(folder, lessons=LESSONS_FOLDER, done=done, last=last or COURSE.lesson_of(done[-1]).steps[-1].id)


def list_counted(console):
    states = {lesson.id: lesson_state(lesson, console.app.session.state.steps)[0] for lesson in COURSE.lessons}
    return {lesson: word for lesson, word in states.items() if word != "todo"}


async def asks(console, pilot, dialog):
    await until(pilot, lambda: isinstance(console.app.screen, dialog))
    return shown(console)


async def test_home_shows_only_the_lessons_of_the_route(folder):
    console = console_after(folder, *EVENING, last=list_step_ids(EVENING[-1])[-1])
    async with console.app.run_test(size=(120, 40)) as pilot:
        await opened(console, pilot)
        await pilot.press("r")
        await asks(console, pilot, Choose)
        await pilot.press("down", "down", "enter")
        await until(pilot, lambda: continue_label(console).endswith("“One evening” is done"))
        assert list_counted(console) == dict.fromkeys(EVENING, "done")
        assert next(line for line in list_lines(console) if line.startswith("Build it ›")).endswith("2 of 17 done")


async def test_search_does_not_move_the_place(folder):
    console = console_after(folder, "welcome", last="first-kill")
    course = shipped_course()
    number = course.lesson_of("first-kill").get_page_number(course.step("first-kill"))
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "first-kill")
        assert "Your place" not in shown(console)
        await open_first_hit(console, pilot, "system id", "system ID mismatch")
        await until(pilot, lambda: "another initdb" in shown(console))
        await pilot.press("p")
        await until(pilot, lambda: f"Your place is “See a failover”, step {number}. Press M" in shown(console))
        await pilot.press("n", "escape")
        await until(pilot, lambda: continue_label(console).startswith("Continue See a failover"))
        await at_step(console, pilot, "answers-system-id")
        await pilot.press("M")
        await until(pilot, lambda: screen.step.id == "first-kill" and "Your place" not in shown(console))


async def test_building_lesson_gets_a_new_lab_after_a_question(folder, monkeypatch):
    prepared = []

    async def prepare_lab(runner, place, report, ends_lesson):
        prepared.append((place, runner.statuses["deploy-up"].done))

    monkeypatch.setattr(lesson_restart, "prepare_lab", prepare_lab)
    console = console_after(folder, "deploy", "failover")
    await console.lab.snapshot("mine")
    console.lab.acted.clear()
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "etcd-yaml-pgha1")
        assert console.app.screen is screen, "a look asks nothing"
        await pilot.press("enter")
        assert "To do this lesson yourself" in await asks(console, pilot, Confirm)
        await pilot.press("n", "escape")
        for title in ("Build it ›", "#7"):
            await select(console, pilot, title)
            await pilot.press("enter")
        await asks(console, pilot, Confirm)
        assert not console.lab.acted
        await pilot.press("y")
        await until(pilot, lambda: prepared and not console.app.session.task_runner.busy)
        assert (console.lab.acted, prepared) == (["snapshot for undo", "remove data"], [("etcd-config", False)])
        assert console.lab.kept[0].name == "mine"
        # The new cluster does not reset the lessons of the old one.
        await console.runner.identity.forget_removed()
        await console.runner.recognise_cluster()
        assert list_counted(console) == {"deploy": "done", "failover": "done"}
        state = console.app.session.state
        assert state.statuses.prepared == {"image-build"}
        assert state.place == screen.step.id == list_step_ids("etcd-config")[0]


async def test_building_lesson_can_begin_from_its_snapshot(folder, monkeypatch):
    monkeypatch.setattr(lesson_restart, "prepare_lab", AsyncMock())
    monkeypatch.setattr(lesson_restart, "is_past_start", AsyncMock(return_value=False))
    console = console_after(folder, "failover")
    lesson = COURSE.lesson_of(list_step_ids("leader")[0])
    before = tuple(step.id for step in find_building_steps(COURSE, lesson))
    await console.lab.snapshot("early", place=CoursePosition("leader", "", before, prepared=before))
    await console.lab.snapshot("built", place=CoursePosition("leader", "", (*before, *list_step_ids("replicas"))))
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, lesson.steps[1].id)
        await pilot.press("r")
        assert "restores the lab as it was" in await asks(console, pilot, Confirm)
        await pilot.press("y")
        state = console.app.session.state
        work = console.app.session.task_runner
        await until(pilot, lambda: "restore early" in console.lab.acted and not work.busy)
        assert state.statuses.prepared == set(before) and list_counted(console) == {"failover": "done"}
        assert isinstance(console.app.screen, LessonScreen) and console.app.screen.step is state.course.step(
            state.place
        )
        assert state.place == lesson.steps[0].id


async def at_end_of_first_failure(console, pilot):
    """Open the last page, and press Enter."""
    page = COURSE.first_failure.pages[-1]
    screen = await at_step(console, pilot, page.id)
    await until(pilot, lambda: screen.step_view.ready and not screen.has_unseen_rows())
    await pilot.press("enter")
    return screen


@pytest.mark.parametrize(
    ("keys", "route", "lesson"),
    [((), "evening", "switchover"), (("down",), "build", "welcome"), (("end",), "", "welcome")],
)
async def test_route_is_chosen_after_the_first_failure(folder, keys, route, lesson):
    console = console_after(folder, "first-failure")
    async with console.app.run_test(size=(100, 40)) as pilot:
        screen = await at_end_of_first_failure(console, pilot)
        await asks(console, pilot, Choose)
        await see(console.app, "One evening: 7 lessons", "The lessons that matter most")
        await pilot.press("escape")
        await until(pilot, lambda: console.app.screen is screen)
        assert screen.lesson is console.app.state.course.first_failure
        await pilot.press("n")
        await asks(console, pilot, Choose)
        await pilot.press(*keys, "enter")
        await until(pilot, lambda: screen.lesson.id == lesson)
        assert console.app.state.route == console.app.pane_layout.route == route
        assert console.app.state.next_step()[0].id == lesson


async def test_user_on_a_route_continues_after_the_first_failure(folder):
    console = console_after(folder, "first-failure")
    async with console.app.run_test(size=(100, 40)) as pilot:
        await opened(console, pilot)
        console.app.session.progress_actions.follow_route("inherit")
        screen = await at_end_of_first_failure(console, pilot)
        await until(pilot, lambda: screen.lesson.id == "inherited-cluster")
        assert console.app.screen is screen
