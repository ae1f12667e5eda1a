"""The upgrade of lesson 37 on a cluster with pgBackRest: without `stanza-upgrade`, no WAL is archived."""

from __future__ import annotations

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from tests.support.live.cluster import start_etcd, wait_on_node
from tests.support.live.recommended_commands import find_command, read_lesson

CONFIGURE = """
cat > /etc/pgbackrest.conf <<END
[global]
repo1-host=pgha5
repo1-host-user=postgres
start-fast=y

[shop]
pg1-path=/pgdata/17/shop
pg1-socket-path=/tmp
END
pgbackrest --stanza=shop stanza-create && patronictl edit-config --force \\
  -p "archive_command=pgbackrest --stanza=shop archive-push %p"
"""
BACKUP = """
pgbackrest --stanza=shop --type=full --reset-repo1-host --pg1-host=pgha4 --pg1-path={path} --pg1-socket-path=/tmp backup
"""
# postgres may write the file, but `sed -i` would create another one beside it.
CORRECT_PATH = """\
text=$(sed 's#/pgdata/17#/pgdata/18#' /etc/pgbackrest.conf)
echo "$text" > /etc/pgbackrest.conf
"""
# The replica is on the machine with the repository.
OLD_PATH = """\
printf '[shop]\\npg1-path=/pgdata/17/shop\\npg1-socket-path=/tmp\\n' > /etc/pgbackrest.conf
"""
SWITCH = "psql -h /tmp -qAtc 'select pg_switch_wal()' > /dev/null; "
ARCHIVED = "psql -h /tmp -Atc 'select archived_count > 0, failed_count from pg_stat_archiver'"


@pytest.mark.nodes(5)
@pytest.mark.parametrize("forgotten", [False, True])
async def test_wal_is_archived_after_the_upgrade(lab, state, forgotten):
    await lab.up()
    await start_etcd(lab)
    runner = Runner.open(lab, state, course=load_course())
    leader, repository = list(lab.nodes.values())[3:]

    async def take(*steps):
        for step in steps:
            events = [event async for event in runner.run(f"upgrade-{step}")]
            assert events[-1].outcome == "done", events[-1]

    async def run(node, command):
        done = await node.run(runner.names.adapt_command(command), user="postgres", timeout=180)
        assert done.exit_status == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    await take("start")
    await run(leader, CONFIGURE)
    await wait_on_node(leader, "psql -h /tmp -Atc 'show archive_command' | grep pgbackrest")
    await run(repository, BACKUP.format(path="/pgdata/17/shop"))
    wal = await run(leader, "psql -h /tmp -Atc 'select left(last_archived_wal, 24) from pg_stat_archiver'")
    fetch = find_command(read_lesson("backup"), "pgbackrest --stanza=pgha archive-get").replace("=pgha", "=shop")
    assert "rmgr" in await run(leader, f"{fetch} && pg_waldump -n 1 /tmp/FILE".replace("FILE", wal))
    await take("prepare", "stop", "stop-replica", "run", "keys")

    advice = find_command(read_lesson("major-upgrade"), "pgbackrest --stanza")
    if not forgotten:
        await run(leader, CORRECT_PATH + advice)
    await take("new")
    if forgotten:
        await wait_on_node(leader, f"{SWITCH}{ARCHIVED} | grep '^f|[1-9]'")
        await run(leader, CORRECT_PATH)
        # Each failing attempt to archive holds the stanza's lock for a moment.
        await wait_on_node(leader, "pgbackrest --stanza=shop stanza-upgrade")
        await wait_on_node(leader, f"{ARCHIVED} | grep '^t'")
    else:
        await wait_on_node(leader, f"{SWITCH}{ARCHIVED} | grep '^t|0'")

    await run(repository, BACKUP.format(path="/pgdata/18/shop"))
    backups = await run(repository, "pgbackrest --stanza=shop --reset-repo1-host info")
    assert "db (prior)" in backups and "db (current)" in backups
    if forgotten:
        return

    await take("stop-new")
    await run(repository, OLD_PATH + advice)
    await take("back")
    await run(repository, "pgbackrest --stanza=shop check")
    assert (await run(repository, ARCHIVED)) == "t|0"
