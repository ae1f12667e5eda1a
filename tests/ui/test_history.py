"""The history of the cluster, and the recorded course."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace

from textual.screen import ModalScreen

from pghalab.actions import ACTIONS
from pghalab.app import PghalabApp
from pghalab.commands.console import console as open_console
from pghalab.policy import ConsolePolicy
from pghalab.presenter.playlist import playlist_from
from pghalab.presenter.screens.presentation import PresentationScreen
from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.replay.lab import PlaybackPosition
from pghalab.replay.runner import recorded_backend
from pghalab.screens.doctor import DoctorScreen
from pghalab.screens.history import HistoryScreen
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.screens.next_app import OpenRecording
from pghalab.screens.text_viewer import LogScreen
from pghalab.suggested_commands import REPLAY_LAB
from pghalab.widgets.banner import RecordingBanner
from pghalab.widgets.live_pane import EtcdPane
from tests.support.cluster import views
from tests.support.course.journal_entries import ran
from tests.support.course.shipped import shipped_recording
from tests.support.fake_lab.updates import apply
from tests.support.ui.console import Console, at_step, until
from tests.support.ui.screen_text import lines, text


def record_history(journal, monkeypatch):
    """Write ten minutes of a lab's life."""
    began = time.time() - 600
    with monkeypatch.context() as patch:
        for seconds, record in (
            (0, lambda: journal.record(*apply(views.nodes(etcd=0, patroni=0)))),
            (10, lambda: ran(journal, "first-table", "etcd --config-file x", "etcd is up\nand well\n")),
            (20, lambda: journal.record(*apply(views.nodes(patroni=0)))),
            (20, lambda: journal.record(*apply(views.etcd()))),
            (29, lambda: journal.record(*apply(views.event("pgha5 fails", good=False, kind="etcd", at=began + 29)))),
            (30, lambda: journal.record(*apply(views.etcd(alive=4)))),
        ):
            patch.setattr(time, "time", lambda seconds=seconds: began + seconds)
            record()


async def test_each_moment_shows_the_cluster_and_the_last_command(folder, monkeypatch):
    monkeypatch.setattr("pghalab.screens.history.RECENT_LINES", 3)
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        lesson = await at_step(console, pilot, "first-table")
        await console.app.run_action("app.time")
        await until(pilot, lambda: "This lab has no history yet" in text(console.app))
        await pilot.press("left", "end", "pageup", "l", "escape")
        await until(pilot, lambda: console.app.screen is lesson)
        record_history(console.runner.journal, monkeypatch)
        await pilot.press("m")
        await until(pilot, lambda: isinstance(console.app.screen, HistoryScreen) and "etcd is up" in text(console.app))
        screen = console.app.screen
        assert screen.query_one(EtcdPane).cluster.etcd.value.alive == 4
        assert "■ RECORDED" in text(console.app) and "live, <" not in text(console.app)
        assert "!" in lines(console.app)[1] and "◆" in lines(console.app)[1]
        await pilot.press("left")
        await until(pilot, lambda: screen.query_one(EtcdPane).cluster.etcd.value.alive == 5)
        # Earlier moments are read when the user goes there.
        await pilot.press("home")
        await until(
            pilot, lambda: "moment 1 of 5" in text(console.app) and "No command had run yet" in text(console.app)
        )
        assert screen.query_one(EtcdPane).state == "none"
        await pilot.press("pagedown")
        await until(pilot, lambda: "etcd --config-file x" in text(console.app))
        await pilot.press("end", "l")
        await until(pilot, lambda: isinstance(console.app.screen, LogScreen))
        await pilot.press("escape", "m")
        await until(pilot, lambda: isinstance(console.app.screen, LessonScreen))


async def test_every_screen_of_the_recorded_course_is_marked():
    recorded = shipped_recording()
    steps = dict(recorded.steps)
    steps["leader-list"] = replace(steps["leader-list"], command="[bold]x[/] \x1b[2J", output="[/foo] \x1b]0;t\x07 end")
    position = PlaybackPosition(replace(recorded, steps=steps))
    app = PghalabApp(REPLAY_LAB, connect=recorded_backend(position), recorded=position)
    async with app.run_test(size=(100, 30)) as pilot:

        async def is_marked():
            await until(pilot, lambda: lines(app)[0].strip().startswith("RECORDED 20"))

        await until(pilot, lambda: app.session.state.cluster.recorded)
        await is_marked()
        app.open_step("leader-log")
        await until(pilot, lambda: isinstance(app.screen, LessonScreen))
        for action in ("screen.wide", "app.lab_menu", "app.doctor", "app.help", "app.time"):
            await app.run_action(action)
            await pilot.pause()
            await is_marked()
            screens = [screen for screen in app.screen_stack if not isinstance(screen, ModalScreen)]
            assert all(len(screen.query(RecordingBanner)) == 1 for screen in screens)
            if action != "app.time":
                await pilot.press("escape")
        # Control characters and markup of a recording are shown as text.
        await until(pilot, lambda: "[bold]x[/]" in text(app) and "[/foo]" in text(app))
        await pilot.press("escape")
        course = app.session.state.course
        app.present(playlist_from(course, course.step("switchover-replicas")), TypingSpeed(instant=True))
        await until(pilot, lambda: isinstance(app.screen, PresentationScreen))
        await is_marked()
        await app.session.close()


async def test_recorded_course_is_offered_without_an_engine():
    app = PghalabApp()
    async with app.run_test(size=(120, 40)) as pilot:
        await until(pilot, lambda: "Press w for the recorded course" in text(app))
        await pilot.press("w")
        await until(pilot, lambda: isinstance(app.next_app, OpenRecording))
        await app.session.close()


def test_first_failure_leads_to_its_recording_without_an_engine(monkeypatch):
    recorded_screens = []

    async def use(app):
        async with app.run_test(size=(80, 24)) as pilot:
            if app.recorded is None:
                await until(pilot, lambda: "Press w for the recorded course" in text(app))
                await pilot.press("enter")
                await until(pilot, lambda: "Open a recording of this lesson" in text(app))
                await pilot.press("enter")
                await until(pilot, lambda: isinstance(app.next_app, OpenRecording))
                assert not app.session.state.place, "with an engine, the user still starts as a new one"
            else:
                await until(pilot, lambda: "See a failover · step 1" in text(app))
                recorded_screens.append(text(app))
            await app.session.close()

    monkeypatch.setattr(PghalabApp, "run", lambda app: asyncio.run(use(app)))
    monkeypatch.setattr("pghalab.commands.console.require_terminal", lambda: None)
    assert open_console("pgha") == 0
    assert "RECORDED" in recorded_screens[0]


async def test_lesson_without_an_engine_offers_recording_and_doctor():
    app = PghalabApp(on_open=lambda app: app.open_step("first-kill"))
    async with app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "Press B for its recording" in text(app))
        await pilot.press("B")
        await until(pilot, lambda: "See how to set up the engine" in text(app))
        await pilot.press("down", "enter")
        await until(pilot, lambda: isinstance(app.screen, DoctorScreen))
        await app.session.close()


async def test_forbidden_recording_is_not_offered():
    policy = ConsolePolicy(actions=frozenset(ACTIONS) - {"home.recorded"})
    app = PghalabApp(on_open=lambda app: app.open_step("first-kill"), policy=policy)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(pilot, lambda: "needs a container engine. Press D for details" in text(app))
        await app.session.close()
