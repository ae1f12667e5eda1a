"""The files of `pghalab export --real`: the programs accept them, and the README leads to a safe cluster."""

import asyncio
import base64
import io
import itertools
import re
import shlex
import tarfile
import time
from dataclasses import replace

import pytest
import yaml

from pghalab import cli
from tests.support.cluster.config_export import render_export
from tests.support.live.answers.building import build_cluster
from tests.support.live.answers.cluster import OFFICE, SERVERS, wait_until
from tests.support.live.cluster import START_ETCD, START_PATRONI, wait_on_node
from tests.support.live.debian_machines import Machines
from tests.support.live.exported_production import OVERRIDDEN, RULE, ExportedProductionCluster
from tests.support.live.production.parts import TABLESPACE_DIR, TUNED
from tests.support.live.readme import APPLICATION, COMPUTER, SWITCHOVER, TAKEOVER, Block, read_blocks
from tests.support.live.recommended_commands import find_command

FOLDER = "/tmp/cluster"
ETCD_RELEASE = "https://github.com/etcd-io/etcd/releases/download/v3.5.33"
# Packs Debian's etcd as a release of etcd, because the tests download nothing from GitHub.
PACK_ETCD = """\
apt-get install -y etcd-server etcd-client
mkdir -p /tmp/release && cd /tmp/release
name=etcd-v3.5.33-linux-$(dpkg --print-architecture)
install -D -t $name /usr/bin/etcd /usr/bin/etcdctl
tar -czf $name.tar.gz $name
sha256sum $name.tar.gz > SHA256SUMS
ls /tmp/release"""
# A server that still runs after a second has accepted its file.
ACCEPT = """\
install -g postgres -m 640 db1/node.key /pgha/certs/ && install -m 644 ca/ca.crt db1/node.crt /pgha/certs/
install -o postgres -m 600 -D db1/userlist.txt /etc/pgbouncer/userlist.txt
install -o postgres db1/pgbouncer.ini db3/pgbackrest.conf db1/patroni.yaml /tmp
haproxy -c -f db1/haproxy.cfg
nft -c -f db1/pgha.nft
bash -n db1/alerts
as_postgres() { setpriv --reuid postgres --regid postgres --init-groups "$@"; }
runs() { as_postgres timeout 1 "$@" || [ $? = 124 ]; }
as_postgres pgbackrest --config=/tmp/pgbackrest.conf info
install -d -o postgres /tmp/etcd /run/postgresql /var/log/postgresql
sed 's|^data-dir: .*|data-dir: /tmp/etcd|' db1/etcd.yaml > /tmp/etcd.yaml
runs etcd --config-file /tmp/etcd.yaml
runs pgbouncer /tmp/pgbouncer.ini
# It also tries to reach etcd, which does not run.
! patroni --validate-config /tmp/patroni.yaml 2>&1 | grep -v 'is not reachable$'
"""
# What steps 3 to 6 leave on the first server, with an etcd cluster of one member.
INSTALL = """\
install -g postgres -m 640 db1/node.key /pgha/certs/ && install -m 644 ca/ca.crt db1/node.crt /pgha/certs/
install -o postgres -m 600 db1/patroni.yaml /pgha/config/
sed -E '/^initial-cluster:/s/,db2=[^"]*//' db1/etcd.yaml > /pgha/config/etcd.yaml
sed -i -E '/:2379/{/\\.20[12]:/d}' /pgha/config/patroni.yaml
install -d -o postgres /run/postgresql /var/log/postgresql
"""
# A Debian server with its data in a folder of its own, and the idle slots of another program and of a replica.
MOVED_SERVER = """\
pg_createcluster 17 main -d /srv/books -p 5432 -o wal_level=logical --start
su - postgres -c "psql -v ON_ERROR_STOP=1" <<END
create database shop;
\\connect shop
create table books as select generate_series(1, 1000) as id;
select pg_create_logical_replication_slot('debezium', 'pgoutput');
select pg_create_physical_replication_slot('old_replica', true);
insert into books values (1001);
END
"""
BOOKS = "psql -d shop -Atc 'select count(*) from books'"
SLOTS = "psql -Atc 'select slot_name, confirmed_flush_lsn from pg_replication_slots order by 1'"
# `order` is a keyword of SQL.
OWN_NAMES = ("--cluster", "Main-1", "--stanza", "nightly", "--database", "order")
WAITING_COMMITS = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'"


async def test_programs_accept_the_exported_files(lab):
    node, _ = await _copy_files(lab)
    await _run(node, ACCEPT)


async def test_takeover_finds_the_data_in_another_folder(lab):
    node, readme = await _copy_files(lab)
    await _run(node, f"{INSTALL}rm -rf /pgdata/17/data\n{MOVED_SERVER}")
    slot, _ = (await node.run(SLOTS, user="postgres")).stdout.split()
    await _run(node, f"sed -i '/^  dcs:/a\\    {find_command(readme, 'slots:')}' /pgha/config/patroni.yaml")

    assert await _paste_takeover(node, readme)
    for command in (START_ETCD, START_PATRONI):
        await node.run(command, user="postgres")
    await wait_on_node(node, "curl -sfk https://localhost:8008/primary")
    books = await node.run(BOOKS, user="postgres")
    assert books.stdout.strip() == "1001", books.stderr
    await wait_on_node(node, f"! {SLOTS} | grep old_replica")
    assert (await node.run(SLOTS, user="postgres")).stdout.split() == [slot]


async def test_takeover_stops_before_the_outage_if_its_folder_is_taken(lab):
    # Each node begins with a stopped database in /pgdata/17/data.
    node, readme = await _copy_files(lab)
    await _run(node, INSTALL + MOVED_SERVER)
    assert not await _paste_takeover(node, readme)
    assert (await node.run(BOOKS, user="postgres")).stdout.strip() == "1001"


async def _paste_takeover(node, readme):
    """Run the takeover as a terminal does, which continues after an error. Return whether it ends as expected."""
    (block,) = [block for block in read_blocks(readme) if block.section == TAKEOVER]
    done = await node.run(f"cd {FOLDER}/db1 && . ./pgha.sh\n{block.commands}", timeout=120)
    print(done.stdout, done.stderr)
    return all(words in done.stdout.splitlines()[-1] for _, words in block.expected)


async def _run(node, commands):
    done = await node.run(f"cd {FOLDER} && bash -ex 2>&1", stdin=commands, timeout=120)
    assert done.exit_status == 0, done.stdout


async def _copy_files(lab):
    """Export for a lab's only node as db1, and create the certificates there. Return the node and the README."""
    await lab.up()
    node = next(iter(lab.nodes.values()))
    subnet = lab.settings.subnet
    address = (await node.run("hostname -i")).stdout.split()[0]
    files = render_export(f"db1={address},db2={subnet}.201,db3={subnet}.202")
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path, text in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    unpacked = await node.run(
        f"mkdir {FOLDER} && base64 -d | tar -x -C {FOLDER}", stdin=base64.b64encode(packed.getvalue()).decode()
    )
    assert unpacked.exit_status == 0, unpacked.stderr
    certificates = next(block for block in read_blocks(files["README.md"]) if block.places == (COMPUTER,))
    await _run(node, certificates.commands)
    return node, files["README.md"]


@pytest.mark.soak
async def test_readme_leads_to_a_cluster_that_survives_its_leader(engine, make_settings, tmp_path):
    await asyncio.to_thread(_check_readme, *_export(engine, await make_settings(), tmp_path / "cluster", *OWN_NAMES))


@pytest.mark.soak
async def test_production_server_is_whole_after_the_takeover(engine, make_settings, tmp_path):
    machines, folder, servers = _export(engine, await make_settings(), tmp_path / "cluster")
    blocks, places = await asyncio.to_thread(_start, machines, folder, servers)
    readme = (folder / "README.md").read_text()
    production = ExportedProductionCluster(machines=machines, blocks=blocks, places=places)
    await production.add_old_server()
    await _take_over(production, readme)
    await _check_settings(production)
    await production.assert_whole()
    await production.stop_application()
    await _lose_slot(production, readme)
    await _split_brain(production)


def _export(engine, settings, folder, *options):
    servers = {name: f"{settings.subnet}.{number}" for number, name in enumerate(("db1", "db2", "db3"), 11)}
    hosts = ",".join(f"{name}={address}" for name, address in servers.items())
    assert cli.main(["export", "--real", str(folder), "--hosts", hosts, *options]) == 0
    return Machines(engine, settings, {**servers, "office": f"{settings.subnet}.20"}), folder, servers


def _start(machines, folder, servers):
    """Start the machines, and return the README's blocks and the places that run them."""
    machines.create()
    machines.copy("office", folder, "cluster")
    places = {name: (name, f"/root/{name}") for name in servers}
    places |= {COMPUTER: ("office", "/root/cluster"), APPLICATION: ("office", "/root/cluster/application")}
    return read_blocks((folder / "README.md").read_text()), places


async def _take_over(production, readme):
    """Follow the README up to its test of a failover."""
    for block in production.blocks[: production.blocks.index(production.find_blocks("Test a restore")[0])]:
        if block.section == "Install Patroni":
            await production.follow(replace(block, places=("db1",), expected=((1, "1"),)))
            block = replace(block, places=("db2", "db3"))
        if block.section == TAKEOVER:
            await _complete_file(production, readme)
            for name in production.servers[1:]:
                await production.run(name, f"mkdir -m 700 {TABLESPACE_DIR}")
        if block == production.find_blocks("Start Patroni")[-1]:
            # No replica has begun its copy yet.
            file = await production.query("select pg_walfile_name(pg_switch_wal())")
            await production.wait_until(f"select last_archived_wal >= '{file}' from pg_stat_archiver")
        if block == production.find_blocks("Test a failover")[0]:
            await production.wait_for_slot_copies()
        await production.follow(block)


async def _complete_file(production, readme):
    """Add the rule, the slot and the settings that the README lists to patroni.yaml."""
    config = yaml.safe_load(await production.run("db1", f"cat {production.patroni_file}"))
    shared = config["bootstrap"]["dcs"]
    shared["postgresql"]["pg_hba"].append(RULE)
    names = re.findall(r"`(\w+)`", re.search(r"(?s)- below `parameters`(.*?)\n-", readme)[1])
    shared["postgresql"]["parameters"] |= {name: OVERRIDDEN[name] for name in names}
    shared |= yaml.safe_load(find_command(readme, "slots:").replace("debezium", "reports").replace("shop", "postgres"))
    await production.run("db1", f"echo {shlex.quote(yaml.safe_dump(config))} > {production.patroni_file}")


async def _check_settings(production):
    expected = OVERRIDDEN | TUNED
    for server in production.servers:
        assert {name: await production.query(f"show {name}", f"host={server}") for name in expected} == expected, server


async def _lose_slot(production, readme):
    """Patroni replaces a lost slot. The subscriber continues without a row, and only the log shows it."""
    leader = await production.find_leader()
    search = find_command(readme, "journalctl -u patroni |")
    assert production.machines.run(leader, search) == (1, "")
    await production.query("alter subscription reports disable", production.partner_address)
    await production.wait_until("select not active from pg_replication_slots where slot_name = 'reports'")
    await production.query("insert into invoices (number) values (1)")
    await production.run(
        leader, "patronictl edit-config --force --pg max_slot_wal_keep_size=64MB --pg wal_keep_size=16MB"
    )
    await production.wait_until("select current_setting('wal_keep_size') = '16MB'")
    await production.query("select pg_logical_emit_message(false, 'test', ''), pg_switch_wal(); checkpoint;" * 7)
    await production.follow(Block((leader,), search, ((0, "reports"),)))
    await production.wait_until("select wal_status = 'reserved' from pg_replication_slots where slot_name = 'reports'")
    await production.query("alter subscription reports enable", production.partner_address)
    await production.wait_until("select active from pg_replication_slots where slot_name = 'reports'")
    await production.query("insert into invoices (number) values (2)")
    await production.wait_until("select true from invoices where number = 2", production.partner_address)
    assert await production.query("select count(*) from invoices where number = 1", production.partner_address) == "0"


async def _split_brain(production):
    """Patroni dies on the leader, and nothing restarts it. `alerts` on each server counts both leaders."""
    leader = await production.find_leader()
    await production.run_as_root(leader, "mv /opt/patroni/bin/patroni /root/; pkill -9 -x patroni")
    others = ",".join(server for server in production.servers if server != leader)
    await production.wait_until("select true", f"host={others} target_session_attrs=read-write")
    for server in production.servers:
        assert re.search(r"(?m)^leaders +2 .*ALERT", await production.run(server, "! alerts")), server


def _check_readme(machines, folder, servers):
    blocks, places = _start(machines, folder, servers)
    machines.follow(Block(tuple(servers), PACK_ETCD), {name: (name, "/root") for name in servers})
    for block in blocks:
        if block.section == TAKEOVER:
            continue
        if block.section == "Certificates":
            for earlier in blocks[:2]:
                machines.follow(earlier, places)
        block = replace(block, commands=block.commands.replace(ETCD_RELEASE, "file:///tmp/release"))
        # Each block also works on a machine that has run it before.
        for _ in range(1 if block.in_turn else 2):
            machines.follow(block, places)
    leader = _write(machines)
    rows = _count(machines)
    name = next(name for name, address in servers.items() if address == leader)
    machines.kill(name)
    assert _write(machines) != leader
    assert _count(machines) == rows + 1
    # Its units start with the machine, and Patroni makes it a replica.
    machines.start(name)
    machines.follow(Block((name,), "patronictl list", ((1, "Leader"), (2, "streaming"))), places)


def _write(machines, patience=90):
    """Write a row, and return the address of the server that accepted it."""
    began = time.monotonic()
    command = "psql service=order -qAtc 'insert into test default values returning host(inet_server_addr())'"
    while True:
        status, printed = machines.run("office", command)
        if status == 0:
            print(f"a row was written after {time.monotonic() - began:.0f} s")
            return printed.strip()
        assert time.monotonic() - began < patience, printed
        time.sleep(1)


def _count(machines):
    return int(machines.must_run("office", "psql service=order-pool -Atc 'select count(*) from test'"))


@pytest.fixture(scope="module")
def exported(engine, image, tmp_path_factory):
    """The README's cluster with an application that is writing. Each test leaves it healthy and synchronous."""
    with build_cluster(engine, image, tmp_path_factory.mktemp("export")) as cluster:
        yield cluster


@pytest.mark.xdist_group("export")
class TestRunningCluster:
    @pytest.mark.parametrize("role", ["superuser", "replication"])
    def test_password_alone_is_refused_by_each_proxy(self, exported, role):
        leader, *_ = exported.find_roles()
        account = exported.read_config(leader)["postgresql"]["authentication"][role]
        # A takeover can bring such rules, which would admit both roles.
        rule = f"host all,replication {account['username']} all scram-sha-256"
        exported.add_rule(leader, rule)
        login = f"user={account['username']} password={account['password']} dbname=postgres"
        for server, kind in itertools.product(SERVERS, ("replication=false", "replication=true")):
            proxy = f"host={exported.addresses[server]} {login} {kind}"
            for port in (5000, 5001):
                assert "requires a valid client certificate" in _refuse(
                    exported, f"{proxy} port={port} sslmode=require"
                )
                assert "pg_hba.conf rejects" in _refuse(exported, f"{proxy} port={port} sslmode=disable")
                # The password is right: with a machine's certificate, the same login works.
                assert "You are connected" in exported.run(server, _log_in(f"{proxy} port={port}"))
            assert "authentication failed" in _refuse(exported, f"{proxy} port=6432 sslmode=require")

    def test_leader_accepts_writes_without_replicas(self, exported):
        leader, *replicas = exported.find_synchronous_roles()
        began = time.monotonic()
        for name in replicas:
            exported.run_as_root(name, "systemctl stop patroni")
        assert exported.query(leader, "select count(*) from pg_stat_replication") == "0"
        exported.wait_for_order()
        print(f"an order was confirmed {time.monotonic() - began:.0f} s after the first stop began")
        for name in replicas:
            exported.run_as_root(name, "systemctl start patroni")
        assert exported.find_synchronous_roles()[0] == leader

    def test_switchover_promotes_the_sync_standby(self, exported):
        _, standby, _ = exported.find_synchronous_roles()
        lost_earlier = _list_lost_orders(exported)
        exported.follow_readme(SWITCHOVER)
        assert exported.find_synchronous_roles()[0] == standby
        assert _list_lost_orders(exported) == lost_earlier

    def test_power_cut_loses_no_confirmed_row(self, exported):
        leader, *_ = exported.find_synchronous_roles()
        assert "check_timeline: true" in exported.run(leader, "patronictl show-config")
        assert _cut_power_after_network(exported) == set()

    def test_power_cut_loses_rows_if_synchronous_mode_is_turned_off(self, exported):
        exported.turn_off_synchronous_mode()
        assert _cut_power_after_network(exported)
        exported.follow_readme("Turn it on again")


def _log_in(connection):
    # A replication connection runs no SQL.
    return rf"psql -w '{connection}' -c '\conninfo'"


def _refuse(cluster, connection):
    """Return the error of a login from the application's machine, which has no certificate."""
    status, printed = cluster.machines.run(OFFICE, _log_in(connection))
    assert status != 0, f"the password alone was enough: {printed}"
    return printed


def _list_lost_orders(cluster):
    confirmed = cluster.read_confirmed()
    return confirmed - set(cluster.ask_shop("select number from orders").split())


def _cut_power_after_network(cluster):
    """Cut the leader's power while it has a commit that no replica has. Return the confirmed orders that are lost.

    In a healthy network, even an asynchronous replica has almost every row, so the WAL is dropped first. Afterwards,
    the old leader is rewound, and streams.
    """
    leader, *replicas = cluster.find_roles()
    lost_earlier = _list_lost_orders(cluster)
    addresses = ", ".join(cluster.addresses[name] for name in replicas)
    rule = f"ip daddr {{ {addresses} }} tcp sport 5432 drop"
    cluster.run_as_root(
        leader, f"nft 'table inet test {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}'"
    )
    dropping_since = time.time_ns()

    def has_commit_of_its_own():
        is_confirmed = max(map(int, cluster.read_confirmed())) > dropping_since
        return is_confirmed or cluster.query(leader, WAITING_COMMITS) != "0"

    wait_until(has_commit_of_its_own, "a commit that no replica has")
    cluster.machines.cut_power(leader)
    began = time.monotonic()
    cluster.wait_for_order()
    print(f"an order was confirmed {time.monotonic() - began:.0f} s after the power cut")
    lost = _list_lost_orders(cluster) - lost_earlier
    print(f"{len(lost)} of {len(cluster.read_confirmed())} confirmed orders are lost")

    booted = int(time.time())
    cluster.machines.restore_power(leader)
    assert cluster.find_roles()[0] != leader
    assert "pg_rewind exit code=0" in cluster.run_as_root(leader, f"journalctl -u patroni --since @{booted}")
    return lost
