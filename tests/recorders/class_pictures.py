"""The manual's pictures of a class."""

import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from pghalab.classroom.board import Board, LabState, build_rows, count_lessons
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.status.messages import IncompleteStep, ParticipantStatus
from pghalab.cluster.health import judge_health
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.tables import format_cell
from pghalab.course.recording import SHIPPED, read_recording
from tests.recorders.console_pictures import KILL
from tests.recorders.drawing import WIDTH, open_browser, shrink, to_png
from tests.recorders.labs import run_pghalab
from tests.recorders.screens import MAX_WAIT_SECONDS, settle
from tests.support.course.shipped import shipped_course
from tests.support.ui.class_board import ADDRESS, board_app, served
from tests.support.ui.night import see
from tests.support.web.browser import Browser
from tests.support.web.recorded_class import BOARD, JOIN, RecordedClass

BOARD_SIZE = (120, 20)
NOW = 10_000.0
PLANNED = 120.0
TEAMS = (
    ("Team Lisbon", "etcd-start-pgha3", 14),
    ("Team Malmö", "etcd-status", 9),
    ("Team Oslo", "patroni-yaml-pgha1", 1),
    ("Team Paris", "patroni-empty", 2),
    ("Team Rome", "leader-list", 0),
    ("Team Bern", "leader-log", 1),
)
"""A name, the open step, and the minutes in it."""


def build_status(course, recorded, step_id, minutes):
    """Return the status of a participant at a step, with the cluster that was recorded there."""
    step = course.step(step_id)
    lesson = course.lesson_of(step_id)
    cluster = recorded.timeline.at(recorded.steps[step_id].at)
    return ParticipantStatus(
        lesson=lesson.id,
        number=lesson.number,
        lesson_title=lesson.title,
        step=step.id,
        title=step.title,
        at=lesson.steps.index(step) + 1,
        of=len(lesson.steps),
        since=NOW - 60 * minutes,
        planned=PLANNED,
        headline="".join(map(format_cell, build_headline("", cluster))),
        health=judge_health(cluster),
    )


def build_board():
    """Return an example class: one team has asked for help, one is late, and one has left two steps undone."""
    course = shipped_course()
    recorded = read_recording(SHIPPED)
    teams = [Participant(number, f"class-a{number}", "", name) for number, (name, _, _) in enumerate(TEAMS, 1)]
    statuses = {
        team.lab: build_status(course, recorded, *place) for team, (_, *place) in zip(teams, TEAMS, strict=True)
    }
    undone = tuple(
        IncompleteStep(name, f"{course.lesson_of(name).number} {course.step(name).title}")
        for name in ("etcd-start-rest", "etcd-back")
    )
    teams[0] = replace(teams[0], help_since=NOW - 180)
    statuses[teams[2].lab] = replace(statuses[teams[2].lab], undone=undone)
    classroom = Classroom(tuple(teams), "", 0, "127.0.0.1", JOIN, BOARD)
    rows = build_rows(classroom, statuses, dict.fromkeys(statuses, LabState("here")), NOW)
    return Board(ADDRESS, 2, rows, count_lessons(classroom, statuses, course))


async def take_board(_):
    """The board in the terminal."""
    with tempfile.TemporaryDirectory() as name:
        app = board_app(Path(name))
        async with served(Path(name)) as server:
            server.board = build_board()
            async with app.run_test(size=BOARD_SIZE):
                await see(app, TEAMS[0][0], seconds=MAX_WAIT_SECONDS)
                await settle(app)
                screen = app.export_screenshot(title="pghalab class")
    return {"class.png": await to_png(screen)}


async def take_participant(lab):
    """A participant's browser, with a lesson on the real lab."""
    await run_pghalab(lab, "goto", KILL)
    service = RecordedClass(places=1, command=(sys.executable, "-m", "pghalab.classroom.participant"))
    service.title = "PostgreSQL high availability"
    (place,) = service.classroom.participants
    service.classroom = service.classroom.with_participant(replace(place, lab=lab))
    base = await service.start()
    try:
        async with open_browser() as browser:
            context = await browser.new_context(viewport={"width": WIDTH, "height": 800})
            page, shown = await Browser(context, []).open(f"{base}/{JOIN}/")
            await page.get_by_label("Your name").fill("Team Oslo")
            await page.get_by_role("button", name="Join").click()
            await shown.until_shown(shipped_course().step(KILL).title, MAX_WAIT_SECONDS)
            # The map draws an arrow only once both of its ends have answered.
            await shown.until(lambda: "rows/s" in shown.text and shown.text.count("▲") == 2, MAX_WAIT_SECONDS)
            picture = await page.screenshot()
    finally:
        await service.stop()
    return {"participant.png": shrink(picture)}
