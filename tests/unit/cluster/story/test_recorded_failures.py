"""The stories of failures that were caused on a real lab."""

import pytest

from pghalab.cluster.story.drawing import draw_story, fit_blocks, omit_minor_blocks
from pghalab.cluster.story.entries import list_entries
from pghalab.cluster.story.situation import explain_situation, is_failing
from pghalab.cluster.tables import measure_line
from tests.support.cluster.stories import FAILURES, play_failure

RETURN = "crash-recovery rewinding starting-replica following"


@pytest.mark.parametrize("name", FAILURES)
def test_each_new_timeline_is_one_promotion(name):
    first, *_, last = play_failure(name)
    leader = last.patroni.value.holder
    timelines = leader.timeline - first.patroni.value.holder.timeline
    assert [event.node for event in last.events if event.decision == "promoted"] == [leader.name] * timelines
    assert [event.evidence for event in last.events if event.decision == "unknown"] == []
    assert not is_failing(last)


@pytest.mark.parametrize(
    ("name", "decisions", "situation"),
    [
        ("crash", RETURN, "are waiting for {}'s key to expire"),
        ("kill-postgres", "restarting-primary", "PostgreSQL on {} is down, but no replica takes over"),
        ("kill-patroni", "demoted-replaced rewinding starting-replica following", "writes: {} has no Patroni"),
        ("cut-etcd", "demoted-no-etcd following", "The leader key is free"),
        ("cut-etcd-failsafe", "failsafe key-retaken", "The key has expired, but failsafe mode keeps {}"),
        ("cut-etcd-and-replicas", "demoted-no-etcd promoting promoted", "have less WAL than {}, which cannot reach"),
        ("cut-replicas", RETURN, "{} accepts writes, but they do not reach"),
        ("cut-replicas-sync", RETURN, "Commits on {} are waiting"),
        ("freeze", "demoted-replaced rewinding starting-replica following", "both accept writes"),
        ("stop-etcd", "demoted-no-etcd promoting promoted", "3 of 5 etcd members are still a quorum"),
        ("stop-etcd", "demoted-no-etcd promoting promoted", "etcd has no quorum, so no server"),
        ("switchover", "switchover key-released following", "The leader key is free"),
    ],
)
def test_old_leader_tells_each_decision_once(name, decisions, situation):
    states = play_failure(name)
    leader = states[0].patroni.value.leader
    told = [event.decision for event in states[-1].events if event.node == leader]
    assert [decision for decision in told if decision not in ("etcd-retry", "sync-assigned")] == decisions.split()
    assert any(situation.format(leader) in explain_situation(state).text for state in states)


def test_replica_that_is_not_synchronous_gets_the_reason_that_it_does_not_log():
    states = play_failure("crash-two-sync")
    (event,) = [event for event in states[-1].events if event.decision == "not-synchronous"]
    assert event.inferred and "not the healthiest" in event.evidence
    situation = explain_situation(next(state for state in states if event in state.events))
    assert situation.text == f"No server takes over: {event.node} is not a synchronous standby."
    assert situation.inferred


@pytest.mark.parametrize("name", sorted(set(FAILURES) - {"crash-two-sync", "cut-etcd-and-replicas"}))
def test_election_that_will_succeed_is_never_called_hopeless(name):
    assert not any("No server takes over" in explain_situation(state).text for state in play_failure(name))


@pytest.mark.parametrize("width", [30, 46, 78])
def test_sentences_are_wrapped_and_not_cut(width):
    for name in FAILURES:
        entries = list_entries(play_failure(name)[-1])
        for entry, block in zip(entries, draw_story(entries, None, None, width), strict=True):
            assert max(map(measure_line, block)) <= width
            drawn = "".join(cell.text for line in block for cell in line)
            assert entry.event.kind == "leader" or entry.event.text.replace(" ", "") in drawn.replace(" ", "")


def test_few_rows_keep_the_reasons_of_a_failover():
    entries = list_entries(play_failure("cut-etcd")[-1])
    blocks = draw_story(entries, None, None, 100)
    assert "demoting self" not in repr(fit_blocks(blocks, 9))
    shown = repr(fit_blocks(omit_minor_blocks(entries, blocks, 9), 9))
    assert "demoting self" in shown
    assert "promoted self" in shown
    assert omit_minor_blocks(entries, blocks, 100) == blocks


@pytest.mark.parametrize("since", [None, 0.0])
def test_loss_of_the_quorum_has_no_time_that_contradicts_a_measurement(since):
    entries = list_entries(play_failure("stop-etcd")[-1])
    blocks = draw_story(entries, None, since, 100)
    times = [block[0][0].text for block in blocks]
    untimed = [entry.event.kind for entry, time in zip(entries, times, strict=True) if time.isspace()]
    assert untimed == ["quorum"]
    assert len(set(map(len, times))) == 1
