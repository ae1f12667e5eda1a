"""Writers: their status is read from a node, shown, and recorded."""

from __future__ import annotations

import asyncio
import json
import re
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from pghalab.cluster import writers
from pghalab.cluster.models import NOT_READ, ClusterState, Reading, WriterStatus, Writes
from pghalab.cluster.render.writes import build_writes
from pghalab.cluster.serialization import change_to_json
from pghalab.cluster.server_role import ServerRole
from pghalab.cluster.tables import format_table
from pghalab.cluster.writers import WriterWatch, fetch_writers, parse_statuses
from pghalab.codec import from_json
from pghalab.commands import status
from pghalab.course.journal.cluster_history import (
    WRITES_EVERY,
    ClusterStateReader,
    ClusterStateRecorder,
    ClusterTimeline,
)
from pghalab.image.node_programs.ledger import Row
from pghalab.image.node_programs.writer import describe_gaps
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.cluster.healthy import HEALTHY_ETCD, HEALTHY_NODES, HEALTHY_PATRONI
from tests.support.cluster.monitored_lab import MonitoredLab
from tests.support.fake_lab.lab import FakeLab
from tests.support.paths import RECORDINGS
from tests.support.waiting import until

CHECKS = (RECORDINGS / "writer.txt").read_text().split("\n\n")
"""The output of the command on pgha4 before, during and after the crash of lesson 18, and after `writer stop`."""
BEFORE, OUTAGE, AFTER, STOPPED = map(parse_statuses, CHECKS)


def shown(value, width=0):
    return format_table(build_writes(Reading(value, None, 0.0), width))


def test_report_lists_changes_of_leader_and_long_gaps():
    notes = [(1, 10.0, "pgha1"), (2, 10.1, "pgha1"), (3, 11.6, "pgha2"), (4, 14.7, "pgha2"), (5, 45.0, "pgha3")]
    rows = [Row(*note) for note in notes]
    assert [re.sub(r", \S+ to \S+,", "", line) for line, _ in describe_gaps(rows)] == [
        "change of leader 1.5 s pgha1 to pgha2",
        "gap             3.1 s pgha2 to pgha2",
        "longest gap     30.3 s pgha2 to pgha3",
    ]
    assert describe_gaps(rows[:1]) == []


def test_status_of_a_real_writer():
    (before,) = BEFORE
    (outage,) = OUTAGE
    (after,) = AFTER
    (stopped,) = STOPPED
    assert (before.name, before.runs, before.rate, before.lost) == ("writer", True, 100, None)
    assert before.silent < 1 and sum(before.per_second) > 0
    assert outage.runs and outage.silent > 2 and outage.gap >= outage.silent and outage.error
    assert outage.server == before.server != after.server
    assert (after.lost, after.gap, after.silent) == (471, 29.6, 0.0), "as `writer report` counted"
    assert len(after.per_second) == 60 and after.per_second[:26] == (0,) * 26 and all(after.per_second[27:])
    assert not stopped.runs and stopped.lost == after.lost


@pytest.mark.parametrize("line", ["", "x", "1.5/a.json/", '1.5/a.json/{"rate": "fast"}', "1.5/a.json/" + "[" * 9999])
def test_damaged_status_is_left_out(line):
    assert parse_statuses(f"{CHECKS[0]}\n{line}") == BEFORE
    assert parse_statuses(line) == ()


def test_single_writer_has_a_strip_and_its_facts():
    strip, facts = shown(AFTER)
    assert len(strip) == 60 and set(strip) == set("█▄×") and strip.startswith("×" * 26)
    (after,) = AFTER
    assert facts == (
        f"● {after.server} is accepting rows · ✗ {after.lost} rows lost · longest gap {after.gap:.1f} s · 100 rows/s"
    )
    assert shown(OUTAGE)[1] == "✗ no row accepted for 24 s · 100 rows/s"
    assert shown(STOPPED)[1].startswith("○ writer stopped · ")
    assert len(strip) == 60
    assert shown(AFTER, 40)[0] == strip[-40:]


def test_second_below_the_rate_is_marked():
    few = replace(AFTER[0], per_second=(100, 90, 75, 74, 1, 0), rate=100)
    assert shown((few,), 6)[0] == "███▄▄×"
    assert shown((replace(few, per_second=(1, 2, 0), rate=1),), 3)[0] == "██×"


@pytest.mark.parametrize("width", [38, 44, 78, 120, 0])
def test_several_writers_get_a_line_each(width):
    other = replace(AFTER[0], name="pooled", lost=None, per_second=(100,) * 5)
    lines = shown((other, *AFTER), width)
    assert [line.split()[0] for line in lines] == ["pooled", "writer"]
    assert all(f" {AFTER[0].server} is accepting" in line for line in lines)
    assert len({line.index(" ● ") for line in lines}) == 1, "the strips are aligned"
    assert not width or max(map(len, lines)) <= width
    assert ("rows lost" in lines[1]) == (width not in (38, 44))


@asynccontextmanager
async def watched(script, monkeypatch):
    monkeypatch.setattr(writers, "CHECK_AGAIN_AFTER_SECONDS", 0.01)
    node = FakeLab(5).nodes["pgha4"]
    seen = asyncio.Queue[Writes]()
    node.script = script
    watch = WriterWatch(node, seen.put_nowait)
    task = asyncio.create_task(watch.run())
    try:
        async with asyncio.timeout(20):
            yield node, watch, seen
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_watch_publishes_each_status_until_the_last_writer_has_ended(monkeypatch):
    text = "\n\n".join([*CHECKS, ""])

    def script(node, command):
        pieces = []
        if len(node.ran) == 1:
            pieces = [Output("stdout", text[at : at + 5000]) for at in range(0, len(text), 5000)]
        return [*pieces, CommandResult("exited", 0, 0.0)]

    async with watched(script, monkeypatch) as (node, watch, seen):
        while (reading := await seen.get()).value:
            last = reading.value
        assert last == STOPPED and reading.error is None
        watch.check_now()
        while len(node.ran) < 2:
            await asyncio.sleep(0)
        assert seen.empty(), "there was none before, and there is none now"


async def test_monitor_follows_a_writer_that_connects_later(monkeypatch):
    monitored = MonitoredLab(monkeypatch, count=5)
    monkeypatch.setattr(writers, "CHECK_AGAIN_AFTER_SECONDS", 0)
    primary = ServerRole(True, "7")
    monitored.postgres = {"pgha1": primary}

    async def script(node, command):
        if command == writers._FOLLOW and monitored.postgres["pgha1"].writer:
            yield Output("stdout", CHECKS[0] + "\n\n")
            await asyncio.Event().wait()
        yield CommandResult("exited", 0, 0.0)

    for node in monitored.lab.nodes.values():
        node.script = script
    async with monitored.watched():
        # The first polls cause a check of their own.
        await until(lambda: monitored.logins > 10)
        assert monitored.last("writes") is None
        monitored.postgres = {"pgha1": replace(primary, writer=True)}
        await monitored.until(lambda: monitored.last("writes"))
        assert monitored.last("writes").value == parse_statuses(CHECKS[0])


async def test_last_status_is_kept_for_a_while_without_a_connection(monkeypatch):
    monkeypatch.setattr(writers, "MAX_SHOWN_AGE_SECONDS", 0.01)

    async def script(node, command):
        yield Output("stdout", CHECKS[0] + "\n\n")
        node.link = "down"
        raise LabError("the connection was lost", node=node.name)

    async with watched(script, monkeypatch) as (_, _, seen):
        assert (await seen.get()).error is None
        lost = await seen.get()
        assert lost.value == BEFORE and lost.error == "no connection to pgha4"
        assert (await seen.get()).value == ()


async def test_monitor_follows_a_writer_that_connects_to_postgresql(monkeypatch):
    monkeypatch.setattr(writers, "CHECK_AGAIN_AFTER_SECONDS", 0.01)
    monitored = MonitoredLab(monkeypatch, count=5)
    node = monitored.lab.nodes["pgha4"]

    def script(*_):
        pieces = []
        if "pgha1" in monitored.postgres:
            pieces.append(Output("stdout", CHECKS[0] + "\n\n"))
        return [*pieces, CommandResult("exited", 0, 0.0)]

    node.script = script
    async with monitored.watched():
        assert monitored.last("writes") is None
        monitored.postgres["pgha1"] = ServerRole(True, "7", writer=True)
        await monitored.until(
            lambda: ("writes", BEFORE) in [(kind, getattr(seen, "value", 0)) for kind, seen in monitored.updates]
        )


async def test_monitor_follows_a_writer_whose_server_dies_between_two_polls(monkeypatch):
    monkeypatch.setattr(writers, "CHECK_AGAIN_AFTER_SECONDS", 0.0)
    monitored = MonitoredLab(monkeypatch, count=5)
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    statuses = []
    monitored.lab.nodes["pgha4"].script = lambda *_: [*statuses, CommandResult("exited", 0, 0.0)]
    async with monitored.watched():
        await monitored.until(lambda: monitored.logins > 5)
        assert monitored.last("writes") is None
        statuses.append(Output("stdout", CHECKS[0] + "\n\n"))
        del monitored.postgres["pgha1"]
        await monitored.until(lambda: monitored.last("writes") is not None)


async def test_status_shows_the_writers():
    lab = FakeLab(5)
    assert (await fetch_writers(lab.nodes, 3)).value == ()
    lab.nodes["pgha4"].answers["writer"] = CHECKS[2]
    seen = await fetch_writers(lab.nodes, 3)
    assert seen.value == AFTER
    text = status.format_tables(
        ClusterState(nodes=HEALTHY_NODES, etcd=HEALTHY_ETCD, patroni=HEALTHY_PATRONI, writes=seen)
    )
    assert "\n".join(["", "Writes", *shown(AFTER)]) in text
    assert status.format_tables(
        ClusterState(nodes=HEALTHY_NODES, etcd=HEALTHY_ETCD, patroni=HEALTHY_PATRONI, writes=Reading((), None, 0.0))
    ) == status.format_tables(ClusterState(nodes=HEALTHY_NODES, etcd=HEALTHY_ETCD, patroni=HEALTHY_PATRONI))
    assert (await fetch_writers(FakeLab(3).nodes, 3)).value == ()
    written = json.loads(json.dumps(change_to_json(ClusterState(writes=seen), "writes")))
    assert from_json(tuple[WriterStatus, ...], written["writes"]["value"]) == AFTER


def test_recorded_writers_are_shown_again():
    recorder = ClusterStateRecorder()
    kept = []
    for second, value in enumerate((BEFORE, BEFORE, OUTAGE, AFTER, AFTER, STOPPED)):
        moved = tuple(replace(writer, confirmed=writer.confirmed + second) for writer in value)
        entry = recorder.record("writes", Reading(moved, None, 0.0), 100.0 + second)
        if entry is not None:
            kept.append({"at": 100.0 + second, **entry})
    assert [entry["at"] for entry in kept] == [100.0, 102.0, 103.0, 105.0], "figures alone are recorded less often"
    assert WRITES_EVERY > 1
    timeline = ClusterTimeline(json.dumps(entry).encode() for entry in kept)
    assert timeline.at(102.5).writes.value[0].error == OUTAGE[0].error
    assert timeline.at(104.0).writes.value[0].lost == AFTER[0].lost
    assert timeline.at(99.0).writes is NOT_READ, "as in a recording without writers"
    assert timeline.at(200.0).writes is NOT_READ, "the console was closed before the end"
    assert timeline.moments == [], "the other changes remain easy to find"
    states = ClusterStateReader()
    assert all(states.apply(entry, entry["at"]) for entry in kept)
