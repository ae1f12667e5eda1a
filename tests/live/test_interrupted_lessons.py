"""Lessons with plain steps after interruptions, and after mistakes that need a new start of the lesson."""

import asyncio

import pytest

from pghalab.course.events import OutputPrinted, StepEnded, explain
from pghalab.course.running.run_options import RunOptions
from pghalab.course.templating import fill_placeholders

pytestmark = pytest.mark.soak
AGAIN = "starts again"


async def attempt(lab, step_id, command, *, node=None, wrong=""):
    """Type a command instead of a step's own. Wait until the step is done, or until it names what is `wrong`."""
    async with lab.open_runner() as runner:
        step = runner.course.step(step_id)
        assert not (await runner.evaluate(step_id)).done
        target = await runner.fetch_target(step)
        text = fill_placeholders(runner.names.adapt_command(command), runner.values)
        name = runner.names.adapt_text(node) if node else target.node
        print(await runner.lab.nodes[name].run(text, user="postgres", timeout=180))
        async with asyncio.timeout(180):
            while True:
                status = await runner.evaluate(step_id)
                findings = [explain(result) for result in status.results if not result.ok]
                if status.done or (wrong and any(wrong in finding for finding in findings)):
                    break
                print(findings)
                await asyncio.sleep(2)
        assert status.done != bool(wrong), findings


async def test_failover_names_mistakes(cluster):
    cluster.pghalab("goto", "failover-kill")
    await attempt(cluster, "failover-kill", "killall -9 patroni", wrong="you get a split brain")
    await attempt(cluster, "failover-kill", "killall postgres; pg_ctl stop", wrong="That is not a crash")
    assert AGAIN in cluster.pghalab("goto", "failover-return")
    await attempt(cluster, "failover-return", "systemctl start patroni", wrong="Patroni is not running")
    await attempt(cluster, "failover-return", "nohup patroni /pgha/config/patroni.yaml > /dev/null 2>&1 &")
    cluster.pghalab("goto", "quorum-lost")
    await attempt(cluster, "quorum-lost", "systemctl stop etcd", wrong="etcd is still running")
    cluster.pghalab("goto", "quorum-repair")
    await attempt(cluster, "quorum-repair", "sudo systemctl start patroni", node="pgha1", wrong="no majority")
    await attempt(cluster, "quorum-repair", "sudo systemctl start etcd", node="pgha5")
    cluster.pghalab("run", "--lesson", "failover")


LEADER = "'host=pgha1,pgha2,pgha3 target_session_attrs=read-write'"
MOVE_PORT = "pg_ctl restart -s -l /tmp/fenced.log -o '-p 5433'"
COPY_ROWS = f"""psql -p 5433 -c 'copy writes to stdout' | psql {LEADER} -1 -c 'create temp table saved (like writes)' \
-c 'copy saved from stdin' -c 'insert into writes table saved on conflict do nothing'"""


async def test_split_brain_survives_interruptions(cluster):
    cluster.pghalab("goto", "two-kill")
    await attempt(cluster, "two-kill", "pkill patroni", wrong="Without `-9`")
    assert AGAIN in cluster.pghalab("goto", "two-rescue")
    assert "started Patroni" not in cluster.pghalab("goto", "two-rescue"), "it would delete the orders"
    cluster.pghalab("snapshot", "split")
    cluster.pghalab("restore", "split")
    assert AGAIN in cluster.pghalab("goto", "two-rescue")
    cluster.pghalab("restart")
    assert AGAIN in cluster.pghalab("goto", "two-rescue")
    await attempt(cluster, "two-rescue", "psql -c 'set default_transaction_read_only = on'", wrong="still accepts")
    await attempt(cluster, "two-rescue", MOVE_PORT, wrong="lacks confirmed orders")
    await attempt(cluster, "two-rescue", f"{COPY_ROWS} && pg_ctl stop")
    cluster.pghalab("goto", "two-restart")
    await attempt(cluster, "two-restart", "sudo systemctl start patroni", wrong="is not the leader")
    switchover = "patronictl failover --candidate {{stopped_leader}} --force | grep Success"
    await attempt(cluster, "two-restart", f"until {switchover}; do sleep 2; done")
    cluster.pghalab("run", "--lesson", "two-servers")


RESTORE = "pgbackrest --stanza=pgha --pg1-path=/pgha/data/restored --archive-mode=off restore"
OPTIONS = "-c listen_addresses= -c hba_file=/pgha/data/restored/pg_hba.conf"
START_COPY = f"pg_ctl -s -D /pgha/data/restored -l /tmp/restored.log -o '{OPTIONS}' start"
PAUSED = "until psql -Atc 'select pg_is_wal_replay_paused()' | grep t; do sleep 0.5; done"
COPY_PRICES = f"psql -c 'copy prices to stdout' | psql {LEADER} -1 -c 'truncate prices' -c 'copy prices from stdin'"


async def test_backup_survives_interruptions(cluster):
    cluster.pghalab("goto", "backup-restore")
    inclusive = f"{RESTORE} --type=xid --target={{{{drop_transaction}}}} --target-action=promote"
    await attempt(cluster, "backup-restore", inclusive, wrong="or it drops the table again")
    cluster.pghalab("snapshot", "dropped")
    cluster.pghalab("restore", "dropped")
    assert AGAIN not in cluster.pghalab("goto", "backup-restore"), "the shop continues, and creates no table"
    cluster.pghalab("restart")
    assert AGAIN in cluster.pghalab("goto", "backup-copy")
    await attempt(cluster, "backup-copy", f"pg_dump -s -t writes | psql {LEADER}", wrong="lacks confirmed orders")
    await attempt(cluster, "backup-copy", f"pg_dump -a -t writes | psql {LEADER}")
    cluster.pghalab("goto", "backup-prices")
    await attempt(cluster, "backup-prices", f"psql {LEADER} -c 'update prices set cents = 1'", wrong="differs")
    restore = f"{RESTORE} --type=time --target='{{{{last_good_moment}}}}'"
    await attempt(cluster, "backup-prices", f"{restore} && {START_COPY} && {PAUSED} && {COPY_PRICES}")
    cluster.pghalab("goto", "backup-replica")
    await attempt(cluster, "backup-replica", "sudo systemctl start patroni", wrong="was not restored")
    cluster.pghalab("run", "--lesson", "backup")


BASE_CONF = "/pgdata/17/data/postgresql.base.conf"
START_TIME = "psql -Atc 'select pg_postmaster_start_time()'"


async def run_step(runner, step_id, command=None):
    """Run a step, and return its end and its output."""
    events = [event async for event in runner.run(step_id, RunOptions(command=command))]
    output = "".join(event.output.text for event in events if isinstance(event, OutputPrinted))
    (end,) = [event for event in events if isinstance(event, StepEnded)]
    print(output, end)
    return end, output


async def test_refusal_of_patronictl_fails_the_step_at_once(cluster):
    cluster.pghalab("goto", "week-replicas")
    async with cluster.open_runner() as runner:
        target = await runner.fetch_target(runner.course.step("week-replicas"))
        first, second = target.command.strip().splitlines()
        (name,) = [word for word in first.split() if word in runner.lab.nodes]
        replica = runner.lab.nodes[name]
        others = [node for node in list(runner.lab.nodes.values())[:3] if node is not replica]
        started = [(await node.run(START_TIME, user="postgres")).stdout for node in others]
        assert all(started) and "--role replica" in second
        await replica.run(f"echo 'no_such_setting = 1' >> {BASE_CONF}", user="postgres")
        try:
            end, output = await run_step(runner, "week-replicas")
            assert (end.outcome, end.code) == ("failed", "command")
            assert f"Failed: restart for member {name}, status code=503" in end.reason
            assert "Success" not in output
            assert [(await node.run(START_TIME, user="postgres")).stdout for node in others] == started
            end, _ = await run_step(runner, "week-replicas", f"patronictl switchover --candidate {name} --force")
            assert (end.outcome, end.code) == ("failed", "command")
            assert "Switchover failed, details: 412" in end.reason
            assert end.seconds < 30, "the checks would wait as long"
        finally:
            await replica.run(f"sed -i /no_such_setting/d {BASE_CONF}*", user="postgres")
            await replica.run("heal", user="postgres", timeout=180)
    cluster.pghalab("run", "--lesson", "maintenance", "--to", "week-replicas")
    cluster.pghalab("reset", "maintenance", "--yes")
