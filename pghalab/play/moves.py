"""The moves of the "What if?" sandbox: their labels, when they are possible, and their shell commands.

The user chooses a move from a node's menu.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal

from pghalab.cluster.models import ClusterState, NodeHealth
from pghalab.cluster.story.reasons import is_patroni_down
from pghalab.failures import FAILURES, Failure, build_undo_script, list_undo_commands
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.types import Lab
from pghalab.play.nodes import get_client, list_servers, run_command
from pghalab.play.observation import find_leader, list_replicas

BRING_BACK: Final = "bring-back"
Move = Failure | Literal["bring-back"]


@dataclass(frozen=True, slots=True)
class MoveTexts:
    """How the screen names a move."""

    label: str
    story: str
    """The move's line in the event log, which follows the word `you`."""
    lesson: int
    """The number of the lesson that explains this failure."""
    state: str = ""
    """The node's label on the cluster map, until the failure is undone."""


MOVES: Final[dict[Move, MoveTexts]] = {
    "crash": MoveTexts("Crash Patroni and PostgreSQL", "crashed {node}.", 15, "crashed"),
    "kill-postgres": MoveTexts("Kill only PostgreSQL", "killed PostgreSQL on {node}.", 15),
    "kill-patroni": MoveTexts("Kill only Patroni", "killed Patroni on {node}.", 19, "Patroni dead"),
    "power-cut": MoveTexts("Cut the power", "cut the power of {node}.", 15, "power off"),
    "freeze": MoveTexts("Freeze it", "froze {node}.", 31, "frozen"),
    "cut-etcd": MoveTexts("Cut it off from etcd", "cut {node} off from etcd.", 20, "no etcd link"),
    "cut-replicas": MoveTexts("Cut it off from the replicas", "cut {node} off from the replicas.", 18, "WAL blocked"),
    "stop-etcd": MoveTexts("Stop its etcd member", "stopped the etcd member on {node}.", 20, "etcd stopped"),
    "switchover": MoveTexts("Switch over", "asked for a switchover to {node}.", 14),
    BRING_BACK: MoveTexts("Bring it back", "brought {node} back.", 15),
}
"""In the order of the menu."""
LESSON_TITLES: Final = {
    14: "Switchover",
    15: "Failover: the leader dies",
    18: "Lost rows and synchronous mode",
    19: "Split brain and the watchdog",
    20: "Three ways to lose etcd",
    31: "Find the cause of a failover",
}
"""The lessons that a result can name. A test compares them with the course."""


def find_obstacle(move: Move, node: str, cluster: ClusterState, failures: Sequence[Failure]) -> str:
    """Return why a move is not possible on a node that has these failures; empty if it is."""
    rows = cluster.nodes.value or ()
    health = cluster.get_node(node)
    if health is None:
        return "its state is unknown"
    if move == BRING_BACK:
        return "" if failures else "nothing to undo"
    if "power-cut" in failures:
        return "its power is off"
    if move in failures:
        return "already done"
    if move != "stop-etcd" and health not in rows[:DATA_NODES]:
        return "it has no database"
    if move == "cut-replicas":
        return "" if node == find_leader(cluster) else "it is not the leader"
    if move == "switchover":
        return _find_switchover_obstacle(node, cluster)
    return "not running" if _is_stopped(move, health, failures) else ""


def _is_stopped(move: Failure, health: NodeHealth, failures: Sequence[Failure]) -> bool:
    """Return whether all programs that a move would kill or pause have already ended."""
    if move == "stop-etcd":
        return health.etcd == "stopped"
    services_by_move = {
        "crash": {health.patroni, health.postgres},
        "freeze": {health.patroni, health.postgres},
        "kill-postgres": {health.postgres},
        "kill-patroni": {health.patroni},
    }
    # The monitor notices a crash only at its next poll.
    return move in services_by_move and ("crash" in failures or services_by_move[move] == {"stopped"})


def _find_switchover_obstacle(node: str, cluster: ClusterState) -> str:
    leader = find_leader(cluster)
    if not leader:
        return "there is no leader"
    # patronictl would leave the request in etcd, where it changes the next election.
    if is_patroni_down(leader, cluster):
        return "the leader does not answer"
    if find_candidate(node, cluster):
        return ""
    return "no replica can take over" if node == leader else "it cannot take over now"


def find_candidate(node: str, cluster: ClusterState) -> str:
    """Return the new leader for a switchover: the node itself, or a replica if it is the leader; else empty."""
    candidates = [member.name for member in list_replicas(cluster) if member.answers and not member.failover_obstacle]
    if node == find_leader(cluster):
        return next(iter(candidates), "")
    return node if node in candidates else ""


def format_command(lab: Lab, move: Move, node: str, failures: Sequence[Failure]) -> str:
    """Return the command of a move on a node that has these failures."""
    if move == BRING_BACK:
        return "; ".join(list_undo_commands(failures))
    others = [server.name for server in list_servers(lab) if server.name != node]
    return FAILURES[move].format_command(node, others)


async def run_move(lab: Lab, move: Move, node: str, failures: Sequence[Failure]) -> None:
    """Run the command of a move on a node that has these failures; raises LabError."""
    if move == BRING_BACK:
        await run_command(lab.nodes[node], build_undo_script(failures))
        return
    kind = FAILURES[move]
    place = get_client(lab) if kind.runs_on_other_node else lab.nodes[node]
    await run_command(place, format_command(lab, move, node, failures), success=kind.success)
