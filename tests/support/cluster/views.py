"""Updates of a monitor, with the values of a real cluster."""

from __future__ import annotations

import time
from typing import Literal

from pghalab.cluster.models import (
    ClusterEvent,
    Connectivity,
    Etcd,
    EtcdEndpoint,
    EtcdView,
    EventKind,
    NodeHealth,
    Nodes,
    Patroni,
    PatroniMember,
    PatroniView,
    Reading,
    Writes,
)
from pghalab.cluster.writers import parse_statuses
from pghalab.lab.settings import DATA_NODES
from tests.support.fake_lab.updates import Update
from tests.support.paths import RECORDINGS

NAMES = tuple(f"pgha{number}" for number in range(1, 6))
IDS = ("c96171b99f7cfa68", "4ec2b2668990565b", "cebc84bd6d4d9d4b", "29111f285fc78706", "ab6c7f1736bd6eb0")


def nodes(
    *, etcd: int = 5, patroni: int = 3, containers: int = 5, leader: str = "pgha1", age: float = 0.0
) -> tuple[Literal["nodes"], Nodes]:
    """Return the state of the nodes. The services run on the first ones."""
    rows = []
    for index, name in enumerate(NAMES):
        service = "stopped" if index < DATA_NODES else "none"
        source = None
        has_patroni = index < patroni
        if has_patroni:
            service = "running"
            source = "" if name == leader else leader
        row = NodeHealth(
            name,
            container="running" if index < containers else "exited",
            address=f"192.168.50.{10 + index}",
            ssh="up" if index < containers else "down",
            etcd="running" if index < etcd else "stopped",
            patroni=service,
            postgres=service,
            writes=name == leader if has_patroni else None,
            source=source,
            client_access=Connectivity("open") if has_patroni else None,
            replication_access=Connectivity("open") if has_patroni and name != leader else None,
            api_access=Connectivity("open") if has_patroni else None,
        )
        rows.append(row)
    return "nodes", Reading(tuple(rows), None, time.monotonic() - age)


def etcd(*, alive: int = 5, leader: int = 1, silent: bool = False, age: float = 0.0) -> tuple[Literal["etcd"], Etcd]:
    """Return `endpoint status` as the course prints it. The other members are stopped, or `silent`."""
    away = "etcd does not answer within 3 s" if silent else "connection refused"
    # Members that are silent to the console may still have a majority.
    led = silent or alive > len(NAMES) // 2
    errors = "" if led else "etcdserver: no leader"
    rows = tuple(
        EtcdEndpoint(
            name, f"{name}:2379", IDS[index], "3.5.16", 20480, led and index == leader, False, 2, 13, 13, errors
        )
        if index < alive
        else EtcdEndpoint(name, f"{name}:2379", errors=away, refused=not silent)
        for index, name in enumerate(NAMES)
    )
    return "etcd", Reading(EtcdView(rows, 5, alive, configured=NAMES), None, time.monotonic() - age)


def patroni(*, streaming: int = 2, leader: str = "pgha1", age: float = 0.0) -> tuple[Literal["patroni"], Patroni]:
    """Return `patronictl list` as the course prints it."""
    members = [PatroniMember(leader, leader, "Leader", "running", 1)]
    for name in [name for name in NAMES if name != leader][:streaming]:
        members.append(PatroniMember(name, name, "Replica", "streaming", 1, 0x6000060, 0, 0x6000060, 0))
    view = PatroniView("pgha_patroni_cluster", "7573485601442316865", leader, tuple(members))
    return "patroni", Reading(view, None, time.monotonic() - age)


def writes(check: int = 2, age: float = 0.0) -> tuple[Literal["writes"], Writes]:
    """Return a recorded writer: before, during and after a failover, or stopped."""
    text = (RECORDINGS / "writer.txt").read_text().split("\n\n")[check]
    return "writes", Reading(parse_statuses(text), None, time.monotonic() - age)


def event(text: str, *, good: bool = True, kind: EventKind = "leader", at: float = 0.0) -> Update:
    """Return an event."""
    return "event", ClusterEvent(at, kind, text, good)
