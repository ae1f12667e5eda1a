"""The parts of a cluster's past. Each function takes the `Past` that names the servers and their paths."""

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


async def add_past(past):
    """Add all parts to a running cluster whose first server leads. That server also leads afterwards."""
    await asyncio.gather(start_partner(past), add_links_and_history(past))
    await add_schema(past)
    await past.edit_config({"synchronous_mode": True})
    await asyncio.gather(add_archive(past), add_subscriber(past), add_own_subscription(past))
    await past.start_application()
    await past.wait_for_slot_copies()
    await past.wait_for_replicas()


async def start_partner(past):
    """Start the server that subscribes to the invoices, and publishes the prices."""
    await past.run(
        past.partner,
        f"""initdb --no-sync -A trust -D {FOLDER}/partner
        echo 'host all all samenet trust' >> {FOLDER}/partner/pg_hba.conf
        pg_ctl start -D {FOLDER}/partner -l {FOLDER}/partner.log \\
          -o "-p {PARTNER_PORT} -c listen_addresses=* -c wal_level=logical -c fsync=off" """,
    )
    await past.query(TABLES, past.partner_address)


async def add_links_and_history(past):
    """Restart each server with linked WAL and tuned settings. The leader changes twice."""
    first, *replicas = past.servers

    async def restart(server):
        await past.run(server, "sudo systemctl stop patroni")
        await link_wal(past, server)
        await tune(past, server)
        config = yaml.safe_load(await past.run(server, f"cat {past.patroni_file}"))
        config["postgresql"]["basebackup"] = {"checkpoint": "fast", "waldir": WAL_DIR}
        await past.run(server, f"echo {shlex.quote(yaml.safe_dump(config))} > {past.patroni_file}")
        if server == first:
            # Otherwise, this server could lead again without a failover.
            await past.find_leader()
        await past.run(server, "sudo systemctl start patroni")

    await asyncio.gather(*map(restart, replicas))
    await past.wait_for_replicas()
    await restart(first)
    await past.wait_for_replicas()
    await past.run(first, f"patronictl -c {past.patroni_file} switchover --candidate {first} --force | grep Success")
    await past.wait_for_replicas()


async def link_wal(past, server):
    """Move the WAL of a stopped server behind a link."""
    await past.run(server, f"mv {past.data_dir}/pg_wal {WAL_DIR}; ln -s {WAL_DIR} {past.data_dir}/pg_wal")


async def tune(past, server, file="postgresql.base.conf"):
    """Add settings that Patroni does not know. They need a restart."""
    lines = "\n".join(f"{name} = '{value}'" for name, value in TUNED.items())
    await past.run(server, f"echo {shlex.quote(lines)} >> {past.data_dir}/{file}")


async def add_schema(past):
    """Create the tables, one of them in a tablespace, and publish the invoices."""
    for server in past.servers:
        await past.run(server, f"mkdir -m 700 {TABLESPACE_DIR}")
    await past.query(
        f"""{TABLES}
        create tablespace second_disk location '{TABLESPACE_DIR}';
        alter table invoices set tablespace second_disk;
        create publication reports for table invoices;"""
    )


async def add_archive(past):
    """Archive the WAL with pgBackRest as in lesson 23, and make a full backup."""
    config = (
        f"[global]\nrepo1-host={past.repository}\nrepo1-host-user=postgres\nrepo1-retention-full=2\nrepo1-bundle=y\n"
        f"start-fast=y\ncompress-type=lz4\n\n[{past.stanza}]\npg1-path={past.data_dir}\npg1-socket-path={past.socket_dir}"
    )
    for node in {*past.servers, past.partner, past.repository}:
        await past.run(node, f"echo '{config}' > /etc/pgbackrest.conf")
    pgbackrest = f"pgbackrest --stanza={past.stanza}"
    await past.run(await past.find_leader(), f"{pgbackrest} stanza-create")
    await past.edit_config({"postgresql": {"parameters": {"archive_command": f"{pgbackrest} archive-push %p"}}})
    await past.wait_until("select current_setting('archive_command') ~ 'pgbackrest'")
    await back_up(past)


async def back_up(past):
    """Make a full backup of the leader."""
    source = f"--pg1-host={await past.find_leader()} --pg1-path={past.data_dir}"
    await past.run(past.repository, f"pgbackrest --stanza={past.stanza} --type=full --reset-repo1-host {source} backup")


async def add_subscriber(past):
    """Name a slot below `slots`, and let the partner read the invoices from it."""
    await past.edit_config({"slots": {"reports": {"type": "logical", "database": "postgres", "plugin": "pgoutput"}}})
    await subscribe_partner(past)


async def subscribe_partner(past):
    """Let the partner read new invoices from the slot `reports`, as soon as that exists."""
    await past.wait_until(
        "select confirmed_flush_lsn is not null from pg_replication_slots where slot_name = 'reports'"
    )
    await past.query(
        f"""create subscription reports connection '{past.leader_address}' publication reports
        with (create_slot = false, copy_data = false)""",
        past.partner_address,
    )


async def add_own_subscription(past):
    """Let the cluster read new prices from the partner."""
    await past.query("create publication prices for table prices", past.partner_address)
    # By default, a subscription confirms changes that no replica has, and a failover would lose them.
    await past.query(
        f"""create subscription prices connection '{past.partner_address}' publication prices
        with (copy_data = false, synchronous_commit = on)"""
    )
