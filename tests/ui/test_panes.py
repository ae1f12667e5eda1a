from __future__ import annotations

import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
from textual.app import App, ComposeResult
from textual.widgets import Static

from pghalab import theme
from pghalab.cluster import monitor, state_publisher
from pghalab.cluster.models import (
    ClusterEvent,
    ClusterState,
    EtcdEndpoint,
    EtcdView,
    NodeHealth,
    PatroniMember,
    PatroniView,
    Reading,
)
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.status import build_tables
from pghalab.cluster.tables import format_table
from pghalab.screens.base import to_message
from pghalab.session.events import ClusterUpdated, RunFinished
from pghalab.widgets.live_pane import (
    EtcdPane,
    EventsPane,
    LivePane,
    NodesPane,
    PaneColumn,
    PatroniPane,
    WritesPane,
)
from pghalab.widgets.table import Table
from tests.support.cluster import views
from tests.support.cluster.recorded_states import moment
from tests.support.ui.console import Console, at_step, notified, until


class Clock:
    def __init__(self):
        self.now = 1000.0

    def __call__(self):
        return self.now


class PaneApp(App[None]):
    def __init__(self, *panes):
        super().__init__()
        self.panes = panes

    def compose(self) -> ComposeResult:
        yield from self.panes


def text(pane: LivePane) -> str:
    parts = [str(part.content) for part in pane.query(".pane-title, .pane-summary").results(Static) if part.display]
    return "\n".join([*parts, str(pane.query_one(Table).content)])


def titles(table: Table) -> str:
    return " ".join(str(table.content).splitlines()[0].split())


async def test_pane_without_data_shows_why():
    clock = Clock()
    etcd = EtcdPane(clock=clock)
    nodes = NodesPane()
    async with PaneApp(etcd, nodes).run_test():
        assert etcd.state == "none"
        assert "You start etcd in the course" in text(etcd)
        etcd.show(ClusterState(etcd=Reading(None, "no answer from [all] \x1b[31mnodes", clock.now - 3)))
        assert etcd.state == "failed"
        assert "✗ FAILED 3 s ago" in text(etcd) and "no answer from [all] nodes" in text(etcd)
        absent = NodeHealth("a", "absent", "192.168.50.10", "down", "unknown", "unknown", "unknown")
        nodes.show(ClusterState(Reading((absent,), None, 0.0)))
        assert "No nodes yet." in text(nodes) and "down" not in text(nodes)


async def test_pane_shows_its_age_only_when_it_is_stale():
    clock = Clock()
    nodes = NodesPane(clock=clock)
    events = EventsPane(clock=clock)
    async with PaneApp(nodes, events).run_test():
        _, reading = views.nodes()
        cluster = ClusterState(Reading(reading.value, None, clock.now))
        nodes.show(cluster)
        events.show(cluster)
        title = events.query_one(".pane-title", Static)
        assert text(nodes).splitlines()[0].endswith("━━") and str(title.content).endswith("──")
        clock.now += 20.5
        nodes.tick()
        assert nodes.state == "stale" and "! STALE 20 s" in text(nodes)
        events.pause(True)
        assert "‖ PAUSED 20 s" in str(title.content)


def test_idle_monitor_never_lets_a_pane_become_stale(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(state_publisher, "time", SimpleNamespace(monotonic=clock))
    pane = NodesPane(clock=clock)
    publisher = state_publisher.StatePublisher(ClusterState(), lambda cluster, _: pane.show(cluster), lambda: None)
    publisher.reset(None)
    publisher.publish_first_readings()
    _, reading = views.nodes()
    publisher.publish_reading("nodes", Reading(reading.value, None, clock.now))
    idle_interval = monitor.IDLE_FACTOR * max(monitor.ETCD_EVERY, monitor.PATRONI_EVERY, monitor.POSTGRES_EVERY)
    # The last poll at the normal interval comes just too early to be published.
    for seconds in (state_publisher.REFRESH_AGE_SECONDS - 0.01, idle_interval, idle_interval):
        clock.now += seconds
        assert pane.state == "data"
        publisher.publish_reading("nodes", Reading(reading.value, None, clock.now))


async def test_confirmed_data_is_live_again():
    clock = Clock()
    pane = NodesPane(clock=clock)
    async with PaneApp(pane).run_test():
        _, reading = views.nodes()
        pane.show(ClusterState(Reading(reading.value, None, clock.now)))
        clock.now += 20.5
        pane.tick()
        assert "! STALE 20 s" in text(pane)
        pane.show(ClusterState(Reading(reading.value, None, clock.now)))
        assert "STALE" not in text(pane) and "● running" in text(pane)


async def test_error_keeps_the_last_data():
    pane = NodesPane()
    async with PaneApp(pane).run_test():
        _, reading = views.nodes()
        pane.show(ClusterState(Reading(reading.value, "the engine does not answer", reading.taken_at)))
        assert "! the engine does not answer" in text(pane) and "● running" in text(pane)


async def test_empty_pane_reports_stopped_services(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        kind, nodes = views.nodes(etcd=0, patroni=0)
        nothing = Reading(None, None, time.monotonic())
        rows = tuple(replace(row, member=True, managed=row.patroni != "none") for row in nodes.value or ())
        console.feed(("etcd", nothing), ("patroni", nothing), (kind, replace(nodes, value=rows)))
        etcd = screen.query_one(EtcdPane)
        patroni = screen.query_one(PatroniPane)
        await until(pilot, lambda: "etcd is not running. Its data is on every node" in text(etcd))
        await until(pilot, lambda: "Patroni is not running. Its data is on pgha1" in text(patroni))


async def test_copied_pane_is_complete():
    etcd = EtcdPane()
    events = EventsPane()
    app = PaneApp(etcd, events)
    async with app.run_test(size=(40, 24)) as pilot:
        etcd.show(ClusterState(etcd=views.etcd(alive=3)[1]))
        etcd.focus()
        await pilot.press("y")
        assert "members 5, majority 3, alive 3" in app.clipboard and "RAFT APPLIED INDEX" in app.clipboard
        events.show(ClusterState(events=tuple(ClusterEvent(float(at), "leader", f"{at} leads", True) for at in (1, 2))))
        events.focus()
        await pilot.press("y")
        assert [line.split()[-2:] for line in app.clipboard.splitlines()] == [["2", "leads"], ["1", "leads"]]


async def test_arrow_keys_show_the_other_columns():
    pane = EtcdPane()
    async with PaneApp(pane).run_test(size=(52, 24)) as pilot:
        pane.show(ClusterState(etcd=views.etcd()[1]))
        pane.focus()
        await pilot.pause()
        table = pane.query_one(Table)
        seen = [titles(table)]
        assert seen == ["ENDPOINT IS LEADER RAFT TERM RAFT INDEX"] and "← →" in text(pane)
        for _ in range(3):
            await pilot.press("right")
            seen.append(titles(table))
            assert max(len(line) for line in str(table.content).splitlines()) <= 50
        names = [column.title for column in pane.build_table().columns if column.rank < 9]
        assert all(any(name in page for page in seen) for name in names)
        await pilot.press("left", "left", "left")
        assert titles(table) == seen[0]
        await pilot.resize_terminal(160, 24)
        await pilot.pause()
        assert titles(table).endswith("RAFT TERM RAFT INDEX RAFT APPLIED INDEX") and "← →" not in text(pane)


@pytest.mark.parametrize("width", [14, 30])
async def test_long_names_stay_distinct_in_a_narrow_table(width):
    pane = PatroniPane()
    async with PaneApp(pane).run_test(size=(width, 24)) as pilot:
        names = [f"a-lab-with-a-long-name{n}" for n in (1, 2, 10)]
        members = tuple(PatroniMember(name, name, "Replica", "streaming") for name in names)
        pane.show(ClusterState(patroni=Reading(PatroniView("s", "7", None, members), None, 0.0)))
        await pilot.pause()
        lines = [line.rstrip() for line in str(pane.query_one(Table).content).splitlines()]
        assert len({line.split()[0] for line in lines[1:]}) == 3
        assert max(map(len, lines)) <= width - 2


async def test_panes_and_status_show_the_same():
    cluster = moment("two-writers")
    panes = [NodesPane(), EtcdPane(), PatroniPane()]
    async with PaneApp(*panes).run_test(size=(200, 40)):
        for pane, (title, _, table) in zip(panes, build_tables(cluster), strict=True):
            pane.show(cluster)
            shown_title, *drawn = [line.rstrip() for line in text(pane).splitlines() if line.strip()]
            assert title in shown_title and drawn == format_table(table)


async def test_pane_that_a_step_names_moves_up():
    column = PaneColumn()
    async with PaneApp(column).run_test():
        for names, order in (
            ({"events"}, ["map", "events", "nodes", "writes", "patroni", "etcd"]),
            (set(), ["map", "nodes", "writes", "patroni", "etcd", "events"]),
        ):
            column.put_first(names)
            assert [pane.id for pane in column.children if isinstance(pane, LivePane)] == order
            assert {pane.id for pane in column.query(LivePane) if pane.display} == {"map", "patroni", "etcd", *names}


async def test_writes_pane_appears_while_there_is_a_writer(folder):
    console = Console(folder)
    async with console.app.run_test(size=(120, 40)) as pilot:
        screen = await at_step(console, pilot, "second-start")
        console.feed(views.nodes(), views.etcd(), views.patroni())
        pane = screen.query_one(WritesPane)
        await pilot.press("9")
        await until(pilot, lambda: "appears while a writer is running" in notified(console))
        assert not pane.display
        console.feed(views.writes())
        summary = pane.query_one(".pane-summary", Static)
        # The strip gets its final width with the second layout.
        await until(pilot, lambda: 0 < len(str(summary.content).partition("\n")[0]) == pane.content_size.width < 60)
        strip, facts = str(summary.content).splitlines()
        assert strip.endswith("▄")
        assert facts.startswith("● pgha2 is accepting rows · ✗ 471 rows lost")
        await pilot.press("9", "z")
        await until(pilot, lambda: screen.maximized is pane)
        console.feed(("writes", Reading((), None, time.monotonic())))
        await until(pilot, lambda: not pane.display and screen.maximized is None)
        console.feed(views.writes())
        await until(pilot, lambda: pane.size.width)
        await pilot.press("9", "H")
        await until(pilot, lambda: not pane.display)
        console.feed(views.writes(check=1))
        await pilot.pause()
        assert not pane.display


def test_headline_summarizes_the_lab():
    def line(cluster, *more, **options) -> str:
        return theme.line_content(build_headline("pgha", cluster, *more, **options)).plain

    nodes = views.nodes()[1]
    etcd = views.etcd()[1]
    patroni = views.patroni()[1]
    assert line(ClusterState()) == "lab pgha · reading…"
    assert "✗ No engine answers." in line(ClusterState(), "No engine answers.\nInstall it.")
    assert line(ClusterState(nodes, etcd, patroni)) == (
        "lab pgha · ● pgha1 accepts writes · ● 5 of 5 nodes up · etcd 5 of 5, quorum"
        " · ★ leader pgha1, timeline 1, 2 streaming"
    )
    lost = Reading(EtcdView((EtcdEndpoint("pgha1", "pgha1:2379"),), 5, 2), None, 0.0)
    assert "! 2 of 5 nodes up · etcd 2 of 5, NO QUORUM" in line(ClusterState(views.nodes(containers=2)[1], lost))
    old = [Reading(view.value, "no answer", 0.0) for view in (etcd, patroni)]
    assert line(ClusterState(nodes, *old), paused=True) == (
        "lab pgha · ‖ display paused · ● pgha1 accepts writes · ● 5 of 5 nodes up · ? etcd unknown · ? leader unknown"
    )


def test_only_the_newest_state_of_the_cluster_is_shown():
    older, newer = (
        to_message(ClusterUpdated(ClusterState(etcd=views.etcd(alive=alive)[1]), "etcd")) for alive in (5, 4)
    )
    assert older.can_replace(newer)
    ended = [to_message(RunFinished(step, "done")) for step in ("first", "second")]
    assert not ended[0].can_replace(ended[1]) and not older.can_replace(ended[0])
