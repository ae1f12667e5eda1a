"""Steps of kind `lab` on the lesson screen, and an exercise that names what is still wrong."""

import asyncio

import pytest

from pghalab.lab.types import CommandResult, Output
from pghalab.session.steps.setup_steps import ENTER_PAUSE_SECONDS
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.setup_step_lesson import LESSON, play_on
from tests.support.fake_lab.shop_lesson import SHOP, write_shop
from tests.support.ui.console import Console, alerts, at_step, held_back, notified, painted, shown, until


@pytest.fixture
def shop(folder, tmp_path):
    made = Console(folder, lessons=write_shop(tmp_path / "lessons"))
    made.end_etcd(*made.lab.nodes)
    play_on(made.lab)
    return made


@pytest.fixture
def console(folder, tmp_path):
    (tmp_path / "lessons").mkdir()
    write_lesson(tmp_path / "lessons/01-staged.md", LESSON)
    made = Console(folder, lessons=tmp_path / "lessons")
    made.end_etcd(*made.lab.nodes)
    play_on(made.lab)
    return made


def ran(console):
    return [run.step for run in console.runner.ran]


async def at_page(console, pilot, step):
    screen = console.app.screen
    await until(
        pilot, lambda: screen.step.id == step and screen.step_view.ready and screen.step_view.step is screen.step
    )


async def test_setup_step_with_a_result_is_a_page_that_waits(console):
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "staged-begin")
        state = console.app.session.state
        await pilot.press("enter")
        await at_page(console, pilot, "choose")
        assert "pghalab does this for you." in shown(console) and "choose a victim" not in shown(console)
        assert not console.app.session.task_runner.runs
        assert "Checks" not in shown(console)
        await pilot.press("n")
        await until(pilot, lambda: "the step “Choose a victim” provides it" in shown(console))

        await pilot.press("p")
        await at_page(console, pilot, "choose")
        await pilot.press("enter")
        await until(pilot, lambda: state.is_done("choose") and not console.app.session.task_runner.busy)
        assert screen.step.id == "choose"
        await pilot.press("enter")
        await until(pilot, lambda: "postgres@pgha2 $ start etcd on pgha2" in shown(console))
        await pilot.press("enter")
        await until(pilot, lambda: state.is_done("start") and not console.app.session.task_runner.busy)

        screen.go_to("solve")
        await until(pilot, lambda: "The proxy is missing." in shown(console))
        assert "start haproxy" not in shown(console)
        console.lab.nodes["pgha1"].processes["haproxy"] = "postgres"
        await until(pilot, lambda: state.is_done("solve"))
        await pilot.press("enter")
        # It has neither a text nor a result.
        await until(pilot, lambda: alerts(console) == "✓ Clean up")
        assert state.is_done("clean") and screen.step.id == "staged-the-end"
        assert "Clean up" not in notified(console)


async def test_enter_by_habit_does_not_run_the_next_command(shop):
    async with shop.app.run_test(size=(80, 24)) as pilot:
        await at_step(shop, pilot, "shop-begin")
        session = shop.app.session
        now = [0.0]
        session.setup_steps._clock = lambda: now[0]
        gate, shop.runner.recognise_cluster = held_back(shop.runner.recognise_cluster)
        await pilot.press("enter")
        await at_page(shop, pilot, "kill")
        assert alerts(shop).startswith("◐ Open the shop") and alerts(shop).count("◐") == 1
        await pilot.press("enter")
        gate.set()
        await until(pilot, lambda: alerts(shop) == "✓ Fill the shop · read the step, then press Enter")
        await pilot.press("enter")
        assert ran(shop) == ["open", "fill"] and not session.task_runner.busy
        now[0] += ENTER_PAUSE_SECONDS
        await pilot.press("enter")
        await until(pilot, lambda: session.state.is_done("kill"))


@pytest.mark.parametrize("key", ["enter", "r", "s", "i"])
async def test_browsing_runs_nothing_and_a_key_catches_up(shop, key):
    async with shop.app.run_test(size=(120, 40)) as pilot:
        await at_step(shop, pilot, "shop-begin")
        for browse, page in (("n", "kill"), ("p", "shop-begin"), ("n", "kill")):
            await pilot.press(browse)
            await at_page(shop, pilot, page)
        assert alerts(shop).startswith("○ First: Open the shop") and not ran(shop)
        assert "victim" not in painted(shop), "the node has no name until the setup step has chosen it"
        await pilot.press(key)
        await until(pilot, lambda: shop.app.state.is_done("fill") and "◐" not in alerts(shop))
        assert ran(shop) == ["open", "fill"]
        if key in ("s", "i"):
            # The setup step has chosen the node.
            await until(pilot, lambda: shop.lab.nodes["pgha2"].shells)
            assert not shop.lab.nodes["pgha1"].shells


async def test_keys_typed_ahead_wait_for_the_setup_step(folder, tmp_path):
    console = Console(folder, lessons=write_shop(tmp_path / "lessons", SHOP.replace('"{{victim}}"', "pgha2")))
    console.end_etcd(*console.lab.nodes)
    play_on(console.lab)
    node = console.lab.nodes["pgha2"]
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "shop-begin")
        gate, console.runner.recognise_cluster = held_back(console.runner.recognise_cluster)
        await pilot.press("enter")
        await at_page(console, pilot, "kill")
        await pilot.press("s", "l", "s")
        assert not node.shells
        gate.set()
        await until(pilot, lambda: node.shells and node.shells[0].typed == b"ls")
        assert ran(console) == ["open", "fill"]


async def test_failed_setup_step_can_be_read_and_repeated(shop):
    async with shop.app.run_test(size=(120, 40)) as pilot:
        await at_step(shop, pilot, "shop-begin")
        node = shop.lab.nodes["pgha4"]
        works = node.script
        node.script = lambda *_: [Output("stderr", "no room\n"), CommandResult("exited", 1, 0.1)]
        await pilot.press("enter")
        await until(pilot, lambda: alerts(shop) == "✗ Open the shop · failed · Enter shows why")
        assert shop.app.screen.step.id == "kill"
        await pilot.press("enter")
        await at_page(shop, pilot, "open")
        await until(pilot, lambda: "The shop is closed." in shown(shop))
        node.script = works
        await pilot.press("enter")
        await until(pilot, lambda: shop.app.state.is_done("fill") and "◐" not in alerts(shop))
        assert shop.app.screen.step.id == "kill" and ran(shop) == ["open", "open", "fill"]


async def test_enter_shows_the_rest_of_a_page_before_it_leaves(folder, tmp_path):
    text = "\n\n".join(f"Paragraph {number}." for number in range(12))
    write_shop(tmp_path / "lessons", SHOP.replace("## Begin\n", f"## Begin\n\n{text}\n"))
    console = Console(folder, lessons=tmp_path / "lessons")
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "shop-begin")
        view = screen.step_view
        await until(pilot, lambda: view.max_scroll_y > 1)
        await pilot.press("enter")
        await until(pilot, lambda: view.scroll_y == view.max_scroll_y)
        assert screen.step.id == "shop-begin"
        view.scroll_home(animate=False, immediate=True)
        await pilot.press("enter")
        await at_page(console, pilot, "kill")


async def test_setup_step_waits_for_the_preparation(shop):
    async with shop.app.run_test(size=(120, 40)) as pilot:
        await at_step(shop, pilot, "shop-begin")
        session = shop.app.session
        prepared = asyncio.Event()
        assert session.task_runner.run_lab_command("Prepare lesson 1", lambda backend, report: prepared.wait())
        await pilot.press("enter")
        await until(
            pilot, lambda: alerts(shop).startswith("◐ Prepare lesson 1") and shop.app.session.setup_steps.is_busy
        )
        assert not ran(shop)
        prepared.set()
        await until(pilot, lambda: session.state.is_done("fill"))
