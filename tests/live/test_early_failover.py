"""The leader crashes while the user builds the cluster: after lesson 11, and in the middle of lessons 12 and 13."""

import asyncio
import time
from contextlib import aclosing

import pytest

from pghalab.course.diagnostics.setting_sources import HBA_FILE
from pghalab.lab.polling import sleep_after_attempt
from pghalab.lab.settings import save_settings
from pghalab.session.lab_tasks import rewind_old_leader
from tests.support.live.cluster import wait_on_node
from tests.support.live.course_lab import CourseLab
from tests.support.live.mistakes import AFTER_EARLY_FAILOVER

MAX_WAIT_SECONDS = 240
FALSE_ADVICE = ("reinit", "does not answer.", "cannot replicate")


async def run_command(lab, *words):
    """Run pghalab, and check that it has blamed no server for the wrong reason."""
    output = await asyncio.to_thread(lab.pghalab, *words)
    print(output)
    assert not [advice for advice in FALSE_ADVICE if advice in output]
    return output


async def read_on_servers(lab, command):
    """Return the output of a command on each server."""
    async with lab.open_runner() as runner:
        servers = list(runner.lab.nodes.values())[:3]
        return [(await server.run(command, user="postgres")).stdout for server in servers]


async def crash_leader(lab, last_command="true"):
    """Kill Patroni and PostgreSQL on the leader, and return its name when another server has taken over."""
    async with lab.open_runner() as runner:
        async with aclosing(runner.evaluator.new_probe()) as probe:
            servers = probe.data_nodes()
            leader = await probe.leader()
        await leader.run(f"{last_command}; killall -9 patroni postgres", user="postgres")
        others = " || ".join(f"curl -sf -m 5 {server.name}:8008/primary" for server in servers if server is not leader)
        await wait_on_node(leader, others, MAX_WAIT_SECONDS)
        return leader.name


async def wait_for_lockout(lab, old_leader):
    """Start Patroni on the old leader, and wait until the doctor names its refused login as the only problem."""
    async with lab.open_runner() as runner, asyncio.timeout(MAX_WAIT_SECONDS):
        await runner.lab.nodes[old_leader].run("sudo systemctl start patroni", user="postgres")
        while True:
            began = time.monotonic()
            diagnoses = (await runner.diagnose_lab()).diagnoses
            problems = {diagnosis.name: diagnosis.nodes for diagnosis in diagnoses if diagnosis.severity != "notice"}
            print(problems)
            assert "replica-diverged" not in problems
            if problems == dict.fromkeys(AFTER_EARLY_FAILOVER, (old_leader,)):
                return
            await sleep_after_attempt(began, 1.0)


async def test_tutorial_is_finished_after_unplanned_failovers(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    lab = CourseLab(settings, engine)
    await run_command(lab, "goto", "pg-hba")
    count_copies = "grep -c 'replica has been created' /var/log/patroni/patroni.log"
    copies = await read_on_servers(lab, count_copies)
    rules = await read_on_servers(lab, f"cat {HBA_FILE}")

    # After lesson 11. The restart leaves a server that exits at each start.
    old_leader = await crash_leader(lab)
    await wait_for_lockout(lab, old_leader)
    await asyncio.to_thread(lab.pghalab, "restart")
    assert f"Rewound {old_leader}" in await run_command(lab, "goto", "pg-hba")
    assert await read_on_servers(lab, f"cat {HBA_FILE}") == rules
    logins = await read_on_servers(lab, f"for n in 1 2 3; do psql -h {settings.prefix}$n -c '' 2>&1; done")
    assert [output.count("no pg_hba.conf entry") for output in logins] == [3, 3, 3]

    # The same, but the old leader has a table that its replicas never got.
    old_leader = await crash_leader(lab, "pkill -STOP -f '^postgres: .*walsender'; psql -c 'create table mine ()'")
    with pytest.raises(AssertionError, match=f"{old_leader} has 1 committed transaction that"):
        await run_command(lab, "goto", "pg-hba")
    async with lab.open_runner() as runner:
        await rewind_old_leader(runner, print)
    assert await read_on_servers(lab, "psql -Atc \"select to_regclass('mine') is null\"") == ["t\n"] * 3

    # In lesson 12, before its rules. Patroni is still stopped on the old leader.
    await run_command(lab, "run", "--lesson", "pg-hba", "--to", "hba-refused")
    old_leader = await crash_leader(lab)
    assert f"Rewound {old_leader}" in await run_command(lab, "run", "--lesson", "pg-hba")

    # In lesson 13, Patroni needs no help.
    await run_command(lab, "run", "--lesson", "replication", "--to", "replication-create")
    await crash_leader(lab)
    assert "Rewound" not in await run_command(lab, "run", "--lesson", "replication")
    await run_command(lab, "goto", "switchover")
    assert await read_on_servers(lab, count_copies) == copies
