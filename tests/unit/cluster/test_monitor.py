"""The monitor over a lab in memory."""

import asyncio

import pytest

from pghalab.cluster import etcd, monitor, polling, postgres
from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.cluster.health import judge_health
from pghalab.cluster.http import NoAnswer, ServiceNotRunning, require_ssh_connection
from pghalab.cluster.models import ClusterState, EtcdEndpoint
from pghalab.cluster.patroni import PREFIX
from pghalab.cluster.server_role import ServerRole
from pghalab.lab.types import Container, LabError, LinkChanged
from tests.support.cluster import views
from tests.support.cluster.monitored_lab import MEMBER
from tests.support.cluster.recorded_states import listed
from tests.support.fake_lab.node import FakeNode
from tests.support.waiting import until


async def test_start_publishes_all_states_and_no_event(monitored):
    async with monitored.watched():
        view = monitored.last("etcd").value
        assert (view.members, view.alive, view.has_quorum) == (3, 3, True)
        assert monitored.last("patroni").value.leader == "pgha1"
        await monitored.until(lambda: monitored.last("nodes").value[0].patroni == "stopped")
        assert monitored.last("nodes").value[0].postgres == "stopped"
    assert monitored.events() == []


@pytest.mark.parametrize("is_connecting", [False, True])
async def test_member_without_a_first_answer_is_not_missing(monitored, monkeypatch, is_connecting):
    monkeypatch.setattr(polling, "ROUND_TIMEOUT_SECONDS", 0.02)
    monkeypatch.setattr(etcd, "FIRST_ANSWERS_TIMEOUT_SECONDS", 600.0)
    fetch_endpoint = etcd.fetch_endpoint
    late = monitored.lab.nodes["pgha3"]
    others_repeated = asyncio.Event()
    late.link = "connecting" if is_connecting else "up"

    async def answer_late(node):
        if monitored.polls > 10:
            late.link = "up"
            others_repeated.set()
        if node is late:
            require_ssh_connection(node)
            await others_repeated.wait()
        return await fetch_endpoint(node)

    monkeypatch.setattr(etcd, "fetch_endpoint", answer_late)
    async with monitored.watched():
        published = [reading.value for kind, reading in monitored.updates if kind == "etcd" and reading.value]
    assert {(view.alive, view.members) for view in published} == {(3, 3)}


def test_cluster_is_not_healthy_before_etcd_was_read():
    nodes = views.nodes()[1]
    patroni = views.patroni()[1]
    assert judge_health(ClusterState(nodes, views.etcd()[1], patroni)) == "healthy"
    assert judge_health(ClusterState(nodes, patroni=patroni)) == "unknown"


async def test_container_that_was_never_listed_is_not_absent(monitored, monkeypatch):
    asked = monitored.lab.containers
    listed = asyncio.Event()

    async def slowly():
        await listed.wait()
        return await asked()

    monkeypatch.setattr(monitored.lab, "containers", slowly)
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    early = []

    async def list_late():
        await until(lambda: monitored.logins > 0)
        # The engine reports one container after the other.
        monitored.lab.tell(monitored.lab.container("pgha1", "running"), monitored.lab.container("pgha2", "running"))
        early.extend(reading.value for kind, reading in monitored.updates if kind == "nodes")
        listed.set()

    listing = asyncio.create_task(list_late())
    async with monitored.watched():
        await monitored.until(lambda: bool(monitored.last("nodes").value[0].writes))
        await listing
    assert early == []
    assert monitored.events() == []


async def test_container_that_stops_while_they_are_listed_is_not_running(monitored, monkeypatch):
    monkeypatch.setattr(monitor, "CONTAINERS_EVERY", 60.0)
    containers = monitored.lab.containers
    listed = asyncio.Event()
    late = asyncio.Event()

    async def list_slowly():
        found = await containers()
        if not listed.is_set():
            listed.set()
            await late.wait()
        else:
            monitored.relisted = True
        return found

    async with monitored.watched() as one:
        monkeypatch.setattr(monitored.lab, "containers", list_slowly)
        one.refresh()
        await listed.wait()
        monitored.lab.put("exited", "pgha3")
        late.set()
        await monitored.until(lambda: hasattr(monitored, "relisted"))
        await monitored.until(lambda: monitored.last("nodes").value[2].container == "exited")


async def test_changed_key_is_published_without_a_poll(monitored):
    async with monitored.watched() as one:
        one.pause(True)
        monitored.put("leader", "pgha2")
        await monitored.until(lambda: monitored.last("patroni").value.leader == "pgha2")
        assert monitored.events() == ["leader changed: pgha1 -> pgha2"]


async def test_new_leader_is_asked_until_it_accepts_writes(monitored, monkeypatch):
    monkeypatch.setattr(monitor, "POSTGRES_EVERY", 60.0)
    monkeypatch.setattr(monitor, "PATRONI_EVERY", 60.0)
    monkeypatch.setattr(monitor, "FIRST_RETRY_SECONDS", 0.02)
    monitored.postgres["pgha1"] = ServerRole(False, "7")
    async with monitored.watched():
        await monitored.until(lambda: monitored.last("nodes").value[0].writes is False)
        monitored.postgres["pgha1"] = ServerRole(True, "7")
        await monitored.until(lambda: monitored.last("nodes").value[0].writes)


async def test_stopped_member_is_missed_after_its_key_has_expired(monitored):
    key = f"{PREFIX}members/pgha2"
    monitored.keys[key] = MEMBER
    monitored.lab.nodes["pgha2"].answers["echo checked"] = f"{PATRONI_MARKER_PATH}\nchecked\n"
    monitored.lab.nodes["pgha3"].answers["echo checked"] = "checked\n"

    def missing():
        nodes = monitored.last("nodes")
        patroni = monitored.last("patroni")
        return [alert.nodes for alert in find_alerts(ClusterState(nodes, patroni=patroni)) if alert.kind == "member"]

    async with monitored.watched():
        await monitored.until(lambda: missing() == [("pgha2",)])
        del monitored.keys[key]
        monitored.put("status", "{}")
        await monitored.until(lambda: len(monitored.last("patroni").value.members) == 1)
        await monitored.until(lambda: missing() == [("pgha2",)])
    single = await monitor.Monitor(monitored.lab).poll_once()
    assert [alert.nodes for alert in find_alerts(single) if alert.kind == "member"] == [("pgha2",)]


async def test_firewall_is_checked_only_while_something_is_wrong(monitored):
    rule = "OUTPUT -p tcp -m tcp --dport 2379 -j DROP"
    for node in monitored.lab.nodes.values():
        node.answers["firewall-rules list"] = "OUTPUT -o lo -j ACCEPT\n"
    monitored.lab.nodes["pgha2"].answers["firewall-rules list"] = f"{rule}\n"

    async def find_rules():
        cluster = await monitor.Monitor(monitored.lab, cluster=ClusterState(data_nodes=1)).poll_once()
        return [row.firewall for row in cluster.nodes.value]

    monitored.patroni["pgha1"] = {"state": "running", "role": "primary", "timeline": 1, "xlog": {"location": 9}}
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    assert await find_rules() == ["", "", ""]
    assert not [command for node in monitored.lab.nodes.values() for command in node.ran if "firewall-rules" in command]
    monitored.etcd["pgha2"] = NoAnswer("no answer", node="pgha2")
    assert await find_rules() == ["", rule, ""]


async def test_defect_in_a_poll_does_not_stop_the_monitor(monitored):
    async with monitored.watched():
        monitored.patroni["pgha1"] = RuntimeError("a defect")
        monitored.etcd["pgha2"] = RuntimeError("another one")
        polls = monitored.polls
        while monitored.polls < polls + 12:
            await asyncio.sleep(0.01)
        monitored.patroni["pgha1"] = {"state": "running", "role": "primary", "timeline": 4, "xlog": {"location": 9}}
        await monitored.until(lambda: monitored.last("patroni").value.members[0].timeline == 4)


async def test_missing_engine_keeps_the_last_rows(monitored, monkeypatch):
    monkeypatch.setattr(monitor, "CONTAINERS_RETRY_SECONDS", 0.02)
    async with monitored.watched() as one:
        monitored.lab.engine_error = "the engine does not answer"
        one.refresh()
        await monitored.until(lambda: monitored.last("nodes").error == "the engine does not answer")
        assert [row.container for row in monitored.last("nodes").value] == ["running"] * 3
        monitored.lab.engine_error = ""
        await monitored.until(lambda: monitored.last("nodes").error is None)


async def test_paused_node_goes_down_with_its_etcd(monitored):
    async with monitored.watched():
        monitored.lab.nodes["pgha3"].link = "down"
        monitored.lab.nodes["pgha3"].link_reason = "it fell silent"
        monitored.lab.tell(LinkChanged("pgha3", "down", "it fell silent"))
        monitored.lab.tell(Container("pgha3", "paused", "192.168.50.12", 22))
        await monitored.until(lambda: "pgha3 is down (paused)" in monitored.events())
        assert monitored.last("nodes").value[2].etcd == "unknown"


async def test_new_cluster_is_not_compared_with_the_removed_one(monitored):
    async with monitored.watched():
        monitored.etcd = {name: ServiceNotRunning("etcd does not run") for name in monitored.lab.nodes}
        monitored.lab.put("absent")
        await monitored.until(lambda: (monitored.last("etcd").value, monitored.last("patroni").value) == (None, None))
        assert {"pgha1 is down (gone)", "pgha2 is down (gone)", "pgha3 is down (gone)"} <= set(monitored.events())
        said = len(monitored.events())
        monitored.etcd = {}
        monitored.keys = {PREFIX + "leader": "pgha2", PREFIX + "members/pgha2": MEMBER, PREFIX + "initialize": "8"}
        monitored.lab.put("running")
        await monitored.until(lambda: monitored.full("patroni") and monitored.last("patroni").value.leader == "pgha2")
        assert monitored.events()[said:] == [f"{name} is up" for name in monitored.lab.nodes]


async def test_silent_engine_is_reported(monitored, monkeypatch):
    monkeypatch.setattr("pghalab.cluster.containers.TIMEOUT_SECONDS", 0.05)
    async with monitored.watched() as one:
        silence = asyncio.Event()
        real = monitored.lab.containers

        async def containers():
            await silence.wait()
            return await real()

        monkeypatch.setattr(monitored.lab, "containers", containers)
        one.refresh()
        await monitored.until(lambda: "does not answer within" in (monitored.last("nodes").error or ""))
        silence.set()
        one.refresh()
        await monitored.until(lambda: monitored.last("nodes").error is None)


async def test_replaced_nodes_reset_the_monitor(monitored):
    async with monitored.watched():
        monitored.lab.nodes = {f"other{n}": FakeNode(f"other{n}") for n in (1, 2)}
        await monitored.until(lambda: [row.name for row in monitored.last("nodes").value] == ["other1", "other2"])
        await monitored.until(lambda: monitored.last("etcd").value.members == 2)
    assert not any("other" in text for text in monitored.events())


async def test_swapped_cluster_is_not_compared_with_the_one_before(monitored):
    swaps = []
    async with monitored.watched(is_swapped=lambda: bool(swaps)):
        await monitored.until(lambda: monitored.last("patroni").value.leader == "pgha1")
        monitored.keys = {PREFIX + "leader": "pgha2", PREFIX + "members/pgha2": MEMBER, PREFIX + "initialize": "8"}
        swaps.append("own")
        await monitored.until(lambda: (view := monitored.last("patroni").value) and view.leader == "pgha2")
    assert not any("pgha2" in text for text in monitored.events())


TRUTH = {"state": "running", "role": "primary", "timeline": 1, "xlog": {"location": 9}}


async def test_silent_leader_shows_the_rest_of_its_lease(monitored):
    monitored.patroni["pgha1"] = TRUTH
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    async with monitored.watched():
        await monitored.until(lambda: monitored.last("patroni").value.members[0].answers)
        assert monitored.last("patroni").value.lease_left is None
        monitored.lease = 17
        monitored.patroni["pgha1"] = ServiceNotRunning("Patroni is not running on pgha1")
        await monitored.until(lambda: not monitored.last("patroni").value.members[0].answers)
        await monitored.until(lambda: monitored.last("patroni").value.lease_left is not None)
        assert 15 <= monitored.last("patroni").value.lease_left <= 17
        row = monitored.last("nodes").value[0]
        assert (row.patroni, row.postgres, row.writes) == ("stopped", "running", True)
        monitored.patroni["pgha1"] = TRUTH
        await monitored.until(lambda: monitored.last("patroni").value.lease_left is None)


async def test_second_silence_does_not_show_the_first_lease(monitored):
    monitored.patroni["pgha1"] = ServiceNotRunning("Patroni is not running on pgha1")
    monitored.lease = 0
    async with monitored.watched() as monitor:
        await monitored.until(lambda: monitored.last("patroni").value.lease_left == 0)
        monitored.patroni["pgha1"] = TRUTH
        await monitored.until(lambda: monitored.last("patroni").value.members[0].answers)
        await asyncio.gather(*monitor._tasks)
        earlier = len(monitored.updates)
        monitored.lease = 17
        monitored.patroni["pgha1"] = ServiceNotRunning("Patroni is not running on pgha1")
        await monitored.until(lambda: monitored.last("patroni").value.lease_left)
    readings = [reading for source, reading in monitored.updates[earlier:] if source == "patroni"]
    assert 0 not in [reading.value.lease_left for reading in readings]


async def test_last_answers_of_a_paused_leader_are_dropped(monitored):
    monitored.patroni["pgha1"] = TRUTH
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    async with monitored.watched() as one:
        await monitored.until(lambda: monitored.last("nodes").value[0].writes)
        one.pause(True)
        monitored.lab.tell(Container("pgha1", "paused", "192.168.50.10", 22))
        assert not monitored.last("patroni").value.members[0].answers
        assert monitored.last("nodes").value[0].writes is None
        assert "pgha1 no longer accepts writes: its node is down" in monitored.events()


async def test_two_writers_are_shown_in_a_split_but_not_in_a_switchover(monitored):
    monitored.postgres = {"pgha1": ServerRole(True, "7"), "pgha2": ServerRole(False, "7")}
    async with monitored.watched():
        await monitored.until(lambda: monitored.last("nodes").value[0].writes)
        start = len(monitored.updates)
        monitored.postgres = {"pgha1": ServerRole(False, "7"), "pgha2": ServerRole(True, "7")}
        await monitored.until(lambda: "pgha2 accepts writes" in monitored.events())
        await monitored.until(lambda: "pgha1 no longer accepts writes: it is read-only" in monitored.events())
        shown = [
            [row.name for row in s.value if row.writes] for kind, s in monitored.updates[start:] if kind == "nodes"
        ]
        assert max(map(len, shown)) == 1
        monitored.postgres["pgha1"] = ServerRole(True, "7")
        await monitored.until(lambda: "two servers accept writes: pgha1 and pgha2" in monitored.events())


async def test_reported_process_is_starting(monitored):
    async with monitored.watched() as one:
        monitored.etcd["pgha2"] = ServiceNotRunning("etcd is not running on pgha2")
        await monitored.until(lambda: monitored.last("nodes").value[1].etcd == "stopped")
        start = len(monitored.updates)
        one.report_process("pgha2", "etcd")
        assert monitored.last("nodes").value[1].etcd == "starting"
        del monitored.etcd["pgha2"]
        await monitored.until(lambda: monitored.last("nodes").value[1].etcd == "running")
        words = [s.value[1].etcd for kind, s in monitored.updates[start:] if kind == "nodes"]
        assert "stopped" not in words
        one.report_process("nobody", "etcd")


async def test_member_count_is_published_once_settled(monitored, monkeypatch):
    monkeypatch.setattr(monitor, "CONFIRM_AFTER_SECONDS", 0.05)
    async with monitored.watched():
        start = len(monitored.updates)
        monitored.etcd["pgha3"] = ServiceNotRunning("etcd is not running on pgha3")
        asked = 0

        async def slowly(node):
            # pgha2 notices one poll later than pgha1 that it has no leader.
            nonlocal asked
            if node.name == "pgha1":
                monitored.etcd["pgha1"] = "etcdserver: no leader"
            if node.name == "pgha2" and (asked := asked + 1) > 1:
                monitored.etcd["pgha2"] = "etcdserver: no leader"
            return await monitored.fetch_endpoint(node)

        monkeypatch.setattr(etcd, "fetch_endpoint", slowly)
        await monitored.until(lambda: any("lost its leader: 2 of 3" in text for text in monitored.events()))
        assert {s.value.alive for kind, s in monitored.updates[start:] if kind == "etcd"} <= {3, 2}


async def test_waiting_member_is_found_over_its_peer_port(monitored, monkeypatch):
    monkeypatch.setattr(etcd, "ASK_PEER_AFTER_SECONDS", 0.01)
    silence = asyncio.Event()

    async def silent(node):
        await silence.wait()
        raise ServiceNotRunning("never reached")

    async def waiting(node):
        if node.name != "pgha1":
            raise ServiceNotRunning(f"etcd is not running on {node.name}")
        return EtcdEndpoint(
            node.name, f"{node.name}:2379", errors=etcd.WAITING_TEXT, cluster_id="aa", waits=True
        ), listed(3)

    async def is_new(node):
        return node.name == "pgha1"

    monkeypatch.setattr(etcd, "fetch_endpoint", silent)
    monkeypatch.setattr(etcd, "has_never_had_quorum", is_new)
    monkeypatch.setattr(etcd, "fetch_waiting_member", waiting)
    one = monitor.Monitor(monitored.lab, monitored.publish)
    task = asyncio.create_task(one.run())
    await monitored.until(lambda: (seen := monitored.last("etcd")) and seen.value and seen.value.waits)
    assert (monitored.last("etcd").value.alive, monitored.last("etcd").value.majority) == (1, 2)
    await monitored.until(lambda: monitored.last("nodes").value[0].etcd == "waiting")
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_slow_member_does_not_count_as_waiting(monitored, monkeypatch):
    monkeypatch.setattr(etcd, "ASK_PEER_AFTER_SECONDS", 0.01)
    real = monitored.fetch_endpoint
    silent = False

    async def slow(node):
        await asyncio.sleep(0.05)
        if silent:
            raise NoAnswer("etcd does not answer")
        return await real(node)

    async def is_new(node):
        return False

    async def waiting(node):
        return EtcdEndpoint(node.name, f"{node.name}:2379", errors=etcd.WAITING_TEXT, waits=True), listed(3)

    monkeypatch.setattr(etcd, "fetch_endpoint", slow)
    monkeypatch.setattr(etcd, "has_never_had_quorum", is_new)
    monkeypatch.setattr(etcd, "fetch_waiting_member", waiting)
    async with monitored.watched():
        polls = monitored.polls
        while monitored.polls < polls + 12:
            await asyncio.sleep(0.01)
        assert not any(s.value.waits for kind, s in monitored.updates if kind == "etcd" and s.value)
        silent = True
        await monitored.until(lambda: monitored.last("etcd").value.waits)
        assert monitored.last("nodes").value[0].etcd == "waiting"


async def test_stopped_server_is_reported_before_its_key_changes(monitored):
    monitored.postgres["pgha1"] = ServerRole(True, "7")
    async with monitored.watched():
        await monitored.until(lambda: monitored.last("nodes").value[0].writes)
        del monitored.postgres["pgha1"]
        await monitored.until(lambda: "pgha1: running -> stopped" in monitored.events())


async def test_reachable_node_runs_even_without_an_engine(monitored):
    monitored.lab.engine_error = "the engine does not answer"
    monitored.lab.nodes["pgha2"].link = "down"
    nodes = (await monitor.Monitor(monitored.lab).poll_once()).nodes
    assert nodes.value is not None and nodes.error == "the engine does not answer"
    assert [row.container for row in nodes.value] == ["running", "unknown", "running"]
    assert [row.address for row in nodes.value] == [node.address for node in monitored.lab.nodes.values()]
    for node in monitored.lab.nodes.values():
        node.link = "down"
    nodes = (await monitor.Monitor(monitored.lab).poll_once()).nodes
    assert (nodes.value, nodes.error) == (None, "the engine does not answer"), "the lab may have nodes"


async def test_server_that_only_its_patroni_reported_is_asked_again(monitored, monkeypatch):
    waits = ServerRole(True, "7", sync_wait="synchronous_standby_names = 'x'")
    monitored.patroni["pgha1"] = TRUTH
    monitored.postgres["pgha1"] = NoAnswer("PostgreSQL does not answer within 1.5 s")
    real = monitored.role

    async def slow(lab, name, *, timeout=postgres.ROLE_TIMEOUT_SECONDS):
        return waits if name == "pgha1" and timeout > postgres.ROLE_TIMEOUT_SECONDS else await real(lab, name)

    monkeypatch.setattr(postgres, "fetch_role", slow)
    nodes = (await monitor.Monitor(monitored.lab).poll_once()).nodes
    assert nodes.value is not None and nodes.value[0].sync_wait == waits.sync_wait


@pytest.mark.parametrize(
    ("stopped", "message", "why"),
    [
        (("pgha1", "pgha2", "pgha3"), "", "etcd is not running on any node"),
        (("pgha2", "pgha3"), "etcdserver: no leader", "etcd has no quorum: 1 of 3 members alive, 2 needed"),
        (("pgha3",), "", "cannot read Patroni's keys in etcd: it refused"),
    ],
)
async def test_reason_for_missing_keys(monitored, monkeypatch, stopped, message, why):
    async def refuses(node, prefix):
        raise LabError("it refused")

    monkeypatch.setattr(etcd, "get_prefix", refuses)
    monitored.patroni["pgha1"] = TRUTH
    monitored.etcd = {"pgha1": message} | {
        name: ServiceNotRunning(f"etcd is not running on {name}") for name in stopped
    }
    seen = (await monitor.Monitor(monitored.lab).poll_once()).patroni
    assert seen.error == why
    assert seen.value is not None and [member.name for member in seen.value.members] == ["pgha1"]


async def test_single_poll(monitored):
    cluster = await monitor.Monitor(monitored.lab).poll_once()
    assert cluster.nodes.value is not None and [row.etcd for row in cluster.nodes.value] == ["running"] * 3
    assert cluster.etcd.value is not None and cluster.etcd.value.alive == 3
    assert cluster.patroni.value is not None and cluster.patroni.value.leader == "pgha1"
    monitored.etcd = {name: ServiceNotRunning("etcd does not run") for name in monitored.lab.nodes}
    cluster = await monitor.Monitor(monitored.lab).poll_once()
    assert (cluster.etcd.value, cluster.etcd.error) == (None, None)
    assert (cluster.patroni.value, cluster.patroni.error) == (None, None)


async def test_full_disk_of_the_primary_is_read(monitored):
    monitored.postgres = {name: ServerRole(name == "pgha1", "7") for name in monitored.lab.nodes}
    for node in monitored.lab.nodes.values():
        node.answers["df -k"] = "Avail Mounted on\n70539000 /pgdata\n 8 /wal\n"
    cluster = await monitor.Monitor(monitored.lab).poll_once()
    assert [row.refusal for row in cluster.nodes.value] == ["the disk /wal is full", "", ""]
