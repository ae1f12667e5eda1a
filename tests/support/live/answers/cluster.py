"""The cluster of `pghalab export --real` with what its owner must not lose: rows, backups and files."""

from __future__ import annotations

import json
import shlex
import subprocess
import time
from dataclasses import dataclass

import yaml

from tests.support.live.course_lab import PGHALAB, ROOT
from tests.support.live.readme import APPLICATION, COMPUTER, TAKEOVER, read_blocks

SERVERS = ("db1", "db2", "db3")
BACKUP_MACHINE = "db3"
OFFICE = "office"
"""The machine of the application."""
NAME = "pgha_patroni_cluster"
DATA_DIR = "/pgdata/17/data"
HBA_FILE = f"{DATA_DIR}/pg_hba.conf"
PATRONI_YAML = "/pgha/config/patroni.yaml"
ETCD_YAML = "/pgha/config/etcd.yaml"
BACKUPS = 4
MAX_WAIT_SECONDS = 180
FILES = "/pgha/config /pgha/certs /etc/pgbackrest.conf /etc/haproxy/haproxy.cfg /etc/pgbouncer /etc/systemd/system"
"""The files that the owner has written."""
SCHEMA = """\
create table customers (id int primary key) tablespace second_disk;
insert into customers values (1);
create unlogged table carts (id serial primary key);
create table orders (number bigint primary key, customer int default 1 references customers) partition by hash (number);
create table orders_even partition of orders for values with (modulus 2, remainder 0);
create table orders_odd partition of orders for values with (modulus 2, remainder 1);
create table totals as select 0 as orders;
"""
# The client chooses the numbers, because a sequence gives a lost one to the next order.
CLIENT = """\
cat > /root/client <<'END'
#!/bin/bash
while sleep 0.3; do
  number=$(date +%s%N)
  psql -q service=shop -c "insert into orders values ($number); update totals set orders = orders + 1" &&
    echo $number >> /root/confirmed
done
END
chmod +x /root/client
cat > /etc/systemd/system/client.service <<END
[Service]
User=root
ExecStart=/root/client
[Install]
WantedBy=multi-user.target
END
touch /root/confirmed
systemctl enable --now client
"""


@dataclass(frozen=True)
class Possessions:
    """The owner's backups and files at one moment."""

    backups: set[str]
    checksums: dict[str, dict[str, str]]
    """The checksum of each file, by server and path."""


class ExportedCluster:
    """Three servers with TLS and systemd, and an application that is writing."""

    def __init__(self, machines):
        self.machines = machines
        self.addresses = machines.addresses
        self._start_order = SERVERS
        self._blocks = []
        self._places = {name: (name, f"/root/{name}") for name in SERVERS}
        self._places |= {COMPUTER: (OFFICE, "/root/cluster"), APPLICATION: (OFFICE, "/root/cluster/application")}

    def build(self, folder):
        """Follow the README of a new export, start the application, and make some backups."""
        hosts = ",".join(f"{name}={self.addresses[name]}" for name in SERVERS)
        subprocess.run([*PGHALAB, "export", "--real", folder, "--hosts", hosts], cwd=ROOT, check=True)
        self.machines.create()
        for name in self.addresses:
            self.machines.wait_for_boot(name)
        self.machines.copy(OFFICE, folder, "cluster")
        self._blocks = read_blocks((folder / "README.md").read_text())
        for block in self._blocks:
            if block.section == "Test a failover":
                break
            if block.section != TAKEOVER:
                self.machines.follow(block, self._places)
        self.create_tablespace(SERVERS[0], "second_disk")
        self.ask_shop(SCHEMA)
        self.run_as_root(OFFICE, CLIENT)
        while len(self.list_backups()) < BACKUPS:
            self.run_as_root(BACKUP_MACHINE, "systemctl start pgbackrest-backup")

    def follow_readme(self, section):
        """Run the commands below a heading of the README, and wait for their expected output."""
        blocks = [block for block in self._blocks if block.section == section]
        assert blocks, f"the README has no commands below {section}"
        for block in blocks:
            self.machines.follow(block, self._places)

    def turn_off_synchronous_mode(self):
        """Follow the README, and wait until no commit waits for a replica."""
        self.follow_readme("Turn it off")
        leader, *_ = self.find_roles()
        self.wait(leader, "psql -Atc 'show synchronous_standby_names' | grep -x ''")
        self.wait(leader, "patronictl list | grep -c ' Replica ' | grep -x 2")

    def find_synchronous_roles(self):
        """Wait until a replica is synchronous; return the leader, that Sync Standby and the other replica."""
        leader, *replicas = self.find_roles()
        self.wait(leader, "patronictl list | grep 'Sync Standby .* streaming'")
        (standby,) = [member["Member"] for member in self.list_members(leader) if member["Role"] == "Sync Standby"]
        replicas.remove(standby)
        return leader, standby, *replicas

    def create_tablespace(self, leader, name):
        """Create a tablespace for the application, with its directory on each server."""
        for server in SERVERS:
            self.run(server, f"mkdir /pgdata/{name}")
        self.query(leader, f"create tablespace {name} owner shop location '/pgdata/{name}'")

    def save(self):
        """Stop the servers in order, and save the machines. After a crash, any server could become the leader."""
        leader, *replicas = self.find_roles()
        self._start_order = (leader, *replicas)
        for name in (*replicas, leader):
            self.run_as_root(name, "systemctl disable --now patroni")
        self.machines.save()

    def reset(self):
        """Go back to the saved machines, and start the leader first."""
        self.machines.reset()
        leader, *replicas = self._start_order
        self.run_as_root(leader, "systemctl enable --now patroni")
        self.wait(leader, "psql -Atc 'select pg_is_in_recovery()' | grep -x f")
        for name in replicas:
            self.run_as_root(name, "systemctl enable --now patroni")

    def run_as_root(self, name, commands):
        return self.machines.must_run(name, commands).strip()

    def run(self, name, commands):
        """Run commands as postgres, and return their output."""
        return self.run_as_root(name, _as_postgres(commands))

    def query(self, name, sql, options=""):
        return self.run(name, f"psql {options} -qAtc {shlex.quote(sql)}")

    def configure(self, name, options):
        """Change the dynamic configuration."""
        self.run(name, f"patronictl edit-config --force {options}")

    def configure_and_wait(self, name, options):
        """Change the dynamic configuration, and wait until the REST API of each server reports it."""
        self.configure(name, options)
        expected = yaml.safe_load(self.run(name, "patronictl show-config"))
        wait_until(lambda: all(self._ask_config(server) == expected for server in SERVERS), "the new configuration")

    def _ask_config(self, name):
        return json.loads(self.run(name, f"curl -ksS https://{self.addresses[name]}:8008/config"))

    def add_rule(self, name, rule):
        """Append a rule to the list `pg_hba`, and wait until each Patroni has written its file."""
        rules = yaml.safe_load(self.run(name, "patronictl show-config"))["postgresql"]["pg_hba"]
        self.configure(name, "-s " + shlex.quote(f"postgresql.pg_hba={json.dumps([*rules, rule])}"))
        for server in SERVERS:
            self.wait(server, f"grep -x '{rule}' {HBA_FILE}")

    def ask_shop(self, sql):
        """Run a query as the application does, but wait for a busy machine: its own limit is 2 s."""
        return self.run_as_root(OFFICE, f"psql 'service=shop connect_timeout=10' -qAtc {shlex.quote(sql)}")

    def wait(self, name, condition):
        """Wait until a command of postgres succeeds."""
        wait_until(lambda: self.machines.run(name, _as_postgres(condition))[0] == 0, f"{name}: {condition}")

    def read_config(self, name):
        """Return the patroni.yaml of a server."""
        return yaml.safe_load(self.run(name, f"cat {PATRONI_YAML}"))

    def list_members(self, name):
        """Return the rows of `patronictl list`, or none while it fails."""
        status, printed = self.machines.run(name, "patronictl list -f json 2> /dev/null")
        return [] if status else json.loads(printed)

    def find_roles(self):
        """Wait until the servers are healthy and the application is writing; return the leader and both replicas."""
        roles = []

        def is_healthy():
            members = self.list_members(SERVERS[0])
            leaders = [member["Member"] for member in members if member["Role"] == "Leader"]
            roles[:] = leaders + [member["Member"] for member in members if member["State"] == "streaming"]
            return len(leaders) == 1 and len(roles) == len(SERVERS) and self._has_both_replicas(leaders[0])

        wait_until(is_healthy, "a leader and two streaming replicas")
        self.wait_for_order()
        return roles

    def _has_both_replicas(self, leader):
        # The list can be ten seconds old.
        query = "select count(*) from pg_stat_replication where state = 'streaming' and usename = 'replicator'"
        return self.machines.run(leader, _as_postgres(f'psql -Atc "{query}"'))[1].strip() == "2"

    def read_confirmed(self):
        """Return the numbers of the orders whose commit has succeeded in the application."""
        return set(self.run_as_root(OFFICE, "cat /root/confirmed").split())

    def wait_for_order(self):
        """Wait until the application has committed an order that it began after this call."""
        now = time.time_ns()
        wait_until(lambda: max(map(int, self.read_confirmed()), default=0) > now, "a new order")

    def list_backups(self):
        # The backup machine's own files count, whatever a page did to pgbackrest.conf.
        return set(self.run(BACKUP_MACHINE, "cd /var/lib/pgbackrest/backup/pgha && ls -d *F").split())

    def read_checksums(self, name, paths=FILES):
        lines = self.run_as_root(name, f"find {paths} -type f -exec md5sum {{}} +").splitlines()
        return {path: checksum for checksum, path in map(str.split, lines)}

    def list_possessions(self):
        return Possessions(self.list_backups(), {name: self.read_checksums(name) for name in SERVERS})

    def assert_backups_remain(self, before):
        gone = before.backups - self.list_backups()
        assert not gone, f"{len(gone)} of {len(before.backups)} backups are gone"

    def assert_files_remain(self, before, saved_in):
        """Each file is unchanged, or a folder has its earlier text."""
        for name in SERVERS:
            kept = self.read_checksums(name, f"{FILES} {saved_in}").values()
            lost = [path for path, checksum in before.checksums[name].items() if checksum not in kept]
            assert not lost, f"{name}: overwritten without a copy: {lost}"

    def assert_rows_remain(self, confirmed):
        """The leader has these orders, and the update of each order that it has."""
        missing = confirmed - set(self.ask_shop("select number from orders").split())
        assert not missing, f"{len(missing)} of {len(confirmed)} confirmed orders are missing"
        assert self.ask_shop("select orders = (select count(*) from orders) from totals") == "t"

    def assert_failover_works(self, lost_earlier):
        """Cut the leader's power. Another server takes over, with all orders that the replicas had."""
        leader, *replicas = self.find_roles()
        self.run(leader, "pgbackrest --stanza=pgha check")
        confirmed = self.read_confirmed() - lost_earlier
        position = self.query(leader, "select pg_current_wal_lsn()")
        for name in replicas:
            self.wait(name, f"psql -Atc \"select pg_last_wal_receive_lsn() >= '{position}'\" | grep -x t")
        self.machines.cut_power(leader)
        self.wait_for_order()
        self.assert_rows_remain(confirmed)
        self.wait(replicas[0], "patronictl list 2> /dev/null | grep -c streaming | grep -x 1")
        assert self.ask_shop("select host(inet_server_addr())") in [self.addresses[name] for name in replicas]


def _as_postgres(commands):
    return f"su - postgres -c {shlex.quote(f'set -e; {commands}')}"


def wait_until(condition, description):
    deadline = time.monotonic() + MAX_WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"waited {MAX_WAIT_SECONDS} s in vain for {description}"
        time.sleep(1)
