"""A monitor on a lab in memory; the test sets the answers of etcd, Patroni and PostgreSQL."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager

from pghalab.cluster import monitor, polling
from pghalab.cluster.http import NodeUnreachable, ServiceNotRunning
from pghalab.cluster.models import EtcdEndpoint, EtcdMember
from pghalab.cluster.patroni import PREFIX
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources
from tests.support.fake_lab.updates import to_update
from tests.support.fake_lab.wired import Wired

MEMBER = json.dumps({"conn_url": "postgres://x:5432/postgres", "state": "running", "role": "replica"})


class MonitoredLab(Wired):
    """The answers of the services, and the updates of the monitor."""

    def __init__(self, monkeypatch, count=3):
        self.lab = FakeLab(count)
        super().__init__(self.lab, FakeSources(), monkeypatch)
        self.etcd = {}
        self.patroni = {}
        self.postgres = {}
        self.lease = 20
        self.logins = self.probes = 0
        self.keys = {PREFIX + "leader": "pgha1", PREFIX + "members/pgha1": MEMBER, PREFIX + "initialize": "7"}
        self.polls = 0
        self.updates = []
        self._changed = asyncio.Event()
        monkeypatch.setattr(monitor, "ETCD_EVERY", 0.02)
        monkeypatch.setattr(monitor, "PATRONI_EVERY", 0.02)
        monkeypatch.setattr(monitor, "RESTART_AFTER_SECONDS", 0.02)
        monkeypatch.setattr(polling, "FIRST_RETRY_SECONDS", 0.02)
        monkeypatch.setattr(monitor, "POSTGRES_EVERY", 0.02)

    async def fetch_endpoint(self, node):
        self.polls += 1
        what = self.etcd.get(node.name, "")
        if isinstance(what, Exception):
            raise what
        return EtcdEndpoint(
            node.name, f"{node.name}:2379", node.name[-1], "3.5.16", 1, node.name == "pgha1", errors=what
        )

    async def fetch_members(self, node):
        return tuple(EtcdMember(name[-1], name, (), ()) for name in self.lab.nodes)

    def put(self, key, value):
        self.keys[PREFIX + key] = value or ""
        super().put(key, value)

    async def get_prefix(self, node, prefix):
        if node.link != "up":
            raise NodeUnreachable(node.link_reason, node=node.name)
        return dict(self.keys)

    async def status(self, node):
        what = self.patroni.get(node.name, ServiceNotRunning(f"Patroni is not running on {node.name}"))
        if isinstance(what, Exception):
            raise what
        return what

    async def probe(self, node, *, timeout=0.0):
        self.probes += 1
        if node.name not in self.postgres:
            raise ServiceNotRunning(f"PostgreSQL is not running on {node.name}")

    async def role(self, lab, name, *, timeout=0.0):
        self.logins += 1
        what = self.postgres.get(name, ServiceNotRunning(f"PostgreSQL is not running on {name}"))
        if isinstance(what, Exception):
            raise what
        return what

    async def fetch_lease_ttl(self, node, key):
        assert key == PREFIX + "leader"
        return self.lease

    def publish(self, cluster, change):
        self.updates.append(to_update(cluster, change))
        self._changed.set()

    def last(self, kind):
        return next((value for what, value in reversed(self.updates) if what == kind), None)

    def events(self):
        return [value.text for what, value in self.updates if what == "event"]

    async def until(self, holds):
        async with asyncio.timeout(20):
            while not holds():
                self._changed.clear()
                await self._changed.wait()

    @asynccontextmanager
    async def watched(self, **options):
        one = monitor.Monitor(self.lab, self.publish, **options)
        task = asyncio.create_task(one.run())
        try:
            await self.until(lambda: self.full("etcd") and self.full("patroni") and self.full("nodes"))
            await self.until(lambda: self.last("etcd").value.alive == len(self.lab.nodes))
            yield one
        finally:
            assert not task.done()
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    def full(self, kind):
        last = self.last(kind)
        return last is not None and last.value is not None and last.error is None
