"""Connects the cluster package to a lab in memory, so that a real monitor can poll it."""

from __future__ import annotations

import asyncio
from urllib.parse import urlsplit

from pghalab.cluster import connectivity, curl, etcd, login, member_config, patroni, postgres
from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning
from pghalab.cluster.models import Connectivity
from pghalab.cluster.server_role import ServerRole


class Wired:
    """Replaces the clients of etcd, Patroni and PostgreSQL. A service answers where its process runs."""

    def __init__(self, lab, sources, monkeypatch):
        self._lab = lab
        self._sources = sources
        self._watchers = set()
        for name in (
            "fetch_endpoint",
            "fetch_members",
            "fetch_waiting_member",
            "has_never_had_quorum",
            "get_prefix",
            "follow_prefix",
            "fetch_lease_ttl",
        ):
            monkeypatch.setattr(etcd, name, getattr(self, name))
        monkeypatch.setattr(patroni, "fetch_status", self.status)
        monkeypatch.setattr(postgres, "fetch_role", self.role)
        monkeypatch.setattr(postgres, "probe", self.probe)
        monkeypatch.setattr(login, "attempt", self.try_login)
        monkeypatch.setattr(connectivity, "try_api", self.try_api)
        monkeypatch.setattr(curl, "post", self.post)
        monkeypatch.setattr(member_config, "fetch_config", self.fetch_config)

    def put(self, key, value):
        if value is None:
            self._sources.dcs.pop(key, None)
        else:
            self._sources.dcs[key] = value
        for changed in self._watchers:
            changed.set()

    def _runs(self, node, process, service):
        if node.link != "up":
            raise NodeUnreachable(node.link_reason, node=node.name)
        if process not in self._lab.nodes[node.name].processes:
            raise ServiceNotRunning(f"{service} does not run on {node.name}")
        if node.name in self._sources.silent and process != "postgres":
            raise NoAnswer(f"{service} does not answer", node=node.name)

    async def fetch_endpoint(self, node):
        self._runs(node, "etcd", "etcd")
        return await self._sources.endpoint(node)

    async def fetch_members(self, node):
        self._runs(node, "etcd", "etcd")
        return tuple(await self._sources.members(node))

    async def fetch_waiting_member(self, node):
        raise ServiceNotRunning(f"etcd is not running on {node.name}")

    async def has_never_had_quorum(self, node):
        raise ServiceNotRunning(f"etcd is not running on {node.name}")

    async def get_prefix(self, node, prefix):
        self._runs(node, "etcd", "etcd")
        return await self._sources.keys(node, prefix)

    async def follow_prefix(self, node, prefix):
        changed = asyncio.Event()
        self._watchers.add(changed)
        try:
            while True:
                changed.clear()
                yield await self.get_prefix(node, prefix)
                await changed.wait()
        finally:
            self._watchers.discard(changed)

    async def fetch_lease_ttl(self, node, key):
        return 20

    async def status(self, node):
        self._runs(node, "patroni", "Patroni")
        return dict(await self._sources.patroni(node))

    async def role(self, lab, name, *, timeout=0.0):
        node = lab.nodes[name]
        self._runs(node, "postgres", "PostgreSQL")
        truth = await self._sources.patroni(node)
        is_streaming = truth.get("replication_state") == "streaming"
        primaries = (name for name, status in self._sources.patronis.items() if status["role"] == "primary")
        leader = self._sources.dcs.get("leader") or next(primaries, "")
        return ServerRole(
            truth["role"] == "primary", str(truth["database_system_identifier"]), source=leader if is_streaming else ""
        )

    async def probe(self, node, *, timeout=0.0, host=""):
        self._runs(self._lab.nodes[host or node.name], "postgres", "PostgreSQL")

    async def try_login(self, client, target):
        return login.LoginResult("admitted")

    async def try_api(self, peer, member, url):
        return Connectivity("open")

    async def post(self, client, url, identity):
        host = urlsplit(url).hostname
        return curl.Response(self._lab.nodes[host].address if host in self._lab.nodes else host, 200)

    async def fetch_config(self, node, earlier):
        return member_config.MemberConfig(tuple(self._lab.nodes), "localhost", replication_user="replicator")
