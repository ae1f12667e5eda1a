"""Recorded states of a real cluster, written by `tests/live/test_cluster_monitor.py` (PGHALAB_RECORD)."""

from __future__ import annotations

import json
import time

from pghalab.cluster import etcd
from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.models import (
    ClusterEvent,
    ClusterState,
    EtcdEndpoint,
    EtcdMember,
    EtcdView,
    NodeHealth,
    PatroniView,
    Reading,
)
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.status import build_tables
from pghalab.cluster.tables import format_cell, format_table
from pghalab.codec import from_json
from tests.support.fake_lab.etcd_server import etcd_server
from tests.support.fake_lab.node import FakeNode
from tests.support.paths import RECORDINGS


class Moment(ClusterState):
    """The state of a cluster at one moment."""

    def headline(self):
        return "".join(map(format_cell, build_headline("pgha", self)))

    def troubles(self):
        return list(find_alerts(self))

    def tables(self):
        return [line for _, _, table in build_tables(self) for line in format_table(table)]

    def row(self, name, table=0):
        _, _, chosen = build_tables(self)[table]
        return next(" ".join(line.split()) for line in format_table(chosen) if line.startswith(name))


KINDS = {"nodes": tuple[NodeHealth, ...], "etcd": EtcdView, "patroni": PatroniView}


def parse_readings(status):
    """The readings in the JSON of `pghalab status`, by name."""
    return {
        name: Reading(
            None if status[name]["value"] is None else from_json(kind, status[name]["value"]),
            status[name]["error"],
            time.monotonic() - max(0.0, time.time() - status[name]["at"]),
            status[name]["at"],
        )
        for name, kind in KINDS.items()
    }


def moment(name):
    kept = json.loads((RECORDINGS / f"seen-{name}.json").read_text())
    return Moment(**parse_readings(kept), events=tuple(from_json(ClusterEvent, event) for event in kept["events"]))


def listed(count):
    return tuple(EtcdMember(f"{number:x}", f"pgha{number}", (), ()) for number in range(1, count + 1))


async def recorded_endpoints(recorded):
    rows = []
    for name, status in recorded["etcd_status"].items():
        if "error" in status:
            rows.append(EtcdEndpoint(name, f"{name}:2379", errors=status["error"]))
            continue
        async with etcd_server({"Status": status}) as member:
            rows.append(await etcd.fetch_endpoint(FakeNode(name, ports={2379: member.port})))
    return tuple(rows)
