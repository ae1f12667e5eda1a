"""Find the services of a node with `image/node_programs/discovery.py`, and remember the last result."""

from __future__ import annotations

import logging
import math
import time
from typing import Final
from weakref import WeakKeyDictionary

from pghalab.cluster import http
from pghalab.image.node_programs.discovery import COMMAND, NodeServices, parse_services
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

TIMEOUT_SECONDS: Final = 2.0
_NEVER_FOUND: Final = (NodeServices(), -math.inf)

_found: WeakKeyDictionary[Node, tuple[NodeServices, float]] = WeakKeyDictionary()
"""The last result for each node, and its `time.monotonic`."""


def parse_output(node: Node, output: str) -> NodeServices:
    """Parse and remember the output of the discovery's command on a node; raises LabError if it is incomplete."""
    try:
        services = parse_services(output)
    except ValueError as error:
        raise LabError(str(error), node=node.name, kind="no-answer") from error
    _found[node] = services, time.monotonic()
    return services


def get_last_services(node: Node) -> NodeServices:
    """Return the last result for a node, however old it is; the defaults if there is none."""
    return _found.get(node, _NEVER_FOUND)[0]


async def find_services(node: Node, max_age: float, timeout: float = TIMEOUT_SECONDS) -> NodeServices | None:
    """Return a node's services as of at most `max_age` seconds ago; None if the node does not answer."""
    services, found_at = _found.get(node, _NEVER_FOUND)
    if time.monotonic() - found_at < max_age:
        return services
    try:
        http.require_ssh_connection(node)
        async with http.enforce_timeout(node, "the node", timeout):
            output = await node.run(COMMAND)
        return parse_output(node, output.stdout)
    except LabError as error:
        log.debug("%s: its services are unknown: %s", node.name, error.what)
        return None
