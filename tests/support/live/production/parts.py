"""The features of a production-like cluster. Each function adds one to a `ProductionCluster`."""

from __future__ import annotations

import asyncio
import shlex

import yaml

from tests.support.live.production.cluster import FOLDER, PARTNER_PORT

WAL_DIR = "/pgdata/wal"
TABLESPACE_DIR = "/pgdata/tablespace"
TUNED = {"shared_preload_libraries": "pg_stat_statements", "work_mem": "12MB"}
TABLES = """
create table customers (id int generated always as identity primary key, name text not null);
create table invoices (
  id bigint generated always as identity primary key,
  customer_id int not null default 1 references customers,
  number bigint not null unique
);
create table prices (number bigint primary key);
insert into customers (name) values ('first');
"""


async def add_production_features(production):
    """Add all parts to a running cluster whose first server leads. That server also leads afterwards."""
    await asyncio.gather(start_partner(production), add_links_and_history(production))
    await add_schema(production)
    await production.edit_config({"synchronous_mode": True})
    await asyncio.gather(add_archive(production), add_subscriber(production), add_own_subscription(production))
    await production.start_application()
    await production.wait_for_slot_copies()
    await production.wait_for_replicas()


async def start_partner(production):
    """Start the server that subscribes to the invoices, and publishes the prices."""
    await production.run(
        production.partner,
        f"""initdb --no-sync -A trust -D {FOLDER}/partner
        echo 'host all all samenet trust' >> {FOLDER}/partner/pg_hba.conf
        pg_ctl start -D {FOLDER}/partner -l {FOLDER}/partner.log \\
          -o "-p {PARTNER_PORT} -c listen_addresses=* -c wal_level=logical -c fsync=off" """,
    )
    await production.query(TABLES, production.partner_address)


async def add_links_and_history(production):
    """Restart each server with linked WAL and tuned settings. The leader changes twice."""
    first, *replicas = production.servers

    async def restart(server):
        await production.run(server, "sudo systemctl stop patroni")
        await link_wal(production, server)
        await tune(production, server)
        config = yaml.safe_load(await production.run(server, f"cat {production.patroni_file}"))
        config["postgresql"]["basebackup"] = {"checkpoint": "fast", "waldir": WAL_DIR}
        await production.run(server, f"echo {shlex.quote(yaml.safe_dump(config))} > {production.patroni_file}")
        if server == first:
            # Otherwise, this server could lead again without a failover.
            await production.find_leader()
        await production.run(server, "sudo systemctl start patroni")

    await asyncio.gather(*map(restart, replicas))
    await production.wait_for_replicas()
    await restart(first)
    await production.wait_for_replicas()
    await production.run(
        first, f"patronictl -c {production.patroni_file} switchover --candidate {first} --force | grep Success"
    )
    await production.wait_for_replicas()


async def link_wal(production, server):
    """Move the WAL of a stopped server behind a link."""
    await production.run(
        server, f"mv {production.data_dir}/pg_wal {WAL_DIR}; ln -s {WAL_DIR} {production.data_dir}/pg_wal"
    )


async def tune(production, server, file="postgresql.base.conf"):
    """Add settings that Patroni does not know. They need a restart."""
    lines = "\n".join(f"{name} = '{value}'" for name, value in TUNED.items())
    await production.run(server, f"echo {shlex.quote(lines)} >> {production.data_dir}/{file}")


async def add_schema(production):
    """Create the tables, one of them in a tablespace, and publish the invoices."""
    for server in production.servers:
        await production.run(server, f"mkdir -m 700 {TABLESPACE_DIR}")
    await production.query(
        f"""{TABLES}
        create tablespace second_disk location '{TABLESPACE_DIR}';
        alter table invoices set tablespace second_disk;
        create publication reports for table invoices;"""
    )


async def add_archive(production):
    """Archive the WAL with pgBackRest as in lesson 23, and make a full backup."""
    config = (
        f"[global]\nrepo1-host={production.repository}\nrepo1-host-user=postgres\nrepo1-retention-full=2\nrepo1-bundle=y\n"
        f"start-fast=y\ncompress-type=lz4\n\n[{production.stanza}]\npg1-path={production.data_dir}\npg1-socket-path={production.socket_dir}"
    )
    for node in {*production.servers, production.partner, production.repository}:
        await production.run(node, f"echo '{config}' > /etc/pgbackrest.conf")
    pgbackrest = f"pgbackrest --stanza={production.stanza}"
    await production.run(await production.find_leader(), f"{pgbackrest} stanza-create")
    await production.edit_config({"postgresql": {"parameters": {"archive_command": f"{pgbackrest} archive-push %p"}}})
    await production.wait_until("select current_setting('archive_command') ~ 'pgbackrest'")
    await back_up(production)


async def back_up(production):
    """Make a full backup of the leader."""
    source = f"--pg1-host={await production.find_leader()} --pg1-path={production.data_dir}"
    await production.run(
        production.repository, f"pgbackrest --stanza={production.stanza} --type=full --reset-repo1-host {source} backup"
    )


async def add_subscriber(production):
    """Name a slot below `slots`, and let the partner read the invoices from it."""
    await production.edit_config(
        {"slots": {"reports": {"type": "logical", "database": "postgres", "plugin": "pgoutput"}}}
    )
    await subscribe_partner(production)


async def subscribe_partner(production):
    """Let the partner read new invoices from the slot `reports`, as soon as that exists."""
    await production.wait_until(
        "select confirmed_flush_lsn is not null from pg_replication_slots where slot_name = 'reports'"
    )
    await production.query(
        f"""create subscription reports connection '{production.leader_address}' publication reports
        with (create_slot = false, copy_data = false)""",
        production.partner_address,
    )


async def add_own_subscription(production):
    """Let the cluster read new prices from the partner."""
    await production.query("create publication prices for table prices", production.partner_address)
    # By default, a subscription confirms changes that no replica has, and a failover would lose them.
    await production.query(
        f"""create subscription prices connection '{production.partner_address}' publication prices
        with (copy_data = false, synchronous_commit = on)"""
    )
