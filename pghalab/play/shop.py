"""Start and measure the shop in the "What if?" sandbox.

An order is confirmed once the server has acknowledged its commit. The shop's outages and lost rows are the result of
each experiment.
"""

from __future__ import annotations

import json
import time
from dataclasses import dataclass, replace

from pghalab.codec import from_json
from pghalab.lab.types import Lab, LabError
from pghalab.play.nodes import get_client, run_command

MAX_ORDER_SECONDS = 5
"""The timeout of one insert. Without it, the shop would wait for a frozen server even after the failover."""
EARLIER_SECONDS = 3.0
"""The measurement begins this many seconds before the failure, which can also lose earlier orders."""
MAX_NAME_CHARACTERS = 255


@dataclass(frozen=True, slots=True)
class WriteGap:
    """An interval in which no order was confirmed."""

    begin: float
    end: float
    new_server: str
    """The server that confirmed the next order; empty while there is none."""


@dataclass(frozen=True, slots=True)
class WriterMeasurement:
    """The shop's write gaps and lost orders, as printed by `writer measure`."""

    gaps: tuple[WriteGap, ...]
    lost: int | None
    """The number of confirmed orders that the server lacks; None if no server was queried."""
    last_row: int
    """The number of the last order that was compared."""
    now: float


async def open_shop(lab: Lab) -> None:
    """Start the shop without its earlier orders; raises LabError.

    Returns once the cluster monitor, which polls the nodes, can read the shop's status.
    """
    command = f"writer start --deadline {MAX_ORDER_SECONDS} && until [ -e ~/writer/writer.json ]; do sleep 0.1; done"
    await run_command(get_client(lab), command, user="postgres")


async def fetch_clock_offset(lab: Lab) -> float:
    """Return the seconds by which this machine's clock is ahead of the nodes', as in a VM; raises LabError."""
    client = get_client(lab)
    output = await run_command(client, "echo $EPOCHREALTIME")
    try:
        return time.time() - float(output)
    except ValueError as error:
        raise LabError(f"Its clock cannot be read: {error}", node=client.name) from error


async def measure_shop(lab: Lab, since: float, offset: float, server: str) -> WriterMeasurement:
    """Return the gaps since a time, and the orders that a server lacks; raises LabError.

    All times are those of this machine. `offset` is the result of `fetch_clock_offset`.
    """
    client = get_client(lab)
    command = f"writer measure {since - offset - EARLIER_SECONDS:.3f} --host={server}"
    output = await run_command(client, command, user="postgres")
    try:
        measured: WriterMeasurement = from_json(WriterMeasurement, json.loads(output), MAX_NAME_CHARACTERS)
    except ValueError as error:
        raise LabError(f"The shop's figures cannot be read: {error}", node=client.name) from error
    gaps = [replace(gap, begin=max(gap.begin + offset, since), end=gap.end + offset) for gap in measured.gaps]
    return replace(measured, gaps=tuple(gap for gap in gaps if gap.end > since), now=measured.now + offset)
