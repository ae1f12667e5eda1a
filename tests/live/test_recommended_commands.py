"""The commands that lessons and nights recommend between their steps. They share one lab, which saves minutes."""

from __future__ import annotations

import asyncio
import re
import shlex

from tests.support.live.node_reader import Reader
from tests.support.live.recommended_commands import find_command, read_lesson
from tests.support.live.subjects import COURSE

SERVERS = "host=pgha1,pgha2,pgha3 connect_timeout=2 target_session_attrs=read-write"
STANDBYS = "psql -Atc 'show synchronous_standby_names'"
STREAMING = "psql -Atc \"select count(*) from pg_stat_replication where state = 'streaming'\" | grep -x 2"
# Lesson, the first words of a command, and a pattern of its output on the leader.
QUERIES = (
    ("faults", "etcdctl alarm", r"\A\Z"),
    ("gitlab", "patronictl list", "Leader"),
    ("gitlab", 'psql -c "select slot_name', r"\| t +\| reserved"),
    ("gitlab", 'psql -c "show archive_command', "/bin/true"),
    ("gocardless", "patronictl list  ", "Receive LSN"),
    ("gocardless", "patronictl list -f", '"Tags"'),
    ("old-leader", "patronictl show-config", "use_pg_rewind: true"),
    ("full-disk", "psql", "pg_default"),
    ("full-disk", "df", "Use%"),
)
# A server of version 17 without checksums, and a new database of version 18.
CHECK_UPGRADE = """\
set -e
cd "$(mktemp -d)"
/opt/postgresql/17/bin/initdb -N -A peer old > /dev/null
/opt/postgresql/17/bin/pg_ctl start -s -D old -l log
psql -h /tmp -Atc '{query}' | grep -x off
/opt/postgresql/17/bin/pg_ctl stop -s -D old
/opt/postgresql/18/bin/initdb -N -A peer {option} new > /dev/null
/opt/postgresql/18/bin/pg_upgrade --check --link -b /opt/postgresql/17/bin -d old -D new
"""
REBUILD = """\
sudo systemctl stop etcd && rm -r /pgha/data/etcd/member &&
sed -i -E '/^initial-cluster:/s/,pgha3=[^"]*//; s/(cluster-token:).*/\\1 rebuilt/' /pgha/config/etcd.yaml &&
sed -i 's/^initial-cluster-state:.*/{state}/' /pgha/config/etcd.yaml
"""


async def test_recommended_commands_work(runner):
    reader = Reader(runner)
    await reader.wait("pgha1", STREAMING)
    await asyncio.gather(_read_cluster(reader), _upgrade_without_checksums(reader))
    await _create_application_role(reader)
    await _edit_rules(reader)
    await _lose_synchronous_replicas(reader)
    await _answer_switchover(reader)
    await _rebuild_etcd_on_two_machines(reader)


async def _read_cluster(reader):
    for lesson, start, pattern in QUERIES:
        command = find_command(read_lesson(lesson), start)
        assert re.search(pattern, await reader.run("pgha1", command)), command
    (alerts,) = reader.read_commands("own-alerts")
    assert "pg_replication_slots" in await reader.run("pgha1", alerts)
    status = find_command(COURSE.step("leader-list").notes, "curl http://pgha1:8008")
    assert '"role"' in await reader.run("pgha1", status)
    for start in ("pg_last_wal_receive", "pg_last_wal_replay"):
        position = find_command(read_lesson("gocardless"), start)
        assert "/" in await reader.run("pgha2", f"psql -Atc 'select {position}'")
    reinit = find_command(read_lesson("gitlab"), "patronictl reinit CLUSTER")
    reinit = reinit.replace("CLUSTER MEMBER", "pgha_patroni_cluster pgha1")
    assert "No replica among provided members" in await reader.run("pgha1", f"exec 2>&1; ! {reinit}")
    options = (find_command(read_lesson("clients"), start) for start in ("host=", "connect_timeout=", "keepalives_"))
    assert await reader.run("pgha4", f"psql '{' '.join(options)}' -Atc 'select pg_is_in_recovery()'") == "f"


async def _upgrade_without_checksums(reader):
    query, option = (find_command(read_lesson("major-upgrade"), start) for start in ("show data", "--no-data"))
    assert "Clusters are compatible" in await reader.run("pgha5", CHECK_UPGRADE.format(query=query, option=option))


async def _create_application_role(reader):
    starts = ("create role", "\\password app", "create database")
    options = " ".join(f"-c {shlex.quote(find_command(read_lesson('leader'), start))}" for start in starts)
    await reader.run("pgha1", f"psql -v ON_ERROR_STOP=1 {options}", "secret\nsecret\n")
    await reader.run("pgha1", "PGPASSWORD=secret psql -h 127.0.0.1 -U app app -c 'create table own ()'")


async def _edit_rules(reader):
    """Paste the list of lesson 12 in an editor."""
    (command,) = reader.read_commands("hba-edit")
    edit_config, rules = re.fullmatch(r"(?s)(.*edit-config) .*?\n(  pg_hba:.*\n)PATCH\s*", command).groups()
    await reader.run("pgha1", "cat > /tmp/rules", rules)
    editor = "#!/bin/sh\nsed -i '/^postgresql:/r /tmp/rules' $1\n"
    await reader.run("pgha1", "cat > /tmp/editor && chmod +x /tmp/editor", editor)
    before = await reader.run("pgha1", "patronictl show-config")
    await reader.run("pgha1", "patronictl edit-config --force -s postgresql.pg_hba=null")
    await reader.run("pgha1", f"EDITOR=/tmp/editor {edit_config}", "y\n")
    assert await reader.run("pgha1", "patronictl show-config") == before


async def _lose_synchronous_replicas(reader):
    text = read_lesson("lost-rows")

    async def configure(setting):
        await reader.run("pgha1", "patronictl edit-config --force --apply -", setting)

    await configure(find_command(text, "synchronous_mode: quorum"))
    await reader.wait("pgha1", f"{STANDBYS} | grep 'ANY 1 (.*,'")
    for replica in ("pgha2", "pgha3"):
        await reader.run(replica, "pkill -STOP -f '^postgres.*walreceiver'")
        await reader.run("pgha1", f"psql -c 'create table without_{replica} ()' && {STANDBYS} | grep {replica}")
        await reader.run(replica, "pkill -CONT -f '^postgres.*walreceiver'")

    await configure(find_command(text, "synchronous_mode: true"))
    await reader.wait("pgha1", f"{STANDBYS} | grep -Ex '[[:alnum:]]+'")
    standby = "pgha" + (await reader.run("pgha1", STANDBYS))[-1]
    # PostgreSQL has the name two seconds before etcd, and Patroni hands the role over only if etcd has it.
    await reader.wait("pgha1", f"patronictl list | grep '{standby} .*Sync Standby'")
    await reader.run(standby, "sudo systemctl stop patroni")
    await reader.run("pgha1", f"{STANDBYS} | grep . | grep -v {standby}")
    await configure("synchronous_mode: null")
    await reader.run(standby, "sudo systemctl start patroni")
    await reader.wait("pgha1", f"{STREAMING} && ! {STANDBYS} | grep .")


async def _answer_switchover(reader):
    """Enter accepts each value except the candidate, as lesson 14 shows."""
    await reader.wait("pgha1", "test $(patronictl list | grep -c streaming) = 2")
    hint = COURSE.step("switchover-pgha1").hints[-1]
    await reader.run("pgha1", find_command(hint, "patronictl switchover"), "\npgha2\n\ny\n")
    await reader.wait("pgha2", STREAMING)


async def _rebuild_etcd_on_two_machines(reader):
    """Three machines are gone for good, and the replica that is left lacks the newest rows."""
    await reader.run("pgha2", "psql -c 'alter role replicator nologin'")
    await reader.run("pgha2", "psql -c 'select pg_terminate_backend(pid, 60000) from pg_stat_replication'")
    await reader.run("pgha2", "psql -c 'create table orders as select generate_series(1, 1000)'")
    await reader.run("pgha1", "! psql -c 'table orders'")
    for lost in ("pgha3", "pgha4", "pgha5"):
        await reader.run(lost, "pkill -9 -x 'patroni|postgres|etcd'")
    await reader.wait("pgha2", "psql -Atc 'select pg_is_in_recovery()' | grep t")

    left = ("pgha1", "pgha2")
    state = find_command(read_lesson("etcd-loss"), "initial-cluster-state:")
    await asyncio.gather(*(reader.run(name, REBUILD.format(state=state)) for name in left))
    await asyncio.gather(*(reader.run(name, "sudo systemctl start etcd") for name in left))
    await reader.wait("pgha1", f"psql '{SERVERS}' -c 'alter role replicator login'")
    assert await reader.run("pgha1", f"psql '{SERVERS}' -Atc 'select count(*) from orders'") == "1000"
    await reader.wait("pgha1", "psql -Atc 'select count(*) from orders' | grep -x 1000")
