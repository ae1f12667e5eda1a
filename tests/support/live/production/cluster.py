"""A cluster with its partner and its application, and the checks that it is whole."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from pathlib import Path

import yaml

from pghalab.course.running.runner import Runner
from tests.support.live.node_reader import PATRONI_FILE, Reader

FOLDER = "/pgha/data/past"
"""On the partner's node: the partner's data, the application's notes, and the restored backup."""
PARTNER_PORT = 5440
WAIT_SECONDS = 600
"""On a busy machine, a crashed leader needs minutes for its rewind and for its copy of the slot."""
INVOICES = "select number from invoices"


@dataclass
class ProductionCluster(Reader):
    """Runs commands and queries on a cluster. Nodes have the names of the lessons."""

    runner: Runner
    servers: tuple[str, ...] = ("pgha1", "pgha2", "pgha3")
    data_dir: str = "/pgdata/17/data"
    patroni_file: str = PATRONI_FILE
    socket_dir: str = "/var/run/postgresql"
    stanza: str = "pgha"
    partner: str = "pgha4"
    """The node of the partner and the application. It is not one of the servers."""
    repository: str = "pgha5"

    @property
    def leader_address(self):
        return f"host={','.join(self.servers)} port=5432 user=postgres dbname=postgres target_session_attrs=read-write"

    @property
    def partner_address(self):
        return f"host={self.partner} port={PARTNER_PORT} user=postgres dbname=postgres"

    async def wait(self, name, condition):
        """Wait until a command succeeds, and return its output. The loop runs on the node, to save logins."""
        loop = f"""until output=$({{ {condition}; }} 2>&1); do
          ((SECONDS < {WAIT_SECONDS})) || {{ echo "$output"; exit 1; }}
          sleep 1
        done
        printf %s "$output\""""
        done = await self._find_node(name).run(
            self.runner.names.adapt_command(loop), user="postgres", timeout=WAIT_SECONDS + 60
        )
        assert done.exit_status == 0, f"{name}: waited in vain for {condition}\n{done.stdout}{done.stderr}"
        return done.stdout

    async def query(self, sql, address=None):
        """Run statements on the leader or at an address, and return the rows."""
        # libpq does not try the next host if a server stops during the login, so the leader is asked alone.
        address = address or f"{self.leader_address} host={await self.find_leader()}"
        psql = f"psql -qAt -v ON_ERROR_STOP=1 '{address}'"
        return await self.run(self.partner, f"{psql} <<< {shlex.quote(sql)}")

    async def wait_until(self, sql, address=None):
        """Wait until a query returns true on the leader or at an address."""
        await self.wait(self.partner, f"psql -At '{address or self.leader_address}' -c {shlex.quote(sql)} | grep -x t")

    async def find_leader(self):
        """Wait until a server accepts writes, and return its name."""
        host = await self.wait(self.partner, rf"psql -At '{self.leader_address}' -c '\echo :HOST'")
        return next(server for server in self.servers if self.runner.names.adapt_text(server) == host)

    async def wait_for_replicas(self):
        """Wait until all other servers stream, and one of them is synchronous if the mode is on."""
        leader = await self.find_leader()
        for server in self.servers:
            if server != leader:
                streams = f'.members[] | select(.name == "{server}") | .state == "streaming"'
                await self.wait(leader, f"curl -s {leader}:8008/cluster | jq -e '{streams}'")
                await self.wait_until("select status = 'streaming' from pg_stat_wal_receiver", f"host={server}")
        if await self.run(leader, f"curl -s {leader}:8008/config | jq .synchronous_mode") == "true":
            await self.wait(leader, f"curl -s {leader}:8008/cluster | grep sync_standby")

    async def wait_for_slot_copies(self):
        """Wait until Patroni has moved the subscriber's slot on each server to the leader's present position."""
        slot = "from pg_replication_slots where slot_name = 'reports'"
        position = await self.query(f"select confirmed_flush_lsn {slot}")
        for server in self.servers:
            await self.wait_until(f"select confirmed_flush_lsn >= '{position}' {slot}", f"host={server}")

    async def edit_config(self, changes):
        """Merge changes into the dynamic configuration."""
        edit = f"patronictl -c {self.patroni_file} edit-config --force --quiet --apply -"
        await self.run(self.servers[0], f"{edit} <<< {shlex.quote(yaml.safe_dump(changes))}")

    async def start_application(self):
        """Start the application, and wait for its first invoices."""
        program = shlex.quote(Path(__file__).with_name("application.py").read_text())
        await self.run(
            self.partner,
            f"""cd {FOLDER}; touch confirmed rejected; echo {program} > application.py
            setsid env -u PGHALAB_RUN /opt/patroni/bin/python3 application.py \\
              '{self.leader_address}' '{self.partner_address}' >> application.log 2>&1 < /dev/null &
            echo $! > application.pid""",
        )
        await self.wait_for_invoices(3)

    async def stop_application(self):
        """Stop the application if it runs."""
        await self.run(
            self.partner,
            f"cd {FOLDER}; test -e application.pid || exit 0; kill $(< application.pid); rm application.pid",
        )

    async def read_confirmed(self):
        """Return the numbers of all confirmed invoices."""
        return set((await self.run(self.partner, f"cat {FOLDER}/confirmed")).split())

    async def wait_for_invoices(self, number):
        """Wait until this many more invoices are confirmed."""
        total = len(await self.read_confirmed()) + number
        await self.wait(self.partner, f"test $(wc -l < {FOLDER}/confirmed) -ge {total}")

    async def find_missing(self, address=None):
        """Return the numbers of the confirmed invoices that the leader, or the server at an address, lacks."""
        return await self.read_confirmed() - set((await self.query(INVOICES, address)).split())

    async def assert_whole(self):
        """Check the five things that each recipe must leave intact. Afterwards, another server leads."""
        await self.find_leader()
        await self.stop_application()
        await self.assert_no_row_is_missing()
        await self.assert_inserts_work()
        await self.assert_subscriber_has_every_row()
        await self.assert_archive_restores()
        await self.assert_failover_works()

    async def assert_no_row_is_missing(self):
        missing = await self.find_missing()
        assert not missing, f"the leader lacks {len(missing)} confirmed invoices"

        prices = set((await self.query("select number from prices", self.partner_address)).split())
        # Changes arrive in order, so no earlier price can follow this one.
        last = await self.query(
            "insert into prices select max(number) + 1 from prices returning *", self.partner_address
        )
        await self.wait_until(f"select true from prices where number = {last}")
        missing = prices - set((await self.query("select number from prices")).split())
        assert not missing, f"the leader lacks {len(missing)} prices of its subscription"

    async def assert_inserts_work(self):
        # Each rejected insert advances the sequence, so the application can have used up the duplicates.
        rejected = await self.run(self.partner, f"head {FOLDER}/rejected")
        assert not rejected, f"the leader rejected invoices: {rejected}"
        await self._add_invoice()

    async def assert_subscriber_has_every_row(self):
        last = await self._add_invoice()
        await self.wait_until(f"select true from invoices where number = {last}", self.partner_address)
        missing = await self.find_missing(self.partner_address)
        assert not missing, f"the subscriber lacks {len(missing)} confirmed invoices"

    async def assert_archive_restores(self):
        """Restore the last backup with all archived WAL. The application must be stopped."""
        leader = await self.find_leader()
        await self._add_invoice()
        await self.run(leader, f"pgbackrest --stanza={self.stanza} check")
        config = yaml.safe_load(await self.run(leader, f"cat {self.patroni_file}"))
        copy = f"{FOLDER}/restored"
        port = PARTNER_PORT + 1
        pg_ctl = f"{config['postgresql'].get('bin_dir', '/usr/pgsql-17/bin')}/pg_ctl -s -D {copy}/data"
        await self.run(
            self.partner,
            f"""rm -rf {copy}; mkdir {copy}; echo 'local all all peer' > {copy}/pg_hba.conf
            pgbackrest --stanza={self.stanza} --pg1-path={copy}/data --tablespace-map-all={copy}/tablespace restore
            {pg_ctl} start -t 170 -l {copy}/log -o "-c archive_mode=off -c max_logical_replication_workers=0 \\
              -p {port} -c listen_addresses= -k {copy} -c hba_file={copy}/pg_hba.conf -c ident_file=/dev/null" """,
        )
        address = f"host={copy} port={port}"
        await self.wait_until("select not pg_is_in_recovery()", address)
        missing = await self.find_missing(address)
        await self.run(self.partner, f"{pg_ctl} stop -m immediate; rm -rf {copy}")
        assert not missing, f"the restored backup lacks {len(missing)} confirmed invoices"

    async def assert_failover_works(self):
        """Crash the leader, and let it rejoin. The application must be stopped, and runs afterwards."""
        await self.wait_for_replicas()
        await self.wait_for_slot_copies()
        old_leader = await self.find_leader()
        await self.run(old_leader, "killall -9 patroni postgres")
        assert await self.find_leader() != old_leader
        await self.start_application()
        await self.assert_no_row_is_missing()
        await self.assert_subscriber_has_every_row()
        await self.run(old_leader, "sudo systemctl start patroni")
        await self.wait_for_replicas()

    async def _add_invoice(self):
        number = await self.query("insert into invoices (number) select max(number) + 1 from invoices returning number")
        await self.run(self.partner, f"echo {number} >> {FOLDER}/confirmed")
        return number
