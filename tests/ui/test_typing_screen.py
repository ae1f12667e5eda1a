"""The lesson screen while a shell gets the keys."""

import re

import pytest

from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.widgets.shell.shell_pane import Tab
from tests.support.cluster import views
from tests.support.cluster.member_tables import HEALTHY
from tests.support.course.sample_steps import READ, START_ON_PGHA1
from tests.support.fake_lab.projector import BashTerminal
from tests.support.ui.console import alerts, at_step, held_back, offered, painted, until
from tests.support.ui.shell_pane import GO_ON, area, drawn, leave, open_shell, post

SIZES = [(80, 24), (120, 40), (200, 50)]
LIST = """id: list
kind: command
node: pgha1
optional: true
command: etcdctl member list
expect: started
checks:
  - output: {contains: [started]}
    goal: The output lists the members"""


@pytest.fixture(autouse=True)
def _without_snapshots(monkeypatch):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")


def list_heavy_edges(console):
    return [row for row in painted(console).splitlines() if "━━" in row]


@pytest.mark.parametrize("size", SIZES, ids=str)
async def test_only_the_pane_that_gets_the_keys_is_marked_and_offers_any(create_shell_console, size):
    console = create_shell_console(LIST)
    async with console.app.run_test(size=size) as pilot:
        screen = await at_step(console, pilot, "list")
        console.feed(views.nodes(), views.etcd(), views.patroni())
        await open_shell(console, pilot)
        await pilot.press(GO_ON)
        await until(pilot, lambda: screen.step_view.size.height)
        (edge,) = list_heavy_edges(console)
        assert "postgres@pgha1" in edge
        assert not re.search(r"\[\d\]|Run  r|\(o\)|S: skip|← →", painted(console))
        await leave(console, pilot)
        await until(pilot, lambda: "S: skip" in painted(console))
        (edge,) = list_heavy_edges(console)
        assert screen.step.title in edge


async def test_click_moves_the_mark_with_the_keys(create_shell_console):
    console = create_shell_console(LIST)
    async with console.app.run_test(size=(120, 40)) as pilot:
        await at_step(console, pilot, "list")
        await open_shell(console, pilot)
        await leave(console, pilot)
        await pilot.click(area(console).view)
        await until(pilot, lambda: "Ctrl-]: lesson" in offered(console))
        await pilot.click("#task")
        await until(pilot, lambda: "Enter: run" in offered(console))


async def test_marked_shell_gets_the_keys_after_losing_the_focus(create_shell_console):
    console = create_shell_console(LIST)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "list")
        terminal = await open_shell(console, pilot)
        screen.set_focus(None)
        post(console, "/etc")
        await until(pilot, lambda: terminal.typed == b"/etc")
        assert console.app.screen is screen


async def test_answer_is_not_called_wrong_before_it_is_checked(create_shell_console, monkeypatch):
    console = create_shell_console(LIST)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "list")
        await open_shell(console, pilot)
        post(console, "etcdctl version\r")
        await until(pilot, lambda: "has not printed" in painted(console))
        gate, console.runner.save_typed_output = held_back(console.runner.save_typed_output)
        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda _: "started\n"))
        post(console, "etcdctl member list -w table\r")
        await until(pilot, lambda: "◐ The output lists the members · checking" in painted(console))
        assert "has not printed" not in painted(console)
        gate.set()
        await until(pilot, lambda: "✓ The output lists the members" in painted(console))


@pytest.mark.parametrize("size", SIZES[:2], ids=str)
async def test_failure_that_the_step_asks_for_is_shown_once_and_without_a_repair(create_shell_console, size):
    console = create_shell_console(f"{START_ON_PGHA1}\ndrill: true")
    async with console.app.run_test(size=size) as pilot:
        await at_step(console, pilot, "start-pgha1")
        console.feed(views.nodes(), views.etcd(), views.patroni())
        await open_shell(console, pilot)
        console.feed(views.nodes(etcd=2), views.etcd(alive=2), views.writes(check=1))
        await until(pilot, lambda: "× down " in painted(console))
        assert painted(console).count(" down ") == 1
        assert not alerts(console)


async def test_other_failure_names_the_keys_that_work_from_the_shell(create_shell_console):
    console = create_shell_console(START_ON_PGHA1)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        console.feed(views.nodes(etcd=2), views.etcd(alive=2))
        await until(pilot, lambda: "Press Ctrl-], then B to start" in alerts(console))


async def test_notice_stands_once_and_leaves_the_keys_visible(create_shell_console):
    console = create_shell_console(START_ON_PGHA1)
    async with console.app.run_test(size=(80, 24), notifications=True) as pilot:
        await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        console.app.notify("[red]A notice", markup=False, timeout=600)
        await until(pilot, lambda: "[red]A notice" in painted(console) and console.app.screen.query("Toast"))
        *_, notice, keys = painted(console).splitlines()
        assert "A notice" in notice and "Ctrl-]" in keys
        assert painted(console).count("A notice") == 1


async def test_member_table_fits_the_narrow_shell(create_shell_console):
    console = create_shell_console(START_ON_PGHA1)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        terminal = await open_shell(console, pilot)
        terminal.ran("patronictl list", f"\n{HEALTHY}")
        await until(pilot, lambda: re.search(r"\| Member \| Role .* Replay LSN \| Lag \|", drawn(console)))


async def test_tabs_have_different_names_and_the_current_one_is_visible(create_shell_console):
    console = create_shell_console(START_ON_PGHA1)
    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "start-pgha1")
        await open_shell(console, pilot)
        for _ in range(4):
            await area(console).open("pgha1", "postgres")
        await until(pilot, lambda: "━ postgres@pgha1 (5) ━" in painted(console))
        assert len({str(tab.label) for tab in screen.query(Tab)}) == 5
        await pilot.press("ctrl+pagedown")
        await until(pilot, lambda: "━ postgres@pgha1 ━" in painted(console))


async def test_key_that_continues_runs_a_page_with_nothing_to_type(create_shell_console):
    work = START_ON_PGHA1.replace("kind: command", "kind: lab").replace("silent: true", "expect: started")
    console = create_shell_console(work.replace("start etcd", "etcd --config-file etcd.yaml"), READ)
    async with console.app.run_test(size=(80, 24)) as pilot:
        await at_step(console, pilot, "start-pgha1")
        await pilot.press(GO_ON)
        await until(pilot, lambda: console.app.state.is_done("start-pgha1"))
