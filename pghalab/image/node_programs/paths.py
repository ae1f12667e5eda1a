"""PostgreSQL's major version, and paths on a node.

They are here because the nodes' programs cannot import the rest of pghalab. The nodes' shell scripts have the same
values in `image/early/usr/local/lib/pghalab/postgresql.sh`.
"""

from typing import Final

PG_MAJOR: Final = 17
PG_BIN: Final = f"/usr/lib/postgresql/{PG_MAJOR}/bin"
"""The directory in which Debian installs PostgreSQL's programs."""
PG_BIN_LINK: Final = f"/usr/pgsql-{PG_MAJOR}/bin"
"""The tutorial's path of `PG_BIN`. It exists only on the nodes, as a symlink."""
PGDATA_PARENT: Final = f"/pgdata/{PG_MAJOR}"
PGDATA: Final = f"{PGDATA_PARENT}/data"
"""The data directory of PostgreSQL. Users' volumes and courses depend on it."""
ETCD_YAML: Final = "/pgha/config/etcd.yaml"
PATRONI_YAML: Final = "/pgha/config/patroni.yaml"
SWAP_STATE_BACKUP: Final = "/pgha/.aside/state"
"""A copy of `SWAP_STATE` that only root can reach. postgres owns /pgha, so its `rm -rf` deletes the original."""
SWAP_STATE: Final = "/pgha/.swap"
"""Exists from the start of a swap to the learner's own cluster until the tutorial's is back; see `swap_cluster.py`."""
