"""The setup steps on the way to a page."""

import asyncio

import pytest

from pghalab.lab.types import LabError
from pghalab.session.steps.setup_steps import ENTER_PAUSE_SECONDS, SetupStepQueue
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.setup_step_lesson import play_on
from tests.support.fake_lab.shop_lesson import SHOP
from tests.support.session.setup_steps import opened
from tests.support.substitution import substitute
from tests.support.waiting import until


@pytest.fixture
def harness(tmp_path, lab, sources):
    play_on(lab)
    return SessionHarness(tmp_path / "state", lab, sources)


def ran(harness):
    return [run.step for run in harness.runner.ran]


async def test_browsing_passes_setup_steps_but_not_the_start_of_a_lesson(harness):
    async with opened(harness) as (_, setup_steps, step):
        assert setup_steps.find_page(step("shop-begin"), 1) is step("kill")
        assert setup_steps.find_page(step("kill"), -1) is step("shop-begin")
        assert setup_steps.find_page(step("shop-look-back"), 1) is step("proxy")
        assert setup_steps.get_progress(step("kill")).state == "due"
        assert not ran(harness)


async def test_page_opens_at_once_and_its_command_does_not_run(harness):
    async with opened(harness) as (session, setup_steps, step):
        assert setup_steps.go_on(step("shop-begin")) is step("kill")
        assert session.state.shown == "kill" and setup_steps.get_progress(step("kill")).state == "running"
        await setup_steps.wait()
        assert ran(harness) == ["open", "fill"] and setup_steps.get_progress(step("kill")).state == "done"


async def test_lesson_is_ended_but_the_next_one_is_not_begun(harness):
    harness.done = ("open", "fill", "kill")
    harness.lab.nodes["pgha4"].processes["pgbouncer"] = "postgres"
    async with opened(harness) as (session, setup_steps, step):
        assert setup_steps.go_on(step("shop-look-back")) is step("proxy")
        await setup_steps.wait()
        assert ran(harness) == ["close"] and session.state.is_done("close")
        assert setup_steps.go_on(step("proxy")) is step("next-the-end")
        await setup_steps.wait()
        assert ran(harness) == ["close", "proxy"]


async def test_lesson_that_was_only_read_is_not_cleaned_up(harness):
    async with opened(harness) as (_, setup_steps, step):
        assert setup_steps.go_on(step("shop-look-back")) is step("proxy")
        assert not setup_steps.is_busy


async def test_nothing_starts_while_another_lesson_is_unfinished(harness):
    harness.done = ("open",)
    async with opened(harness) as (_, setup_steps, step):
        assert setup_steps.go_on(step("proxy")) is step("next-the-end")
        assert not setup_steps.is_busy


async def test_read_only_console_passes_setup_steps(harness):
    harness.driver = "Another console controls the lab."
    async with opened(harness) as (_, setup_steps, step):
        assert setup_steps.go_on(step("shop-begin")) is step("kill")
        assert not setup_steps.is_busy and setup_steps.get_progress(step("kill")) is None


async def test_stopped_setup_step_ends_the_rest_and_becomes_a_page(harness):
    async with opened(harness) as (session, setup_steps, step):
        setup_steps.go_on(step("shop-begin"))
        session.task_runner.stop()
        await setup_steps.wait()
        assert "fill" not in ran(harness) and setup_steps.get_progress(step("kill")).state == "stopped"
        assert setup_steps.find_page(step("kill"), -1) is step("open")


@pytest.mark.parametrize("event", ["fails", "user leaves"])
async def test_queued_setup_step_is_dropped(harness, event):
    prepared = asyncio.Event()

    async def prepare(backend, report):
        await prepared.wait()
        if event == "fails":
            raise LabError("no room.")

    async with opened(harness) as (session, setup_steps, step):
        session.task_runner.run_lab_command("Prepare", prepare)
        setup_steps.go_on(step("shop-begin"))
        assert setup_steps.get_progress(step("kill")).state == "queued"
        if event == "user leaves":
            session.progress_actions.open_step("next-the-end")
        prepared.set()
        await setup_steps.wait()
        assert not ran(harness) and setup_steps.get_progress(step("kill")).state == "due"


async def test_enter_counts_again_only_after_a_pause(harness):
    now = 0.0
    async with opened(harness) as (session, _, step):
        setup_steps = SetupStepQueue(
            session.state, session.task_runner, session.progress_actions.open_step, lambda: now
        )
        assert not setup_steps.debounce_enter(step("kill"))
        setup_steps.go_on(step("shop-begin"))
        now += 60
        assert setup_steps.debounce_enter(step("kill"))
        await setup_steps.wait()
        for _ in range(5):
            now += ENTER_PAUSE_SECONDS / 2
            assert setup_steps.debounce_enter(step("kill"))
        now += ENTER_PAUSE_SECONDS
        assert not setup_steps.debounce_enter(step("kill"))


async def test_page_is_not_done_before_its_setup_steps(harness):
    harness.lab.nodes["pgha2"].processes["haproxy"] = "postgres"
    async with opened(harness, substitute(SHOP, {'"{{victim}}"': "pgha2"})) as (session, setup_steps, step):
        session.progress_actions.open_step("kill")
        await session.step_watcher.check_open_step(session.state.backend)
        assert not session.state.is_done("kill")
        setup_steps.catch_up(step("kill"))
        await until(lambda: session.state.is_done("kill"))
