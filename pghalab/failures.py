"""The failures that `play` and `drill` cause, with the commands that cause and undo them.

The commands work for root, and in a learner's shell of postgres.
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
    """A row of the table of failures."""

    command: str = ""
    """Causes the failure of `{node}`; `{others}` are the other servers. Empty if the drill combines other failures."""
    undo: tuple[str, ...] = ()
    """The commands that end it, on the failed node."""
    runs_elsewhere: bool = False
    """The command runs on a node without a database."""
    success: str = ""
    """A text in the output of a command that has worked, if its exit status does not show that."""
    kills_leader: bool = False
    """A leader loses both Patroni and PostgreSQL until the failure is undone."""
    is_silent: bool = False
    """The server neither answers nor closes its connections."""
    in_drill: bool = False
    is_default: bool = False
    """A drill without `--only` causes it."""

    def format_command(self, node: str, others: Sequence[str] = ()) -> str:
        """Return the command for a node."""
        return self.command.format(node=node, others=",".join(others))


FAILURES: dict[Failure, FailureKind] = {
    # Its node is the new leader.
    "switchover": FailureKind(
        "patronictl switchover --candidate {node} --force",
        runs_elsewhere=True,
        success="Successfully switched over",
        in_drill=True,
        is_default=True,
    ),
    # The machine keeps running, and closes the connections.
    "crash": FailureKind(
        "pkill -9 -x 'patroni|postgres'",
        undo=(START_PATRONI,),
        kills_leader=True,
        in_drill=True,
        is_default=True,
    ),
    # Patroni starts PostgreSQL again.
    "kill-postgres": FailureKind("pkill -9 -x postgres"),
    "kill-patroni": FailureKind("pkill -9 -x patroni", undo=(START_PATRONI,)),
    "power-cut": FailureKind(
        "power-off --at-once --no-wait {node}",
        undo=(RECONNECT, START_ETCD, START_PATRONI),
        runs_elsewhere=True,
        kills_leader=True,
        is_silent=True,
        in_drill=True,
        is_default=True,
    ),
    # The kernel still answers for the connections.
    "freeze": FailureKind(
        "pkill -STOP -x 'patroni|postgres'",
        undo=(THAW,),
        kills_leader=True,
        is_silent=True,
        in_drill=True,
        is_default=True,
    ),
    # The node's own member keeps working. The map asks it on 127.0.0.1, which Patroni does not use.
    "cut-etcd": FailureKind("sudo iptables -I OUTPUT -p tcp --dport 2379 ! -d 127.0.0.1 -j DROP", undo=(RECONNECT,)),
    "cut-replicas": FailureKind("sudo iptables -I OUTPUT -p tcp --sport 5432 -d {others} -j DROP", undo=(RECONNECT,)),
    "stop-etcd": FailureKind("pkill -9 -x etcd", undo=(START_ETCD,)),
    # `stop-etcd` on a majority of the members.
    "etcd-loss": FailureKind(in_drill=True, is_default=True),
    # `cut-replicas`, then `power-cut`. In asynchronous mode, no program can pass it without a loss.
    "replica-lag": FailureKind(kills_leader=True, is_silent=True, in_drill=True),
}
"""A drill causes its failures in this order."""

DRILL_FAILURES = tuple(name for name, kind in FAILURES.items() if kind.in_drill)
DEFAULT_DRILL_FAILURES = tuple(name for name, kind in FAILURES.items() if kind.is_default)


def list_undo_commands(failures: Iterable[Failure]) -> list[str]:
    """Return the commands that end some failures of one node. Each can be repeated without harm."""
    needed = {command for failure in failures for command in FAILURES[failure].undo}
    return [command for command in _UNDO_ORDER if command in needed]


def build_undo_script(failures: Iterable[Failure]) -> str:
    """Return those commands as a script that ends at the first error."""
    lines = ["set -e"]
    for command in list_undo_commands(failures):
        # pkill exits with 1 if no process is left to wake.
        lines.append(f"{command} || [ $? = 1 ]" if command == THAW else command)
    return "\n".join(lines)
