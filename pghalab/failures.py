"""The failures that pghalab can inject into a cluster, with the shell commands that cause and undo them.

Two features share this table: `pghalab play` and `pghalab drill`. The commands work both as root and in a learner's
shell as postgres.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Literal, NamedTuple

Failure = Literal[
    "switchover",
    "crash",
    "kill-postgres",
    "kill-patroni",
    "power-cut",
    "freeze",
    "cut-etcd",
    "cut-replicas",
    "stop-etcd",
    "etcd-loss",
    "replica-lag",
]

RECONNECT = "sudo firewall-rules remove"
THAW = "pkill -CONT -u postgres"
START_ETCD = "sudo systemctl start etcd"
START_PATRONI = "sudo systemctl start patroni"
_UNDO_ORDER = (RECONNECT, THAW, START_ETCD, START_PATRONI)


class FailureKind(NamedTuple):
    """How to cause and undo one failure, and how it affects the cluster."""

    command: str = ""
    """The command that causes the failure; empty if the drill produces it by combining other failures.

    `{node}` stands for the target node, and `{others}` for the other database servers.
    """
    undo: tuple[str, ...] = ()
    """The commands that undo the failure. They run on the failed node."""
    runs_on_other_node: bool = False
    """Whether `command` runs on a node without a database instead of on the target node."""
    success: str = ""
    """Text that the output must contain, for a command whose exit status does not prove success."""
    kills_leader: bool = False
    """Whether the failure takes both Patroni and PostgreSQL of a leader out of service until it is undone."""
    is_silent: bool = False
    """Whether the server stops answering without closing its TCP connections, so that clients hang."""
    in_drill: bool = False

    def format_command(self, node: str, others: Sequence[str] = ()) -> str:
        """Return the command for a node."""
        return self.command.format(node=node, others=",".join(others))


FAILURES: dict[Failure, FailureKind] = {
    # `{node}` is the new leader.
    "switchover": FailureKind(
        "patronictl switchover --candidate {node} --force",
        runs_on_other_node=True,
        success="Successfully switched over",
        in_drill=True,
    ),
    # The machine keeps running, and closes the connections.
    "crash": FailureKind(
        "pkill -9 -x 'patroni|postgres'",
        undo=(START_PATRONI,),
        kills_leader=True,
        in_drill=True,
    ),
    # Patroni starts PostgreSQL again.
    "kill-postgres": FailureKind("pkill -9 -x postgres"),
    "kill-patroni": FailureKind("pkill -9 -x patroni", undo=(START_PATRONI,)),
    "power-cut": FailureKind(
        "power-off --at-once --no-wait {node}",
        undo=(RECONNECT, START_ETCD, START_PATRONI),
        runs_on_other_node=True,
        kills_leader=True,
        is_silent=True,
        in_drill=True,
    ),
    # The kernel still answers for the connections.
    "freeze": FailureKind(
        "pkill -STOP -x 'patroni|postgres'",
        undo=(THAW,),
        kills_leader=True,
        is_silent=True,
        in_drill=True,
    ),
    # The node's etcd member keeps working. The cluster map queries it on 127.0.0.1, which Patroni does not use.
    "cut-etcd": FailureKind("sudo iptables -I OUTPUT -p tcp --dport 2379 ! -d 127.0.0.1 -j DROP", undo=(RECONNECT,)),
    "cut-replicas": FailureKind("sudo iptables -I OUTPUT -p tcp --sport 5432 -d {others} -j DROP", undo=(RECONNECT,)),
    "stop-etcd": FailureKind("pkill -9 -x etcd", undo=(START_ETCD,)),
    # `stop-etcd` on a majority of the members.
    "etcd-loss": FailureKind(in_drill=True),
    # With asynchronous replication, every application loses commits.
    "replica-lag": FailureKind(
        "power-off --lag 3 --at-once --no-wait {node}",
        undo=(RECONNECT, START_ETCD, START_PATRONI),
        runs_on_other_node=True,
        kills_leader=True,
        is_silent=True,
        in_drill=True,
    ),
}
"""All failures by name, in the order in which a drill injects them."""

DRILL_FAILURES = tuple(name for name, kind in FAILURES.items() if kind.in_drill)


def list_undo_commands(failures: Iterable[Failure]) -> list[str]:
    """Return the idempotent commands that undo these failures on one node, in the order in which they must run."""
    needed = {command for failure in failures for command in FAILURES[failure].undo}
    return [command for command in _UNDO_ORDER if command in needed]


def build_undo_script(failures: Iterable[Failure]) -> str:
    """Return a shell script that undoes these failures on one node, and stops at the first error."""
    lines = ["set -e"]
    for command in list_undo_commands(failures):
        # pkill exits with 1 if no process is left to wake.
        lines.append(f"{command} || [ $? = 1 ]" if command == THAW else command)
    return "\n".join(lines)
