"""The major upgrade of lesson 37 and its way back, on a production-like cluster.

`pg_upgrade` refuses the data of the tutorial's cluster, so the lesson's own cluster `shop` gets the features.
"""

from __future__ import annotations

import shlex

import pytest
import yaml

from pghalab.course.running.run_options import RunOptions
from tests.support.live.production import ProductionCluster, add_production_features
from tests.support.live.production.parts import TABLESPACE_DIR, TUNED, WAL_DIR, back_up
from tests.support.live.recommended_commands import find_command, read_lesson

pytestmark = pytest.mark.soak

LEADER = "pgha4"
REPLICA = "pgha5"
NEW_WAL_DIR = "/pgdata/new-wal"
NEW_TABLESPACE_DIR = "/pgdata/new-tablespace"
SETTINGS = {**TUNED, "maintenance_work_mem": "77MB"}
USER_MAP = "office alice postgres"


@pytest.fixture
async def shop(runner):
    """The lesson's cluster with production features, and with the export's rules for elections."""
    production = ProductionCluster(
        runner,
        servers=(LEADER, REPLICA),
        data_dir="/pgdata/17/shop",
        socket_dir="/tmp",
        stanza="shop",
        partner="pgha1",
        repository="pgha2",
    )
    await production.take("upgrade-start")
    await production.run(LEADER, "writer stop --name shop")
    # The tutorial's cluster would only use processor time.
    for node in ("pgha3", "pgha2", "pgha1"):
        await production.run(node, "sudo systemctl stop patroni")
    await production.edit_config({"check_timeline": True, "failsafe_mode": True})
    await add_production_features(production)
    for server in production.servers:
        await production.query(
            f"alter system set maintenance_work_mem = '{SETTINGS['maintenance_work_mem']}'", f"host={server}"
        )
        await production.run(server, f"echo {USER_MAP} >> {production.data_dir}/pg_ident.conf")
    return production


async def test_upgrade_keeps_the_cluster_whole(shop):
    await upgrade(shop)
    await back_up(shop)
    await assert_servers_have_settings(shop, version=18)
    await shop.assert_whole()


async def test_way_back_loses_nothing_while_clients_stay_out(shop):
    disable = read_advice("alter subscription").replace("NAME", "prices")
    await shop.stop_application()
    await shop.query(disable)
    # Only version 17 may receive this row, because the partner sends it once.
    await shop.query("insert into prices values (1)", shop.partner_address)
    await upgrade(shop)

    for step in shop.runner.course.definition.recipes["major-upgrade-back"]:
        if step == "upgrade-back":
            await set_copy_options(shop, {"waldir": WAL_DIR})
            await upgrade_stanza(shop, REPLICA, "/pgdata/17/shop")
        await shop.take(step)
    assert await shop.find_leader() == REPLICA
    await shop.query(disable.replace("disable", "enable"))
    await shop.run(LEADER, f"rm -r {shop.data_dir} {WAL_DIR}/* {TABLESPACE_DIR}/*")
    await shop.run(LEADER, shop.runner.course.step("upgrade-back").kind.target.command)
    await shop.start_application()
    await back_up(shop)
    await assert_servers_have_settings(shop, version=17)
    await shop.assert_whole()


async def upgrade(production):
    """Take the steps of the recipe, with the additions from the lesson's list for the reader's own cluster."""
    mapping = read_advice("--tablespace-mapping").replace("OLD", TABLESPACE_DIR)
    waldir = read_advice("--waldir").replace("NEW", NEW_WAL_DIR)
    for step in production.runner.course.definition.recipes["major-upgrade"]:
        if step == "upgrade-copy":
            await take_with_option(production, step, "pg_basebackup", mapping.replace("NEW", "/pgdata/copy-tablespace"))
        elif step == "upgrade-prepare":
            await assert_copy_archived_nothing(production)
            await take_with_option(production, step, "initdb", waldir)
        elif step == "upgrade-new":
            options = (waldir, mapping.replace("NEW", NEW_TABLESPACE_DIR))
            await set_copy_options(production, dict(option.removeprefix("--").split("=", 1) for option in options))
            await upgrade_stanza(production, LEADER, "/pgdata/18/shop")
            await production.take(step)
        else:
            await production.take(step)
    assert await production.run(LEADER, f"readlink {production.data_dir}/pg_wal") == NEW_WAL_DIR


def read_advice(start):
    return find_command(read_lesson("major-upgrade"), start)


async def take_with_option(production, step, program, option):
    """Take a step in which a program gets another option."""
    command = production.runner.course.step(step).kind.target.command.replace(f"{program} ", f"{program} {option} ")
    events = [
        event
        async for event in production.runner.run(
            step, RunOptions(command=production.runner.names.adapt_command(command))
        )
    ]
    assert events[-1].outcome == "done", events[-1]


async def set_copy_options(production, options):
    """Set the options with which Patroni copies the leader."""
    for server in production.servers:
        config = yaml.safe_load(await production.run(server, f"cat {production.patroni_file}"))
        config["postgresql"]["basebackup"] = {"checkpoint": "fast", **options}
        await production.run(server, f"echo {shlex.quote(yaml.safe_dump(config))} > {production.patroni_file}")


async def upgrade_stanza(production, server, data_dir):
    """Point pgBackRest at another data directory of a stopped server."""
    for node in (*production.servers, production.partner, production.repository):
        config = await production.run(node, "cat /etc/pgbackrest.conf")
        await production.run(
            node, f"echo {shlex.quote(config.replace(production.data_dir, data_dir))} > /etc/pgbackrest.conf"
        )
    production.data_dir = data_dir
    await production.run(server, read_advice("pgbackrest --stanza"))


async def assert_copy_archived_nothing(production):
    # pgBackRest refuses WAL from the copy's path, so each attempt leaves a file that waits.
    assert await production.run(REPLICA, "find /pgdata/17/copy/pg_wal -name '*.ready'") == ""


async def assert_servers_have_settings(production, version):
    await production.wait_for_replicas()
    for server in production.servers:
        address = f"host={server}"
        assert (await production.query("show server_version", address)).startswith(f"{version}.")
        assert {name: await production.query(f"show {name}", address) for name in SETTINGS} == SETTINGS
        maps = "select concat_ws(' ', map_name, sys_name, pg_username) from pg_ident_file_mappings"
        assert await production.query(maps, address) == USER_MAP
