"""The connections between the servers, and when one counts as stalled."""

from pghalab.cluster.models import Receiver
from pghalab.cluster.replication import ReplicationTracker
from tests.support.fake_lab.lab import FakeLab


def create_tracker():
    return ReplicationTracker(FakeLab(3).nodes)


def test_addresses_become_names_and_a_copy_stands_once():
    tracker = create_tracker()
    tracker.record("pgha1", "", [Receiver("192.168.50.12", is_copy=True), Receiver("192.168.50.12")], 100, 0.0)
    tracker.record("pgha2", "192.168.50.10", [], 100, 0.0)
    assert tracker.receivers("pgha1") == (Receiver("pgha3", is_copy=True),)
    assert [tracker.source(name) for name in ("pgha1", "pgha2", "pgha3")] == ["", "pgha1", None]
    tracker.forget("pgha2")
    assert tracker.source("pgha2") is None


def poll(positions, every=3.0):
    """Return for each pair of positions of the leader and a replica whether the replica counts as stalled."""
    tracker = create_tracker()
    verdicts = []
    for number, (leader, replica) in enumerate(positions):
        tracker.record("pgha1", "", [], leader, number * every)
        tracker.record("pgha2", "pgha1", [], replica, number * every)
        verdicts.append("pgha2" in tracker.stalled)
    return verdicts


def test_replica_is_stalled_while_it_rests_behind_an_earlier_position():
    positions = [(100, 100), (200, 100), (300, 100), (400, 100), (500, 450)]
    assert poll(positions) == [False, False, True, True, False]
    assert not any(poll(positions, every=0.5))


def test_idle_or_slow_replica_is_not_stalled():
    positions = [(100, 100), (100, 100), (156, 100), (156, 156), (900, 200), (2000, 300)]
    assert not any(poll(positions))
