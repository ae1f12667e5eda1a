"""Define the preconditions of lessons: named states of the cluster, each with the checks that verify it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from pghalab.course.models import CheckSpec, ClusterPrecondition
from pghalab.image.node_programs.paths import PGDATA


def _check(check: str, /, **params: Any) -> CheckSpec:
    return CheckSpec(check, params, within=0.0, line=0)


_NODES: Final = (_check("containers"),)
_ETCD_CONFIG: Final = (*_NODES, _check("path", path="/pgha/config/etcd.yaml", type="file"))
_ETCD: Final = (*_NODES, _check("etcd", members=5, healthy=5))
_PATRONI_CONFIG: Final = (
    *_ETCD,
    _check("path", on=["pgha1"], path="/pgha/config/patroni.yaml", type="file"),
    _check("emptied", on=["pgha1"], path=PGDATA),
)
_LEADER: Final = (*_ETCD, _check("patroni", on="leader", role="leader", state="running"))
_REPLICAS: Final = (*_ETCD, _check("cluster", streaming=2))
_CLUSTER: Final = (*_REPLICAS, _check("login", **{"from": "pgha4", "to": "leader", "accepted": True}))
PRECONDITIONS: Final[Mapping[ClusterPrecondition, tuple[CheckSpec, ...]]] = {
    "image": (_check("image"),),
    "nodes": _NODES,
    "etcd-config": _ETCD_CONFIG,
    "etcd": _ETCD,
    "patroni-config": _PATRONI_CONFIG,
    "leader": _LEADER,
    "replicas": _REPLICAS,
    "cluster": _CLUSTER,
    "free": (*_CLUSTER, _check("process", on=["pgha4", "pgha5"], name="postgres", running=False)),
}
"""The checks of each precondition, ordered so that the first one to fail is the root cause.

- `image`: the image is built; `nodes`: every node runs; `etcd-config`: each has a configuration of etcd.
- `etcd`: five healthy members; `patroni-config`: Patroni can create the cluster on pgha1.
- `leader`: Patroni has a leader; `replicas`: two replicas stream.
- `cluster`: the cluster after lesson 12, in which the nodes can also log in to the leader.
- `free`: like `cluster`, and no PostgreSQL runs on pgha4 and pgha5.
"""
NEEDED_SERVICES: Final[Mapping[ClusterPrecondition, Mapping[str, int]]] = {
    "etcd": {"etcd": 5},
    "patroni-config": {"etcd": 5},
    "leader": {"etcd": 5, "patroni": 1},
    "replicas": {"etcd": 5, "patroni": 3},
    "cluster": {"etcd": 5, "patroni": 3},
    "free": {"etcd": 5, "patroni": 3},
}
"""The number of nodes on which each program must run before the checks of a precondition can pass."""
