"""Shared commands and sentences for the advice that tells the user how to fix a detected mistake."""

from __future__ import annotations

from typing import Final

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import User

PATRONICTL: Final = f"patronictl -c {PATRONI_YAML}"
REPAIR_KEY: Final = "`B` in the console (`m` in a talk)"
RESTART_PATRONI: Final = "sudo systemctl restart patroni"
RELOAD_PATRONI: Final = "sudo systemctl reload patroni"
AS_POSTGRES: Final = "Run this as postgres on a node with Patroni"
EDIT_CONFIG: Final = f"{AS_POSTGRES}: {PATRONICTL} edit-config"
RESUME: Final = f"{AS_POSTGRES}: {PATRONICTL} resume"
GIVE_TO_POSTGRES: Final = "chown -R postgres:postgres /pgha /pgdata /var/log/patroni"
SAVE_ROWS: Final = "First save the rows as postgres on {nodes} (pg_dumpall -f /pgha/saved.sql)."
_MOVE_ASIDE: Final = "mv -T --backup=t"
"""If the target directory already exists, it is kept as a numbered backup."""
MOVE_DATABASE: Final = f"{_MOVE_ASIDE} {PGDATA} {PGDATA}.old"
MOVE_ETCD_DATA: Final = f"{_MOVE_ASIDE} {ETCD_MEMBER_DIR} /pgha/data/etcd.old"


def format_commands(opening: str, node: str, *commands: str, user: User = "postgres") -> str:
    """Return a sentence that begins with `opening`, and each command in a line of its own."""
    return "\n  ".join([f"{opening} run this as {user} on {node}:", *commands])
