"""Select the nodes of the "What if?" sandbox by role, and run commands on them."""

from __future__ import annotations

from pghalab.lab.settings import DATA_NODES
from pghalab.lab.types import Lab, LabError, Node, User
from pghalab.text import one_line

MAX_COMMAND_SECONDS = 45.0


class NodeCommandFailed(LabError):
    """A command has ended with an error. After any other LabError, it is unknown whether the command has worked."""


def list_servers(lab: Lab) -> list[Node]:
    """Return the nodes that run PostgreSQL."""
    return list(lab.nodes.values())[:DATA_NODES]


def get_client(lab: Lab) -> Node:
    """Return the node that runs the shop. The user can break only its etcd member."""
    return list(lab.nodes.values())[DATA_NODES]


async def run_command(node: Node, command: str, *, user: User = "root", success: str = "") -> str:
    """Return the output of a command; raises LabError if it fails, or its output lacks the text `success`."""
    output = await node.run(command, user=user, timeout=MAX_COMMAND_SECONDS)
    if output.exit_status == 0 and success in output.stdout:
        return output.stdout
    lines = (output.stderr.strip() or output.stdout.strip()).splitlines()
    reason = one_line(lines[-1]) if lines else f"`{one_line(command)}` exited with {output.exit_status}."
    raise NodeCommandFailed(reason, node=node.name)
