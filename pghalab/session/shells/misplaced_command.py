"""Detect a step's command that was typed on the wrong node or as the wrong user, and explain how to recover."""

from __future__ import annotations

from pghalab.cluster.models import ClusterState, NodeHealth
from pghalab.course.models import Step
from pghalab.course.run import split_command
from pghalab.course.steps import EVERY_NODE, CommandTarget
from pghalab.session.shells.shell_commands import ShellCommand
from pghalab.text import join_words

_SERVICES = {"patroni": "Patroni", "postgres": "PostgreSQL", "etcd": "etcd"}
_UNITS = ("etcd", "patroni")
"""The services that systemctl starts. Patroni starts PostgreSQL."""


def describe_misplaced(command: ShellCommand, target: CommandTarget, cluster: ClusterState) -> tuple[str, str]:
    """Return a text for the problem and a text for the fix.

    The problem names the services on the command's node that have stopped since the command ran.
    """
    node = "every node" if target.node == EVERY_NODE else target.node
    problem = f"Your command ran as {command.user} on {command.node}; this step needs {target.user} on {node}."
    fix = f"Run it as {target.user} on {node}."
    if stopped := _list_stopped(command, cluster):
        names = join_words([_SERVICES[service] for service in stopped])
        problem += f" Since then, {names} {'has' if len(stopped) == 1 else 'have'} stopped on {_name_node(command)}."
    if units := [unit for unit in _UNITS if unit in stopped]:
        start = "; ".join(f"sudo systemctl start {unit}" for unit in units)
        fix = f"First run `{start}` on {command.node}. Then run the step's command on {node}."
    return problem, fix


def _list_stopped(command: ShellCommand, cluster: ClusterState) -> list[str]:
    """Return the services of a command's node that ran before it, and do not run now."""
    before = _find_health(command.cluster, command.node)
    now = _find_health(cluster, command.node)
    if before is None or now is None:
        return []
    return [name for name in _SERVICES if (getattr(before, name), getattr(now, name)) == ("running", "stopped")]


def _name_node(command: ShellCommand) -> str:
    """Return a command's node with the role that it had before."""
    node = command.node
    view = command.cluster.patroni.value
    if view is None or all(member.name != node for member in view.members):
        return node
    return f"{node}, which was {'the leader' if view.leader == node else 'a replica'}"


def _find_health(cluster: ClusterState, node: str) -> NodeHealth | None:
    rows = cluster.nodes.value if cluster.nodes.error is None else None
    return next((row for row in rows or () if row.name == node), None)


def is_misplaced(step: Step, target: CommandTarget, command: ShellCommand) -> bool:
    """Return whether a command is the step's command, or one of its lines, on another node or as another user.

    Options and the order of the words do not matter: `killall postgres patroni` on the wrong node does harm too.
    """
    lines = [target.command, step.kind.to_shell_command(target.command), *target.command.splitlines()]
    elsewhere = command.user != target.user or target.node not in (command.node, EVERY_NODE)
    if not elsewhere:
        return False
    typed_words = _list_words(command.command)
    return bool(typed_words) and any(typed_words == _list_words(line) for line in lines)


def may_count_anywhere(step: Step, command: ShellCommand) -> bool:
    """Return whether a command might complete its step even on another node than the step specifies.

    That is so if the step checks the command's output or is an exercise, or if the command is interactive. The step's
    checks must then run before the command is reported as misplaced.
    """
    return step.reads_output or step.kind.exercise or command.is_interactive


def _list_words(command: str) -> set[str]:
    words = {word for word in split_command(command) if word != "sudo" and not word.startswith("-")}
    return {"pkill" if word == "killall" else word for word in words}
