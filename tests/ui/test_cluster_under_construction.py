"""The console while a learner builds the cluster: the early build of the image, and no alarm about what is missing."""

from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.session import repair
from tests.support.cluster import views
from tests.support.ui.console import Console, at_step, shown, until

OFFER = "Press B to build it while you read."


async def test_missing_image_is_built_while_the_user_reads(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "quorum-formula")
        state = console.app.session.state
        await until(pilot, lambda: OFFER in shown(console))
        await pilot.press("B")
        await until(pilot, lambda: "build" in console.lab.acted and OFFER not in shown(console))
        assert screen.step.id == "quorum-formula"
        assert state.statuses["quorum-formula"].state == "todo"


async def test_existing_image_is_not_offered(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    console.lab.versions = {"postgresql": "17.11"}
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "quorum-formula")
        await console.app.session.step_watcher.check_open_step(console.app.session.state.backend)
        assert repair.find_early_build(console.app.session.state) is None


async def test_half_built_cluster_raises_an_alarm_only_after_its_lesson(folder, monkeypatch):
    monkeypatch.setattr(repair, "SETTLE_SECONDS", 0.0)
    monkeypatch.setattr(repair, "find_obstacle", lambda state: "")
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "etcd-start-pgha2")
        state = console.app.session.state
        console.feed(views.nodes(etcd=1, patroni=0), views.etcd(alive=1, leader=0))
        await until(pilot, lambda: state.critical_problems())
        assert repair.find_repair(state) is None

        screen.go_to("hba-rules-before")
        await until(pilot, lambda: "Press B to start what has stopped." in shown(console))


async def test_own_cluster_raises_no_alarm_while_the_learner_builds_it(folder, monkeypatch):
    monkeypatch.setattr(repair, "SETTLE_SECONDS", 0.0)
    console = Console(folder, lessons=LESSONS_FOLDER)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "alone-task")
        state = console.app.session.state
        console.runner.tracker.mark_done("alone-begin")
        console.feed(views.nodes(etcd=1, patroni=0), views.etcd(alive=1, leader=0))
        await until(pilot, lambda: state.critical_problems())
        assert repair.find_repair(state) is None
