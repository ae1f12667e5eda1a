"""The monitor on a real cluster: growth, switchover, lost quorum, two writers, a frozen leader."""

from __future__ import annotations

import asyncio
import time
from functools import partial

import pytest

from pghalab.cluster import etcd, patroni, postgres
from pghalab.cluster.http import ServiceNotRunning
from pghalab.cluster.intervals import POSTGRES_EVERY
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.patroni import PREFIX
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.polling import SLOW_POLL_FACTOR
from tests.support.live.monitor_log import MonitorLog

BOUND = 3.0
"""Seconds until a critical state is reported: two, and one more on a busy machine."""
START_ETCD = "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"
STRANGER = (
    "nohup etcd --name stranger --data-dir /tmp/stranger --initial-cluster stranger=http://{address}:2380"
    " --initial-advertise-peer-urls http://{address}:2380 --listen-peer-urls http://{address}:2380"
    " --listen-client-urls http://{address}:2379,http://localhost:2379"
    " --advertise-client-urls http://{address}:2379 > /dev/null 2>&1 &"
)
"""Starts a member of another cluster."""
START_PATRONI = "nohup patroni /pgha/config/patroni.yaml >> /var/log/patroni/patroni.log 2>&1 &"


@pytest.fixture
async def five(make_settings):
    """Five running nodes without services."""
    lab = LocalLab(await make_settings(5))
    await lab.open()
    await lab.up()
    yield lab
    await lab.close()


async def _on(lab, names, command, user="postgres"):
    results = await asyncio.gather(*(lab.nodes[name].run(command, user=user, timeout=60) for name in names))
    for name, result in zip(names, results, strict=True):
        assert result.exit_status == 0, f"{name}: {result.stdout}{result.stderr}"


def _streaming(log):
    view = log.value("patroni")
    return bool(view) and [member.state for member in view.members].count("streaming") == 2


async def test_monitor_reports_growth_failures_and_recovery(five, engine):
    log = MonitorLog()
    monitor = Monitor(five, log.publish)
    task = asyncio.create_task(monitor.run())
    try:
        await _start_services(five, monitor, log)
        await _show_changed_key(five, monitor, log)
        await _switch_over(five, log)
        await _lose_quorum(five, monitor, log)
        await _report_two_writers(five, log)
        await _pause_leader(five, engine, log)
        assert not task.done()
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def _start_services(lab, monitor, log):
    names = list(lab.nodes)
    data = names[:3]
    await log.until(lambda: log.value("nodes") and all(row.etcd == "stopped" for row in log.value("nodes")))
    await log.until(lambda: log.last("etcd") is not None and log.last("patroni") is not None)
    for kind in ("etcd", "patroni"):
        assert (log.value(kind), log.error(kind)) == (None, None)
    with pytest.raises(ServiceNotRunning, match=f"etcd is not running on {names[1]}"):
        await etcd.get_prefix(lab.nodes[names[1]], PREFIX)
    with pytest.raises(ServiceNotRunning, match=f"PostgreSQL is not running on {names[3]}"):
        await postgres.query(lab, names[3], "select 1")

    await _on(lab, names, "/etcdSetup.sh -y >/dev/null")
    for number in (1, 2):
        await _on(lab, names[number - 1 : number], START_ETCD)
        # After a check has seen the process, no pane may show "stopped".
        monitor.report_process(names[number - 1], "etcd")
        since = len(log.updates)
        await log.until(partial(log.waiting, number))
        words = {value.value[number - 1].etcd for kind, value in log.updates[since:] if kind == "nodes"}
        assert words <= {"starting", "waiting"}
        assert f"etcd is waiting for a majority, {number} of 3" in log.headline()
        await log.until(partial(log.etcd_is, number, "waiting"))
    log.keep("waiting", "two of five etcd members were started for the first time")
    await _on(lab, names[2:], START_ETCD)
    await log.event("etcd has a quorum")
    await log.until(lambda: (view := log.value("etcd")) and view.alive == 5 and view.can_lose == 2)
    first = lab.nodes[names[0]]
    assert [member.name for member in await etcd.fetch_members(first)] == names
    assert all([await etcd.check_health(node) for node in lab.nodes.values()])
    assert await etcd.get_prefix(first, PREFIX) == {}
    await log.until(lambda: log.error("patroni") is None)

    prepare = (
        f"cp -p /createRoles.sh /pgha/config/ && rm -rf /pgdata/17/data && /patroniSetup.sh && {{ {START_PATRONI} }}"
    )
    await _on(lab, data[:1], prepare)
    await log.event(f"{data[0]} joined the cluster")
    await log.until(lambda: (view := log.value("patroni")) and view.leader == data[0] and view.system_id)
    await _on(lab, data[1:], prepare)
    await log.until(lambda: _streaming(log), 90)
    view = log.value("patroni")
    assert [(m.role, m.timeline, m.answers) for m in view.members] == [
        ("Leader", 1, True),
        ("Replica", 1, True),
        ("Replica", 1, True),
    ]
    truth = await patroni.fetch_status(lab.nodes[data[0]])
    assert (truth["role"], truth["database_system_identifier"]) == ("primary", view.system_id)
    # For a moment, the leader still reports a streaming replica as catching up.
    streaming = "select count(*) from pg_stat_replication where state = 'streaming'"
    async with asyncio.timeout(30):
        while await postgres.query(lab, data[0], streaming) != [(2,)]:
            await asyncio.sleep(0.2)
    accepted, message = await postgres.try_login(
        lab, via=data[1], to=data[0], user="nobody", database="postgres", password="x"
    )
    assert not accepted
    assert message.startswith(f'FATAL:  no pg_hba.conf entry for host "{lab.nodes[data[1]].address}"')


async def _show_changed_key(lab, monitor, log):
    """A changed key is shown without any poll."""
    monitor.pause(True)
    key = f"{PREFIX}members/zz"
    put = f"""ETCDCTL_API=3 etcdctl put {key} '{{"conn_url":"postgres://zz:5432/postgres","state":"starting"}}'"""
    await _on(lab, list(lab.nodes)[4:], put)
    await log.until(lambda: any(member.name == "zz" for member in log.value("patroni").members), 10)
    await _on(lab, list(lab.nodes)[4:], f"etcdctl del {key}")
    await log.until(lambda: all(member.name != "zz" for member in log.value("patroni").members), 10)
    monitor.pause(False)


async def _switch_over(lab, log):
    old, new, *_ = lab.nodes
    since = len(log.updates)
    switch = f"patronictl -c /pgha/config/patroni.yaml switchover --leader {old} --candidate {new} --force"
    await _on(lab, [old], switch)
    await log.event(f"leader changed: {old} -> {new}", since)
    await log.event("timeline 1 -> 2", since)
    await log.event(f"{old} is streaming", since)
    await log.until(lambda: _streaming(log) and log.value("patroni").leader == new)


async def _lose_quorum(lab, monitor, log):
    names = list(lab.nodes)
    since = len(log.updates)
    await _on(lab, names[4:], "pkill -9 -x etcd")
    await log.event(f"etcd on {names[4]} does not answer", since)
    assert log.value("etcd").can_lose == 1
    await _on(lab, names[4:], STRANGER.format(address=lab.nodes[names[4]].address))
    await log.event(f"etcd on {names[4]} belongs to another cluster", since)
    assert (log.value("etcd").alive, log.value("etcd").members) == (4, 5)
    await _on(lab, names[4:], "pkill -9 -x etcd; rm -rf /tmp/stranger")
    await log.until(lambda: not log.value("etcd").endpoints[4].runs)
    lost = len(log.updates)
    await _on(lab, names[2:4], "pkill -9 -x etcd")
    await log.event("etcd lost its quorum: 2 of 5 members alive, 3 needed", since)
    shown = [reading.value.alive for kind, reading in log.updates[lost:] if kind == "etcd"]
    assert set(shown) <= {4, 3, 2}, "an impossible number of members was shown"
    await log.until(lambda: "no quorum" in (log.error("patroni") or ""))
    said = len(log.updates)
    stale = log.last("patroni").taken_at
    await log.until(lambda: any(kind == "patroni" for kind, _ in log.updates[said:]))
    assert log.last("patroni").taken_at == stale
    assert not await etcd.check_health(lab.nodes[names[0]])
    assert len(await etcd.fetch_members(lab.nodes[names[0]])) == 5
    await _report_read_only_leader(lab, log, since)
    await _on(lab, names[2:], START_ETCD)
    monitor.refresh()
    await log.event("etcd has a quorum again", since)
    await log.until(lambda: log.value("etcd").alive == 5 and log.error("patroni") is None)
    await log.until(lambda: _streaming(log), 90)


async def _report_read_only_leader(lab, log, since):
    """Without a quorum, the leader becomes read-only. Its own status counts, not the leader key."""
    leader = log.value("patroni").leader
    row = list(lab.nodes).index(leader)
    event = await log.event(f"{leader} no longer accepts writes", since)
    await log.until(lambda: log.value("nodes")[row].writes is False)
    ((began,),) = await postgres.query(lab, leader, "select extract(epoch from pg_postmaster_start_time())::float8")
    # Patroni logs the demotion while the server still accepts writes, so only the next regular poll sees the change.
    bound = POSTGRES_EVERY * SLOW_POLL_FACTOR
    assert event.at - began < bound, f"told {event.at - began:.1f} s after the server began anew as a read-only one"
    await log.until(lambda: "★" not in log.screen() and f"{leader} held the leader key" in log.screen())
    assert [one.text for one in log.alerts()] == ["etcd has no quorum: 2 of 5 members alive, 3 needed"]
    log.keep("read-only", "three of five etcd members were killed; the leader became read-only")


async def _report_two_writers(lab, log):
    """Patroni is killed on the leader. Its server still accepts writes when another one is promoted."""
    old = log.value("patroni").leader
    since = len(log.updates)
    await _on(lab, [old], "pkill -9 -f patroni.yaml", "root")
    await log.until(lambda: any(one.kind == "leader-silent" for one in log.alerts()), 10)
    (silent,) = [one for one in log.alerts() if one.kind == "leader-silent"]
    await log.until(lambda: log.value("patroni").lease_left is not None, 10)
    assert 0 < log.value("patroni").lease_left <= 30
    assert f"the leader {old} accepts writes, but its Patroni is not running" in silent.text
    assert "★" not in log.screen()
    log.keep("silent-leader", "Patroni was killed on the leader; its key still lives")
    others = [name for name in list(lab.nodes)[:3] if name != old]
    new, promoted = await _find_promoted(lab, others)
    event = await log.event("two servers accept writes", since, 60)
    assert {old, new} == set(event.text.split(": ")[1].split(" and "))
    assert event.at - promoted < BOUND, f"told {event.at - promoted:.1f} s after {new} took writes"
    assert log.alerts()[0].kind == "writers"
    assert "2 SERVERS ACCEPT WRITES" in log.headline()
    log.keep("two-writers", "Patroni was killed on the leader and another member was promoted: both take writes")
    await _on(lab, [old], START_PATRONI)
    await log.event("no longer both accept writes", since, 60)
    await log.until(lambda: _streaming(log), 90)
    assert not [one for one in log.alerts() if one.severity == "critical"]


async def _find_promoted(lab, names):
    """Return the first of these servers that accepts writes, and the time."""
    async with asyncio.timeout(90):
        while True:
            for name in names:
                if (await postgres.query(lab, name, "select pg_is_in_recovery()")) == [(False,)]:
                    return name, time.time()
            await asyncio.sleep(0.1)


async def _pause_leader(lab, engine, log):
    """A frozen leader still holds its key. It is reported at once, with the remaining lease."""
    leader = log.value("patroni").leader
    await engine.call("Pausing", engine.pause_container, leader)
    frozen = time.time()
    try:
        await log.until(lambda: any(one.kind == "leader-silent" for one in log.alerts()), 10)
        assert time.time() - frozen < BOUND
        await log.until(lambda: " expires in " in log.headline(), 10)
        log.keep("frozen-leader", "the leader's container was paused; its key still lives")
    finally:
        await engine.call("Waking", engine.api.unpause, leader)
    await log.until(lambda: not [one for one in log.alerts() if one.severity != "notice"], 90)
