"""Messages that repeat, mislead or are unknown, and their way through the monitor."""

from dataclasses import replace

import pytest

from pghalab.cluster.models import ClusterState
from pghalab.cluster.story.drawing import draw_story, omit_minor_blocks
from pghalab.cluster.story.entries import StoryEntry
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.narrator import MAX_UNKNOWN_MESSAGES, Narrator
from pghalab.redact import Secrets
from tests.support.cluster.monitored_lab import MonitoredLab
from tests.support.cluster.stories import play_failure
from tests.support.waiting import until

LEADS = "no action. I am (pgha1), the leader with the lock"
FOLLOWS = "no action. I am (pgha1), a secondary, and following a leader (pgha2)"
WON = "promoted self to leader by acquiring session lock"
HAD = "promoted self to leader because I had the session lock"
DEMOTES = "demoting self because DCS is not accessible and I was a leader"
DECLINES = "following a different leader because i am not the healthiest node"
MISMATCH = ("CRITICAL", "system ID mismatch, node pgha1 belongs to a different cluster: 1 != 2")


def narrate(*messages, cluster=None, node="pgha1"):
    """Return the events of some messages. One of another level than INFO is a pair."""
    events = []
    narrator = Narrator(Secrets(["Xk29fj3mQp"]), events.append)
    for second, message in enumerate(messages):
        level, text = message if isinstance(message, tuple) else ("INFO", message)
        narrator.read(LogLine(node, second, level, text), cluster or ClusterState())
    return events


@pytest.mark.parametrize("message", [LEADS, FOLLOWS, f"PAUSE: {LEADS}"])
def test_ordinary_cycles_make_no_event(message):
    assert narrate(*[message] * 200) == []


@pytest.mark.parametrize(
    ("messages", "count"),
    [
        ([WON], 0),
        ([WON, HAD, HAD, LEADS, LEADS], 1),
        ([WON, "Promotion cancelled because the pre-promote script failed", FOLLOWS], 0),
        ([WON, "starting as readonly because i had the session lock", HAD, LEADS], 1),
        ([WON, "doing crash recovery in a single user mode", FOLLOWS], 1),
        ([HAD, DEMOTES, HAD, LEADS], 2),
        (["acquired session lock as a leader", LEADS], 0),
        (["starting primary after failure", LEADS], 0),
    ],
)
def test_only_a_completed_promotion_counts(messages, count):
    assert [event.decision for event in narrate(*messages)].count("promoted") == count


def test_unknown_messages_are_quoted_without_flooding():
    (event,) = narrate(*(message for number in range(100) for message in (f"slot {number} is odd", LEADS)))
    assert event.sentence == 'pgha1 logged: "slot 0 is odd"'
    assert len(narrate(*("x" * length for length in range(1, 50)))) == MAX_UNKNOWN_MESSAGES


def load_cluster(holder):
    """Return a cluster whose replicas are streaming from pgha1, with any holder of the key."""
    cluster = play_failure("crash")[0]
    return replace(cluster, patroni=replace(cluster.patroni, value=replace(cluster.patroni.value, leader=holder)))


def test_winner_is_named_only_if_the_key_has_a_holder():
    message = "following new leader after trying and failing to obtain lock"
    assert narrate(message, cluster=load_cluster(None))[0].text == "tried to take the key, but did not get it."
    assert narrate(message, cluster=load_cluster("pgha2"))[0].text == "tried to take the key, but pgha2 got it."


@pytest.mark.parametrize(
    ("message", "claim"), [(WON, "first"), ("demoted self after trying and failing to obtain lock", "another")]
)
def test_no_rival_is_invented(message, claim):
    assert claim not in narrate(message)[0].text


def test_server_in_recovery_has_no_new_timeline():
    events = narrate(WON, LEADS, cluster=load_cluster("pgha2"), node="pgha2")
    assert [event.decision for event in events] == ["promoting"]


def test_lead_in_the_wal_is_explained_while_wal_is_arriving():
    message = "Wal position of pgha3 is ahead of my wal position"
    assert "pgha1 was still sending" in narrate(message, cluster=load_cluster(None), node="pgha2")[0].text
    assert not narrate(message)[0].inferred


def test_replica_that_follows_a_leader_without_a_key_has_had_a_failsafe_call():
    calls = narrate("Request failed to pgha3: POST http://pgha3:8008/failsafe", DEMOTES, node="pgha2")
    (event,) = narrate(FOLLOWS, FOLLOWS, cluster=replace(load_cluster(None), events=tuple(calls)))
    assert "pgha2's failsafe call" in event.text
    assert narrate(FOLLOWS, cluster=replace(load_cluster(None), events=tuple(calls[1:]))) == []


@pytest.mark.parametrize(
    ("cycle", "words"),
    [
        (["bootstrapped from leader 'pgha2'"], "as a replica"),
        (["replica has been created using basebackup"], "with basebackup"),
        (["Request failed to pgha2: GET http://pgha2:8008/patroni ('xlog')"], "no WAL position"),
        (["failed to start postgres"], "could not start"),
        (["removed leader key after trying and failing to start postgres"], "gave up the leader key"),
        (["pgha2 has equally tolerable WAL position and priority 2, while this", DECLINES], "to pgha2"),
        (["Watchdog device is not usable", DECLINES], "watchdog"),
        (["My timeline 2 is behind last known cluster timeline 3", DECLINES], "on timeline 2"),
        (["switchover: no healthy members found, switchover is not possible"], "refused the switchover"),
        (["PAUSE: postgres is not running"], "left PostgreSQL stopped"),
        (["PAUSE: removed leader lock because postgres is not running"], "gave up the leader key"),
        (["PAUSE: continue to run as primary without lock"], "without the key"),
        (["No standbys available!", LEADS], "commits wait"),
        (["Waiting for primary to release us from synchronous standby"], "release it"),
    ],
)
def test_message_is_explained_once(cycle, words):
    (event,) = narrate(*cycle * 3)
    assert words in event.text


@pytest.mark.parametrize(
    "message",
    [
        MISMATCH,
        ("ERROR", "Request to server http://pgha2:2379 failed: timeout"),
        ("ERROR", "Exception during execution of long running task restart"),
        ("ERROR", "no slot for pgha3"),
        ("WARNING", "Could not activate Linux watchdog device"),
    ],
)
def test_other_messages_do_not_hide_a_serious_one(message):
    others = [(level, text) for level in ("INFO", "ERROR") for text in ("a", "b", "no slot for pgha2")]
    assert [event.evidence for event in narrate(*others, message, message)].count(message[1]) == 1


def test_error_keeps_its_rows():
    entries = list(map(StoryEntry, narrate(MISMATCH, "something odd", WON)))
    shown = repr(omit_minor_blocks(entries, draw_story(entries, None, None, 200), 3))
    assert "system ID mismatch" in shown
    assert "something odd" not in shown


def test_text_and_evidence_have_no_secret_and_no_control_character():
    events = narrate("Wal position of Xk29\x1b[1mfj3mQp is ahead", "dsn: password=hunter22 \x1b]0;title\x07")
    assert len(events) == 2
    for event in events:
        assert event.sentence.isprintable()
        assert "Xk29" not in event.sentence and "hunter22" not in event.sentence


async def test_monitor_follows_the_log_again_after_a_lost_connection(monkeypatch):
    lab = MonitoredLab(monkeypatch)
    lab.patroni["pgha1"] = {"state": "running", "role": "primary"}
    node = lab.lab.nodes["pgha1"]
    async with lab.watched():
        await until(lambda: node.followers)
        assert not lab.lab.nodes["pgha2"].followers, "it has no Patroni"
        node.log(DEMOTES)
        await lab.until(lambda: lab.last("patroni").value.lease_left is not None)
        node.patroni_log.put_nowait(None)
        node.log(HAD)
        node.log(LEADS)
        await lab.until(lambda: lab.last("patroni").value.lease_left is None and len(lab.events()) >= 3)
    decisions = [event.decision for kind, event in lab.updates if kind == "event" and event.decision]
    assert decisions == ["demoted-no-etcd", "promoting", "promoted"]
    assert not node.followers
