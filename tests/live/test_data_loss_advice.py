"""The advice of lessons 38, 40 and 34, read from their texts and followed where it could lose rows."""

from __future__ import annotations

import shlex

import pytest
import yaml

from tests.support.live.node_reader import PATRONI_FILE, Reader
from tests.support.live.recommended_commands import find_command

COUNT = "psql -Atc 'select count(*) from orders'"
CREATE = "psql -c 'create table orders (id int generated always as identity primary key)'"
IS_PRIMARY = "psql -Atc 'select pg_is_in_recovery()' | grep -x f"


class OrderReader(Reader):
    """Also adds and counts orders."""

    async def add_orders(self, name, number):
        await self.run(name, f"psql -c 'insert into orders select from generate_series(1, {number})'")

    async def wait_for_orders(self, name, number):
        await self.wait(name, f"{COUNT} | grep -x {number}")

    async def wait_for_loops(self, name, number):
        """Wait until Patroni on the leader has ended this many loops."""
        count = "grep -c 'the leader with the lock' /var/log/patroni/patroni.log"
        await self.wait(name, f"test $({count}) -ge {int(await self.run(name, count)) + number}")


@pytest.fixture
def reader(runner):
    return OrderReader(runner)


async def test_way_back_loses_no_order_if_the_link_is_broken(reader):
    await reader.run("pgha1", CREATE)
    await reader.take("sites-prepare", "sites-standby")
    # A planned change gives the sites their roles faster than the lesson's fire and new copy.
    await reader.run("pgha1", "patronictl demote-cluster --host pgha4,pgha5 --port 5432 --force")
    await reader.take("sites-promote")
    await reader.add_orders("pgha5", 100)
    await reader.wait_for_orders("pgha1", 100)
    # As after a demotion that has failed, the second site still accepts writes.
    await assert_promotion_is_held_back(reader)

    await reader.run("pgha5", "for n in pgha1 pgha2 pgha3; do sudo iptables -I OUTPUT -d $n -j DROP; done")
    # The shutdown would wait for this connection until `wal_sender_timeout` is over.
    await reader.run("pgha5", "psql -c 'select pg_terminate_backend(pid) from pg_stat_replication'")
    await reader.add_orders("pgha5", 500)
    await reader.take("sites-demote")
    assert await reader.run("pgha1", COUNT) == "100"
    await assert_promotion_is_held_back(reader)

    await reader.run("pgha5", reader.read("sites-positions", "promote-cluster"))
    await reader.add_orders("pgha5", 50)
    await reader.run("pgha5", "sudo iptables -F OUTPUT")
    await reader.wait_for_orders("pgha1", 650)
    await reader.take("sites-demote", "sites-positions", "sites-back")
    assert await reader.run("pgha1", COUNT) == "650"


async def assert_promotion_is_held_back(reader):
    compared = await reader.attempt("sites-positions")
    assert compared.code == "checks" and "the same position for both sites" in compared.reason, compared
    assert (await reader.attempt("sites-back")).code == "guard"


async def test_subscriber_gets_every_order(reader):
    await reader.take("subscribers-settings", "subscribers-start")
    await reader.run("pgha4", f"writer stop; {CREATE}")
    await reader.run("pgha1", f"{CREATE} -c 'create publication shop for table orders'")
    source = "host=pgha1,pgha2,pgha3 dbname=postgres target_session_attrs=read-write"
    await reader.run("pgha4", f"psql -c \"create subscription shop connection '{source}' publication shop\"")
    await reader.add_orders("pgha1", 100)
    await reader.wait_for_orders("pgha4", 100)

    await change_existing_subscription(reader)
    await make_subscriber_wait_for_replicas(reader)


async def change_existing_subscription(reader):
    # Patroni notices a new slot only when it reads all slots again, such as after a pause.
    await reader.run("pgha1", "patronictl pause --wait; patronictl resume --wait")
    await reader.wait("pgha1", "grep \"unknown replication slot 'shop'\" /var/log/patroni/patroni.log")

    advice = reader.runner.course.step("subscribers-own").prose
    await reader.run("pgha1", find_command(advice, "patronictl edit-config"))
    await reader.wait_for_loops("pgha1", 1)
    disable, *others = reader.read("subscribers-own", "alter subscription").strip().splitlines()
    await reader.run("pgha4", disable)
    await reader.wait("pgha1", "psql -Atc 'select count(*) from pg_stat_replication' | grep -x 2")
    await reader.add_orders("pgha1", 100)
    # The first loop may have begun while the slot was in use.
    await reader.wait_for_loops("pgha1", 2)
    await reader.run("pgha4", "\n".join(others))
    await reader.wait_for_orders("pgha4", 200)

    # A copy lasts only after the original has moved past the replica's position.
    advance = "psql -h pgha1 -c 'select pg_log_standby_snapshot()'"
    lasting = "psql -Atc 'select synced and not temporary from pg_replication_slots where failover' | grep -x t"
    for replica in ("pgha2", "pgha3"):
        await reader.wait(replica, f"{advance}; {lasting}")


async def make_subscriber_wait_for_replicas(reader):
    example = reader.read("subscribers-count", "synchronized_standby_slots")
    for server in ("pgha1", "pgha2", "pgha3"):
        # The example is the file of pgha1, which takes the place of each other server in that one's list.
        await configure(reader, server, example.replace(server, "pgha1"))

    await reader.run("pgha1", "patronictl switchover --candidate pgha2 --force")
    await reader.wait("pgha2", IS_PRIMARY)
    await reader.add_orders("pgha2", 100)
    await reader.wait_for_orders("pgha4", 300)

    await reader.run("pgha3", "sudo systemctl stop patroni")
    await reader.add_orders("pgha2", 100)
    await reader.wait("pgha2", "grep 'slot \"pgha3\" .* does not have active_pid' /pgdata/17/data/log/*.log")
    await reader.wait_for_orders("pgha1", 400)
    assert await reader.run("pgha4", COUNT) == "300"
    await configure(reader, "pgha2", example.replace("pgha2,pgha3", "pgha1"))
    await reader.wait_for_orders("pgha4", 400)


async def configure(reader, server, lines):
    """Add lines to the section `postgresql` of a server's patroni.yaml, and reload it as the lesson says."""
    section = yaml.safe_load(reader.runner.names.adapt_command(lines))["postgresql"]
    config = yaml.safe_load(await reader.run(server, f"cat {PATRONI_FILE}"))
    config["postgresql"] |= section
    await reader.run(server, f"echo {shlex.quote(yaml.safe_dump(config))} > {PATRONI_FILE}")
    await reader.run(server, reader.read("subscribers-count", "reload"))
    for name, value in section["parameters"].items():
        await reader.wait(server, f"psql -Atc 'show {name}' | grep -x '{value}'")


@pytest.mark.soak
async def test_diverged_old_leader_wins_the_next_election(reader):
    """That is why lesson 34 does not leave it running."""
    await reader.take("rewind-diverge")
    leader = await reader.run("pgha4", "etcdctl get --print-value-only /pgha/pgha_patroni_cluster/leader")
    assert await reader.run(f"pgha{leader[-1]}", COUNT) == "1050"
    await reader.wait("pgha1", f"{COUNT} | grep -x 1200")
    await reader.run(f"pgha{leader[-1]}", "killall -9 patroni postgres")
    await reader.wait("pgha1", IS_PRIMARY)
    assert await reader.run("pgha1", COUNT) == "1200"
