"""Messages that repeat, mislead or are unknown, and their way through the monitor."""

import pytest

from pghalab.cluster.models import ClusterState
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.narrator import MAX_UNKNOWN_MESSAGES, Narrator
from pghalab.redact import Secrets
from tests.unit.monitored_lab import MonitoredLab
from tests.waiting import until

LEADS = "no action. I am (pgha1), the leader with the lock"
FOLLOWS = "no action. I am (pgha1), a secondary, and following a leader (pgha2)"
WON = "promoted self to leader by acquiring session lock"
HAD = "promoted self to leader because I had the session lock"
DEMOTES = "demoting self because DCS is not accessible and I was a leader"


def narrate(*messages):
    events = []
    narrator = Narrator(Secrets(["Xk29fj3mQp"]), events.append)
    for second, message in enumerate(messages):
        narrator.read(LogLine("pgha1", second, "INFO", message), ClusterState())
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
