"""Pictures of the screens at the three sizes that count."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from pghalab.presenter.screens.notes import NotesApp
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.screens.lesson.shells import ShellArea
from pghalab.session.events import VotesCounted
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.widgets.live_pane import LivePane
from pghalab.widgets.shell.shell_pane import Tab
from tests.support.cluster import views
from tests.support.session.notes_host import notes_host
from tests.support.ui.console import Console, offered, opened, shown, until
from tests.support.ui.presentation import present
from tests.support.ui.presenter_notes import STATUS
from tests.support.ui.presenter_notes import shown as notes_shown


def scene(folder):
    """A lab in which one etcd member was lost."""
    console = Console(folder, done=["first-read", "first-table", "first-question"])
    console.start_etcd("pgha1", "pgha2")
    return console


def before(console, *keys):
    """Bring the screen into the state of the picture, with the clock stopped."""

    async def run(pilot):
        await opened(console, pilot)
        for key in keys:
            await pilot.press(key)
        if keys:
            await until(pilot, lambda: isinstance(console.app.screen, LessonScreen) and "step 1" in shown(console))
            for pane in console.app.screen.query(LivePane):
                pane._clock = lambda: 1004.0
        _, nodes = views.nodes()
        _, etcd = views.etcd(alive=4, silent=True)
        _, patroni = views.patroni()
        console.feed(("nodes", replace(nodes, taken_at=1000.0)), ("etcd", replace(etcd, taken_at=1000.0)))
        console.feed(("patroni", replace(patroni, taken_at=985.0)))
        console.feed(views.event("pgha1 is the leader, timeline 1"))
        console.feed(views.event("pgha5 does not answer, 4 of 5 alive", good=False, kind="etcd", at=60.0))
        await until(pilot, lambda: "4 of 5" in shown(console))
        await pilot.pause()

    return run


def test_home(folder, snap_compare):
    console = scene(folder)
    assert snap_compare(console.app, terminal_size=(80, 24), run_before=before(console))


@pytest.mark.parametrize("size", [(80, 24), (120, 40)], ids=str)
def test_writer_after_a_failover(folder, snap_compare, size):
    console = scene(folder)

    async def run(pilot):
        await before(console, "c")(pilot)
        _, writes = views.writes()
        console.feed(("writes", replace(writes, taken_at=1000.0)))
        await until(pilot, lambda: "471 rows lost" in shown(console))

    assert snap_compare(console.app, terminal_size=size, run_before=run)


SHELL = """
\x1b[?2004h\x1b[01;32mpostgres@pgha1\x1b[00m:~$ patronictl -c /pgha/config/patroni.yaml list
+ Cluster: pgha_patroni_cluster (7612345678901234567) ------+----+-------------+-----+
| Member | Host  | Role    | State     | TL | Receive LSN | Lag |
| pgha1  | pgha1 | Leader  | \x1b[32mrunning\x1b[0m   |  1 |             |     |
| pgha2  | pgha2 | Replica | streaming |  1 | 0/4000148   |   0 |
\x1b[01;32mpostgres@pgha1\x1b[00m:~$ """


@pytest.mark.parametrize(
    ("size", "theme"),
    [((80, 24), "pghalab-dark"), ((120, 40), "pghalab-light"), ((200, 50), "pghalab-dark")],
    ids=str,
)
def test_lesson_shell_and_cluster(folder, snap_compare, size, theme, monkeypatch):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    console = scene(folder)
    console.app.theme = theme

    async def run(pilot):
        await before(console, "c")(pilot)
        await pilot.press("s")
        area = console.app.screen.query_one(ShellArea)
        await until(pilot, lambda: any(tab.shell.state == "open" for tab in area.query(Tab)))
        (terminal,) = [one for node in console.lab.nodes.values() for one in node.shells]
        terminal.say(SHELL.lstrip("\n").replace("\n", "\r\n").encode())
        await until(pilot, lambda: area.view is not None and area.view.accepts_pastes and not area.view.backlog)
        await until(pilot, lambda: "Ctrl-]: lesson" in offered(console))

    assert snap_compare(console.app, terminal_size=size, run_before=run)


def test_audience_sees_a_question(console, snap_compare):
    async def run(pilot):
        tester = await present(console, pilot)
        await tester.skip_to("first-question")
        console.app.session.bus.publish(VotesCounted("first-question", (12, 31, 4)))
        await tester.press("right")
        await tester.wait_for_text("31")
        await pilot.pause()

    assert snap_compare(console.app, terminal_size=(80, 24), run_before=run)


def test_audience_sees_a_command(console, snap_compare, monkeypatch):
    # On a slow machine, the map would be dimmed as outdated.
    monkeypatch.setattr("pghalab.presenter.screens.cluster_views.STALE_AFTER_SECONDS", float("inf"))

    async def run(pilot):
        tester = await present(console, pilot)
        await tester.type_command()
        await tester.press("pagedown")
        await tester.wait_for("result")
        await tester.wait_for_text("1 of 1 passed")
        console.feed(views.etcd())
        await tester.wait_for_text("IS LEADER")
        await pilot.pause()

    assert snap_compare(console.app, terminal_size=(120, 40), run_before=run)


def test_presenter_notes(folder, snap_compare, monkeypatch):
    # Unlike a console, the host sends only one message, so a slow machine would show a warning.
    monkeypatch.setattr("pghalab.presenter.screens.notes.MAX_SILENCE_SECONDS", float("inf"))
    app = NotesApp("pgha", folder)
    tasks = []

    async def present():
        async with notes_host(folder) as host:
            host.shows(STATUS)
            await asyncio.Event().wait()

    async def run(pilot):
        tasks.append(asyncio.create_task(present()))
        await until(pilot, lambda: app.screen.query("#elapsed") and "Say: one" in notes_shown(app))

    assert snap_compare(app, terminal_size=(120, 40), run_before=run)
