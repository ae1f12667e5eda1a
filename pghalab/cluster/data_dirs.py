"""Find the data directories of etcd and PostgreSQL on the nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from pghalab.cluster.patroni import SCOPE
from pghalab.cluster.polling import ServiceName, ServiceTracker
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node

ETCD_MEMBER_DIR: Final = "/pgha/data/etcd/member"
"""Created by etcd at its first start."""
PATRONI_MARKER: Final = "patroni.dynamic.json"
"""Patroni creates this file in every data directory that it manages."""
PATRONI_MARKER_PATH: Final = f"{PGDATA}/{PATRONI_MARKER}"
COMMAND_TIMEOUT_SECONDS: Final = 3.0
"""The timeout of the command on a node."""
_DONE: Final = "checked"
_HAS_OTHER_SCOPE: Final = f"grep -s ^scope: {PATRONI_YAML} | grep -qv {SCOPE}"
"""Succeeds if the node's patroni.yaml has another scope, so that its data belongs to another Patroni cluster."""
_SCOPE_KEY: Final = "scope:"
_PRINT_OTHER_SCOPE: Final = (
    f"{_HAS_OTHER_SCOPE} && "
    f'[ -e "$(awk \'$1 == "data_dir:" {{ print $2; exit }}\' {PATRONI_YAML})/PG_VERSION" ] && '
    f"grep ^{_SCOPE_KEY} {PATRONI_YAML}"
)
"""Prints the line that names the other cluster, if its database exists."""
_COMMAND: Final = (
    f"for path in {ETCD_MEMBER_DIR} $({_HAS_OTHER_SCOPE} || echo {PATRONI_MARKER_PATH}); "
    f'do [ ! -e "$path" ] || echo "$path"; done; {_PRINT_OTHER_SCOPE}; echo {_DONE}'
)


class DataDirProbe:
    """Checks which nodes have data of the lab's etcd and Patroni clusters, or of another Patroni cluster."""

    def __init__(self, nodes: Mapping[str, Node], services: ServiceTracker) -> None:
        self._nodes = nodes
        self._services = services
        self._paths: dict[str, frozenset[str] | None] = {}
        self._other_scopes: dict[str, str] = {}

    async def poll(self, name: str, unseen: Sequence[ServiceName], *, has_other_cluster: bool = False) -> bool:
        """Check a node for data directories. Return False if the check must be repeated soon.

        `unseen` lists the services (etcd, Patroni) for which the node is not a known member of a cluster. The node is
        checked if one of these services is known to be running or stopped there, and so may have left data. Set
        `has_other_cluster` if a Patroni cluster with another scope exists. If `unseen` has Patroni, the node is then
        checked for that cluster's database even if neither service has ever run there.
        """
        node = self._nodes[name]
        states = [self._services.state(service, name) for service in unseen]
        has_run = bool({"stopped", "running"}.intersection(states))
        may_be_other = "patroni" in unseen and (has_other_cluster or bool(self.get_other_scope(name)))
        if node.link != "up" or not (has_run or may_be_other):
            self._paths[name] = None
            self._other_scopes.pop(name, None)
            return node.link == "up" and "unknown" not in states
        try:
            lines = (await node.run(_COMMAND, timeout=COMMAND_TIMEOUT_SECONDS)).stdout.splitlines()
        except LabError:
            lines = []
        if _DONE not in lines:
            self._paths[name] = None
            return False
        earlier = self._paths.get(name)
        # New data beside a stopped service would look like an outage.
        if earlier is not None and not earlier.issuperset(lines):
            await self._services.find_started(name)
        self._paths[name] = frozenset(lines) if has_run else None
        self._other_scopes[name] = _parse_scope(lines)
        # A lesson deletes the other cluster's database right after it has stopped the server.
        return not self._other_scopes[name] or self._services.state("patroni", name) == "running"

    def get_other_scope(self, name: str) -> str:
        """Return the scope of another Patroni cluster whose database is on a node; empty if none is, or if unknown."""
        return self._other_scopes.get(name, "")

    def has_path(self, path: str, name: str) -> bool | None:
        """Whether a path existed on a node at the last `poll`; None if the node was not checked.

        `poll` only tests `ETCD_MEMBER_DIR` and `PATRONI_MARKER_PATH`.
        """
        paths = self._paths.get(name)
        return None if paths is None else path in paths


def _parse_scope(lines: Sequence[str]) -> str:
    line = next((line for line in lines if line.startswith(_SCOPE_KEY)), "")
    return line.removeprefix(_SCOPE_KEY).partition("#")[0].strip(" \t'\"")
