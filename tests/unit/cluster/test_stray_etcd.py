"""An etcd that was started without a configuration is not the lab's cluster."""

import asyncio

from pghalab.cluster import monitor
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.models import ClusterState, EtcdMember
from tests.support.fake_lab.wired import Wired
from tests.support.waiting import until

DEFAULT_MEMBER = EtcdMember("8e9e05c52164694d", "default", ("http://localhost:2380",), ("http://localhost:2379",))


async def test_end_of_an_unconfigured_etcd_is_no_outage(lab, sources, monkeypatch):
    async def list_members(node):
        return [DEFAULT_MEMBER]

    monkeypatch.setattr(sources, "members", list_members)
    monkeypatch.setattr(monitor, "ETCD_EVERY", 0.02)
    Wired(lab, sources, monkeypatch)
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    states = [ClusterState()]
    task = asyncio.create_task(monitor.Monitor(lab, lambda cluster, _: states.append(cluster)).run())
    try:
        await until(lambda: states[-1].etcd.value is not None and states[-1].etcd.value.has_quorum)
        del lab.nodes["pgha1"].processes["etcd"]
        await until(lambda: states[-1].etcd.value is None and states[-1].nodes.value[0].etcd == "stopped")
        assert not assess_cluster(states[-1]).alerts
        assert not any("lost its quorum" in event.text for event in states[-1].events)
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
