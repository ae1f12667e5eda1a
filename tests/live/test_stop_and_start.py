"""The cluster comes back with its rows after every kind of stop."""

import itertools

import pytest

from pghalab.image.node_programs.paths import PGDATA
from tests.support.live.course_lab import wait

ROUNDS = 30
START = ("run", "--to", "hba-proof", "--no-optional")


def get_container(cluster, number):
    return cluster.engine.client.containers.get(cluster.settings.container_names[number])


def query(cluster, number, sql):
    return cluster.run_on(number, f'psql -XAtqc "{sql}"')


def find_leader(cluster):
    (leader,) = [number for number in range(3) if query(cluster, number, "select pg_is_in_recovery()") == "f"]
    return leader


def add_row(cluster, rows):
    """Insert a row, and wait until each server has `rows` rows. This proves that both replicas are streaming."""
    query(cluster, find_leader(cluster), "insert into evenings default values")
    for number in range(3):
        wait(lambda number=number: query(cluster, number, "select count(*) from evenings") == str(rows), "the new row")


def save_table(cluster):
    # With all steps done, `run` only starts the cluster.
    cluster.pghalab(*START)
    query(cluster, find_leader(cluster), "create table evenings (n serial)")
    cluster.pghalab("snapshot", "empty")


def switch_over(cluster):
    candidate = cluster.settings.node_names[(find_leader(cluster) + 1) % 3]
    assert "Successfully" in cluster.run_on(0, f"patronictl switchover --candidate {candidate} --force")


def stop(cluster, how):
    if how == "kill":
        for number in range(5):
            get_container(cluster, number).kill()
    else:
        cluster.pghalab("stop")


def test_old_lock_files_do_not_keep_the_cluster_from_starting(cluster):
    save_table(cluster)
    # After a restore, the replicas have not followed the leader's promotion yet.
    cluster.pghalab("restore", "empty")
    name = cluster.run_on(0, "etcdctl get --print-value-only /pgha/pgha_patroni_cluster/leader")
    leader = cluster.settings.node_names.index(name)
    stop(cluster, "kill")
    cluster.pghalab("start")
    cluster.run_on(leader, f"test ! -e {PGDATA}/postmaster.pid")
    cluster.pghalab(*START)
    add_row(cluster, 1)


@pytest.mark.soak
def test_cluster_comes_back_every_time(cluster):
    save_table(cluster)
    rows = 0
    cases = itertools.cycle(itertools.product(("restore", "switchover", "nothing"), ("stop", "kill")))
    for number, (before, how) in zip(range(1, ROUNDS + 1), cases, strict=False):
        print(f"round {number}: {before}, then {how}", flush=True)
        if before == "restore":
            cluster.pghalab("restore", "empty")
            rows = 0
        elif before == "switchover":
            switch_over(cluster)
        stop(cluster, how)
        cluster.pghalab("start")
        cluster.pghalab(*START)
        rows += 1
        add_row(cluster, rows)
