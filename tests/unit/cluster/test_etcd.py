"""Parse etcd's answers, tell its failures apart, and follow keys from member to member."""

import asyncio
import json
from base64 import b64encode

import grpc
import pytest

from pghalab.cluster import etcd
from pghalab.cluster.http import NoAnswer, ServiceNotRunning
from pghalab.cluster.models import EtcdEndpoint, EtcdMember
from pghalab.lab.types import LabError
from tests.support.fake_lab.etcd_server import etcd_server
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.servers import http_server, silent_server
from tests.support.paths import RECORDINGS

RECORDED = json.loads((RECORDINGS / "cluster-streaming.json").read_text())


def _item(key, value=b"", **fields):
    return {"key": b64encode(key).decode(), "value": b64encode(value).decode(), **fields}


def _node(member):
    return FakeNode("pgha1", ports={2379: member.port})


async def test_recorded_status_becomes_endpoint_rows():
    rows = []
    for name, status in RECORDED["etcd_status"].items():
        async with etcd_server({"Status": status}) as member:
            rows.append(await etcd.fetch_endpoint(FakeNode(name, ports={2379: member.port})))
    assert [row.is_leader for row in rows].count(True) == 1
    assert {row.version for row in rows} == {RECORDED["versions"]["etcd"]}
    assert len({row.member_id for row in rows}) == 5
    assert {row.errors for row in rows} == {""}


@pytest.mark.parametrize(
    ("status", "row"),
    [
        (
            {
                "header": {"member_id": "255", "cluster_id": "17"},
                "leader": "255",
                "version": "3.5.16",
                "dbSize": "20480",
                "isLearner": True,
                "raftTerm": "4",
                "raftIndex": "9",
                "raftAppliedIndex": "8",
                "errors": ["NOSPACE", "CORRUPT"],
            },
            EtcdEndpoint("pgha1", "pgha1:2379", "ff", "3.5.16", 20480, True, True, 4, 9, 8, "NOSPACE; CORRUPT", "11"),
        ),
        (
            {"header": {"member_id": "255", "cluster_id": "17"}},
            EtcdEndpoint("pgha1", "pgha1:2379", "ff", "", 0, False, False, 0, 0, 0, "etcdserver: no leader", "11"),
        ),
    ],
)
async def test_status_fields_and_their_defaults(status, row):
    async with etcd_server({"Status": status}) as member:
        assert await etcd.fetch_endpoint(_node(member)) == row


async def test_member_list_is_sorted():
    members = [
        {"ID": "255", "name": "pgha1", "peerURLs": ["http://a:2380"], "clientURLs": ["http://a:2379"]},
        {"ID": "16", "isLearner": True},
    ]
    async with etcd_server({"MemberList": {"members": members}}) as member:
        assert await etcd.fetch_members(_node(member)) == (
            EtcdMember("10", "", (), (), True),
            EtcdMember("ff", "pgha1", ("http://a:2380",), ("http://a:2379",)),
        )


@pytest.mark.parametrize(
    ("status", "body", "healthy"),
    [
        (200, b'{"health":"true","reason":""}', True),
        (503, b'{"health":"false","reason":"x"}', False),
        (200, b"?", False),
    ],
)
async def test_health(status, body, healthy):
    with http_server({"/health": (status, body)}) as port:
        assert await etcd.check_health(FakeNode("pgha1", ports={2379: port})) is healthy


async def test_waiting_member_is_asked_over_its_peer_port():
    body = b'[{"id":1,"peerURLs":["http://192.168.50.10:2380"],"name":"pgha1"},{"id":2},{"id":3}]'
    with http_server({"/members": (200, body)}, headers={"X-Etcd-Cluster-Id": "d846b3e6f1923156"}) as port:
        row, members = await etcd.fetch_waiting_member(FakeNode("pgha1", ports={2380: port}))
    assert (row.waits, row.runs, row.follows, row.cluster_id) == (True, True, False, "d846b3e6f1923156")
    assert [member.member_id for member in members] == ["2", "3", "1"]
    for answer in ((404, b"404 page not found"), (200, b"?"), (200, b"[]")):
        with http_server({"/members": answer}) as port, pytest.raises(NoAnswer):
            await etcd.fetch_waiting_member(FakeNode("pgha1", ports={2380: port}))
    for version, unformed in (("not_decided", True), ("3.5.0", False)):
        body = json.dumps({"etcdserver": "3.5.16", "etcdcluster": version}).encode()
        with http_server({"/version": (200, body)}) as port:
            assert await etcd.has_never_had_quorum(FakeNode("pgha1", ports={2380: port})) is unformed


async def test_member_list_comes_from_the_peer_port_if_clients_get_no_answer(monkeypatch):
    monkeypatch.setattr(etcd, "TIMEOUT_SECONDS", etcd.ASK_PEER_AFTER_SECONDS + 0.3)
    with silent_server() as silent, http_server({"/members": (200, b'[{"id":16}]')}) as port:
        node = FakeNode("pgha1", ports={2379: silent, 2380: port})
        assert await etcd.fetch_members(node) == (EtcdMember("10", "", (), ()),)
        del node.ports[2380]
        with pytest.raises(NoAnswer, match="etcd does not answer within"):
            await etcd.fetch_members(node)


async def test_lease_ttl():
    answers = {
        "Range": {"kvs": [_item(b"x", lease="7587")]},
        "LeaseTimeToLive": {"ID": "7587", "TTL": "23", "grantedTTL": "30"},
    }
    async with etcd_server(answers) as member:
        assert await etcd.fetch_lease_ttl(_node(member), "x") == 23
        key, lease = member.asked
        assert (key.key, lease.ID) == (b"x", 7587)
        for kvs in ([], [_item(b"x")]):
            member.answers["Range"] = {"kvs": kvs}
            assert await etcd.fetch_lease_ttl(_node(member), "x") is None


async def test_prefix_is_read_as_text():
    kvs = [_item(b"/p/leader", b"pgha1"), _item(b"/p/x", b"\xff"), _item(b"/p/empty")]
    async with etcd_server({"Range": {"kvs": kvs}}) as member:
        values = await etcd.get_prefix(_node(member), "/p/", serializable=True)
        assert values == {"/p/leader": "pgha1", "/p/x": "�", "/p/empty": ""}
        assert await etcd.get_prefix(_node(member), "/p/") == values
        assert [(each.key, each.range_end, each.serializable) for each in member.asked] == [
            (b"/p/", b"/p0", True),
            (b"/p/", b"/p0", False),
        ]


@pytest.mark.parametrize(
    ("error", "text"),
    [
        ((grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out"), "^pgha1: etcdserver: request timed out$"),
        ((grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"), "etcdctl --user root auth disable"),
        ((grpc.StatusCode.UNIMPLEMENTED, "unknown service"), "^pgha1: etcd refused: unknown service$"),
    ],
)
async def test_refusal_has_the_servers_message(error, text):
    async with etcd_server({"Range": error}) as member:
        with pytest.raises(LabError, match=text) as caught:
            await etcd.get_prefix(_node(member), "/p/")
        assert type(caught.value) is LabError, "the member answered"


async def test_restarted_member_is_reached_again():
    async with etcd_server({"Range": {}}) as member:
        node = _node(member)
        await etcd.get_prefix(node, "/p/")
        await etcd.get_prefix(node, "/p/")
    assert len(node.connected) == 1, "the connection stays open"
    port = node.ports.pop(2379)
    with pytest.raises(ServiceNotRunning, match="etcd is not running on pgha1"):
        await etcd.get_prefix(node, "/p/")
    async with etcd_server({"Range": {}}) as member, asyncio.timeout(10):
        assert member.port != port
        node.ports[2379] = member.port
        while True:
            try:
                await etcd.get_prefix(node, "/p/")
                break
            except (ServiceNotRunning, NoAnswer):
                await asyncio.sleep(0.01)


# Following keys


@pytest.fixture
async def member():
    """A member that serves one key."""
    async with etcd_server({"Range": {"header": {"revision": "7"}, "kvs": [_item(b"/p/leader", b"a")]}}) as member:
        yield member


async def test_follow_yields_all_keys_after_each_change(member):
    updates = etcd.follow_prefix(_node(member), "/p/")
    assert await anext(updates) == {"/p/leader": "a"}
    create = member.asked[-1].create_request
    assert (create.key, create.range_end, create.start_revision) == (b"/p/", b"/p0", 8)
    assert member.metadata["hasleader"] == "true", "a member without a leader would send nothing"
    watch = await member.watches.get()
    put = {"kv": _item(b"/p/config", b"{}")}
    watch.put_nowait({"events": [put, {"type": "DELETE", "kv": _item(b"/p/leader")}]})
    assert await anext(updates) == {"/p/config": "{}"}
    watch.put_nowait({"canceled": True, "cancelReason": "etcdserver: no leader"})
    with pytest.raises(LabError, match="etcdserver: no leader"):
        await anext(updates)


async def test_follow_ends_if_the_member_stops():
    async with etcd_server({"Range": {}}) as member:
        updates = etcd.follow_prefix(_node(member), "/p/")
        assert await anext(updates) == {}
    with pytest.raises(LabError):
        await anext(updates)


async def test_follow_ends_if_the_member_is_silent(member, monkeypatch):
    quick = {name: 50 for name, value in etcd.CHANNEL_OPTIONS if name.endswith(("_time_ms", "_timeout_ms"))}
    monkeypatch.setattr(etcd, "CHANNEL_OPTIONS", tuple((dict(etcd.CHANNEL_OPTIONS) | quick).items()))
    node = _node(member)
    updates = etcd.follow_prefix(node, "/p/")
    await anext(updates)
    watch = await member.watches.get()
    watch.put_nowait({"events": [{"kv": _item(b"/p/leader", b"b")}]})
    assert await anext(updates) == {"/p/leader": "b"}
    node.hangs = True
    async with asyncio.timeout(30):
        with pytest.raises(NoAnswer, match="the connection ended"):
            await anext(updates)


class Members:
    """The members behind `etcd.follow_prefix`; each serves while it is in `up`."""

    def __init__(self, monkeypatch, count):
        self.nodes = {f"pgha{number}": FakeNode(f"pgha{number}") for number in range(1, count + 1)}
        self.up = set()
        self.asked = []
        self.stop = asyncio.Event()
        self.seen = asyncio.Queue()
        monkeypatch.setattr(etcd, "follow_prefix", self.follow_prefix)

    async def follow_prefix(self, node, prefix):
        self.asked.append(node.name)
        if node.name in self.up:
            yield {prefix: node.name}
            await self.stop.wait()
            self.stop.clear()
        raise ServiceNotRunning(f"etcd is not running on {node.name}")

    def watch(self, **options):
        return etcd.PrefixWatch(self.nodes, "/p/", self.seen.put_nowait, self.seen.put_nowait, **options)

    async def next(self, watch):
        async with asyncio.timeout(10):
            while self.seen.empty():
                watch.retry_now()
                await asyncio.sleep(0)
        return self.seen.get_nowait()


async def test_watch_moves_to_the_next_member_and_reports_a_loss_once(monkeypatch):
    members = Members(monkeypatch, 3)
    watch = members.watch()
    task = asyncio.create_task(watch.run())
    assert isinstance(await members.next(watch), ServiceNotRunning)
    members.up = {"pgha2", "pgha3"}
    assert await members.next(watch) == {"/p/": "pgha2"}
    assert watch.node == "pgha2"
    members.stop.set()
    assert await members.next(watch) == {"/p/": "pgha3"}, "the next member serves: nothing was lost"
    members.up = set()
    members.stop.set()
    assert isinstance(await members.next(watch), ServiceNotRunning)
    for _ in range(20):
        watch.retry_now()
        await asyncio.sleep(0)
    members.up = {"pgha1"}
    assert await members.next(watch) == {"/p/": "pgha1"}, "the loss was reported once"
    task.cancel()


async def test_member_that_starts_during_a_round_is_asked_at_once(monkeypatch):
    monkeypatch.setattr(etcd, "FIRST_PAUSE_SECONDS", 60.0)
    monkeypatch.setattr(etcd, "MAX_PAUSE_SECONDS", 60.0)
    members = Members(monkeypatch, 3)

    def may_serve(name):
        if name == "pgha3" and not members.up:
            members.up = {"pgha1"}
            watch.retry_now()
        return True

    watch = members.watch(may_serve=may_serve)
    task = asyncio.create_task(watch.run())
    async with asyncio.timeout(10):
        assert isinstance(await members.seen.get(), ServiceNotRunning)
        assert await members.seen.get() == {"/p/": "pgha1"}
    task.cancel()


async def test_watch_skips_members_of_another_cluster(monkeypatch):
    members = Members(monkeypatch, 3)
    members.up = {"pgha3"}
    watch = members.watch(may_serve=lambda name: name != "pgha3")
    task = asyncio.create_task(watch.run())
    error = await members.next(watch)
    assert (error.what, error.node) == ("etcd on pgha3 belongs to another cluster", "pgha3")
    assert members.asked == ["pgha1", "pgha2"]
    task.cancel()
