"""A new server joins a production-like cluster, and leads it."""

from __future__ import annotations

import pytest

from tests.support.live.production import ProductionCluster, add_production_features
from tests.support.live.production.parts import TUNED, WAL_DIR

pytestmark = pytest.mark.soak

NEW_SERVER = "pgha4"


async def test_new_server_can_lead_the_whole_cluster(runner):
    production = ProductionCluster(runner, partner="pgha5")
    await add_production_features(production)
    await production.run(NEW_SERVER, "ssh pgha1 cat /etc/pgbackrest.conf > /etc/pgbackrest.conf")
    await production.take("servers-table", *runner.course.definition.recipes["new-server"])
    assert await production.run(NEW_SERVER, f"readlink {production.data_dir}/pg_wal") == WAL_DIR
    for name, value in TUNED.items():
        assert await production.query(f"show {name}", f"host={NEW_SERVER}") == value

    # All clients must know the server before it leads.
    production.servers += (NEW_SERVER,)
    await production.query(
        f"alter subscription reports connection '{production.leader_address}'", production.partner_address
    )
    await production.stop_application()
    await production.start_application()
    # Patroni switches over only to a synchronous replica.
    await production.edit_config({"synchronous_node_count": 3})
    role = f'.members[] | select(.name == "{NEW_SERVER}") | .role == "sync_standby"'
    await production.wait(NEW_SERVER, f"curl -s pgha1:8008/cluster | jq -e '{role}'")
    await production.wait_for_slot_copies()
    await production.run(NEW_SERVER, *production.read_commands("servers-lead"))
    assert await production.find_leader() == NEW_SERVER
    await production.wait_for_invoices(3)
    await production.assert_whole()
