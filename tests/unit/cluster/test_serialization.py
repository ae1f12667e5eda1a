"""States and events of a real cluster as JSON and back."""

import json
import math
import time

import pytest

from pghalab.cluster import patroni
from pghalab.cluster.models import (
    ClusterEvent,
    ClusterState,
    EtcdEndpoint,
    EtcdView,
    PatroniView,
    Reading,
    build_etcd_view,
)
from pghalab.cluster.patroni import parse_dcs
from pghalab.cluster.serialization import change_to_json, reading_to_json
from pghalab.codec import from_json
from tests.support.cluster.recorded_states import listed, recorded_endpoints
from tests.support.paths import RECORDINGS

STATES = sorted(RECORDINGS.glob("cluster-*.json"))


def _written(reading):
    return json.loads(json.dumps(reading_to_json(reading)))


@pytest.mark.parametrize("path", STATES, ids=lambda path: path.stem)
async def test_recorded_cluster_survives_json(path):
    recorded = json.loads(path.read_text())
    truths = {name: answer for name, answer in recorded["patroni"].items() if "error" not in answer}
    now = time.monotonic()
    etcd = Reading(build_etcd_view(await recorded_endpoints(recorded), listed(5)), None, now)
    seen = Reading(
        patroni.build_view(parse_dcs(recorded["dcs"]), truths), "etcd has no quorum", now - 7, time.time() - 7
    )
    assert len(seen.value.members) == 3
    assert from_json(EtcdView, _written(etcd)["value"]) == etcd.value
    written = _written(seen)
    assert (from_json(PatroniView, written["value"]), written["error"]) == (seen.value, seen.error)
    assert written["at"] == pytest.approx(seen.at, abs=0.002)
    assert 6.9 < written["age"] < time.monotonic() - seen.taken_at + 0.1


def test_updates_have_their_name():
    event = ClusterEvent(1764.5, "writes", "pgha1 accepts writes \x1b[31m", True)
    failed = Reading(None, "no answer", time.monotonic())
    written = json.loads(json.dumps(change_to_json(ClusterState(), event)))
    assert from_json(ClusterEvent, written["event"]) == event
    assert change_to_json(ClusterState(etcd=failed), "etcd")["etcd"]["error"] == "no answer"


def test_age_uses_the_monotonic_clock(monkeypatch):
    reading = Reading((), None, time.monotonic() - 3)
    monkeypatch.setattr(time, "time", lambda: 0.0)
    assert 3 <= reading.age < 60


def test_derived_values_are_written():
    view = build_etcd_view((EtcdEndpoint("pgha1", "pgha1:2379", "1"),), listed(3))
    told = _written(Reading(view, None, time.monotonic()))
    assert (told["value"]["majority"], told["value"]["has_quorum"]) == (2, False)


EVENT = {"at": 1.0, "kind": "node", "text": "x", "good": True}


@pytest.mark.parametrize(
    "damaged",
    [
        None,
        [],
        "x",
        7,
        {},
        {**EVENT, "kind": "unheard of"},
        {**EVENT, "at": "1"},
        {**EVENT, "at": True},
        {**EVENT, "at": math.nan},
        {**EVENT, "at": math.inf},
        {**EVENT, "text": 5},
        {**EVENT, "good": 1},
        {"at": 1.0},
    ],
)
def test_damaged_event_is_an_error(damaged):
    assert from_json(ClusterEvent, EVENT).text == "x"
    with pytest.raises(ValueError):
        from_json(ClusterEvent, damaged)
