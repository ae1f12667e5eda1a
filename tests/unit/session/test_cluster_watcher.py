"""A session with a real monitor on a lab in memory."""

from __future__ import annotations

import pytest

from pghalab.cluster import monitor, polling
from pghalab.course.journal.cluster_history import ClusterStateReader
from pghalab.course.journal.reader import read_recent_events
from pghalab.session.events import ClusterUpdated, CourseRead
from pghalab.session.repair import has_stopped
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.fake_lab.wired import Wired
from tests.support.session.lifecycle import PublishedEvents

LEADS = """id: leads
kind: wait
checks:
  - dcs_key: {key: leader, equals: pgha1}"""
SHOWN = """id: shown
kind: command
node: pgha5
command: start etcd
checks:
  - process: {on: [pgha5], name: etcd}"""


class Watched:
    def __init__(self, harness, wired, session, published):
        self.harness = harness
        self.wired = wired
        self.session = session
        self.published = published

    def events(self):
        return [event.text for event in self.session.state.cluster.events]


@pytest.fixture
async def watched(tmp_path, lab, sources, monkeypatch):
    for name in ("ETCD_EVERY", "PATRONI_EVERY", "POSTGRES_EVERY", "CONTAINERS_EVERY"):
        monkeypatch.setattr(monitor, name, 0.05)
    monkeypatch.setattr(polling, "FIRST_RETRY_SECONDS", 0.02)
    cluster_of_three(lab, sources)
    wired = Wired(lab, sources, monkeypatch)
    harness = SessionHarness(tmp_path / "state", lab, sources, watches=True)
    write_course(tmp_path / "lessons", LEADS, SHOWN)
    session = Session(SessionState("pgha"), connect=harness.connect, lessons=tmp_path / "lessons")
    published = PublishedEvents(session)
    await session.open()
    state = session.state
    await published.until(lambda: state.cluster.patroni.value and len(state.cluster.patroni.value.members) == 3)
    await published.until(lambda: state.cluster.etcd.value and state.cluster.etcd.value.alive == 5)
    session.progress_actions.open_step("leads")
    await published.until(lambda: state.is_done("leads"))
    yield Watched(harness, wired, session, published)
    await session.close()


async def test_session_has_the_state_of_the_cluster(watched):
    state = watched.session.state
    await watched.published.until(
        lambda: state.cluster.nodes.value and [row.postgres for row in state.cluster.nodes.value].count("running") == 3
    )
    assert state.cluster.patroni.value.leader == "pgha1" and state.cluster.patroni.value.system_id
    roles = {row.name: (row.role, row.state) for row in state.cluster.patroni.value.members}
    assert roles == {"pgha1": ("Leader", "running"), **dict.fromkeys(("pgha2", "pgha3"), ("Replica", "streaming"))}
    assert state.critical_problems() == [] and watched.events() == []
    assert type(watched.published.events[0]) is CourseRead


async def test_leader_change_is_recorded(watched):
    state = watched.session.state
    watched.wired.put("leader", "pgha2")
    await watched.published.until(lambda: "leader changed: pgha1 -> pgha2" in watched.events())
    changes = [event.change for event in watched.published.events if isinstance(event, ClusterUpdated)]
    assert state.cluster.events[-1] in changes
    assert state.cluster.patroni.value is not None and state.cluster.patroni.value.leader == "pgha2"
    assert "leader changed: pgha1 -> pgha2" in [one.text for one in read_recent_events(watched.harness.runner.journal)]
    journal = watched.harness.runner.journal
    states = ClusterStateReader()
    changes = [entry for entry in journal.cluster_file.entries() if not states.apply(entry, entry["at"])]
    assert "leader changed: pgha1 -> pgha2" in [entry["text"] for entry in changes if entry["event"] == "Happened"]
    assert states.get_reading("patroni").value == state.cluster.patroni.value


async def test_stopped_member_is_an_event(watched):
    state = watched.session.state
    node = watched.harness.lab.nodes["pgha5"]

    def word():
        return next(row.etcd for row in state.cluster.nodes.value or () if row.name == "pgha5")

    del node.processes["etcd"]
    await watched.published.until(
        lambda: any("etcd on pgha5" in text for text in watched.events()) and word() == "stopped"
    )
    watched.session.progress_actions.open_step("shown")
    await watched.session.step_watcher.check_now("shown")
    assert not state.is_done("shown")
    # The process is there, and does not answer yet: the check's word reaches the pane before any answer.
    watched.harness.sources.silent.add("pgha5")
    node.processes["etcd"] = "postgres"
    node.ages["etcd"] = 0
    watched.session.step_watcher.check_soon()
    await watched.published.until(lambda: state.is_done("shown"))
    assert word() != "stopped"


async def test_stopped_lab_keeps_its_steps(watched):
    lab = watched.harness.lab
    state = watched.session.state
    lab.put("exited")
    await watched.published.until(lambda: {f"{name} is down (exited)" for name in lab.nodes} <= set(watched.events()))
    assert {row.container for row in state.cluster.nodes.value} == {"exited"}
    assert state.is_done("leads") and has_stopped(state.cluster)
