"""The state of the etcd members over several polls."""

import time
from dataclasses import replace

import pytest

from pghalab.cluster import etcd
from pghalab.cluster.etcd import EtcdMemberReader
from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning
from pghalab.cluster.models import EtcdEndpoint, EtcdMember
from pghalab.cluster.polling import ServiceTracker
from pghalab.lab.types import LabError
from tests.support.cluster.recorded_states import listed
from tests.support.fake_lab.lab import FakeLab

SILENT = NoAnswer("etcd does not answer within 3 s")


def row(name, cluster="aa", *, leads=False, errors=""):
    return EtcdEndpoint(
        name, f"{name}:2379", name[-1], "3.5.16", 1, leads, False, 2, 3, 3, errors=errors, cluster_id=cluster
    )


class Seen:
    """etcd members with answers and a clock that the test sets."""

    def __init__(self, monkeypatch):
        self.lab = FakeLab(3)
        self.now = 100.0
        self.services = ServiceTracker(self.lab.nodes)
        self.answers = {name: row(name, leads=name == "pgha1") for name in self.lab.nodes}
        self.listed = tuple(
            EtcdMember(name, name, (), (), is_learner=name == "pgha9") for name in (*self.lab.nodes, "pgha9")
        )
        self.peers = None
        """The answers on the peer port."""
        self.lists = 0
        monkeypatch.setattr(etcd, "fetch_member", self.standing)
        monkeypatch.setattr(etcd, "fetch_waiting_member", self.waiting)
        monkeypatch.setattr(etcd, "fetch_members", self.list_members)
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        self.members = EtcdMemberReader(self.lab.nodes, self.services)

    async def standing(self, node):
        answer = self.answers[node.name]
        if isinstance(answer, LabError):
            raise answer
        return answer, None

    async def waiting(self, node):
        if self.peers is None:
            raise NoAnswer("nor does it answer the other members")
        return self.peers, listed(5)

    async def list_members(self, node):
        self.lists += 1
        if isinstance(self.listed, LabError):
            raise self.listed
        return self.listed

    async def poll(self, *names):
        return [await self.members.poll(name) for name in names or self.lab.nodes]

    def endpoint(self, name):
        view = self.members.reading().value
        assert view is not None
        return next(one for one in view.endpoints if one.node == name)


@pytest.fixture
def seen(monkeypatch):
    return Seen(monkeypatch)


async def test_no_state_before_the_first_answer(seen):
    assert (seen.members.reading().value, seen.members.reading().error) == (None, None)
    seen.answers = {name: ServiceNotRunning("etcd does not run") for name in seen.lab.nodes}
    assert await seen.poll() == [False] * 3
    assert (seen.members.reading().value, seen.members.reading().error) == (None, None)


async def test_silent_member_delays_the_first_state_only_for_a_while(seen):
    seen.answers["pgha3"] = SILENT
    await seen.poll()
    assert seen.members.awaits_first_answers()
    seen.now += etcd.FIRST_ANSWERS_TIMEOUT_SECONDS
    await seen.poll("pgha1")
    assert not seen.members.awaits_first_answers()


async def test_stopped_member_does_not_delay_the_first_state(seen):
    seen.answers["pgha2"] = ServiceNotRunning("etcd is not running on pgha2")
    seen.answers["pgha3"] = NodeUnreachable("the container is not running")
    await seen.poll()
    assert not seen.members.awaits_first_answers()


async def test_poll_returns_whether_the_member_has_a_leader(seen):
    seen.answers["pgha2"] = row("pgha2", errors="etcdserver: no leader")
    seen.answers["pgha3"] = ServiceNotRunning("etcd is not running on pgha3")
    assert await seen.poll() == [True, False, False]
    assert [seen.services.state("etcd", name) for name in seen.lab.nodes] == ["running", "running", "stopped"]


async def test_member_list_is_cached_and_learners_do_not_count(seen):
    await seen.poll()
    first = seen.lists
    for _ in range(3):
        await seen.poll()
    view = seen.members.reading().value
    assert view is not None and (view.members, view.majority, view.alive) == (3, 2, 3)
    assert seen.lists == first
    seen.now += etcd.MEMBERS_EVERY
    await seen.poll()
    assert seen.lists == first
    seen.now += 0.1
    assert isinstance(seen.listed, tuple)
    seen.listed = listed(4)
    await seen.poll()
    view = seen.members.reading().value
    assert view is not None and (view.members, seen.lists) == (4, first + 1)
    # A failed or empty member list does not replace the last one.
    for failing in (LabError("it refused"), ()):
        seen.now += etcd.MEMBERS_EVERY + 1
        seen.listed = failing
        await seen.poll()
        view = seen.members.reading().value
        assert view is not None and view.members == 4


async def test_member_row_survives_one_timeout(seen):
    await seen.poll()
    seen.answers["pgha2"] = SILENT
    await seen.poll()
    assert seen.endpoint("pgha2") == row("pgha2")
    await seen.poll()
    empty = seen.endpoint("pgha2")
    assert empty == EtcdEndpoint("pgha2", "pgha2:2379", errors=SILENT.what)
    seen.answers["pgha2"] = ServiceNotRunning("etcd is not running on pgha2")
    await seen.poll()
    assert seen.endpoint("pgha2") == replace(empty, errors="etcd is not running on pgha2", refused=True)
    seen.answers["pgha2"] = NodeUnreachable("it is paused")
    await seen.poll()
    assert seen.endpoint("pgha2") == replace(empty, errors="it is paused")


async def test_silent_member_is_asked_over_its_peer_port(seen):
    await seen.poll()
    seen.answers["pgha3"] = SILENT
    seen.peers = EtcdEndpoint("pgha3", "pgha3:2379", errors=etcd.WAITING_TEXT, cluster_id="aa", waits=True)
    await seen.poll()
    assert not seen.endpoint("pgha3").waits, "one silence is nothing"
    await seen.poll()
    assert seen.endpoint("pgha3") == seen.peers
    assert seen.services.state("etcd", "pgha3") == "waiting"
    seen.answers |= dict.fromkeys(("pgha1", "pgha2"), ServiceNotRunning("etcd is not running"))
    await seen.poll()
    await seen.poll()
    view = seen.members.reading().value
    assert view is not None and view.members == 5, "by the list that goes round among the members"


async def test_member_of_another_cluster_does_not_count(seen):
    seen.answers["pgha3"] = row("pgha3", "bb", leads=True)
    await seen.poll()
    view = seen.members.reading().value
    assert view is not None and (view.cluster_id, view.alive) == ("aa", 2)
    assert [seen.members.is_in_own_cluster(name) for name in seen.lab.nodes] == [True, True, False]
    # Of two clusters of the same size, the lab's is the one that it was before.
    seen.answers["pgha2"] = ServiceNotRunning("etcd is not running on pgha2")
    await seen.poll()
    view = seen.members.reading().value
    assert view is not None and view.cluster_id == "aa"


async def test_state_of_an_unreachable_lab_keeps_its_age(seen):
    await seen.poll()
    now = seen.members.reading()
    assert (now.error, now.taken_at) == (None, 100.0)
    for node in seen.lab.nodes.values():
        node.link = "down"
    seen.now = 130.0
    late = seen.members.reading()
    assert (late.error, late.taken_at, late.value) == ("no node can be reached", 100.0, now.value)
    seen.lab.nodes["pgha2"].link = "up"
    assert (seen.members.reading().error, seen.members.reading().taken_at) == (None, 130.0)


async def test_change_is_settled_after_two_equal_polls(seen):
    await seen.poll()
    assert seen.members.is_stable(), "the first state is published at once"
    assert seen.members.is_stable()
    seen.answers["pgha3"] = ServiceNotRunning("etcd is not running on pgha3")
    await seen.poll()
    assert not seen.members.is_stable()
    assert seen.members.is_stable()
    assert seen.members.is_stable()


async def test_changing_state_is_settled_after_a_while(seen):
    await seen.poll()
    assert seen.members.is_stable()
    told = []
    for _ in range(5):
        # Every poll finds another leader.
        leads = bool(seen.endpoint("pgha1").is_leader)
        seen.answers |= {"pgha1": row("pgha1", leads=not leads), "pgha2": row("pgha2", leads=leads)}
        seen.answers["pgha3"] = row("pgha3", errors="etcdserver: no leader" if len(told) % 4 < 2 else "")
        await seen.poll()
        told.append(seen.members.is_stable())
        seen.now += etcd.PUBLISH_AFTER_SECONDS / 2
    assert told[:3] == [False, False, True]


async def test_reverted_change_is_settled(seen):
    await seen.poll()
    assert seen.members.is_stable()
    for _ in range(4):
        seen.answers["pgha3"] = ServiceNotRunning("etcd is not running on pgha3")
        await seen.poll()
        assert not seen.members.is_stable(), "each change counts from its own start"
        seen.answers["pgha3"] = row("pgha3")
        await seen.poll()
        assert seen.members.is_stable()
        seen.now += etcd.PUBLISH_AFTER_SECONDS


def counts(seen):
    view = seen.members.reading().value
    return view.alive, view.members


async def test_restarting_member_does_not_replace_the_member_list(seen, monkeypatch):
    await seen.poll()

    async def replay_log(node):
        return EtcdEndpoint(node.name, "", errors=etcd.WAITING_TEXT, cluster_id="aa", waits=True), listed(1)

    with monkeypatch.context() as restarting:
        restarting.setattr(etcd, "fetch_member", replay_log)
        await seen.poll("pgha3")
    assert counts(seen) == (2, 3)
    await seen.poll()
    assert counts(seen) == (3, 3)


async def test_member_list_is_read_again_when_a_member_joins_or_leaves(seen):
    stopped = ServiceNotRunning("etcd is not running on pgha3")
    for answer, members in ((stopped, 2), (row("pgha3"), 3), (stopped, 2)):
        seen.answers["pgha3"] = answer
        seen.listed = listed(members)
        await seen.poll()
        await seen.poll()
        assert counts(seen) == (members, members)


async def test_member_without_a_leader_does_not_replace_the_member_list(seen):
    await seen.poll()
    seen.answers["pgha3"] = row("pgha3", errors="etcdserver: no leader")
    seen.listed = listed(5)
    seen.now += etcd.MEMBERS_EVERY + 1
    await seen.poll("pgha3")
    assert counts(seen) == (2, 3)
