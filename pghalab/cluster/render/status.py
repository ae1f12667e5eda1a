"""Collect the tables that `pghalab status` prints."""

from __future__ import annotations

from typing import Any

from pghalab.cluster.models import (
    ClusterState,
    Reading,
)
from pghalab.cluster.render.etcd import build_etcd_table
from pghalab.cluster.render.nodes import build_node_table
from pghalab.cluster.render.patroni import build_patroni_table
from pghalab.cluster.render.writes import build_writes
from pghalab.cluster.tables import (
    TableView,
)


def build_tables(cluster: ClusterState) -> list[tuple[str, Reading[Any], TableView]]:
    """Return a title, the reading (polled value, age and error) and a table for the nodes, etcd and Patroni.

    A fourth entry shows the sample workload's writers, if there are any.
    """
    tables: list[tuple[str, Reading[Any], TableView]] = [
        ("Nodes", cluster.nodes, build_node_table(cluster)),
        ("etcd", cluster.etcd, build_etcd_table(cluster)),
        ("Patroni", cluster.patroni, build_patroni_table(cluster)),
    ]
    if cluster.writes.value:
        tables.append(("Writes", cluster.writes, build_writes(cluster.writes)))
    return tables
