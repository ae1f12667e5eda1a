"""Pause the labs that fill the disk of the container engine.

Docker limits the disk space of containers only on XFS with project quotas, and the size of volumes hardly anywhere. So
the free space is checked, which costs nothing, and the labs are measured only when it runs out. Between two checks,
`NodeLimits.file_size` stops a single large file.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Collection, Mapping

from pghalab.lab.deploy import lifecycle
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import FoundContainer
from pghalab.lab.host import disk_space
from pghalab.lab.snapshots.scripts import run_script
from pghalab.lab.types import LabError

log = logging.getLogger(__name__)

MAX_LAB_BYTES = 3 * 1024**3
"""Bytes that a lab may take without its snapshots when the disk is full; a lab of the course takes about 1 GB."""

MEASURE = "du -sc --block-size=1 /pgha /pgdata /home /root /srv /tmp /var 2>/dev/null | tail -n 1 | cut -f 1"


async def pause_large_labs(engine: Engine, labs: Collection[str]) -> dict[str, int]:
    """If the engine's disk is almost full, pause the labs larger than `MAX_LAB_BYTES`, and return their sizes.

    Without access to the engine's disk, nothing is checked. Raises LabError.
    """
    free = disk_space.measure_engine_disk(await engine.info())
    if free is None or free >= disk_space.required_bytes():
        return {}
    nodes = [
        container
        for container in await engine.containers()
        if container.lab in labs and container.node and container.state == "running"
    ]
    sizes = await measure_labs(engine, nodes)
    large = {lab: size for lab, size in sizes.items() if size > MAX_LAB_BYTES}
    await lifecycle.run_all(
        engine.call(f"Pausing {node.name}", engine.pause_container, node.id) for node in nodes if node.lab in large
    )
    return large


async def measure_labs(engine: Engine, nodes: list[FoundContainer]) -> Mapping[str, int]:
    """Return the bytes on the disk that running nodes take, by lab."""

    async def measure(node: FoundContainer) -> int:
        # Participants are root on their nodes: one broken node must not keep the others from being measured.
        try:
            return int(await run_script(engine, node.id, MEASURE))
        except (LabError, ValueError) as error:
            log.warning("cannot measure %s: %s", node.name, error)
            return 0

    sizes = await asyncio.gather(*map(measure, nodes))
    labs: Counter[str] = Counter()
    for node, size in zip(nodes, sizes, strict=True):
        labs[node.lab or ""] += size
    return labs
