"""List and remove the firewall rules that a lesson or a user has added to the nodes."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from pghalab.lab.types import LabError, Report

if TYPE_CHECKING:
    from pghalab.lab.docker.client import Engine
    from pghalab.lab.docker.resources import FoundContainer

LIST_RULES: Final = "/usr/local/bin/firewall-rules list"
"""The command that lists a node's added firewall rules; it must run as root."""
_REMOVE_RULES: Final = "/usr/local/bin/firewall-rules remove"
_REMOVED: Final = "removed the firewall rules"


async def remove_rules(engine: Engine, nodes: Mapping[str, FoundContainer], report: Report) -> bool:
    """Remove the added rules of the running nodes, and return whether there were any.

    This uses the container engine's exec API, because a rule can block SSH. If some rules cannot be removed, it raises
    a LabError that lists them.
    """
    changed: list[str] = []
    problems: list[str] = []

    async def remove(name: str, container: FoundContainer) -> None:
        try:
            # The last line has the result, also after a failure.
            output = await engine.run_in(container.id, ["/bin/bash", "-c", f"{_REMOVE_RULES} || true"])
        except LabError as error:
            report(f"{name}: its firewall rules could not be checked. {error.what}")
            return
        result = output.strip().rpartition("\n")[2]
        if result == _REMOVED:
            changed.append(name)
            report(f"{name}: {result}")
        elif result:
            problems.append(f"{name}: {result}.")

    running = {name: container for name, container in nodes.items() if container.state == "running"}
    await asyncio.gather(*(remove(name, container) for name, container in running.items()))
    if problems:
        raise LabError(" ".join(sorted(problems)), fix="A restart of the nodes removes all rules: pghalab restart")
    return bool(changed)
