"""Lesson 35's limit on a production-like cluster, whose logical slot is below `slots`."""

from __future__ import annotations

import pytest

pytestmark = pytest.mark.soak

LEADER = "pgha1"
SLOT = "from pg_replication_slots where slot_name = 'reports'"


async def test_replaced_slot_skips_rows_and_the_log_shows_it(production):
    limit, checkpoint = production.read_commands("lag-limit", "lag-checkpoint")
    search = production.read("lag-client", "grep wal_status=lost").strip()
    assert await production.run(LEADER, f"{search} | wc -l") == "0"

    await production.query("alter subscription reports disable", production.partner_address)
    await production.wait_until(f"select not active {SLOT}")
    await production.wait_for_invoices(20)
    await production.edit_config({"postgresql": {"parameters": {"wal_keep_size": "16MB"}}})
    await production.run(LEADER, limit)
    await production.wait_until("select current_setting('max_slot_wal_keep_size') = '128MB'")
    # One file at a time, so that the replicas keep their slots.
    for _ in range(12):
        await production.wait_for_invoices(1)
        position = await production.query("select pg_switch_wal()")
        await production.wait_until(f"select count(*) = 2 from pg_stat_replication where replay_lsn >= '{position}'")
    await production.run(LEADER, checkpoint)
    await production.wait(LEADER, f"{search} | grep reports")
    await production.wait_until(f"select wal_status = 'reserved' and confirmed_flush_lsn is not null {SLOT}")

    # The subscriber continues without an error.
    await production.query("alter subscription reports enable", production.partner_address)
    await production.wait_for_invoices(3)
    await production.stop_application()
    last = max(await production.read_confirmed(), key=int)
    await production.wait_until(f"select true from invoices where number = {last}", production.partner_address)
    skipped = len(await production.find_missing(production.partner_address))
    print(f"The subscriber lacks {skipped} confirmed invoices.")
    assert skipped >= 20

    partner_address = production.partner_address
    await production.run(
        production.partner,
        f"""psql '{production.leader_address}' -c 'copy invoices to stdout' |
          psql '{partner_address}' -v ON_ERROR_STOP=1 -c 'truncate invoices' -c 'copy invoices from stdin'""",
    )
    await production.assert_whole()
