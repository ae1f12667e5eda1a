"""The recorded states of the cluster: small, complete, and readable after a loss."""

from __future__ import annotations

import json
import random
from dataclasses import replace
from typing import Any

import pytest

from pghalab.cluster.models import NOT_READ, SOURCES, ClusterEvent, Etcd, EtcdView, Reading
from pghalab.course.journal import Journal
from pghalab.course.journal.cluster_history import (
    COMPLETE_EVERY,
    REPEAT_EVERY,
    VOLATILE_EVERY,
    ClusterStateReader,
    ClusterStateRecorder,
    ClusterTimeline,
    apply_diff,
    diff_values,
)
from pghalab.course.journal.journal import Versions
from pghalab.course.journal.reader import History, LabCommandRun
from pghalab.course.run import Run
from tests.support.cluster.recorded_states import moment
from tests.support.fake_lab.updates import apply

MOMENTS = ("waiting", "silent-leader", "frozen-leader", "read-only", "two-writers")


def etcd(index=0, alive=5):
    view = moment("read-only").etcd.value
    rows = tuple(replace(row, raft_index=index, db_size=index * 10) for row in view.endpoints)
    return Reading(EtcdView(rows, 5, alive), None, 0.0)


def follow(entries):
    states = ClusterStateReader()
    for entry in entries:
        states.apply(entry, entry["at"])
    return states


def test_recorded_states_are_restored():
    recorder = ClusterStateRecorder()
    states = ClusterStateReader()
    for at, name in enumerate(MOMENTS * 3):
        seen = moment(name)
        for source, reading in seen.readings.items():
            entry = recorder.record(source, reading, at * 100.0)
            if entry is not None:
                assert states.apply(json.loads(json.dumps(entry)), at * 100.0)
        for source, reading in seen.readings.items():
            restored = states.get_reading(source)
            assert (restored.value, restored.error) == (reading.value, reading.error)


def test_diff_has_only_the_changes():
    old = {"a": [1, 2, {"b": "x", "c": None}], "d": "same", "e": [1], "f": {"k": 1}}
    new = {"a": [1, 3, {"b": "x", "c": [1]}], "d": "same", "e": [1, 2], "f": {"other": 1}}
    change = diff_values(old, new)
    assert change == {"a": {"1": [3], "2": {"c": [[1]]}}, "e": [[1, 2]], "f": [{"other": 1}]}
    assert apply_diff(old, change) == new and old["e"] == [1]
    assert diff_values(old, old) == {}


@pytest.mark.parametrize("change", [{"a": {"9": [1]}}, {"nothing": {"b": [1]}}, "x", [1, 2], {"d": {"x": [1]}}, None])
def test_diff_that_does_not_fit_is_an_error(change):
    with pytest.raises((ValueError, LookupError, TypeError)):
        apply_diff({"a": [1], "d": "text"}, change)


def test_figures_are_recorded_less_often():
    recorder = ClusterStateRecorder()
    kept = []
    for second in range(200):
        entry = recorder.record("etcd", etcd(second), float(second))
        if entry:
            kept.append(second)
    assert kept == list(range(0, 200, int(VOLATILE_EVERY)))
    entry = recorder.record("etcd", etcd(599, alive=4), 600.0)
    assert entry is not None and entry["event"] == "ClusterMoved"
    assert entry["change"]["value"]["alive"] == [4] and len(json.dumps(entry)) < 700
    assert recorder.record("etcd", etcd(599, alive=4), 601.0) is None
    assert recorder.record("etcd", etcd(599, alive=4), 600.0 + REPEAT_EVERY) is not None, (
        "an unchanged state is repeated now and then"
    )


def test_reader_recovers_from_lost_lines():
    recorder = ClusterStateRecorder()
    whole: list[tuple[dict[str, Any], Etcd]] = []
    for number in range(4 * COMPLETE_EVERY):
        seen = etcd(number, alive=number % 6)
        entry = recorder.record("etcd", seen, number * 100.0)
        whole.append(({"at": number * 100.0, **json.loads(json.dumps(entry))}, seen))
    for seed in range(2):
        random.seed(seed)
        lost = random.sample(range(len(whole)), 5)
        states = ClusterStateReader()
        for place, (entry, seen) in enumerate(whole):
            if place not in lost and states.apply(entry, entry["at"]):
                assert states.get_reading("etcd").value == seen.value, (seed, place)
        told = int(states.get_reading("etcd").at / 100)
        behind = [place for place in lost if place > told - COMPLETE_EVERY]
        assert told == len(whole) - 1 or behind, "without a lost line, the last state is known"


@pytest.mark.parametrize(
    "entry",
    [
        {},
        {"event": "ClusterStood", "source": "moon", "number": 0, "seen": {}},
        {"event": "ClusterStood", "source": "etcd", "number": 0, "seen": "x"},
        {"event": "ClusterStood", "source": "etcd", "number": 0, "seen": {"value": {"endpoints": 1}}},
        {"event": "ClusterStood", "source": ["etcd"], "number": 0, "seen": {"value": None}},
        {"event": "ClusterMoved", "source": "etcd", "number": 1, "change": {}},
        {"event": "ClusterMoved", "source": "etcd", "number": True, "change": {}},
    ],
)
def test_invalid_states_are_ignored(entry):
    states = ClusterStateReader()
    states.apply(entry, 1.0)
    assert all(states.get_reading(source) is NOT_READ for source in SOURCES)


def test_each_file_starts_with_complete_states(tmp_path):
    journal = Journal(tmp_path, limit=8_000)
    journal.record_versions(Versions("0.2.0", "", {}))
    for number in range(40):
        journal.record(*apply(("etcd", etcd(0, alive=number % 6))))
        journal.record(*apply(("event", ClusterEvent(1000.0 + number, "etcd", f"change {number}", True))))
    assert journal.cluster_file.before.exists()
    journal.cluster_file.before.unlink()
    assert [entry["pghalab"] for entry in journal.cluster_file.entries() if entry["event"] == "Versions"] == ["0.2.0"]
    states = follow(list(journal.cluster_file.entries()))
    assert states.get_reading("etcd").value is not None and states.get_reading("etcd").value.alive == 39 % 6
    assert sum(path.stat().st_size for path in tmp_path.glob("lab*.jsonl")) < 2 * 8_000


def test_read_only_journal_writes_nothing(tmp_path):
    journal = Journal(tmp_path / "journal", read_only=True)
    journal.record(*apply(("etcd", etcd())))
    journal.record(*apply(("event", ClusterEvent(1.0, "etcd", "x", True))))
    assert not (tmp_path / "journal").exists()


def lines(entries):
    return [json.dumps(entry).encode() + b"\n" for entry in entries]


def changing(count):
    recorder = ClusterStateRecorder()
    kept = []
    for number in range(count):
        entry = recorder.record("etcd", etcd(alive=number % 6), 100.0 + number)
        if entry is not None:
            kept.append({"at": 100.0 + number, **entry})
    return lines(kept)


def test_states_in_any_order():
    timeline = ClusterTimeline(changing(60))
    places = list(range(60))
    random.seed(1)
    random.shuffle(places)
    for place in places:
        frame = timeline.at(100.5 + place)
        assert frame.etcd.value.alive == place % 6 and frame.nodes is NOT_READ
    assert timeline.at(99.0).etcd is NOT_READ
    assert timeline.moments == [100.0 + place for place in range(60)]


def test_lost_and_invalid_lines_are_skipped():
    kept = changing(120)
    del kept[10]
    noise = [b"\n", b"{", b"[]", b"null", b'{"at": 3}', b'{"at": "x", "event": "Happened"}', b"\xff\xfe", b"[" * 5000]
    timeline = ClusterTimeline(
        [*noise, *kept, *lines([{"at": 5.0, "event": "Happened", "kind": "moon", "text": "x", "good": 1}])]
    )
    assert timeline.events == []
    before, behind, whole = (timeline.at(100.0 + place).etcd for place in (9, 30, 60))
    assert before.value is not None and before.value.alive == 9 % 6
    assert behind.at == 109.0, "the state after a lost line is unknown"
    assert whole.value is not None and whole.value.alive == 60 % 6


def test_navigation_by_moments_and_commands():
    acts = [
        Run("a", 101.5, "pgha1", "postgres", "one", ended=103.2, outcome="done"),
        Run("b", 101.6, outcome="already"),
        Run("c", 104.5, "pgha1", "postgres", "two"),
    ]
    history = History(
        ClusterTimeline(changing(6)), [*acts, LabCommandRun(105.5, "Restart", True, 1.0)], lambda act: act.command
    )
    assert [getattr(one, "command", "Restart") for one in history.commands] == ["one", "two", "Restart"]
    assert history.moments == [100.0, 101.0, 101.5, 102.0, 103.0, 103.2, 104.0, 104.5, 105.0, 105.5]
    assert [history.count_commands(at) for at in (100.0, 101.5, 104.0, 110.0)] == [0, 1, 1, 3]
    assert [history.find_moment(at) for at in (0.0, 100.0, 101.9, 200.0)] == [0, 0, 2, 9]

    def at(place):
        return history.moments[place]

    assert [at(history.find_next_command(place, 1)) for place in (0, 2, 7)] == [101.5, 104.5, 105.5]
    assert [at(history.find_next_command(9, -1)), at(history.find_next_command(6, -1))] == [104.5, 101.5]
    assert (history.find_next_command(9, 1), history.find_next_command(0, -1)) == (9, 0), (
        "at the first and the last command"
    )
