"""Lesson 14's switchover on a production-like cluster."""

from __future__ import annotations

import pytest

pytestmark = pytest.mark.soak

LEADER = "pgha1"
CANDIDATE = "pgha2"
UNSENT_INVOICES = 20


@pytest.mark.parametrize("is_synchronous", [True, False], ids=["synchronous", "asynchronous"])
async def test_rolling_restart_leaves_the_cluster_whole(production, is_synchronous):
    if not is_synchronous:
        await make_asynchronous(production)
    restart, switchover = production.read_recipe("switchover")
    await production.run(LEADER, restart)
    await production.wait_for_replicas()
    await production.wait_for_slot_copies()
    # In synchronous mode, Patroni accepts only a synchronous candidate.
    role = "sync_standby" if is_synchronous else "replica"
    members = f'[.members[] | select(.role == "{role}")][0].name'
    candidate = await production.run(LEADER, f"curl -s localhost:8008/cluster | jq -r '{members}'")
    assert "Success" in await production.run(LEADER, switchover.replace("{{replica}}", candidate))
    await production.wait_for_invoices(3)
    await production.assert_whole()


async def test_candidate_that_does_not_stream_loses_rows(production):
    """The lessons tell the reader to check the candidate, because Patroni does not."""
    await make_asynchronous(production)
    await production.run(
        CANDIDATE,
        f"""sudo iptables -I OUTPUT -p tcp -d {LEADER} --dport 5432 -j REJECT
        psql -c 'select pg_terminate_backend(pid, 5000) from pg_stat_wal_receiver'""",
    )
    # The rule also hides the connection's end from the leader, whose shutdown would wait for it.
    await production.query(
        f"select pg_terminate_backend(pid) from pg_stat_replication where application_name = '{CANDIDATE}'"
    )
    await production.wait(LEADER, f"patronictl list | grep '{CANDIDATE}.*running'")
    await production.wait_for_invoices(UNSENT_INVOICES)
    await production.stop_application()

    _, switchover = production.read_recipe("switchover")
    await production.run(LEADER, switchover.replace("{{replica}}", CANDIDATE))
    await production.wait_until("select not pg_is_in_recovery()", f"host={CANDIDATE}")
    assert await production.find_leader() == CANDIDATE
    lost = len(await production.find_missing())
    print(f"The new leader lacks {lost} confirmed invoices.")
    assert lost >= UNSENT_INVOICES


async def make_asynchronous(cluster):
    await cluster.edit_config({"synchronous_mode": False})
    await cluster.wait_until("select current_setting('synchronous_standby_names') = ''")
    await cluster.wait(LEADER, "! curl -s localhost:8008/cluster | grep sync_standby")
