"""The console reports a failover that no lesson has caused, and offers the key for a server that cannot rejoin."""

import pytest

from pghalab.cluster.models import PatroniMember, PatroniView, Reading
from pghalab.session.repair import Repair, find_repair
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.early_failover import fail_over_early
from tests.support.waiting import until


@pytest.fixture
def harness(tmp_path, lab, sources):
    fail_over_early(lab, sources)
    return SessionHarness(tmp_path / "state", lab, sources)


@pytest.fixture
async def session(harness):
    state = SessionState("pgha")
    state.course = shipped_course()
    session = Session(state, connect=harness.connect)
    await session.open()
    await until(lambda: harness.opened)
    yield session
    await session.close()


def feed_old_leader(harness, state):
    members = (PatroniMember("pgha1", "pgha1", "Replica", state), PatroniMember("pgha3", "pgha3", "Leader", "running"))
    harness.feed(("patroni", Reading(PatroniView("pgha", "7", "pgha3", members), None, 0.0)))


@pytest.mark.parametrize("step", ["replicas-list-final", "hba-rules-before", "replication-create"])
async def test_failover_is_reported_until_the_next_page(harness, session, step):
    session.progress_actions.open_step(step)
    harness.feed_leader("pgha1")
    assert not session.state.leader_change
    harness.feed_leader(None)
    harness.feed_leader("pgha3")
    assert session.state.leader_change.startswith("pgha3 has taken over from pgha1.")
    session.progress_actions.open_step("replication-look")
    assert not session.state.leader_change


async def test_failover_of_a_lesson_is_not_reported(harness, session):
    session.progress_actions.open_step("failover-kill")
    harness.feed_leader("pgha1")
    harness.feed_leader("pgha3")
    assert not session.state.leader_change


async def test_key_is_offered_until_the_old_leader_is_streaming(harness, session):
    state = session.state
    session.progress_actions.open_step("hba-rules-before")
    feed_old_leader(harness, "running")
    await until(lambda: state.lockout)
    assert find_repair(state) == Repair("pgha1 cannot rejoin after the failover to pgha3", "rejoin")
    feed_old_leader(harness, "streaming")
    assert not state.lockout
