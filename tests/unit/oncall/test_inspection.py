"""The questions that every night asks about the leader and the replicas."""

import pytest

from pghalab.cluster import postgres
from pghalab.cluster.server_role import ServerRole
from pghalab.image.node_programs import power_off
from pghalab.oncall import inspection
from pghalab.oncall.debrief import describe_result, describe_verdict
from tests.support.fake_lab.night import Game

STOPPED = "{} is not streaming: Patroni is not running."
STARTING = {"role": "replica", "state": "starting", "database_system_identifier": "7"}


@pytest.fixture
def game(tmp_path, own_state, monkeypatch):
    monkeypatch.setattr(inspection, "CHECK_EVERY", 0.0)
    monkeypatch.setattr(inspection, "ANSWERS_WITHIN_SECONDS", 0.0)
    return Game(tmp_path, monkeypatch)


def stop(game, *names):
    for name in names:
        del game.nodes[name].processes["patroni"]


def at_step(game, step, action):
    def run(node, command):
        if command == f"night {step}":
            action()
        return game.run(node, command)

    game.node.script = run


async def play(game, *actions, patience=0.0):
    """Play with one action for each time that the player is awake."""
    remaining = list(actions)

    async def act(attempt):
        if remaining:
            remaining.pop(0)()

    return await game.play(act, patience=patience)


async def test_stopped_replicas_spoil_the_win_at_once(game):
    attempt = await play(game, lambda: stop(game, "pgha2", "pgha3"), patience=3600.0)
    assert attempt.safe and not attempt.is_clean
    assert attempt.still_broken == [STOPPED.format("pgha2"), STOPPED.format("pgha3")]
    assert "not a clean win" in describe_verdict(attempt)
    assert describe_result(attempt) == "0 orders lost, 2 still broken"


async def test_replica_that_does_not_come_back_is_listed(game):
    attempt = await play(game, lambda: game.sources.patronis.update(pgha3=STARTING))
    assert attempt.still_broken == ["pgha3 is not streaming: Patroni reports `starting`."]


async def test_replica_can_come_back_after_the_ending(game, monkeypatch):
    streaming = game.sources.patronis["pgha3"]

    async def come_back(*arguments):
        game.sources.patronis["pgha3"] = streaming

    monkeypatch.setattr(inspection, "sleep_after_attempt", come_back)
    assert (await play(game, lambda: game.sources.patronis.update(pgha3=STARTING), patience=3600.0)).is_clean


async def test_closed_shop_is_counted_without_a_wait(game):
    game.prints["ending"] = "closed"
    attempt = await play(game, lambda: game.sources.patronis.update(pgha1=STARTING), patience=3600.0)
    assert attempt.still_broken == ["The cluster has no leader.", "pgha1 is not streaming: Patroni reports `starting`."]


async def test_two_leaders_are_listed_even_if_the_ending_kills_both(game):
    at_step(game, "ending", lambda: stop(game, "pgha1", "pgha2"))
    attempt = await play(game, lambda: game.sources.patronis.update(pgha2=game.sources.patronis["pgha1"]))
    assert attempt.still_broken == ["pgha1 and pgha2 were leaders when you went to bed."]


async def test_ending_does_not_hide_a_broken_replica(game):
    at_step(game, "ending", lambda: stop(game, "pgha2", "pgha3"))
    attempt = await play(game, lambda: game.sources.patronis.update(pgha2=STARTING))
    assert attempt.still_broken == ["pgha2 was not streaming when you went to bed."]


async def test_second_bedtime_leaves_out_only_the_victims_of_the_ending(game):
    def fail_over_and_wreck():
        game.sources.patronis["pgha2"] = game.sources.patronis["pgha1"]
        stop(game, "pgha3")

    game.prints["ending"] = "closed"
    at_step(game, "ending", lambda: stop(game, "pgha1"))
    attempt = await play(game, lambda: None, fail_over_and_wreck)
    assert attempt.rang_again and attempt.still_broken == [STOPPED.format("pgha3")]


@pytest.mark.parametrize(("by_night", "faults"), [(True, []), (False, [STOPPED.format("pgha3")])])
async def test_server_without_power_is_left_out_only_if_the_night_cut_it(game, by_night, faults):
    def cut_power():
        stop(game, "pgha3")
        game.nodes["pgha3"].answers[inspection.POWER_OFF_RULE] = "dead"

    if by_night:
        at_step(game, "begin", cut_power)
        attempt = await play(game)
    else:
        attempt = await play(game, cut_power)
    assert attempt.still_broken == faults


def test_power_off_leaves_the_rule_that_marks_a_dead_node():
    assert f"iptables -I {inspection.POWER_OFF_RULE}" in power_off.CUT


async def test_server_without_an_answer_is_no_clean_win(game):
    def disconnect():
        game.nodes["pgha3"].link = "down"

    attempt = await play(game, disconnect)
    assert attempt.safe and not attempt.is_clean and not attempt.still_broken
    assert [text.partition(":")[0] for text in attempt.unchecked] == ["whether pgha3 is streaming"]
    assert "a clean win could not be checked" in describe_verdict(attempt)


async def test_replicas_that_copy_from_each_other_spoil_the_win(game, monkeypatch):
    async def fetch_role(lab, name, **options):
        return ServerRole(name == "pgha1", "7", source={"pgha2": "pgha3", "pgha3": "pgha2"}.get(name, ""))

    monkeypatch.setattr(postgres, "fetch_role", fetch_role)
    attempt = await play(game)
    assert [text.partition(": ")[2] for text in attempt.still_broken] == ["pgha2 and pgha3 copy from each other."] * 2
