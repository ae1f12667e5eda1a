"""Causes the messages that answers explain and no step prints, and looks for their signs as these answers do.

With PGHALAB_RECORD_MESSAGES=1, it writes the lines that the unit tests paste into the search.
"""

import os
from contextlib import closing

import pytest

from pghalab.course.answers.pages import list_commands, to_pattern
from pghalab.course.search import CourseSearch
from tests.support.course.messages import RECORDING, find_lines, list_unprinted_messages
from tests.support.live.node_reader import PATRONI_FILE, Reader
from tests.support.live.subjects import COURSE

pytestmark = pytest.mark.soak

LOG = "/var/log/patroni/patroni.log"
DATA = "/pgdata/17/data"
ALL_LOGS = f"cat /var/log/patroni/* /var/log/etcd/* {DATA}/log/*.log /tmp/*.out 2> /dev/null || true"
STREAMING = "test $(patronictl list | grep -c streaming) = 2"
VALUES = {"API_URL": "http://pgha2:8008", "PG_LOG": f"$(ls -t {DATA}/log/*.log | head -n 1)"}
STRANGER = """\
sudo systemctl stop etcd
sed -e 's/cluster-token: .*/cluster-token: other/; s|^data-dir: .*|data-dir: /tmp/other|' /pgha/config/etcd.yaml \\
  > /tmp/etcd.yaml
etcd --config-file /tmp/etcd.yaml > /tmp/etcd.out 2>&1 &
until grep -q 'cluster ID mismatch' /tmp/etcd.out; do sleep 0.2; done
kill -9 $!; wait $! || true
sudo systemctl start etcd"""


def read_first_command(answer):
    return to_pattern(VALUES).sub(lambda name: VALUES[name[0]], list_commands(COURSE.find_answer(answer))[0])


class AnswerReader(Reader):
    """Follows answers, and keeps all that the nodes print."""

    printed = ""

    async def keep(self, name, command):
        """Keep the output of a command, whatever its exit status."""
        output = await self.run(name, f"({command}) 2>&1 || true")
        self.printed += f"{output}\n"
        return output

    async def follow(self, name, answer):
        return await self.run(name, read_first_command(answer))

    async def keep_logs(self, *names):
        for name in names:
            await self.keep(name, ALL_LOGS)


async def test_messages_are_real_and_their_answers_work(runner):
    reader = AnswerReader(runner)
    await reader.wait("pgha1", STREAMING)
    causes = (
        fail_first_start,
        misconfigure_programs,
        deny_directories_and_ports,
        refuse_switchover,
        stop_server_in_maintenance_mode,
        choose_ttl,
        break_archive,
        restart_in_maintenance_mode,
        block_rest_api,
        lack_tablespace,
        refuse_replicas,
        lose_leader,
    )
    for cause in causes:
        print(cause.__name__)
        await cause(reader)
    await reader.take("faults-4")
    await reader.keep("pgha4", "etcdctl put full disk")
    assert "NOSPACE" in await reader.follow("pgha4", "etcd-full")
    await remove_member(reader)
    await reader.keep_logs("pgha1", "pgha2", "pgha3", "pgha4", "pgha5")
    check_messages(reader)


def check_messages(reader):
    lines = find_lines(list_unprinted_messages(COURSE), reader.printed)
    if os.environ.get("PGHALAB_RECORD_MESSAGES"):
        RECORDING.write_text("".join(f"{line}\n" for line in lines.values() if line), encoding="utf-8")
    assert [message for message, line in lines.items() if not line] == []
    with closing(CourseSearch(COURSE)) as search:
        for message, line in lines.items():
            assert any(message in known.answer.messages for known in search.search(line).messages), line


async def fail_first_start(reader):
    """pgha4 tries to create a cluster of its own, each time with one wrong line."""
    own_cluster = f"/^log:/,/^$/d; s/^scope: .*/scope: first/; s,{DATA},/tmp/first,; /2379/!s/pgha1/pgha4/"
    mistakes = (
        "s/data_dir/data-dir/",
        "/listen: .*5432/d",
        "s/  data_dir/ data_dir/",
        "s/data_dir:/data_dir/",
        "s/pgsql-17/pgsql-16/",
        "/bubba/s,/24,,",
    )
    for mistake in mistakes:
        await reader.run("pgha4", f"ssh pgha1 cat {PATRONI_FILE} | sed '{own_cluster}; {mistake}' > /tmp/first.yaml")
        await reader.keep("pgha4", "timeout 60 patroni /tmp/first.yaml")
    await reader.keep("pgha4", "cat /tmp/first.failed/log/*")
    node = reader.runner.lab.nodes[reader.runner.names.adapt_text("pgha4")]
    as_root = await node.run("/usr/pgsql-17/bin/initdb /tmp/first", user="root", timeout=60)
    reader.printed += as_root.stderr


async def misconfigure_programs(reader):
    await reader.keep("pgha1", "env -u PATRONICTL_CONFIG_FILE /opt/patroni/bin/patronictl list")
    await reader.keep("pgha1", f"sed 's/^etcd3:/other:/' {PATRONI_FILE} > /tmp/p.yaml; patronictl -c /tmp/p.yaml list")
    await reader.keep("pgha1", "PGPASSWORD=wrong psql -h pgha1 -U bubba postgres")
    await reader.keep("pgha4", f"postgres -D {DATA} -c shared_preload_libraries=missing")
    await reader.keep("pgha4", f"chmod 755 {DATA}; postgres -D {DATA}")
    await reader.run("pgha5", STRANGER)

    copy = f"ssh pgha2 cat {PATRONI_FILE} | sed '/^log:/,/^$/d'"
    await reader.keep("pgha4", f"{copy} > /tmp/same.yaml; patroni /tmp/same.yaml")
    await reader.run("pgha4", f"{copy} | sed 's/^etcd3:/etcd:/' > /tmp/v2.yaml; patroni /tmp/v2.yaml &> /tmp/v2.out &")
    await reader.wait("pgha4", "grep 'waiting on etcd' /tmp/v2.out && pkill -9 -x patroni")
    await reader.keep("pgha1", "psql -h pgha5")


async def deny_directories_and_ports(reader):
    await reader.keep("pgha4", "/usr/pgsql-17/bin/initdb /etc/data")
    await reader.keep("pgha4", "pg_basebackup -h pgha1 -U replicator -D /etc/data")
    await reader.keep("pgha1", "pg_receivewal -h pgha1 -U replicator -D /tmp -S missing --no-loop")
    ports = "--listen-client-urls http://localhost:12379 --advertise-client-urls http://localhost:12379"
    etcd = f"timeout 60 etcd {ports} --listen-peer-urls http://localhost:12380"
    await reader.keep("pgha4", f"{etcd} --data-dir /etc/data")
    members = "--initial-cluster default=http://localhost:2380,pgha1=http://pgha1:2380"
    await reader.keep("pgha4", f"{etcd} --data-dir /tmp/joining {members} --initial-cluster-state existing")
    await reader.keep("pgha4", "timeout 60 etcd --config-file /pgha/config/etcd.yaml")
    own_cluster = f"/^log:/,/^$/d; s/^scope: .*/scope: second/; s,{DATA},/tmp/second,"
    await reader.keep("pgha1", f"sed '{own_cluster}' {PATRONI_FILE} > /tmp/p.yaml; timeout 60 patroni /tmp/p.yaml")
    await reader.keep("pgha1", "initdb /tmp/second > /dev/null; timeout 60 postgres -D /tmp/second -k /tmp")
    await reader.run("pgha1", "rm -rf /tmp/second")


async def refuse_switchover(reader):
    await reader.run("pgha1", "patronictl edit-config --force -s synchronous_mode=true")
    await reader.wait("pgha1", "patronictl list | grep 'Sync Standby'")
    replica = await reader.run("pgha1", "patronictl list -f tsv | awk '$4 == \"Replica\" {print $2}'")
    await reader.keep("pgha1", f"patronictl switchover --candidate {replica} --force")
    for name in ("pgha2", "pgha3"):
        await reader.run(name, "sudo systemctl stop patroni")
    switchover = """curl -s localhost:8008/switchover -d '{"leader": "pgha1"}'"""
    await reader.wait("pgha1", f"{switchover} | grep 'can not find sync_standby'")
    await reader.keep("pgha1", switchover)
    await reader.run("pgha1", "patronictl edit-config --force -s synchronous_mode=null")


async def stop_server_in_maintenance_mode(reader):
    """The replicas are still stopped, so pgha1 becomes the leader again."""
    await reader.run("pgha1", "patronictl pause")
    await reader.wait("pgha1", "curl -s localhost:8008/patroni | jq -e .pause")
    await reader.run("pgha1", f"pg_ctl stop -D {DATA}")
    await reader.wait("pgha1", f"grep 'PAUSE: removed leader lock' {LOG}")
    await reader.run("pgha1", "patronictl resume")
    await reader.wait("pgha1", "curl -sf localhost:8008/primary")
    for name in ("pgha2", "pgha3"):
        await reader.run(name, "sudo systemctl start patroni")
    await reader.wait("pgha1", STREAMING)


async def choose_ttl(reader):
    await reader.run("pgha1", "patronictl edit-config --force -s ttl=20")
    await reader.wait("pgha1", f"grep Violated {LOG}")
    await reader.run("pgha1", "patronictl edit-config --force -s loop_wait=4 -s retry_timeout=8")
    assert "loop_wait: 4" in await reader.follow("pgha1", "ttl")
    await reader.run("pgha1", "psql -c \"select pg_create_physical_replication_slot('forgotten', true)\"")


async def break_archive(reader):
    await reader.run("pgha1", "patronictl edit-config --force -p archive_command=/bin/false")
    await reader.wait("pgha1", "psql -Atc 'show archive_command' | grep false")
    await reader.run("pgha1", "psql -c 'create table orders (id int)' -c 'select pg_switch_wal()'")
    await reader.wait("pgha1", f"grep 'archive command failed' {DATA}/log/*.log")
    assert int(await reader.follow("pgha1", "wal-full")) > 0
    await reader.run("pgha1", "patronictl edit-config --force -p archive_command=/bin/true")


async def restart_in_maintenance_mode(reader):
    process = f"head -n 1 {DATA}/postmaster.pid"
    before = await reader.run("pgha1", process)
    await reader.run("pgha1", "patronictl pause --wait")
    await reader.run("pgha1", "sudo systemctl restart patroni")
    await reader.wait("pgha1", f"grep 'PAUSE: no action' {LOG}")
    await reader.wait("pgha1", "curl -sf localhost:8008/primary")
    await reader.run("pgha1", "patronictl resume --wait")
    assert await reader.run("pgha1", process) == before
    await reader.wait("pgha1", f"grep 'drop unknown replication slot .forgotten' {LOG}")


async def block_rest_api(reader):
    await reader.run("pgha1", "sudo iptables -I OUTPUT -p tcp -d pgha2 --dport 8008 -j REJECT")
    assert "no good candidates" in await reader.keep("pgha1", "patronictl switchover --candidate pgha2 --force")
    assert "Failed to connect" in await reader.keep("pgha1", read_first_command("no-candidates"))
    await reader.run("pgha1", "sudo iptables -F OUTPUT")
    for answer in ("no-candidates", "request-failed"):
        assert '"state": "running"' in await reader.follow("pgha1", answer)

    await reader.run("pgha3", "sudo iptables -I OUTPUT -p tcp --dport 2379 -j REJECT --reject-with tcp-reset")
    await reader.wait("pgha3", f"grep 'Error communicating with DCS' {LOG}")
    await reader.run("pgha3", "sudo iptables -F OUTPUT")
    await reader.wait("pgha1", STREAMING)


async def lack_tablespace(reader):
    """Only the leader and pgha2 have the directory, until pgha3 gets it."""
    for name in ("pgha1", "pgha2"):
        await reader.run(name, "mkdir /pgdata/ts")
    await reader.run("pgha1", "psql -c \"create tablespace ts location '/pgdata/ts'\"")
    await reader.wait("pgha3", f"grep 'directory ./pgdata/ts. does not exist' {DATA}/log/*.log")
    await reader.run("pgha3", "mkdir /pgdata/ts")
    await reader.run("pgha1", "psql -c 'drop tablespace ts' -c checkpoint")
    await reader.wait("pgha3", "psql -Atc 'select count(*) from pg_stat_wal_receiver' -c checkpoint | grep -x 1")
    await reader.wait("pgha1", STREAMING)


async def remove_member(reader):
    """etcd on pgha5 learns of its removal from the others, because it is away at that moment."""
    await reader.run("pgha5", "sudo systemctl stop etcd")
    member = await reader.run("pgha4", "etcdctl member list | grep pgha5 | cut -d , -f 1")
    await reader.wait("pgha4", f"etcdctl member remove {member}")
    await reader.keep("pgha5", "timeout 60 etcd --config-file /pgha/config/etcd.yaml")


async def refuse_replicas(reader):
    copy = "pg_basebackup -h pgha1 -U replicator -c fast -X none --max-rate 32k -D /tmp/slow"
    await reader.run("pgha4", f"{copy} &> /dev/null &")
    progress = read_first_command("slow-copy")
    await reader.wait("pgha1", f"{progress} | grep 'streaming database files'")
    await reader.run("pgha4", "pkill pg_basebackup")
    # psql leaves at once, sometimes before the server has looked for the file.
    stream = "psql 'host=127.0.0.1 user=replicator replication=true' -c 'START_REPLICATION 0/0'"
    await reader.wait("pgha1", f"{stream}; grep 'has already been removed' {DATA}/log/*.log")

    await reader.run("pgha1", "patronictl edit-config --force -s postgresql.recovery_conf.restore_command=/bin/false")
    await reader.run("pgha1", "psql -c 'alter role replicator nologin'")
    await reader.run("pgha1", "psql -c 'select pg_terminate_backend(pid, 60000) from pg_stat_replication'")
    await reader.wait("pgha1", "test $(patronictl list | grep -c 'in archive recovery') = 2")
    await reader.keep("pgha1", "patronictl list")
    for answer in ("archive-recovery", "not-streaming"):
        assert "not permitted to log in" in await reader.follow("pgha2", answer)

    await reader.keep_logs("pgha3")
    await reader.run("pgha3", f"sudo systemctl stop patroni; rm -r {DATA}; sudo systemctl start patroni")
    await reader.wait("pgha3", f"grep 'pg_basebackup exited' {LOG}")


async def lose_leader(reader):
    """pgha2 lacks more than a megabyte, and pgha3 has no data."""
    await reader.run("pgha1", "psql -c 'insert into orders select generate_series(1, 100000)' -c checkpoint")
    await reader.wait("pgha1", 'patronictl list -f json | jq -e \'.[] | select(.Member == "pgha2")."Receive Lag" > 2\'')
    await reader.run("pgha1", "killall -9 patroni postgres")
    await reader.wait("pgha2", f"grep 'not the healthiest node' {LOG}")
    await reader.wait("pgha3", f"grep 'waiting for leader to bootstrap' {LOG}")
    assert "/initialize" in await reader.follow("pgha3", "waiting-for-bootstrap")

    set_tag = "sed -i 's/nofailover: .*/nofailover: {}/' " + PATRONI_FILE + "; sudo systemctl reload patroni"
    await reader.run("pgha2", set_tag.format("true"))
    await reader.wait("pgha2", f"grep 'not allowed to promote' {LOG}")
    await reader.run("pgha2", set_tag.format("false"))
    await reader.wait("pgha2", "! patronictl list | grep nofailover")

    await reader.run("pgha2", "patronictl failover --candidate pgha2 --force")
    await reader.wait("pgha2", "psql -Atc 'select pg_is_in_recovery()' | grep -x f")
    assert await reader.run("pgha2", "psql -Atc 'select count(*) from orders'") == "0"

    # Without pg_rewind, the old leader cannot follow the new timeline.
    await reader.run("pgha2", "psql -c 'alter role replicator login'")
    await reader.run("pgha2", "patronictl edit-config --force -s postgresql.use_pg_rewind=false")
    await reader.run("pgha1", "sudo systemctl start patroni")
    await reader.wait("pgha1", f"grep 'forked off' {DATA}/log/*.log")
    await reader.run("pgha1", "sudo systemctl restart patroni")
    await reader.wait("pgha1", f"({ALL_LOGS}) | grep 'requested timeline'")
