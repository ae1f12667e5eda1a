"""Quote what each stuck program keeps logging, without judging the cause."""

from __future__ import annotations

import asyncio
import logging

from pghalab.course.checks.probe import LABELS, ClusterProbe
from pghalab.course.checks.program_logs import (
    PROGRAMS,
    read_exit,
    read_repeated_line,
    read_repeated_server_error,
)
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

_log = logging.getLogger(__name__)


async def quote_stuck_programs(probe: ClusterProbe) -> tuple[str, ...]:
    """Return a sentence for each last or repeated line of etcd, Patroni and PostgreSQL, with the nodes that log it."""
    nodes = list(probe.lab.nodes.values())
    quotes_of_nodes = await asyncio.gather(*(_quote_node(probe, node) for node in nodes))
    nodes_by_quote: dict[tuple[str, str], list[str]] = {}
    for program in LABELS:
        for node, quotes in zip(nodes, quotes_of_nodes, strict=True):
            if program in quotes:
                nodes_by_quote.setdefault((LABELS[program], quotes[program]), []).append(node.name)
    return tuple(f"{label} on {join_words(names)} {quote}" for (label, quote), names in nodes_by_quote.items())


async def _quote_node(probe: ClusterProbe, node: Node) -> dict[str, str]:
    """Return the end of a sentence for each stuck program of a node."""
    quotes: dict[str, str] = {}
    try:
        running = {process.name for process in await probe.processes(node)}
        for program in PROGRAMS:
            if ended := await read_exit(probe, node, program):
                quotes[program] = ended.describe()
            elif program in running and (line := await read_repeated_line(probe, node, program)):
                quotes[program] = f"keeps logging: {line}"
        if error := await read_repeated_server_error(probe, node):
            quotes["postgres"] = f"keeps logging: {error}"
    except LabError as problem:
        # The failed check of the wait names a node that does not answer.
        _log.info("cannot read the logs of %s: %s", node.name, problem)
    return quotes
