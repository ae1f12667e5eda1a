"""Find full disks on the nodes. PostgreSQL notices one only when it writes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from pghalab.cluster.data_dirs import COMMAND_TIMEOUT_SECONDS
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node

SERVER_PATHS: Final = (f"{PGDATA}/base/", f"{PGDATA}/pg_wal/")
"""The directories in which each write needs space. Either can be a symlink to another disk."""


def build_space_command(*paths: str) -> str:
    """Return the command that prints the free space of these paths for `find_full_disk`."""
    return f"df -k --output=avail,target {' '.join(paths)} 2> /dev/null; true"


def find_full_disk(output: str, megabytes: int) -> str | None:
    """Return the mount point of the first disk in the output of `df` that has less than `megabytes` free."""
    rows = [line.split(maxsplit=1) for line in output.splitlines()]
    return next((row[1] for row in rows if row[0].isdigit() and int(row[0]) < megabytes * 1024), None)


class DiskProbe:
    """Polls the free disk space of the database servers, and stores the mount point of each full disk."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._nodes = nodes
        self.full: dict[str, str] = {}
        """The mount point by node; empty if the node has space."""

    async def poll(self, name: str) -> bool:
        """Check a node; return False if it must be checked again soon, because its disk is full."""
        try:
            output = await self._nodes[name].run(build_space_command(*SERVER_PATHS), timeout=COMMAND_TIMEOUT_SECONDS)
        except LabError:
            return not self.full.get(name)
        self.full[name] = find_full_disk(output.stdout, 1) or ""
        return not self.full[name]
