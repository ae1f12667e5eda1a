"""Each procedure of `pghalab ask`, typed as printed on the machines of `export --real`.

A test first shows that the page stops its reader in the most similar wrong case. Then it follows the page, and checks
that the owner has lost nothing.
"""

import json
import re
from contextlib import contextmanager
from dataclasses import replace
from unittest.mock import patch

import pytest
import yaml

from pghalab.course.answers.pages import TESTED_ON, split_page
from pghalab.course.parsing.builtin_answer_lint import CHANGE, ONLY_IF, RESULT, RESUME, SAVE_FIRST
from tests.support.live.answers.building import build_cluster
from tests.support.live.answers.cluster import (
    BACKUP_MACHINE,
    DATA_DIR,
    ETCD_YAML,
    HBA_FILE,
    NAME,
    OFFICE,
    PATRONI_YAML,
    SERVERS,
    wait_until,
)
from tests.support.live.answers.features import CARTS, SLOT, Feature, Features
from tests.support.live.answers.instructions import read_instructions
from tests.support.live.answers.reader import EDITOR, SAVED, Reader, Stopped, print_page
from tests.support.live.readme import read_blocks
from tests.support.paths import ROOT

pytestmark = pytest.mark.soak

RELEASED = ROOT / "tests/support/live/answers/released"
"""Pages as 0.5.0 printed them."""
IS_IN_RECOVERY = "select pg_is_in_recovery()"
MISSPELLED_LIBRARY = {"SETTING": "shared_preload_libraries", "VALUE": "pg_stat_statemnts"}
WRITE_3_MB = "pg_logical_emit_message(false, 'test', repeat('x', 3000000), true)"
UNKNOWN_SLOTS = "ignore_slots"
"""A text that only the check for slots that Patroni does not know has."""
COPIED_SLOTS = "wal_status"
"""A text that only the check for slots that the replica lacks has."""
DEBIAN_CONFIG_DIR = "/etc/postgresql/17/main"
NEW_PASSWORD = "n3w-Pa55word"
# Each transaction adds 128 values of 2 kB, until etcd refuses one.
FILL_ETCD = """\
value=$(head -c 1500 /dev/urandom | base64 -w 0)
(echo; for number in $(seq 128); do echo "put /filler/$number $value"; done; echo; echo) > /tmp/transaction
while etcdctl txn < /tmp/transaction > /dev/null; do :; done"""
ETCD_QUOTA_BYTES = 64_000_000
KILL_ETCD = "pkill -9 -x etcd; systemctl stop etcd"
"""A member that stops normally can answer the leader's renewal with an error, after which Patroni demotes it."""
RECORD_LOCKS = """\
create table locks (mode text);
create function record_locks() returns event_trigger language plpgsql as $$ begin
  insert into public.locks select mode from pg_locks where relation = 'public.customers'::regclass;
end $$;
create event trigger record_locks on ddl_command_end execute function record_locks()"""


@pytest.fixture(scope="module")
def saved_cluster(engine, image, tmp_path_factory):
    with build_cluster(engine, image, tmp_path_factory.mktemp("procedures")) as cluster:
        cluster.save()
        yield cluster


@pytest.fixture
def synchronous_cluster(saved_cluster):
    saved_cluster.reset()
    return saved_cluster


@pytest.fixture
def cluster(synchronous_cluster):
    """An asynchronous cluster, because many pages deal with rows that a failover has lost."""
    synchronous_cluster.turn_off_synchronous_mode()
    return synchronous_cluster


@pytest.fixture
def reader(cluster):
    return Reader(cluster)


@pytest.fixture
def features(cluster, reader):
    added = Features(cluster)
    added.add(reader.leader)
    return added


@contextmanager
def losing_nothing(cluster, features, but=()):
    """Check afterwards that all backups, files, features and confirmed orders remain, and that a failover works.

    `but` has the features that a page states as its cost. It yields a set, to which a test adds such orders.
    """
    before = cluster.list_possessions()
    cost = set()
    yield cost
    cluster.assert_backups_remain(before)
    cluster.assert_files_remain(before, SAVED)
    leader, *_ = cluster.find_roles()
    cluster.assert_rows_remain(cluster.read_confirmed() - cost)
    assert features.list_lost(leader) == set(but)
    cluster.assert_failover_works(cost)


def assert_stops(reader, name, heading=ONLY_IF, *, at, **values):
    """The reader stops under a heading, at the block with a text, and forgets these values afterwards."""
    earlier = dict(reader.values)
    with pytest.raises(Stopped) as stopped:
        reader.follow(name, **values)
    assert stopped.value.heading == heading and at in stopped.value.commands, stopped.value
    reader.values = earlier


def stop_for_rule_by_hand(reader, features, name):
    """The page stops its reader, who then moves the rule to the list."""
    assert_stops(reader, name, at="HBA_FILE")
    features.move_rule_to_list(reader.leader)


def stop_for_unknown_slot(reader, features, name):
    """The page stops its reader, who then names the slot below `ignore_slots`."""
    assert_stops(reader, name, at=UNKNOWN_SLOTS)
    features.ignore_slot(reader.leader)


@contextmanager
def keeping_unlogged_rows(cluster, reader):
    """Follow `unlogged-tables` around some planned work, which empties the table."""
    with patch.dict(reader.values, SAVE_DIR=f"{SAVED}/unlogged"):
        reader.follow_sections("unlogged-tables", ONLY_IF, SAVE_FIRST)
    yield
    assert cluster.ask_shop("select count(*) from carts") == "0"
    assert cluster.ask_shop("select last_value from carts_id_seq") == "1"
    leader, *_ = cluster.find_roles()
    with patch.dict(reader.values, SAVE_DIR=f"{SAVED}/unlogged", LEADER_HOST=cluster.addresses[leader]):
        reader.follow_sections("unlogged-tables", CHANGE, RESULT)
    assert cluster.ask_shop("select last_value from carts_id_seq") == str(CARTS)


def list_slots(cluster, name):
    return cluster.query(name, "select slot_name from pg_replication_slots").split()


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


def test_switchover(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "switchover")
    stop_for_unknown_slot(reader, features, "switchover")
    # An ignored slot survives a restart, but the replica does not have it.
    assert_stops(reader, "switchover", at=COPIED_SLOTS)
    features.copy_slot_to_replicas(reader.leader)
    with without_replication(cluster, reader, reader.replica):
        assert_stops(reader, "switchover", at="pg_stat_replication")
    with losing_nothing(cluster, features), keeping_unlogged_rows(cluster, reader):
        assert ["carts"] in reader.follow("switchover")
        assert cluster.query(reader.replica, IS_IN_RECOVERY) == "f"
        reader.finish("switchover")


def test_planned_work_in_synchronous_mode(synchronous_cluster):
    cluster = synchronous_cluster
    reader = Reader(cluster)
    for name in ("switchover", "restart", "patch", "maintenance-mode", "stop-and-start"):
        reader.take_roles(*cluster.find_synchronous_roles())
        reader.follow(name)
    reader.finish("stop-and-start")
    cluster.find_synchronous_roles()
    cluster.assert_failover_works(set())


def test_unlogged_tables(cluster, reader):
    cluster.ask_shop(f"insert into carts select from generate_series(1, {CARTS})")
    assert_stops(reader, "unlogged-tables", at="relpersistence", UNLOGGED_TABLE="totals")
    # A restart of the replicas has not emptied the table.
    assert_stops(reader, "unlogged-tables", CHANGE, at="exists")
    with keeping_unlogged_rows(cluster, reader):
        reader.follow("switchover")
    assert cluster.ask_shop("select count(*) from carts") == str(CARTS)


def test_physical_slot_is_checked_and_copied(cluster, reader):
    old_leader = reader.leader
    for slot in ("barman", "forgotten"):
        receive = f"pg_receivewal -D {SAVED}/{slot} -S {slot} --no-loop"
        cluster.run(old_leader, f"mkdir {SAVED}/{slot}")
        # Patroni would drop the slot before its client connects.
        cluster.configure_and_wait(old_leader, f"-s 'ignore_slots=[{{name: {slot}}}]'")
        cluster.query(old_leader, f"select pg_create_physical_replication_slot('{slot}', true)")
        login = f"-h 127.0.0.1 -U replicator -d password={read_replication_password(cluster)}"
        cluster.run_as_root(old_leader, f"systemd-run -p User=postgres {receive} {login}")
        cluster.wait(old_leader, f"psql -Atc 'select slot_name from pg_replication_slots where active' | grep {slot}")
    cluster.configure_and_wait(old_leader, "-s ignore_slots=null")
    for name in ("switchover", "stop-and-start"):
        assert_stops(reader, name, at=UNKNOWN_SLOTS)
    cluster.configure_and_wait(old_leader, "-s 'ignore_slots=[{name: barman}, {name: forgotten}]'")
    assert_stops(reader, "switchover", at=COPIED_SLOTS)

    # The checks are needed: a reader who skips them loses the slot that is not declared.
    cluster.configure_and_wait(old_leader, "-s slots.barman.type=physical -s ignore_slots=null")
    wait_until(lambda: "barman" in list_slots(cluster, reader.replica), "a copy of the slot")
    reader.follow_sections("switchover", CHANGE, RESULT)
    wait_until(lambda: all("forgotten" not in list_slots(cluster, name) for name in SERVERS), "the end of the slot")
    reader.follow("switchover", LEADER=reader.replica, REPLICA=old_leader)
    assert "barman" in list_slots(cluster, old_leader)


def read_replication_password(cluster):
    return cluster.read_config(SERVERS[0])["postgresql"]["authentication"]["replication"]["password"]


def edit_patroni_yaml(cluster, name, **settings):
    """Add settings below `postgresql:` in a server's patroni.yaml."""
    config = cluster.read_config(name)
    config["postgresql"] |= settings
    cluster.run_as_root(name, f"cat > {PATRONI_YAML} <<'END'\n{yaml.safe_dump(config)}END")


def test_local_rules_pass_the_shared_check(cluster, reader):
    rules = yaml.safe_load(cluster.run(reader.leader, "patronictl show-config"))["postgresql"]["pg_hba"]
    for name in SERVERS:
        edit_patroni_yaml(cluster, name, pg_hba=rules)
        cluster.run_as_root(name, "systemctl reload patroni")
    cluster.configure_and_wait(reader.leader, "-s postgresql.pg_hba=null")
    # Without its condition, the comparison would stop this healthy cluster.
    assert_stops(reader, "hba-differs", "", at="HBA_FILE")

    # The local list also undoes an edit by hand, which is why the page has its reader compare them.
    features = Features(cluster)
    features.add_rule_by_hand()
    reader.follow("restart")
    cluster.run(reader.replica, f"test -z \"$(grep 'By hand' {HBA_FILE})\"")
    reader.follow("switchover")


def test_failover_slot_is_checked_copied_and_dropped(cluster, reader):
    old_leader = reader.leader
    create = "select pg_create_logical_replication_slot('reports', 'test_decoding', failover => true)"
    cluster.query(old_leader, create, "-d shop")
    assert_stops(reader, "switchover", at=COPIED_SLOTS)
    cluster.configure(old_leader, "-p sync_replication_slots=on -p hot_standby_feedback=on")
    wait_for_synced_slot(cluster, old_leader, reader.replica)
    reader.follow("switchover")

    # The old leader has a slot of that name, but it is outdated.
    assert_stops(reader, "switchover", at=COPIED_SLOTS, LEADER=reader.replica, REPLICA=old_leader)
    reader.finish("switchover")
    wait_for_synced_slot(cluster, reader.replica, old_leader)

    # A promoted copy stays synced, so the way back leaves no outdated slot.
    reader.follow("switchover", LEADER=reader.replica, REPLICA=old_leader)
    assert cluster.query(reader.replica, "select synced from pg_replication_slots where failover") == "t"
    reader.finish("switchover")
    wait_for_synced_slot(cluster, old_leader, reader.replica)
    reader.take_roles(*cluster.find_roles())
    reader.follow("drop-slot", SLOT="reports")


def wait_for_synced_slot(cluster, leader, replica):
    def is_synced():
        # A copy stays temporary until the slot's client has read past it.
        advance = "select pg_log_standby_snapshot(), pg_replication_slot_advance('reports', pg_current_wal_lsn())"
        cluster.query(leader, advance, "-d shop")
        return cluster.query(replica, "select 1 from pg_replication_slots where synced and not temporary")

    wait_until(is_synced, f"a copy of the slot on {replica}")


def test_setting(cluster, reader, features):
    cluster.run(reader.leader, "psql -c \"alter system set work_mem = '8MB'\" -c 'select pg_reload_conf()'")
    assert_stops(reader, "setting", at="pg_settings", SETTING="work_mem", VALUE="16MB")
    with losing_nothing(cluster, features):
        reader.follow("setting", SETTING="maintenance_work_mem", VALUE="80MB")
        cluster.wait(reader.replica, "psql -Atc 'show maintenance_work_mem' | grep 80MB")
        refuse_all_logins_and_go_back(cluster, reader)
        assert not features.list_lost(reader.leader)
        features.move_rule_to_list(reader.leader)
        features.ignore_slot(reader.leader)
        restart_with_misspelled_library(cluster, reader, follow_setting_and_restart)
        reader.follow("setting", VALUE="pg_stat_statements")


def refuse_all_logins_and_go_back(cluster, reader):
    with patch.object(reader, "max_wait_seconds", 0):
        assert_stops(reader, "setting", RESULT, at="pg_settings", SETTING="session_preload_libraries", VALUE="typo")
    for name in SERVERS:
        cluster.wait(name, "psql -c select 2>&1 | grep 'could not access file'")
    assert [member["State"] for member in cluster.list_members(reader.leader)].count("streaming") == 2
    reader.finish("setting")
    for name in SERVERS:
        cluster.wait(name, "psql -Atc 'show maintenance_work_mem' | grep 80MB")
    cluster.wait_for_order()


def test_patroni_setting(cluster, reader, features):
    with without_replication(cluster, reader, reader.replica):
        assert_stops(reader, "patroni-setting", at="patronictl list", PATRONI_SETTING="synchronous_mode", VALUE="true")
    with losing_nothing(cluster, features):
        for name, value in [("loop_wait", "4"), ("retry_timeout", "8"), ("ttl", "25"), ("failsafe_mode", "false")]:
            reader.follow("patroni-setting", PATRONI_SETTING=name, VALUE=value)
        reader.finish("patroni-setting")
        cluster.run(reader.leader, "patronictl show-config | grep -x 'failsafe_mode: true'")
        wait_until(lambda: "TTL(25s)" in read_leader_lease(cluster, reader.leader), "the new ttl")
        for mode, state in [("quorum", "quorum"), ("false", "async"), ("true", "sync")]:
            reader.follow("patroni-setting", PATRONI_SETTING="synchronous_mode", VALUE=mode)
            states = "select max(sync_state) from pg_stat_replication"
            cluster.wait(reader.leader, f"psql -Atc '{states}' | grep -x {state}")
        reader.follow("patroni-setting", PATRONI_SETTING="synchronous_mode_strict", VALUE="true")
        reader.follow("patroni-setting", PATRONI_SETTING="maximum_lag_on_failover", VALUE="2097152")


def read_leader_lease(cluster, name):
    (key,) = json.loads(cluster.run(name, f"etcdctl get -w json /pgha/{NAME}/leader"))["kvs"]
    return cluster.run(name, f"etcdctl lease timetolive {key['lease']:x}")


def test_pages_name_the_tested_versions(cluster):
    commands = {
        "Debian": "cut -d . -f 1 /etc/debian_version",
        "PostgreSQL": f"cat {DATA_DIR}/PG_VERSION",
        "Patroni": r"patronictl version | grep -oP ' \d+\.\d+'",
        "etcd": r"etcd --version | grep -oP 'etcd Version: \K\d+\.\d+'",
    }
    for program, command in commands.items():
        assert f"{program} {cluster.run(SERVERS[0], command)}" in TESTED_ON


def follow_setting_and_restart(reader):
    reader.follow("setting", **MISSPELLED_LIBRARY)
    reader.cluster.wait(reader.leader, "patronictl list | grep -c pg_stat_statemnts | grep -x 3")
    assert_stops(reader, "restart", CHANGE, at="patronictl restart")


def restart_with_misspelled_library(cluster, reader, follow):
    follow(reader)
    running = [name for name in (reader.replica, reader.other_replica) if is_running(cluster, name)]
    assert len(running) == 1, f"{len(running)} replicas are running"


def is_running(cluster, name):
    return cluster.machines.run(name, "pg_isready")[0] == 0


def test_restart(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "restart")
    stop_for_unknown_slot(reader, features, "restart")
    with without_replication(cluster, reader, reader.other_replica):
        assert_stops(reader, "restart", at="patronictl list")
    with losing_nothing(cluster, features):
        reader.follow("patroni-setting", PATRONI_SETTING="synchronous_mode", VALUE="true")
        standby = cluster.query(reader.leader, "show synchronous_standby_names")
        reader.follow("setting", SETTING="max_connections", VALUE="150")
        cluster.wait(reader.leader, "patronictl list | grep -c max_connections | grep -x 3")
        reader.follow("restart")
        cluster.run_as_root(standby, "journalctl -u patroni | grep 'Waiting for primary to release us'")
        reader.follow("patroni-setting", VALUE="false")
        assert_stops(reader, "switchover", at=COPIED_SLOTS)
        features.copy_slot_to_replicas(reader.leader)
        with keeping_unlogged_rows(cluster, reader):
            reader.follow("switchover")
            reader.finish("switchover")
        assert read_max_connections(cluster) == {"150"}


def read_max_connections(cluster):
    return {cluster.query(name, "show max_connections") for name in SERVERS}


def test_lower_max_connections_needs_the_leader_first(cluster, reader):
    reader.follow("setting", SETTING="max_connections", VALUE="80")
    cluster.wait(reader.leader, "patronictl list | grep -c max_connections | grep -x 3")
    reader.follow("restart")
    reader.follow("switchover")
    reader.take_roles(*cluster.find_roles())
    assert read_max_connections(cluster) == {"100"}

    reader.finish("restart")
    cluster.find_roles()
    assert read_max_connections(cluster) == {"80", "100"}
    reader.follow("restart")
    assert read_max_connections(cluster) == {"80"}


def test_allow_login(cluster, reader):
    cluster.query(reader.leader, "create role reports login password 'reports'")
    reader.values |= {"APP_USER": "reports", "NETWORK": f"{cluster.addresses[OFFICE]}/32"}
    rule = next(part.text for part in split_page(print_page("allow-login")) if part.language == "yaml")
    reader.answers["user reports: $"] = "reports\n"

    # The rules are only in each server's pg_hba.conf.
    cluster.run(reader.leader, "patronictl show-config > ~/config")
    cluster.configure(reader.leader, "-s postgresql.pg_hba=null")
    assert_stops(reader, "allow-login", at="show-config")
    cluster.configure(reader.leader, "--replace ~/config")
    cluster.add_rule(reader.leader, "hostssl template1 shop samenet reject")

    features = Features(cluster)
    features.add(reader.leader)
    rules = "select count(*) from pg_hba_file_rules"
    before = int(cluster.query(reader.leader, rules))
    assert "no pg_hba.conf entry" in reader.type(OFFICE, "psql -w -h LEADER_HOST -U APP_USER -d DATABASE")[1]
    with losing_nothing(cluster, features):
        # The reader overlooks the rule that was added by hand, and the last check names it.
        reader.answers[EDITOR] = f"?^  - host\ro{reader.fill(rule)}\x1b:wq\r"
        assert_stops(reader, "allow-login", RESULT, at="diff")
        assert features.list_lost(reader.leader) == {Feature.RULE_BY_HAND}
        for name in SERVERS:
            cluster.wait(name, f"grep reports {HBA_FILE}")

        features.add_rule_by_hand()
        reader.answers[EDITOR] = f"?^  - host\ro  - {features.rule}\x1b:wq\r"
        outputs = reader.follow("allow-login")
        assert [f"> {features.rule}".split()] * 3 in [[text.split() for text in block] for block in outputs]
        for name in SERVERS:
            cluster.wait(name, f"grep -x '{features.rule}' {HBA_FILE}")
        assert int(cluster.query(reader.leader, rules)) == before + 1


def test_reinit(cluster, reader):
    # On fuse-overlayfs, a deleted directory of the saved disks comes back with its files. A new one does not.
    cluster.create_tablespace(reader.leader, "third_disk")
    cluster.ask_shop("alter table customers set tablespace third_disk")
    cluster.ask_shop("drop tablespace second_disk")

    # The old leader has rows of its own, and cannot follow without pg_rewind.
    cluster.configure(reader.leader, "-s postgresql.use_pg_rewind=false")
    old_leader = reader.leader
    own_orders = fail_over_without_last_orders(cluster, reader)
    cluster.run_as_root(old_leader, "systemctl enable --now patroni")
    cluster.wait(reader.leader, f"patronictl list | grep '{old_leader} .* Replica'")
    timeline = cluster.run(reader.leader, "patronictl list -f json | jq '.[] | select(.Role == \"Leader\").TL'")
    assert_stops(reader, "reinit", at="pg_controldata", REPLICA=old_leader, TIMELINE=timeline)

    cluster.configure(reader.leader, "-s postgresql.use_pg_rewind=true")
    cluster.find_roles()
    cluster.query(reader.replica, "checkpoint")
    table = f"{DATA_DIR}/" + cluster.query(reader.replica, "select pg_relation_filepath('totals')", "-d shop")
    cluster.run(reader.replica, f"touch {table}.damaged")
    features = Features(cluster)
    features.add(reader.leader)
    with losing_nothing(cluster, features, but=[Feature.RULE_BY_HAND]) as cost:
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


def test_two_leaders(cluster, reader, features):
    old_leader = reader.leader
    split_brain(cluster, reader)
    assert_stops(reader, "two-leaders", at="patronictl list", OLD_LEADER=reader.leader)
    with losing_nothing(cluster, features, but=Feature) as cost:
        reader.follow("two-leaders", OLD_LEADER=old_leader)
        cluster.wait_for_order()
        cost |= find_missing_orders(cluster)
        reader.follow("old-leader")
        assert cost <= read_saved_orders(cluster, old_leader)
        cluster.run_as_root(old_leader, "nft delete table inet test")


def test_old_leader(cluster, reader, features):
    assert_stops(reader, "old-leader", at="patronictl list", OLD_LEADER=reader.leader)
    old_leader = reader.leader
    with losing_nothing(cluster, features, but=Feature) as cost:
        cost |= fail_over_without_last_orders(cluster, reader)
        reader.follow("old-leader", OLD_LEADER=old_leader)
        assert cost <= read_saved_orders(cluster, old_leader)


def test_force_failover(cluster, reader, features):
    old_leader = reader.leader
    with losing_nothing(cluster, features, but=Feature) as cost:
        behind = reader.replica
        ahead = reader.other_replica
        block_replication(cluster, old_leader, behind)
        cluster.query(old_leader, "create table extra as select generate_series(1, 50000)")
        cluster.wait(ahead, "psql -c 'select count(*) from extra'")
        block_replication(cluster, old_leader, ahead)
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
        assert_stops(reader, "force-failover", at="pg_isready")

        cluster.machines.cut_power(old_leader)
        cluster.run_as_root(ahead, "systemctl restart patroni")
        cluster.wait(ahead, "psql -c 'select count(*) from extra'")
        wait_until(lambda: choose_by_list(cluster, ahead, ["Receive LSN", "Replay LSN"]) == ahead, "the positions")
        assert choose_by_list(cluster, ahead, ["Receive LSN"]) == behind
        received = set(cluster.query(ahead, "select number from orders", "-d shop").split())
        cost |= cluster.read_confirmed() - received
        reader.take_roles(old_leader, ahead, behind)
        reader.follow("force-failover")
        assert cluster.query(ahead, "select count(*) from extra") == "50000"

        cluster.machines.restore_power(old_leader)
        reader.take_roles(ahead, behind, old_leader)
        reader.follow("old-leader", OLD_LEADER=old_leader)
        assert cost and cost <= read_saved_orders(cluster, old_leader)


def choose_by_list(cluster, name, columns):
    """Return the member with the highest TL, and among those the highest LSN in some columns."""

    def rank(member):
        positions = [
            [int(half, 16) for half in member[one].split("/")] for one in columns if "/" in member.get(one, "")
        ]
        return member.get("TL", 0), max(positions, default=[])

    return max(cluster.list_members(name), key=rank, default={}).get("Member")


def test_paused_cluster_gets_a_leader(cluster, reader):
    cluster.run(reader.leader, "patronictl pause --wait")
    cluster.machines.cut_power(reader.leader)
    wait_until(lambda: len(cluster.list_members(reader.replica)) == 2, "the end of the leader key")
    # The shared check runs on each server, and one is off.
    with pytest.raises(Stopped) as stopped:
        reader.follow_sections("maintenance-mode", ONLY_IF)
    assert "patronictl list" in stopped.value.commands
    assert f"`{RESUME}`" in print_page("no-leader")
    reader.type(reader.replica, RESUME)
    cluster.wait_for_order()


def test_passwords(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "passwords")
    assert_stops(reader, "passwords", at="username", REPLICATION_USER="shop")
    reader.answers |= {
        EDITOR: f"/^    replication:\r/password:\rCpassword: {NEW_PASSWORD}\x1b:wq\r",
        "Enter new password.*: $": f"{NEW_PASSWORD}\n",
        "Enter it again: $": f"{NEW_PASSWORD}\n",
    }
    with losing_nothing(cluster, features):
        reader.follow("passwords")
        assert_new_password_works(cluster, reader)


def assert_new_password_works(cluster, reader):
    login = f"PGPASSWORD={NEW_PASSWORD} psql 'host=LEADER_HOST user=replicator replication=true' -c IDENTIFY_SYSTEM"
    assert reader.type(reader.replica, login)[0] == 0, "the replication user does not have the new password"


def test_maintenance_mode(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "maintenance-mode")
    folder = "/etc/systemd/system/patroni.service.d"
    override = f"mkdir {folder}; printf '[Service]\\nKillMode=control-group\\n' > {folder}/kill.conf"
    cluster.run_as_root(reader.leader, f"{override}; systemctl daemon-reload")
    assert_stops(reader, "maintenance-mode", at="KillMode")
    cluster.run_as_root(reader.leader, f"rm -r {folder}; systemctl daemon-reload")
    with losing_nothing(cluster, features):
        started = read_start_times(cluster)
        reader.follow("maintenance-mode")
        assert read_start_times(cluster) == started


def test_etcd_member(cluster, reader, features):
    address = cluster.addresses[reader.replica]
    member = cluster.run(reader.leader, f"etcdctl member list | grep ' {reader.replica},'").partition(",")[0]
    reader.values |= {"ETCD_MEMBER": reader.replica, "MEMBER_ID": member}
    reader.values |= {"MEMBER_HOST": address, "PEER_URL": f"https://{address}:2380"}
    # The reader wanted to add a member to a healthy cluster.
    assert_stops(reader, "etcd-member", at="endpoint health")

    # etcd's sample file quotes the state. The machines are the same, so the list is too.
    cluster.run_as_root(reader.replica, f"sed -i \"s/state: new/state: 'new'/\" {ETCD_YAML}")
    cluster.run_as_root(reader.replica, f"{KILL_ETCD}; rm -r /pgha/data/etcd/member; systemctl start etcd")
    reader.answers[EDITOR] = "/^initial-cluster-state\rCinitial-cluster-state: existing\x1b:wq\r"
    with losing_nothing(cluster, features):
        reader.follow("etcd-member")
        members = cluster.run(reader.replica, "etcdctl member list")
        assert member not in members and members.count(", started, ") == len(SERVERS)


def test_etcd_full(cluster, reader, features):
    assert_stops(reader, "etcd-full", at="alarm list")
    for name in SERVERS:
        cluster.run_as_root(
            name, f"echo 'quota-backend-bytes: {ETCD_QUOTA_BYTES}' >> {ETCD_YAML}; {KILL_ETCD}; systemctl start etcd"
        )
        cluster.wait(name, "etcdctl endpoint health")
    assert "database space exceeded" in cluster.run(reader.leader, FILL_ETCD)
    with losing_nothing(cluster, features):
        reader.follow("etcd-full", REVISION=lambda _: max(re.findall(r"\d+", reader.last_output), key=int))
        sizes = cluster.run(reader.leader, "etcdctl endpoint status -w json | jq '.[].Status.dbSize'").split()
        assert max(map(int, sizes)) < ETCD_QUOTA_BYTES * 0.6


def test_patch(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "patch")
    assert_stops(reader, "patch", at=UNKNOWN_SLOTS)
    features.copy_slot_to_replicas(reader.leader)
    # The reboot would cost etcd its majority.
    cluster.run_as_root(reader.other_replica, KILL_ETCD)
    assert_stops(reader, "patch", at="endpoint health")
    cluster.run_as_root(reader.other_replica, "systemctl start etcd")
    cluster.wait(reader.leader, "etcdctl endpoint health")
    with losing_nothing(cluster, features):
        cluster.run_as_root(reader.replica, "touch /run/before-reboot")
        reader.follow("patch")
        cluster.run_as_root(reader.replica, "test ! -e /run/before-reboot")


def test_patch_stops_if_the_cluster_needs_the_machine(cluster, reader):
    member = cluster.run(reader.leader, f"etcdctl member list | grep ' {reader.other_replica},'").partition(",")[0]
    cluster.run(
        reader.leader, f"ETCDCTL_ENDPOINTS={cluster.addresses[reader.leader]}:2379 etcdctl member remove {member}"
    )
    cluster.run_as_root(reader.other_replica, "systemctl stop etcd")
    cluster.wait(reader.replica, "etcdctl endpoint health --cluster")
    assert_stops(reader, "patch", at="endpoint health")
    assert "unhealthy" not in reader.last_output

    cluster.configure(reader.leader, "-s synchronous_mode=true -s synchronous_mode_strict=true")
    cluster.run_as_root(reader.other_replica, "systemctl stop patroni")
    cluster.wait(reader.leader, f"patronictl list | grep '{reader.replica} .* Sync Standby'")
    reader.replica_count = 1
    assert_stops(reader, "patch", at="API_URL/config")
    # From the second machine on, the reader leaves out the shared checks.
    with pytest.raises(Stopped, match="patronictl list"):
        reader.follow_sections("patch", ONLY_IF)
    cluster.run_as_root(reader.replica, "systemctl stop patroni")
    cluster.wait(
        reader.leader,
        "psql -Atc \"select wait_event from pg_stat_activity where now() - query_start > '20 s'\" | grep SyncRep",
    )


def test_drop_slot(cluster, reader, features):
    cluster.configure(reader.leader, "-s slots.reports.type=physical -s 'ignore_slots=[{name: archive}]'")
    for name in SERVERS:
        cluster.wait(name, "psql -Atc 'table pg_replication_slots' | grep reports")
    # The idle slot belongs to a replica that is about to return.
    with without_replication(cluster, reader, reader.replica):
        assert_stops(reader, "drop-slot", at="show-config", SLOT=reader.replica)
    assert_stops(reader, "drop-slot", at="unused", SLOT=SLOT)
    with losing_nothing(cluster, features):
        reader.follow("drop-slot", SLOT="reports")
        cluster.query(reader.leader, "select pg_create_physical_replication_slot('archive', true)")
        reader.follow("drop-slot", SLOT="archive")


def test_stop_and_start(cluster, reader, features):
    stop_for_rule_by_hand(reader, features, "stop-and-start")
    stop_for_unknown_slot(reader, features, "stop-and-start")
    # After a power cut, the reader may take the wrong server for the leader.
    assert_stops(reader, "stop-and-start", at="patronictl list", LEADER=reader.replica)
    with losing_nothing(cluster, features), keeping_unlogged_rows(cluster, reader):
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


def test_restore_practice(cluster, reader, features):
    cluster.wait_for_order()
    confirmed = cluster.read_confirmed()
    reader.values["TIME"] = make_mistake(
        cluster, "delete from orders_odd; update totals set orders = (select count(*) from orders)"
    )
    deleted = find_missing_orders(cluster)
    assert_stops(reader, "restore-practice", at="ls -d", COPY_DIR=DATA_DIR)
    with losing_nothing(cluster, features) as cost:
        cost |= deleted
        reader.follow("restore-practice")
        assert confirmed | deleted <= set(
            cluster.query(reader.replica, "select number from orders", "-p 5433 -d shop").split()
        )
        # The table still exists, so it must not be loaded again.
        assert_stops(reader, "restore-table", at="psql -d")
        reader.finish("restore-practice")


def test_copy_starts_with_debians_layout(cluster, reader):
    cluster.run(reader.leader, "patronictl pause --wait")
    for name in SERVERS:
        move_config_to_etc(cluster, name)
    cluster.run(reader.leader, f"patronictl resume --wait; patronictl restart {NAME} --force")
    reader.take_roles(*cluster.find_roles())
    cluster.run_as_root(BACKUP_MACHINE, "systemctl start pgbackrest-backup")
    confirmed = cluster.read_confirmed()
    reader.values["TIME"] = make_mistake(cluster, "drop table orders")
    reader.values["HBA_FILE"] = f"{DEBIAN_CONFIG_DIR}/pg_hba.conf"
    assert_stops(reader, "restore-practice", at="postgresql.conf")

    # The check is needed: without the options, the start fails after the whole restore.
    with pytest.raises(Stopped, match="could not start server"):
        reader.follow_sections("restore-practice", SAVE_FIRST, CHANGE)
    page = print_page("restore-practice")
    options = next(part.text for part in split_page(page) if part.language == "text")
    start = next(one for one in read_instructions(page) if "pg_ctl start" in one.commands)
    reader.carry_out(replace(start, commands=f"{start.commands} {options}"))
    reader.follow_sections("restore-practice", RESULT)
    reader.follow("restore-table")
    reader.finish("restore-practice")
    cluster.find_roles()
    cluster.assert_rows_remain(confirmed)


def move_config_to_etc(cluster, name):
    """Give a server of a paused cluster the layout of Debian's packages, from its next start."""
    edit_patroni_yaml(cluster, name, config_dir=DEBIAN_CONFIG_DIR)
    cluster.run_as_root(name, f"systemctl stop patroni; install -d -o postgres {DEBIAN_CONFIG_DIR}")
    files = "postgresql.conf postgresql.base.conf pg_hba.conf pg_ident.conf"
    # On fuse-overlayfs, the saved disk's version of a file can come back after `mv`.
    cluster.run(name, f"cd {DATA_DIR}; mv {files} {DEBIAN_CONFIG_DIR}; rm -f {files}; test ! -e postgresql.conf")
    cluster.run(name, f"echo \"data_directory = '{DATA_DIR}'\" >> {DEBIAN_CONFIG_DIR}/postgresql.base.conf")
    cluster.run_as_root(name, "systemctl start patroni")
    cluster.wait(name, f"curl -ksS https://{cluster.addresses[name]}:8008/patroni | grep running")


def test_copy_with_a_newer_tablespace_is_not_started(cluster, reader):
    readme = cluster.run_as_root(OFFICE, "cat cluster/README.md")
    restore, remove = (block for block in read_blocks(readme) if block.section == "Test a restore")
    (server,) = restore.places
    for block in (restore, remove):
        cluster.machines.follow(block, {server: (server, "/root")})

    cluster.create_tablespace(reader.leader, "third_disk")
    cluster.ask_shop("create table prices tablespace third_disk as select generate_series(1, 100)")
    reader.values["TIME"] = make_mistake(cluster, "update totals set orders = orders")
    cluster.ask_shop("insert into prices table prices")
    assert_stops(reader, "restore-practice", CHANGE, at="pg_tblspc")
    assert re.search(r"(?m)^< \d+$", cluster.machines.run(server, restore.commands)[1])
    cluster.run(server, "test ! -e /pgdata/restored/start.log")

    # The check is needed: a reader who continues damages the replica. Its restarts write and read the table's file.
    restart = f"patronictl restart {NAME} {reader.replica} --force"
    cluster.query(reader.leader, "checkpoint")
    cluster.run(reader.leader, restart)
    for instruction in read_instructions(print_page("restore-practice"))[-3:]:
        reader.carry_out(instruction)
    cluster.run(reader.leader, restart)
    assert cluster.query(reader.replica, "select count(*) from prices", "-d shop") == "100"


def test_restore_table(cluster, reader, features):
    reader.values["TIME"] = make_mistake(cluster, "drop table orders")
    # Without a copy, there is nothing to load.
    assert_stops(reader, "restore-table", at="psql -p 5433")
    with losing_nothing(cluster, features):
        reader.follow("restore-practice")
        cluster.query(reader.leader, RECORD_LOCKS, "-d shop")
        reader.follow("restore-table")
        assert "ShareRowExclusiveLock" in cluster.query(reader.leader, "table locks", "-d shop")
        reader.finish("restore-practice")


def read_released(name):
    """Return the blocks of a page of 0.5.0."""
    page = (RELEASED / f"{name}.md").read_text(encoding="utf-8")
    return [part.text for part in split_page(page) if part.language == "sh"]


def test_released_backup_page_fails(cluster, reader, features):
    for name in SERVERS:
        cluster.run_as_root(name, "cp -r /root/.ssh ~postgres/; chown -R postgres: ~postgres/.ssh")
    reader.values |= {"LEADER": cluster.addresses[reader.leader], "REPLICA": cluster.addresses[reader.replica]}
    write_file, archive, back_up = (
        block.replace("BACKUP_MACHINE", cluster.addresses[BACKUP_MACHINE]) for block in read_released("backup")
    )
    with pytest.raises(AssertionError, match="backups are gone"), losing_nothing(cluster, features):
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
