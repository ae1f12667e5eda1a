"""Each procedure of `pghalab ask`, typed as printed on the machines of `export --real`.

A test first shows that the page stops its reader in the most similar wrong case. Then it follows the page, and checks
that the owner has lost nothing.
"""

import re
from contextlib import contextmanager
from pathlib import Path

import pytest

from pghalab.course.answers.pages import split_page
from pghalab.course.reading.builtin_answer_lint import CHANGE, ONLY_IF
from tests.live.answers.building import build_cluster
from tests.live.answers.cluster import (
    BACKUP_MACHINE,
    DATA_DIR,
    ETCD_YAML,
    NAME,
    OFFICE,
    PATRONI_YAML,
    SERVERS,
    wait_until,
)
from tests.live.answers.reader import EDITOR, SAVED, Reader, Stopped, print_page

pytestmark = pytest.mark.soak

RELEASED = Path(__file__).parent / "answers/released"
"""Pages as 0.5.0 printed them."""
IS_IN_RECOVERY = "select pg_is_in_recovery()"
MISSPELLED_LIBRARY = {"SETTING": "shared_preload_libraries", "VALUE": "pg_stat_statemnts"}
WRITE_3_MB = "pg_logical_emit_message(false, 'test', repeat('x', 3000000), true)"
NEW_PASSWORD = "n3w-Pa55word"
# Each transaction adds 128 values of 2 kB, until etcd refuses one.
FILL_ETCD = """\
value=$(head -c 1500 /dev/urandom | base64 -w 0)
(echo; for number in $(seq 128); do echo "put /filler/$number $value"; done; echo; echo) > /tmp/transaction
while etcdctl txn < /tmp/transaction > /dev/null; do :; done"""
ETCD_QUOTA_BYTES = 64_000_000


@pytest.fixture(scope="module")
def saved_cluster(engine, image, tmp_path_factory):
    with build_cluster(engine, image, tmp_path_factory.mktemp("procedures")) as cluster:
        cluster.save()
        yield cluster


@pytest.fixture
def cluster(saved_cluster):
    saved_cluster.reset()
    return saved_cluster


@pytest.fixture
def reader(cluster):
    return Reader(cluster)


@contextmanager
def losing_nothing(cluster):
    """Check afterwards that all backups, files and confirmed orders remain, and that a failover works.

    It yields a set, to which a test adds the orders that a page states as its cost.
    """
    before = cluster.list_possessions()
    cost = set()
    yield cost
    cluster.assert_backups_remain(before)
    cluster.assert_files_remain(before, SAVED)
    cluster.find_roles()
    cluster.assert_rows_remain(cluster.read_confirmed() - cost)
    cluster.assert_failover_works(cost)


def assert_stops(reader, name, heading=ONLY_IF, **values):
    """The reader stops under a heading, and forgets these values afterwards."""
    earlier = dict(reader.values)
    with pytest.raises(Stopped) as stopped:
        reader.follow(name, **values)
    assert stopped.value.heading == heading, stopped.value
    reader.values = earlier


@contextmanager
def without_replication(cluster, reader, name):
    """Keep a replica running, but not streaming."""
    block_replication(cluster, reader.leader, name)
    cluster.wait(reader.leader, f"patronictl list | grep '{name} .* running'")
    yield
    cluster.run_as_root(reader.leader, "nft delete table inet test")
    cluster.find_roles()


def block_replication(cluster, leader, *replicas):
    addresses = ", ".join(cluster.addresses[name] for name in replicas)
    rule = f"ip saddr {{ {addresses} }} tcp dport 5432 reject with tcp reset"
    cluster.run_as_root(
        leader, f"nft 'table inet test {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}'"
    )
    cluster.query(
        leader,
        f"select pg_terminate_backend(pid, 9000) from pg_stat_replication where client_addr = any ('{{{addresses}}}')",
    )


def lose_patroni(cluster, name):
    """Kill Patroni so that systemd does not start it again, now or at boot. PostgreSQL continues."""
    cluster.run_as_root(name, "systemctl disable patroni; chmod -x /opt/patroni/bin/patroni; pkill -9 -x patroni")
    cluster.run_as_root(name, "systemctl stop patroni; chmod +x /opt/patroni/bin/patroni")


def read_start_times(cluster):
    return {name: cluster.query(name, "select pg_postmaster_start_time()") for name in SERVERS}


def read_saved_orders(cluster, name):
    """Return the orders in the copy that `old-leader` has saved, and whether it has their updates."""
    copy = f"{SAVED}/copy/data"
    options = "-p 5433 -c listen_addresses= -c archive_mode=off -c logging_collector=off"
    cluster.run(name, f"rm -f {copy}/postmaster.pid; pg_ctl start -D {copy} -l /tmp/copy.log -o '{options}'")
    orders = set(cluster.query(name, "select number from orders", "-p 5433 -d shop").split())
    assert cluster.query(name, "select orders from totals", "-p 5433 -d shop") == str(len(orders))
    cluster.run(name, f"pg_ctl stop -D {copy}")
    return orders


def test_switchover(cluster, reader):
    with without_replication(cluster, reader, reader.replica):
        assert_stops(reader, "switchover")
    with losing_nothing(cluster):
        reader.follow("switchover")
        assert cluster.query(reader.replica, IS_IN_RECOVERY) == "f"


def test_setting(cluster, reader):
    cluster.run(reader.leader, "psql -c \"alter system set work_mem = '8MB'\" -c 'select pg_reload_conf()'")
    assert_stops(reader, "setting", SETTING="work_mem", VALUE="16MB")
    with losing_nothing(cluster):
        reader.follow("setting", SETTING="maintenance_work_mem", VALUE="80MB")
        cluster.wait(reader.replica, "psql -Atc 'show maintenance_work_mem' | grep 80MB")
        restart_with_misspelled_library(cluster, reader, follow_setting_and_restart)
        reader.follow("setting", VALUE="pg_stat_statements")


def follow_setting_and_restart(reader):
    reader.follow("setting", **MISSPELLED_LIBRARY)
    reader.cluster.wait(reader.leader, "patronictl list | grep -c pg_stat_statemnts | grep -x 3")
    assert_stops(reader, "restart", CHANGE)


def restart_with_misspelled_library(cluster, reader, follow):
    follow(reader)
    running = [name for name in (reader.replica, reader.other_replica) if is_running(cluster, name)]
    assert len(running) == 1, f"{len(running)} replicas are running"


def is_running(cluster, name):
    return cluster.machines.run(name, "pg_isready")[0] == 0


def test_restart(cluster, reader):
    with without_replication(cluster, reader, reader.other_replica):
        assert_stops(reader, "restart")
    with losing_nothing(cluster):
        reader.follow("setting", SETTING="max_connections", VALUE="150")
        cluster.wait(reader.leader, "patronictl list | grep -c max_connections | grep -x 3")
        reader.follow("restart")
        reader.follow("switchover")
        assert {cluster.query(name, "show max_connections") for name in SERVERS} == {"150"}


def test_allow_login(cluster, reader):
    cluster.query(reader.leader, "create role reports login password 'reports'")
    reader.values |= {"APP_USER": "reports", "NETWORK": f"{cluster.addresses[OFFICE]}/32"}
    rule = next(part.text for part in split_page(print_page("allow-login")) if part.language == "yaml")
    reader.answers |= {"user reports: $": "reports\n", EDITOR: f"?^  - host\ro{reader.fill(rule)}\x1b:wq\r"}

    # The rules are only in each server's pg_hba.conf.
    cluster.run(
        reader.leader, "patronictl show-config > ~/config; patronictl edit-config --force -s postgresql.pg_hba=null"
    )
    assert_stops(reader, "allow-login")
    cluster.run(reader.leader, "patronictl edit-config --force --replace ~/config")

    rules = "select count(*) from pg_hba_file_rules"
    before = int(cluster.query(reader.leader, rules))
    assert "no pg_hba.conf entry" in reader.type(OFFICE, "psql -w -h LEADER_HOST -U APP_USER -d DATABASE")[1]
    with losing_nothing(cluster):
        reader.follow("allow-login")
        assert int(cluster.query(reader.leader, rules)) == before + 1


def test_reinit(cluster, reader):
    # The old leader has rows of its own, and cannot follow without pg_rewind.
    cluster.run(reader.leader, "patronictl edit-config --force -s postgresql.use_pg_rewind=false")
    old_leader = reader.leader
    own_orders = fail_over_without_last_orders(cluster, reader)
    cluster.run_as_root(old_leader, "systemctl enable --now patroni")
    cluster.wait(reader.leader, f"patronictl list | grep '{old_leader} .* Replica'")
    timeline = cluster.run(reader.leader, "patronictl list -f json | jq '.[] | select(.Role == \"Leader\").TL'")
    assert_stops(reader, "reinit", REPLICA=old_leader, TIMELINE=timeline)

    cluster.run(reader.leader, "patronictl edit-config --force -s postgresql.use_pg_rewind=true")
    cluster.find_roles()
    cluster.query(reader.replica, "checkpoint")
    table = f"{DATA_DIR}/" + cluster.query(reader.replica, "select pg_relation_filepath('totals')", "-d shop")
    cluster.run(reader.replica, f"touch {table}.damaged")
    with losing_nothing(cluster) as cost:
        cost |= own_orders
        reader.follow("reinit", TIMELINE=timeline)
        cluster.run(reader.replica, f"test ! -e {table}.damaged")


def fail_over_without_last_orders(cluster, reader):
    """Let a replica take over while the leader is cut off, and stop that one. Return the orders that only it has."""
    old_leader = reader.leader
    split_brain(cluster, reader)
    cluster.run(old_leader, f"pg_ctl stop -m immediate -D {DATA_DIR}")
    cluster.run_as_root(old_leader, "nft delete table inet test")
    cluster.wait_for_order()
    return find_missing_orders(cluster)


def split_brain(cluster, reader):
    """Let a replica take over while the leader continues without Patroni, and note the new roles."""
    old_leader = reader.leader
    block_replication(cluster, old_leader, reader.replica, reader.other_replica)
    cluster.wait_for_order()
    lose_patroni(cluster, old_leader)
    cluster.wait(reader.replica, f"patronictl list | grep -v '{old_leader} ' | grep 'Leader .* running'")
    replicas = [reader.replica, reader.other_replica]
    wait_until(lambda: any(cluster.query(name, IS_IN_RECOVERY) == "f" for name in replicas), "a promotion")
    replicas.sort(key=lambda name: cluster.query(name, IS_IN_RECOVERY))
    reader.take_roles(*replicas, old_leader)


def find_missing_orders(cluster):
    missing = cluster.read_confirmed() - set(cluster.ask_shop("select number from orders").split())
    assert missing
    return missing


def test_two_leaders(cluster, reader):
    old_leader = reader.leader
    split_brain(cluster, reader)
    assert_stops(reader, "two-leaders", OLD_LEADER=reader.leader)
    with losing_nothing(cluster) as cost:
        reader.follow("two-leaders", OLD_LEADER=old_leader)
        cluster.wait_for_order()
        cost |= find_missing_orders(cluster)
        reader.follow("old-leader")
        assert cost <= read_saved_orders(cluster, old_leader)
        cluster.run_as_root(old_leader, "nft delete table inet test")


def test_old_leader(cluster, reader):
    assert_stops(reader, "old-leader", OLD_LEADER=reader.leader)
    old_leader = reader.leader
    with losing_nothing(cluster) as cost:
        cost |= fail_over_without_last_orders(cluster, reader)
        reader.follow("old-leader", OLD_LEADER=old_leader)
        assert cost <= read_saved_orders(cluster, old_leader)


def test_force_failover(cluster, reader):
    old_leader = reader.leader
    with losing_nothing(cluster) as cost:
        block_replication(cluster, old_leader, reader.replica, reader.other_replica)
        cluster.wait_for_order()
        position = cluster.query(old_leader, f"select {WRITE_3_MB} - '0/0'")
        status = f"etcdctl get --print-value-only /pgha/{NAME}/status"
        cluster.wait(old_leader, f"{status} | jq '.optime >= {position}' | grep true")
        lose_patroni(cluster, old_leader)
        refusal = "journalctl -u patroni | grep 'exceeds maximum replication lag'"
        wait_until(lambda: cluster.machines.run(reader.replica, refusal)[0] == 0, "a refused election")
        (logs,) = reader.follow("no-leader")
        assert "exceeds maximum replication lag" in logs[0]
        reader.values["OLD_LEADER_HOST"] = cluster.addresses[old_leader]
        # The cluster has no leader, but the old one still accepts writes.
        assert_stops(reader, "force-failover")

        cluster.machines.cut_power(old_leader)
        positions = {name: read_position(cluster, name) for name in (reader.replica, reader.other_replica)}
        behind, ahead = sorted(positions, key=positions.get)
        received = set(cluster.query(ahead, "select number from orders", "-d shop").split())
        cost |= cluster.read_confirmed() - received
        reader.take_roles(old_leader, ahead, behind)
        reader.follow("force-failover")

        cluster.machines.restore_power(old_leader)
        reader.take_roles(ahead, behind, old_leader)
        reader.follow("old-leader", OLD_LEADER=old_leader)
        assert cost and cost <= read_saved_orders(cluster, old_leader)


def read_position(cluster, name):
    return int(cluster.query(name, "select pg_last_wal_receive_lsn() - '0/0'"))


def test_passwords(cluster, reader):
    assert_stops(reader, "passwords", REPLICATION_USER="shop")
    reader.answers |= {
        EDITOR: f"/^    replication:\r/password:\rCpassword: {NEW_PASSWORD}\x1b:wq\r",
        "Enter new password.*: $": f"{NEW_PASSWORD}\n",
        "Enter it again: $": f"{NEW_PASSWORD}\n",
    }
    with losing_nothing(cluster):
        reader.follow("passwords")
        assert_new_password_works(cluster, reader)


def assert_new_password_works(cluster, reader):
    login = f"PGPASSWORD={NEW_PASSWORD} psql 'host=LEADER_HOST user=replicator replication=true' -c IDENTIFY_SYSTEM"
    assert reader.type(reader.replica, login)[0] == 0, "the replication user does not have the new password"


def test_maintenance_mode(cluster, reader):
    folder = "/etc/systemd/system/patroni.service.d"
    override = f"mkdir {folder}; printf '[Service]\\nKillMode=control-group\\n' > {folder}/kill.conf"
    cluster.run_as_root(reader.leader, f"{override}; systemctl daemon-reload")
    assert_stops(reader, "maintenance-mode")
    cluster.run_as_root(reader.leader, f"rm -r {folder}; systemctl daemon-reload")
    with losing_nothing(cluster):
        started = read_start_times(cluster)
        reader.follow("maintenance-mode")
        assert read_start_times(cluster) == started


def test_etcd_member(cluster, reader):
    address = cluster.addresses[reader.replica]
    member = cluster.run(reader.leader, f"etcdctl member list | grep ' {reader.replica},'").partition(",")[0]
    reader.values |= {"ETCD_MEMBER": reader.replica, "MEMBER_ID": member}
    reader.values |= {"MEMBER_HOST": address, "PEER_URL": f"https://{address}:2380"}
    # The reader wanted to add a member to a healthy cluster.
    assert_stops(reader, "etcd-member")

    # etcd's sample file quotes the state. The machines are the same, so the list is too.
    cluster.run_as_root(reader.replica, f"sed -i \"s/state: new/state: 'new'/\" {ETCD_YAML}")
    cluster.run_as_root(reader.replica, "systemctl stop etcd; rm -r /pgha/data/etcd/member; systemctl start etcd")
    reader.answers[EDITOR] = "/^initial-cluster-state\rCinitial-cluster-state: existing\x1b:wq\r"
    with losing_nothing(cluster):
        reader.follow("etcd-member")
        members = cluster.run(reader.replica, "etcdctl member list")
        assert member not in members and members.count(", started, ") == len(SERVERS)


def test_etcd_full(cluster, reader):
    assert_stops(reader, "etcd-full")
    for name in SERVERS:
        cluster.run_as_root(
            name, f"echo 'quota-backend-bytes: {ETCD_QUOTA_BYTES}' >> {ETCD_YAML}; systemctl restart etcd"
        )
        cluster.wait(name, "etcdctl endpoint health")
    assert "database space exceeded" in cluster.run(reader.leader, FILL_ETCD)
    with losing_nothing(cluster):
        reader.follow("etcd-full", REVISION=lambda _: max(re.findall(r"\d+", reader.last_output), key=int))
        sizes = cluster.run(reader.leader, "etcdctl endpoint status -w json | jq '.[].Status.dbSize'").split()
        assert max(map(int, sizes)) < ETCD_QUOTA_BYTES * 0.6


def test_patch(cluster, reader):
    # The reboot would cost etcd its majority.
    cluster.run_as_root(reader.other_replica, "systemctl stop etcd")
    assert_stops(reader, "patch")
    cluster.run_as_root(reader.other_replica, "systemctl start etcd")
    cluster.wait(reader.leader, "etcdctl endpoint health")
    with losing_nothing(cluster):
        cluster.run_as_root(reader.replica, "touch /run/before-reboot")
        reader.follow("patch")
        cluster.run_as_root(reader.replica, "test ! -e /run/before-reboot")


def test_drop_slot(cluster, reader):
    cluster.run(reader.leader, "patronictl edit-config --force -s slots.reports.type=physical")
    for name in SERVERS:
        cluster.wait(name, "psql -Atc 'table pg_replication_slots' | grep reports")
    # The idle slot belongs to a replica that is about to return.
    with without_replication(cluster, reader, reader.replica):
        assert_stops(reader, "drop-slot", SLOT=reader.replica)
    with losing_nothing(cluster):
        reader.follow("drop-slot", SLOT="reports")


def test_stop_and_start(cluster, reader):
    # After a power cut, the reader may take the wrong server for the leader.
    assert_stops(reader, "stop-and-start", LEADER=reader.replica)
    with losing_nothing(cluster):
        reader.follow("stop-and-start")
        for name in SERVERS:
            cluster.machines.cut_power(name)
        for name in (reader.replica, reader.other_replica, reader.leader):
            cluster.machines.restore_power(name)
        reader.finish("stop-and-start")


def make_mistake(cluster, sql):
    """Run a statement on the table of orders, and return the moment before it."""
    cluster.wait_for_order()
    return cluster.ask_shop(f"lock orders; select clock_timestamp(); {sql}")


def test_restore_practice(cluster, reader):
    cluster.wait_for_order()
    confirmed = cluster.read_confirmed()
    reader.values["TIME"] = make_mistake(
        cluster, "delete from orders_odd; update totals set orders = (select count(*) from orders)"
    )
    deleted = find_missing_orders(cluster)
    assert_stops(reader, "restore-practice", COPY_DIR=DATA_DIR)
    with losing_nothing(cluster) as cost:
        cost |= deleted
        reader.follow("restore-practice")
        assert confirmed | deleted <= set(cluster.query(reader.replica, "table orders", "-p 5433 -d shop").split())
        # The table still exists, so it must not be loaded again.
        assert_stops(reader, "restore-table")
        reader.finish("restore-practice")


def test_restore_table(cluster, reader):
    reader.values["TIME"] = make_mistake(cluster, "drop table orders")
    # Without a copy, there is nothing to load.
    assert_stops(reader, "restore-table")
    with losing_nothing(cluster):
        reader.follow("restore-practice")
        reader.follow("restore-table")
        reader.finish("restore-practice")


def read_released(name):
    """Return the blocks of a page of 0.5.0."""
    page = (RELEASED / f"{name}.md").read_text(encoding="utf-8")
    return [part.text for part in split_page(page) if part.language == "sh"]


def test_released_backup_page_fails(cluster, reader):
    for name in SERVERS:
        cluster.run_as_root(name, "cp -r /root/.ssh ~postgres/; chown -R postgres: ~postgres/.ssh")
    reader.values |= {"LEADER": cluster.addresses[reader.leader], "REPLICA": cluster.addresses[reader.replica]}
    write_file, archive, back_up = (
        block.replace("BACKUP_MACHINE", cluster.addresses[BACKUP_MACHINE]) for block in read_released("backup")
    )
    with pytest.raises(AssertionError, match="backups are gone"), losing_nothing(cluster):
        for name in SERVERS:
            reader.type(name, write_file)
        reader.type(reader.leader, archive)
        reader.type(BACKUP_MACHINE, back_up)


def test_released_setting_page_fails(cluster, reader):
    def follow_released(reader):
        change, restart, _ = read_released("setting")
        reader.type(
            reader.leader, change.replace("max_connections=150", "{SETTING}={VALUE}".format(**MISSPELLED_LIBRARY))
        )
        cluster.wait(reader.leader, "patronictl list | grep -c pg_stat_statemnts | grep -x 3")
        reader.type(reader.leader, restart)

    with pytest.raises(AssertionError, match="0 replicas are running"):
        restart_with_misspelled_library(cluster, reader, follow_released)


def test_released_passwords_page_fails(cluster, reader):
    for name in SERVERS:
        cluster.run_as_root(
            name, f"sed -i '/^    replication:/,/password:/s/password: .*/password: {NEW_PASSWORD}/' {PATRONI_YAML}"
        )
    for block in read_released("passwords"):
        # The page ends with “Replace the names in capitals with your own values”.
        reader.type(reader.leader, block.replace("NEW", "n3w"))
    with pytest.raises(AssertionError, match="does not have the new password"):
        assert_new_password_works(cluster, reader)
    assert cluster.query(reader.leader, "select rolpassword is null from pg_authid where rolname = 'replicator'") == "t"
