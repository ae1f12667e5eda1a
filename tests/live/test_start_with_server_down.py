"""Each configuration that lists the servers starts while one is down. The clients use it again after its return."""

from __future__ import annotations

import asyncio

import pytest

from pghalab.course.templating import fill_placeholders
from tests.support.live.lesson_text import read_block
from tests.support.live.node_reader import Reader
from tests.support.live.subjects import COURSE

pytestmark = pytest.mark.soak

STREAMING = "test $(patronictl list | grep -c streaming) = {}"
WRITES, READS, POOL = (f"host=pgha5 port={port} connect_timeout=2" for port in (5000, 5001, 6432))
SERVER_LIST = " ".join(read_block(COURSE.step("clients-timeout"), "host=").split())
"""The connection string of lesson 22."""


def _read_command(step, **values):
    return fill_placeholders(COURSE.step(step).kind.target.command, values)


async def _run_step(reader, step, **values):
    """Run the command of a step without its guards and checks, which expect a complete cluster."""
    print(step)
    return await reader.run(COURSE.step(step).kind.target.node, _read_command(step, **values))


async def _wait_for_route(reader, options, server):
    """Wait until a connection with these options reaches this server."""
    print(f"{options}: waiting for {server}")
    address = f"192.168.50.{9 + int(server[-1])}"
    await reader.wait("pgha4", f"psql '{options}' -Atc 'select host(inet_server_addr())' | grep -Fx {address}")


async def test_taught_configurations_start_while_a_server_is_down(cluster, runner):
    reader = Reader(runner)
    await _write_files(reader)
    await asyncio.to_thread(cluster.engine.api.kill, min(cluster.containers()))
    await reader.wait("pgha5", "! getent hosts pgha1")

    await _start_proxies(reader)
    leader, replica = await _wait_for_failover(reader)
    for options, server in ((WRITES, leader), (POOL, leader), (READS, replica), (SERVER_LIST, leader)):
        await _wait_for_route(reader, options, server)
    await _start_application(reader, leader)
    await _restart_services(reader, replica)
    await _start_subscriber(reader, leader)
    await _start_standby_cluster(reader)

    await runner.lab.start()
    await runner.lab.wait_for_connections()
    await reader.run("pgha1", _read_command("loss-return"))
    await _wait_for_route(reader, READS, "pgha1")
    await reader.wait("pgha1", STREAMING.format(2))
    await reader.run("pgha1", _read_command("clients-switchover", replica="pgha1"))
    for options in (WRITES, POOL, SERVER_LIST):
        await _wait_for_route(reader, options, "pgha1")


async def _write_files(reader):
    """Set everything up on the healthy cluster, and stop the proxies again."""
    await reader.wait("pgha1", STREAMING.format(2))
    await _run_step(reader, "clients-haproxy")
    await _wait_for_route(reader, WRITES, "pgha1")
    for step in ("clients-pool", "clients-pgbouncer", "app-write", "sites-prepare"):
        await _run_step(reader, step)
    await reader.run("pgha5", "killall -w haproxy pgbouncer")
    await reader.run("pgha1", "psql -c 'create table web_orders (id int generated always as identity)'")
    for replica in ("pgha2", "pgha3"):
        await reader.wait(replica, "psql -c 'table web_orders'")


async def _start_proxies(reader):
    """Lesson 22. The leader's machine has just died, so neither proxy finds a leader at first."""
    await reader.run("pgha5", "sed 's/192.168.50.10:/pgha1:/' /pgha/config/haproxy.cfg > /tmp/names.cfg")
    assert "could not resolve address" in await reader.run("pgha5", "exec 2>&1; ! haproxy -D -f /tmp/names.cfg")
    await _run_step(reader, "clients-haproxy")
    await reader.run("pgha5", _read_command("clients-pgbouncer").splitlines()[-1])


async def _wait_for_failover(reader):
    """Return the new leader and its replica."""
    await reader.wait("pgha2", "curl -sf pgha2:8008/primary || curl -sf pgha3:8008/primary")
    leads = await reader.run("pgha2", "curl -so /dev/null -w '%{http_code}' pgha2:8008/primary") == "200"
    return ("pgha2", "pgha3") if leads else ("pgha3", "pgha2")


async def _start_application(reader, leader):
    """Lesson 28: the repaired client. `orders test` would cause a failure of its own."""
    await reader.run("pgha4", _read_command("app-repair").replace("orders test", ""))
    start = "PGHOST=pgha1,pgha2,pgha3 setsid -f /opt/patroni/bin/python3 ~/orders.py > ~/orders.log 2>&1"
    await reader.run("pgha4", start)
    await reader.wait("pgha4", f"grep 'stored an order on {leader}' ~/orders.log")


async def _restart_services(reader, replica):
    """Lessons 7 and 9: etcd.yaml and patroni.yaml list the dead machine."""
    await reader.run(replica, "sudo systemctl stop patroni && sudo systemctl restart etcd")
    await reader.wait(replica, "etcdctl --endpoints=localhost:2379 endpoint health")
    await reader.run(replica, "sudo systemctl start patroni")
    await reader.wait(replica, f"curl -s localhost:8008/patroni | grep streaming && {STREAMING.format(1)}")


async def _start_subscriber(reader, leader):
    """Lesson 40."""
    for step in ("subscribers-start", "subscribers-create"):
        await _run_step(reader, step, leader=leader)
    await reader.wait("pgha4", "psql -Atc 'select count(*) > 0 from writes' | grep -x t")


async def _start_standby_cluster(reader):
    """Lesson 38."""
    await _run_step(reader, "sites-standby")
    await reader.wait("pgha5", "curl -sf localhost:8008/standby-leader | grep streaming")
