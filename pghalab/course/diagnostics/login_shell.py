"""Detect why no command of a lesson can work as postgres on a node."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    on_nodes,
    query_nodes,
)
from pghalab.lab.types import Node

_TRY_LOGIN = "[ -s ~/.pgpass ] || echo no pgpass; echo ready"


async def _try_login(probe: ClusterProbe, node: Node) -> list[str]:
    return (await probe.run(node, _TRY_LOGIN, user="postgres")).stdout.splitlines()


async def login_shell_ends(probe: ClusterProbe, node: Node) -> str | None:
    """Detect that the login shell of postgres ends before it runs its command."""
    return None if "ready" in await _try_login(probe, node) else ""


async def pgpass_missing(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect the nodes on which postgres has no ~/.pgpass."""
    answers = await query_nodes(context.nodes, lambda node: _try_login(context.probe, node))
    lines_by_node = {node.name: lines for node, lines in answers.items() if lines is not UNKNOWN and "ready" in lines}
    lacking = tuple(name for name, lines in lines_by_node.items() if "no pgpass" in lines)
    if not lacking:
        return []
    source = next((name for name in lines_by_node if name not in lacking), None)
    if source is None:
        return [Symptom(lacking, command="A node writes that file when it starts: pghalab restart")]
    return [Symptom((name,), command=f"Run this as postgres on {name}: scp -p {source}:.pgpass ~") for name in lacking]


MISTAKES: Mapping[str, MistakeType] = {
    "login-shell-ends": MistakeType(
        Failure.NONE,
        on_nodes(login_shell_ends),
        "On {nodes}, the login shell of postgres ends before it runs a command.",
        "As root on {nodes}, look for `exit` or `exec` in ~postgres/.profile and ~postgres/.bashrc.",
    ),
    "pgpass-missing": MistakeType(
        Failure.NONE,
        pgpass_missing,
        "On {nodes}, postgres has no ~/.pgpass, so psql has no password for other servers.",
        "{command}",
    ),
}
