"""A wrecked lab leads back to a working lesson, by the keys and commands that pghalab offers."""

import re
import shlex
import subprocess

import pytest

from pghalab.course.parsing.loader import load_course
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.settings import save_settings
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.live.course_lab import PGHALAB, CourseLab
from tests.support.live.wrecks import Wreck, wreck_and_follow
from tests.support.waiting import until

ETCD_DATA = "/pgha/data/etcd"
WRECKS = (
    Wreck("etcd-yaml-rest", "pgha3", "chown -R root:root /pgha && chmod 700 /pgha/config", "root"),
    Wreck("etcd-start-fourth", "pgha4", "scp -q pgha1:/pgha/config/etcd.yaml /pgha/config/"),
    Wreck("patroni-yaml-pgha1", "pgha1", "rm -rf /pgha/config/* /pgha/data/*"),
    Wreck("leader-start", "pgha1", "chown -R root /var/log/patroni", "root"),
    Wreck("replicas-pgha2-start", "pgha1", f": > {PGDATA}/pg_hba.conf && psql -c 'select pg_reload_conf()'"),
    Wreck("hba-edit", "pgha1", "psql -c 'drop role replicator' && pkill -f '^postgres.* walsender'"),
    Wreck("replication-create", "pgha1", f"rm -rf {PGDATA}/base/5"),
    Wreck("switchover-replicas", "pgha2", f"rm -rf {PGDATA}/global"),
    Wreck("failover-return", "pgha1", f"rm -rf {PGDATA}/pg_wal/*"),
    Wreck("member-replace", "pgha1", f"for n in pgha2 pgha3; do ssh $n 'pkill -9 -x etcd; rm -rf {ETCD_DATA}/*'; done"),
    Wreck("back-start-etcd", "pgha1", "for n in pgha1 pgha2 pgha3; do ssh $n 'echo x > /pgha/config/etcd.yaml'; done"),
    Wreck("lost-sync", "pgha1", "chmod 000 /opt/patroni/bin/patronictl", "root"),
    Wreck("clients-ports", "pgha5", "pkill -x haproxy; echo broken > /pgha/config/haproxy.cfg"),
    Wreck("backup-check", "pgha5", "rm -rf /var/lib/pgbackrest/*"),
    Wreck("secure-member", "pgha5", "rm /pgha/certs/*"),
)
ETCD_LOGIN = "etcdctl user add root:x && etcdctl user grant-role root root && etcdctl auth enable"
READ_ONLY = "psql -c 'alter system set default_transaction_read_only = on' -c 'select pg_reload_conf()'"
FREEZE_ETCD = "for n in pgha3 pgha4 pgha5; do ssh $n pkill -STOP -x etcd; done"
DETACHED = "setsid -f sh -c 'sleep 0.1; {}' >&- 2>&-"
"""Lets a command return before it cuts its own connection."""
CLUSTER_WRECKS = {
    "etcd-login": Wreck("lost-sync", "pgha1", ETCD_LOGIN),
    "frozen-etcd": Wreck("failover-kill", "pgha1", FREEZE_ETCD),
    "unplugged": Wreck("switchover-replicas", "pgha3", DETACHED.format("ip link set eth0 down"), "root"),
    "read-only": Wreck("switchover-shop", "pgha1", READ_ONLY),
    "profile": Wreck("switchover-shop", "pgha4", "echo exit >> ~/.profile"),
    "pgpass": Wreck("switchover-shop", "pgha4", "rm ~/.pgpass"),
    "frozen-leader": Wreck("switchover-replicas", "pgha1", "pkill -STOP -x 'patroni|postgres'"),
    "no-sshd": Wreck("switchover-shop", "pgha4", DETACHED.format("pkill -STOP sshd"), "root"),
    "no-route": Wreck("switchover-replicas", "pgha2", DETACHED.format("ip route flush all"), "root"),
    "paused": Wreck("failover-kill", "pgha1", "patronictl -c /pgha/config/patroni.yaml pause"),
    "firewall": Wreck("switchover-replicas", "pgha2", DETACHED.format("iptables -I INPUT -j DROP"), "root"),
}
"""These need the finished cluster."""


async def test_deleted_leader_leads_back_to_the_lesson(make_settings, engine, monkeypatch):
    """The learner leaves out `ssh pgha2` in the first command of lesson 11."""
    monkeypatch.delenv(DISABLE_VARIABLE)
    lab = CourseLab(await make_settings(5), engine)
    save_settings(lab.settings)
    lab.pghalab("goto", "replicas")
    follower = await wreck_and_follow(lab, Wreck("replicas-pgha2-empty", "pgha1", f"rm -rf {PGDATA}/"), 6)
    assert any("Restart lesson 11? pghalab restores the lab as it was" in text for text in follower.seen)
    assert follower.repaired_after is not None


async def test_preparation_names_the_deleted_data(make_settings, engine):
    """The leader's data is deleted before any step of lesson 11 has run."""
    lab = CourseLab(await make_settings(5), engine)
    save_settings(lab.settings)
    lab.pghalab("goto", "replicas")
    leader = engine.client.containers.get(lab.settings.container_names[0])
    assert leader.exec_run(["rm", "-rf", PGDATA], user="postgres").exit_code == 0
    await until(lambda: leader.exec_run(["pgrep", "-x", "postgres"]).exit_code == 1, 90)
    failed = subprocess.run([*PGHALAB, "--lab", lab.name, "goto", "replicas"], capture_output=True, text=True)
    print(failed.stdout, failed.stderr)
    assert failed.returncode == 1 and "The cluster is not ready. etcd remembers a cluster" in failed.stdout
    assert "keeps logging: waiting for leader to bootstrap" in failed.stdout
    assert "Nothing has changed" not in failed.stdout and "goto --start-over replicas" in failed.stdout


def test_goto_prints_the_command_that_builds_a_new_cluster(cluster, engine):
    for name in cluster.settings.container_names[:3]:
        assert engine.client.containers.get(name).exec_run(["rm", "-rf", PGDATA], user="postgres").exit_code == 0
    cluster.pghalab("snapshot", "--remove", "start")
    cluster.pghalab("restart")
    failed = subprocess.run([*PGHALAB, "--lab", cluster.name, "goto", "failover"], capture_output=True, text=True)
    print(failed.stdout, failed.stderr)
    assert failed.returncode == 1 and "replaces all data and files on the nodes" in failed.stdout
    (command,) = re.findall(r"restart the lesson: \S+ --lab \S+ (goto .*)", failed.stdout)
    assert "ready in" in cluster.pghalab(*shlex.split(command))
    assert cluster.pghalab("status").count("streaming") >= 2


@pytest.mark.soak
@pytest.mark.parametrize("wreck", WRECKS, ids=lambda wreck: wreck.step)
async def test_wreck_leads_back_to_the_lesson(make_settings, engine, monkeypatch, wreck):
    monkeypatch.delenv(DISABLE_VARIABLE)
    lab = CourseLab(await make_settings(5), engine)
    save_settings(lab.settings)
    lab.pghalab("goto", load_course().lesson_of(wreck.step).id)
    follower = await wreck_and_follow(lab, wreck)
    assert follower.repaired_after is not None, "the lesson has not noticed the wreck"


@pytest.mark.soak
@pytest.mark.parametrize("name", CLUSTER_WRECKS)
async def test_wrecked_cluster_leads_back_to_the_lesson(cluster, monkeypatch, name):
    monkeypatch.delenv(DISABLE_VARIABLE)
    wreck = CLUSTER_WRECKS[name]
    cluster.pghalab("goto", load_course().lesson_of(wreck.step).id)
    follower = await wreck_and_follow(cluster, wreck)
    assert follower.repaired_after is not None, "the lesson has not noticed the wreck"
