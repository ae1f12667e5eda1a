"""The fix for a server whose data directory does not belong to the cluster. The data is moved aside, never deleted."""

from __future__ import annotations

from pghalab.course.checks.patroni_start_order import read_start_context
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import UNKNOWN, find_process_user, result_or_unknown
from pghalab.course.diagnostics.file_repair import list_new_cluster_commands
from pghalab.course.diagnostics.fixes import MOVE_DATABASE, format_commands
from pghalab.course.diagnostics.server_state import is_server_running
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import Node

_COMPARE = (
    "No other leader is running from which it could copy the data. Before you remove any, compare the identifier in "
    "`pg_controldata` on each server with that in `patronictl list`."
)


async def describe_fresh_start(probe: ClusterProbe, node: Node, *, may_recreate: bool = False) -> str:
    """Return instructions for restarting a server with an empty data directory, as a replica or as a new cluster.

    `may_recreate` means that the cluster in etcd is known to be unusable. The instructions can then replace that
    cluster with a new one, provided that no other server has data.
    """
    situation = await result_or_unknown(read_start_context(probe))
    if situation is UNKNOWN or not situation.etcd_answers:
        return _COMPARE
    moves = [MOVE_DATABASE] if await probe.file(node, f"{PGDATA}/PG_VERSION") is not None else []
    if await is_server_running(probe, node):
        # Patroni stops only a server that it manages.
        moves.insert(0, "! pg_ctl status || pg_ctl stop")
    commands = [*moves, "sudo systemctl start patroni"]
    if await find_process_user(probe, node, "patroni"):
        commands.insert(0, "sudo systemctl stop patroni")
    if situation.leader not in ("", node.name):
        return format_commands("To move that data aside and copy the leader's,", node.name, *commands)
    others = [member for member in situation.members if member.name != node.name]
    has_cluster = "initialize" in await probe.dcs()
    if any(member.data != "empty" for member in others) or (has_cluster and not may_recreate):
        return _COMPARE
    if has_cluster:
        commands = await list_new_cluster_commands(probe, node, others, moves)
    opening = "To move that data aside and create a new cluster," if moves else "To create the cluster,"
    return format_commands(opening, node.name, *commands)
