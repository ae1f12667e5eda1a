"""Each request to a service waits longer on a slow machine, and only there."""

import asyncio

import pytest

from pghalab.cluster import curl, etcd, http, login, postgres
from pghalab.cluster.http import NoAnswer
from pghalab.lab.types import CommandOutput
from tests.support.fake_lab.pgserver import pg_server
from tests.support.fake_lab.servers import silent_server
from tests.support.waiting import until

TIMEOUT = 0.02
REQUESTS = {
    "etcd status": lambda lab, node: etcd.fetch_endpoint(node),
    "etcd keys": lambda lab, node: etcd.get_prefix(node, "/"),
    "etcd lease": lambda lab, node: etcd.fetch_lease_ttl(node, "/leader"),
    "etcd watch": lambda lab, node: anext(etcd.follow_prefix(node, "/")),
    "http": lambda lab, node: http.get(node, 8008, "/", service="Patroni", timeout=TIMEOUT),
    "postgres probe": lambda lab, node: postgres.probe(node, timeout=TIMEOUT),
    "postgres role": lambda lab, node: postgres.fetch_role(lab, node.name, timeout=TIMEOUT),
    "postgres query": lambda lab, node: postgres.query(lab, node.name, "select 1", timeout=TIMEOUT),
}
PSQL_TIMEOUT = CommandOutput(2, 'psql: error: connection to server at "pgha2" failed: timeout expired\n', "", 4.0)
CURL_TIMEOUT = CommandOutput(28, "0 000 ", "", 4.0)


@pytest.fixture(autouse=True)
def _short_timeouts(monkeypatch):
    monkeypatch.setattr(etcd, "TIMEOUT_SECONDS", TIMEOUT)
    monkeypatch.setattr(postgres, "MIN_CONNECT_TIMEOUT_SECONDS", TIMEOUT, raising=False)


@pytest.mark.parametrize("name", REQUESTS)
@pytest.mark.parametrize(("slowdown", "limit"), [(1, "0.02 s"), (10, "0.1 s on this slow machine")])
async def test_silent_service_gets_five_times_as_long(lab, name, slowdown, limit):
    lab.slowdown = slowdown
    node = lab.nodes["pgha1"]
    with silent_server() as port, pytest.raises(NoAnswer) as caught:
        node.ports = dict.fromkeys((2379, 5432, 8008), port)
        await REQUESTS[name](lab, node)
    assert caught.value.what.endswith(f"does not answer within {limit}")
    await lab.close()


async def test_late_answer_is_used(lab):
    lab.slowdown = 10
    now = 0.0
    lab.speed.clock = lambda: now
    async with pg_server() as server:
        lab.nodes["pgha1"].ports[5432] = server.port
        server.may_answer.clear()
        role = asyncio.create_task(postgres.fetch_role(lab, "pgha1", timeout=TIMEOUT))
        await until(lambda: server.queries or role.done())
        now = 2 * TIMEOUT
        await until(lambda: lab.speed.was_slow or role.done())
        server.may_answer.set()
        assert (await role).writes
        await postgres.close_connection(lab.nodes["pgha1"])


async def test_timeout_of_psql_counts_only_with_the_longer_limit(lab):
    lab.slowdown = 10
    node = lab.nodes["pgha1"]
    node.answers["psql"] = PSQL_TIMEOUT
    assert (await login.attempt(node, login.LoginTarget("pgha2", "bubba"))).result == "unknown"
    assert (await login.attempt(node, login.LoginTarget("pgha2", "bubba"))).result == "unreachable"
    assert "connect_timeout=4 " in node.ran[0] and "connect_timeout=20 " in node.ran[1]


async def test_timeout_of_curl_counts_only_with_the_longer_limit(lab):
    lab.slowdown = 10
    node = lab.nodes["pgha1"]
    node.answers["curl"] = CURL_TIMEOUT
    assert await curl.post(node, "http://pgha2:2379", curl.ClientCredentials()) is None
    assert await curl.post(node, "http://pgha2:2379", curl.ClientCredentials()) == curl.Response()
    assert "--max-time 4 " in node.ran[0] and "--max-time 20 " in node.ran[1]


async def test_timeout_on_a_fast_machine_counts_at_once(lab):
    node = lab.nodes["pgha1"]
    node.answers = {"psql": PSQL_TIMEOUT, "curl": CURL_TIMEOUT}
    assert (await login.attempt(node, login.LoginTarget("pgha2", "bubba"))).result == "unreachable"
    assert await curl.post(node, "http://pgha2:2379", curl.ClientCredentials()) == curl.Response()
