"""A new server joins a cluster with a past, and leads it."""

from __future__ import annotations

import pytest

from tests.support.live.production import Past, add_past
from tests.support.live.production.parts import TUNED, WAL_DIR

pytestmark = pytest.mark.soak

NEW_SERVER = "pgha4"


async def test_new_server_can_lead_the_whole_cluster(runner):
    past = Past(runner, partner="pgha5")
    await add_past(past)
    await past.run(NEW_SERVER, "ssh pgha1 cat /etc/pgbackrest.conf > /etc/pgbackrest.conf")
    await past.take("servers-table", *runner.course.definition.recipes["new-server"])
    assert await past.run(NEW_SERVER, f"readlink {past.data_dir}/pg_wal") == WAL_DIR
    for name, value in TUNED.items():
        assert await past.query(f"show {name}", f"host={NEW_SERVER}") == value

    # All clients must know the server before it leads.
    past.servers += (NEW_SERVER,)
    await past.query(f"alter subscription reports connection '{past.leader_address}'", past.partner_address)
    await past.stop_application()
    await past.start_application()
    # Patroni switches over only to a synchronous replica.
    await past.edit_config({"synchronous_node_count": 3})
    role = f'.members[] | select(.name == "{NEW_SERVER}") | .role == "sync_standby"'
    await past.wait(NEW_SERVER, f"curl -s pgha1:8008/cluster | jq -e '{role}'")
    await past.wait_for_slot_copies()
    await past.run(NEW_SERVER, *past.read_commands("servers-lead"))
    assert await past.find_leader() == NEW_SERVER
    await past.wait_for_invoices(3)
    await past.assert_whole()
