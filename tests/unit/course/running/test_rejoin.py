"""A preparation lets an old leader log in for its rewind, and leaves the rules and the data directory alone."""

import asyncio

import pytest

from pghalab.course.diagnostics.persistence import select_obstacle
from pghalab.course.running import preparation, waiting
from pghalab.course.running.preconditions import find_building_steps
from pghalab.course.running.waiting import wait_for_precondition
from pghalab.lab.types import CommandOutput
from pghalab.session.lab_tasks import rewind_old_leader
from tests.support.course.preparation import prepare, repair
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.early_failover import ATTEMPTS, WAL_COUNTS, fail_over_early, rewind
from tests.support.waiting import until

COURSE = shipped_course()
RULE = "'host postgres postgres 192.168.50.10/32 scram-sha-256'"
RELOAD = "psql -XAtc 'select pg_reload_conf()'"


@pytest.fixture
def runner(tmp_path, lab, sources, monkeypatch):
    """The lab after lesson 11 and a failover."""
    monkeypatch.setattr(preparation, "RECOVERY_SECONDS", 0.0)
    monkeypatch.setattr(waiting, "RETRY_EVERY", 0.0)
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.0)
    fail_over_early(lab, sources)
    runner = runner_on(lab, sources, tmp_path / "state", COURSE)
    for step in find_building_steps(COURSE, COURSE.lesson_of("hba-edit")):
        runner.tracker.mark_done(step.id)
    return runner


def on_rule(lab, effect):
    """Call `effect` when the leader loads the rule."""
    leader = lab.nodes["pgha3"]
    run = leader.run

    async def load(command, **options):
        if RULE in command:
            effect()
        return await run(command, **options)

    leader.run = load


def list_changes(lab):
    """Return the commands that have loaded rules, as `rule` or `reload`."""
    commands = [command for node in lab.nodes.values() for command in node.ran]
    assert not any("reinit" in command or "edit-config" in command for command in commands)
    return ["rule" if RULE in command else "reload" for command in commands if RELOAD in command]


async def test_preparation_lets_the_old_leader_rejoin(runner, lab, sources):
    on_rule(lab, lambda: rewind(lab, sources))
    ready, ran, lines = await prepare(runner, "pg-hba")
    assert (ready, ran, list_changes(lab)) == (True, [], ["rule", "reload"])
    assert lines[0].startswith("pgha3 is the leader after a failover. Patroni must rewind pgha1")
    assert "drops no committed transaction" in lines[1] and "rules are as before" in lines[-1]


@pytest.mark.parametrize(
    ("counts", "loss"), [("9 2\n", "has 2 committed transactions"), ("0 0\n", "may have"), ("", "may have")]
)
async def test_rewind_that_may_drop_commits_needs_consent(runner, lab, sources, counts, loss):
    lab.nodes["pgha1"].answers[WAL_COUNTS] = counts
    on_rule(lab, lambda: rewind(lab, sources))
    ready, _, lines = await prepare(runner, "pg-hba")
    assert (ready, list_changes(lab)) == (False, [])
    assert f"pgha1 {loss}" in lines[-1] and "press `B`" in lines[-1]
    assert any("--timeline=1 --start=0/5000060;" in command for command in lab.nodes["pgha1"].ran)
    await rewind_old_leader(runner, print)
    assert list_changes(lab) == ["rule", "reload"]


async def test_key_that_repairs_lets_the_old_leader_rejoin(runner, lab, sources):
    on_rule(lab, lambda: rewind(lab, sources))
    done, _ = await repair(runner)
    assert list_changes(lab) == ["rule", "reload"] and done.has_worked


async def test_wait_names_the_old_leader_and_lets_it_rejoin(runner, lab, sources):
    on_rule(lab, lambda: rewind(lab, sources))
    lines = []
    statuses = []
    assert await wait_for_precondition(runner, "replicas", 5.0, lines.append, statuses.append) is None
    assert statuses[0].progress == "Waiting for the cluster: pgha1 is not streaming"
    assert lines[0].startswith("pgha3 is the leader after a failover")


async def test_preparation_does_not_advise_a_preparation(runner):
    lab = await runner.diagnose_lab()
    assert "rewind-refused" in [diagnosis.name for diagnosis in lab.diagnoses]
    assert select_obstacle(lab) is None


async def test_failed_rewind_ends_the_preparation_without_a_new_copy(runner, lab):
    def fail():
        lab.nodes["pgha1"].answers[ATTEMPTS] += "ERROR: Failed to rewind\n"

    on_rule(lab, fail)
    ready, _, lines = await prepare(runner, "pg-hba")
    assert (ready, list_changes(lab)) == (False, ["rule", "reload"])
    assert "pg_rewind has failed on pgha1." in lines[-1] and "doctor --lab" in lines[-1]


async def test_rule_that_cannot_be_loaded_is_reported(runner, lab):
    lab.nodes["pgha3"].answers[RULE] = CommandOutput(2, "", "psql: error: no such socket\n", 0.0)
    ready, _, lines = await prepare(runner, "pg-hba")
    assert not ready and "pgha3 could not load the rule for the rewind of pgha1: psql: error" in lines[-1]


async def test_failed_reload_is_reported(runner, lab, sources):
    def rewind_and_refuse_reloads():
        rewind(lab, sources)
        lab.nodes["pgha3"].answers[RULE] = ""
        lab.nodes["pgha3"].answers[RELOAD] = CommandOutput(2, "", "psql: error: no such socket\n", 0.0)

    on_rule(lab, rewind_and_refuse_reloads)
    _, _, lines = await prepare(runner, "pg-hba")
    assert "rule may still be in force" in lines[-2] and "no such socket" in lines[-2]
    assert "as before" not in lines[-1]


async def test_stopped_preparation_withdraws_the_rule(runner, lab):
    task = asyncio.create_task(prepare(runner, "pg-hba"))
    await until(lambda: list_changes(lab) == ["rule"])
    task.cancel()
    await asyncio.wait([task])
    assert list_changes(lab) == ["rule", "reload"]


async def test_rule_that_the_user_has_just_added_is_enough(runner, lab, sources):
    sources.logins["pgha1", "pgha3"] = (True, "")
    await repair(runner)
    assert list_changes(lab) == []


async def test_old_leader_that_is_streaming_needs_no_rule(runner, lab, sources):
    rewind(lab, sources)
    assert (await prepare(runner, "pg-hba"))[0] and list_changes(lab) == []
