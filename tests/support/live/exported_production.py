"""A production-like Debian server, and checks that the cluster of `pghalab export --real` leaves it intact."""

from __future__ import annotations

import asyncio
import shlex
from dataclasses import dataclass, field, replace

from tests.support.live.debian_machines import Machines
from tests.support.live.production import parts
from tests.support.live.production.cluster import FOLDER, INVOICES, WAIT_SECONDS, ProductionCluster
from tests.support.live.readme import Block

OVERRIDDEN = {
    "max_connections": "150",
    "max_worker_processes": "12",
    "max_prepared_transactions": "5",
    "max_locks_per_transaction": "128",
    "max_replication_slots": "20",
    "max_wal_senders": "24",
    "track_commit_timestamp": "on",
    "max_wal_size": "2GB",
}
"""The old server's settings that Patroni replaces unless its file has them."""
RULE = "host all books samenet scram-sha-256"
PREPARE_PARTNER = f"""\
apt-get install -y postgresql-17 python3-psycopg
install -D -d -o postgres {FOLDER} /opt/patroni/bin
ln -s /usr/bin/python3 /opt/patroni/bin/
"""
PREPARE_SERVER = f"""\
apt-get install -y postgresql-17
install -d -o postgres /pgdata
pg_ctlcluster 17 main stop || true
echo '{RULE}' >> /etc/postgresql/17/main/pg_hba.conf
"""
LOGIN = "PGUSER=books PGPASSWORD=books PGDATABASE=postgres"


@dataclass
class ExportedProductionCluster(ProductionCluster):
    """The servers db1, db2 and db3 of an export. The machine `office` has the partner and the application."""

    runner: None = None
    servers: tuple[str, ...] = ("db1", "db2", "db3")
    partner: str = "office"
    machines: Machines = field(kw_only=True)
    blocks: list[Block] = field(kw_only=True)
    places: dict[str, tuple[str, str]] = field(kw_only=True)

    @property
    def leader_address(self):
        return (
            f"host={','.join(self.servers)} user=books password=books dbname=postgres target_session_attrs=read-write"
        )

    async def run_as_root(self, name, commands):
        return await asyncio.to_thread(self.machines.must_run, name, commands)

    async def run(self, name, commands):
        login = f"export {LOGIN}" if name == self.partner else ""
        script = f"set -e; PATH=/usr/lib/postgresql/17/bin:$PATH; {login}\n{commands}"
        return (await self.run_as_root(name, f"su - postgres -c {shlex.quote(script)}")).strip()

    async def wait(self, name, condition):
        await self.run(
            name,
            f"""until output=$({{ {condition}; }} 2>&1); do
              ((SECONDS < {WAIT_SECONDS})) || {{ echo "$output"; exit 1; }}
              sleep 1
            done""",
        )

    async def follow(self, block):
        await asyncio.to_thread(self.machines.follow, block, self.places)

    def find_blocks(self, section):
        return [block for block in self.blocks if block.section == section]

    async def add_old_server(self):
        """Give db1 a server as Debian's package creates it, with production features and a running application."""
        await asyncio.gather(self.run_as_root(self.partner, PREPARE_PARTNER), self.run_as_root("db1", PREPARE_SERVER))
        await parts.start_partner(self)
        old = replace(self, servers=("db1",), data_dir="/var/lib/postgresql/17/main")
        await parts.link_wal(old, "db1")
        await parts.tune(replace(old, data_dir="/etc/postgresql/17/main"), "db1", "conf.d/tuned.conf")
        for name, value in {**OVERRIDDEN, "wal_level": "logical", "listen_addresses": "*"}.items():
            await self.run("db1", f"pg_conftool 17 main set {name} '{value}'")
        await self.run_as_root("db1", "pg_ctlcluster 17 main start")
        await self.run("db1", "psql -c \"create role books superuser login password 'books'\"")
        await parts.add_schema(old)
        await self.query("select pg_create_logical_replication_slot('reports', 'pgoutput')")
        await parts.subscribe_partner(self)
        await parts.add_own_subscription(self)
        await self.start_application()

    async def find_leader(self):
        await self.wait_until("select true")
        return await self.query(r"\echo :HOST", self.leader_address)

    async def wait_for_replicas(self):
        await self.wait_until("select count(*) = 2 from pg_stat_replication where application_name ~ '^db'")
        await self.follow(replace(self.find_blocks("Start Patroni")[-1], commands="patronictl list"))

    async def assert_archive_restores(self):
        """Restore a copy with the README's commands. The application must be stopped."""
        restore, remove = self.find_blocks("Test a restore")
        await self._add_invoice()
        await self.run(await self.find_leader(), f"pgbackrest --stanza={self.stanza} check")
        await self.follow(restore)
        await self.wait("db1", "psql -p 5433 -Atc 'select not pg_is_in_recovery()' | grep -x t")
        missing = await self.read_confirmed() - set((await self.run("db1", f"psql -p 5433 -Atc '{INVOICES}'")).split())
        assert not missing, f"the restored backup lacks {len(missing)} confirmed invoices"
        # Without its launcher, the copy cannot run a subscription later either.
        processes = await self.run("db1", "psql -p 5433 -Atc 'select backend_type from pg_stat_activity'")
        assert "archiver" not in processes and "logical replication" not in processes, processes
        # The backup has the name of a Sync Standby, for which the copy must not wait.
        await self.run("db1", "grep ^synchronous_standby_names /pgdata/restored/data/postgresql.conf")
        await self.run("db1", "timeout 60 psql -p 5433 -c 'create table written_in_copy ()'")
        await self.follow(remove)

    async def assert_failover_works(self):
        """Switch the leader's machine off and on. The application must be stopped, and runs afterwards."""
        await self.wait_for_replicas()
        await self.wait_for_slot_copies()
        old_leader = await self.find_leader()
        self.machines.kill(old_leader)
        assert await self.find_leader() != old_leader
        await self.start_application()
        await self.assert_no_row_is_missing()
        await self.assert_subscriber_has_every_row()
        self.machines.start(old_leader)
        await self.wait_for_replicas()
