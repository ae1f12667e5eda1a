"""Paths on a node. They are here because the nodes' programs cannot import the rest of pghalab."""

from typing import Final

PGDATA: Final = "/pgdata/17/data"
"""The data directory of PostgreSQL. Users' volumes and courses depend on it."""
ETCD_YAML: Final = "/pgha/config/etcd.yaml"
PATRONI_YAML: Final = "/pgha/config/patroni.yaml"
SWAP_STATE: Final = "/pgha/.swap"
"""Exists from the start of a swap to the learner's own cluster until the tutorial's is back; see `swap_cluster.py`."""
