"""Lesson 34's recipes save the rows of a diverged old leader on a production-like cluster."""

from __future__ import annotations

from tests.support.live.production.cluster import FOLDER
from tests.support.live.production.parts import WAL_DIR

OLD_LEADER = "pgha1"
DIVERGED_INVOICES = 200
NAMES = {"orders": "invoices", "receipt": "customer_id, number", "{{diverged_leader}}": OLD_LEADER}


async def test_rescue_saves_every_invoice(production):
    await diverge(production)
    assert len(await production.find_missing()) == DIVERGED_INVOICES

    # A copy can take the subscription's slot only while the leader does not use it, as in a failover.
    await production.query("alter subscription prices disable")
    await follow(production, "start-a-copy")

    # The lesson saves the rows first. The other order also proves that the copy shares no file with the original.
    await production.wait(OLD_LEADER, f"curl -s localhost:8008/cluster | grep '\"{OLD_LEADER}\"'")
    assert "Success" in await follow(production, "reinit")
    await production.wait_for_replicas()
    assert await production.run(OLD_LEADER, f"readlink {production.data_dir}/pg_wal") == WAL_DIR
    assert f"INSERT 0 {DIVERGED_INVOICES}" in await follow(production, "rescue-rows")
    await production.wait_for_invoices(3)

    # pgBackRest refuses the WAL of a directory that is not its `pg1-path`, so the archive would not show an attempt.
    archiver = "select count(*) from pg_stat_activity where backend_type = 'archiver'"
    assert await production.run(OLD_LEADER, f'psql -p 5433 -Atc "{archiver}"') == "0"
    await production.run(OLD_LEADER, "pg_ctl stop -D /pgdata/17/rescue")
    await production.query("alter subscription prices enable")
    await production.assert_whole()


async def diverge(cluster):
    """Let both leaders confirm invoices with the same ids, and wait until the old leader's rewind has failed."""
    # Without the limits on WAL, the rewind would succeed.
    options = (
        "-c listen_addresses= -c synchronous_standby_names= -c wal_keep_size=0 -c max_slot_wal_keep_size=0"
        " -c archive_mode=off -c max_logical_replication_workers=0"
    )
    numbers = await cluster.run(
        OLD_LEADER,
        f"""sudo systemctl stop patroni
        pg_ctl start -s -D {cluster.data_dir} -l /dev/null -o '{options}'
        psql -qAtc 'insert into invoices (number) select generate_series(1, {DIVERGED_INVOICES}) returning number'
        for _ in 1 2; do psql -c 'select pg_switch_wal()' -c checkpoint > /dev/null; done
        pg_ctl stop -s -D {cluster.data_dir}""",
    )
    await cluster.run(cluster.partner, f"echo '{numbers}' >> {FOLDER}/confirmed")
    # Patroni rewinds at its start only if the new leader has published its role. Otherwise, it starts PostgreSQL first.
    member = f"/pgha/pgha_patroni_cluster/members/{await cluster.find_leader()}"
    await cluster.wait(OLD_LEADER, f"etcdctl get --print-value-only {member} | jq -e '.role == \"primary\"'")
    await cluster.wait_for_invoices(3)
    await cluster.run(OLD_LEADER, "sudo systemctl start patroni")
    await cluster.wait(OLD_LEADER, "grep 'could not find previous WAL record' /var/log/patroni/patroni.log")
    # It may be a replica for only a moment: Patroni stops it to copy the logical slot, and then it no longer starts.
    await cluster.wait(OLD_LEADER, f"grep -r 'forked off' {cluster.data_dir}/log")


async def follow(cluster, recipe):
    """Run the commands of a recipe on the old leader, with the names of this cluster. Return their output."""
    commands = "\n".join(cluster.read_recipe(recipe))
    for name, replacement in (NAMES | {"{{leader}}": await cluster.find_leader()}).items():
        commands = commands.replace(name, replacement)
    return await cluster.run(OLD_LEADER, commands)
