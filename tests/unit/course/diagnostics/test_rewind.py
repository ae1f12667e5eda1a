"""After a failover before lesson 12, the diagnosis names the old leader and its refused login, and no other server."""

import json
from contextlib import aclosing

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics import diagnose
from pghalab.course.templating import LabNames
from pghalab.lab.types import LabError
from tests.support.fake_lab.early_failover import (
    ATTEMPTS,
    PATRONI_LOG,
    SERVER_LOG,
    fail_over_early,
    put_config,
    read_recording,
)

OF_A_REPLICA = ("replica-diverged", "server-not-starting", "server-error", "patroni-error", "server-hangs")


@pytest.fixture
def find(lab, sources):
    async def find(*mistakes):
        async with aclosing(ClusterProbe(lab, sources)) as probe:
            return await diagnose(mistakes, probe, probe.data_nodes(), LabNames())

    return find


@pytest.mark.parametrize("has_restarted", [False, True])
async def test_old_leader_needs_a_rule_and_no_new_copy(lab, sources, find, has_restarted):
    fail_over_early(lab, sources, has_restarted=has_restarted)
    (diagnosis,) = await find("rewind-refused", *OF_A_REPLICA)
    assert (diagnosis.name, diagnosis.nodes) == ("rewind-refused", ("pgha1",))
    assert "the new leader pgha3 had no pg_hba rule" in diagnosis.problem
    assert "press `B`" in diagnosis.fix and "reinit" not in diagnosis.advice


async def test_old_leader_that_has_not_diverged_needs_no_rewind(lab, sources, find):
    fail_over_early(lab, sources)
    lab.nodes["pgha1"].answers[SERVER_LOG] = "LOG:  entering standby mode\n"
    assert await find("rewind-refused") == ()


@pytest.mark.parametrize(
    "attempt",
    ["INFO: primary_timeline=", "Patroni global thread_pool_size", 'server at "192.168.50.11", port 5432 failed'],
    ids=["has logged in", "has started again", "refused by another server"],
)
async def test_only_the_last_refusal_by_the_leader_counts(lab, sources, find, attempt):
    fail_over_early(lab, sources)
    lab.nodes["pgha1"].answers[ATTEMPTS] += f"{attempt}\n"
    assert await find("rewind-refused") == ()


async def test_failed_rewind_needs_a_new_copy(lab, sources, find):
    fail_over_early(lab, sources)
    old = lab.nodes["pgha1"]
    old.answers[ATTEMPTS] += f"ERROR: Failed to rewind\n{read_recording('attempts').splitlines()[-1]}\n"
    (diagnosis,) = await find("rewind-refused", "replica-diverged")
    assert diagnosis.name == "replica-diverged" and "First save the rows" in diagnosis.fix


async def test_refusal_before_a_successful_login_asks_for_no_new_copy(lab, sources, find):
    fail_over_early(lab, sources)
    old = lab.nodes["pgha1"]
    old.answers[ATTEMPTS] += "INFO: primary_timeline=\n"
    old.answers[PATRONI_LOG] += "2027-01-03 13:30:40,100 INFO: primary_timeline=2\n"
    assert await find("replica-diverged") == ()


@pytest.mark.parametrize(("age", "names"), [(10, []), (3600, ["replica-diverged"])])
async def test_patroni_that_has_just_started_may_still_rewind(lab, sources, find, age, names):
    fail_over_early(lab, sources, has_restarted=True)
    old = lab.nodes["pgha1"]
    old.answers[ATTEMPTS] = old.answers[PATRONI_LOG] = ""
    old.ages["patroni"] = age
    assert [diagnosis.name for diagnosis in await find("replica-diverged")] == names


async def test_advice_follows_the_rules(lab, sources, find):
    fail_over_early(lab, sources)
    config = json.loads(sources.dcs["config"])
    config["postgresql"]["pg_hba"] = ["local all all peer"]
    sources.dcs["config"] = json.dumps(config)
    assert "Wait a moment" in (await find("rewind-refused"))[0].fix, "the leader has not applied the list"
    put_config(lab, sources, config)
    assert "Add a rule for postgres" in (await find("rewind-refused"))[0].fix
    sources.logins["pgha1", "pgha3"] = (True, "")
    assert "Wait a moment" in (await find("rewind-refused"))[0].fix


async def test_leader_has_not_diverged_because_it_has_refused_a_replica(lab, sources, find):
    """The whole lab has restarted, and Patroni is still to be started."""
    fail_over_early(lab, sources, has_restarted=True)
    for name in sources.patronis:
        lab.nodes[name].processes = {"etcd": "postgres"}
    assert [diagnosis.nodes for diagnosis in await find("replica-diverged")] == []


@pytest.mark.parametrize(("state", "nodes"), [("streaming", []), ("", [("pgha2",)])])
async def test_late_answer_of_a_streaming_replica_is_not_a_hang(lab, sources, find, state, nodes):
    fail_over_early(lab, sources)
    sources.patronis["pgha2"]["replication_state"] = state
    query = sources.query

    async def answer_late(lab, node, sql, database):
        if node.name == "pgha2":
            raise LabError("pgha2 did not answer within 4 s", kind="no-answer")
        return await query(lab, node, sql, database)

    sources.query = answer_late
    assert [diagnosis.nodes for diagnosis in await find("server-hangs")] == nodes
