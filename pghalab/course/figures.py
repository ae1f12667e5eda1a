"""Read the measured outage and lost rows (the *figures*) from a node.

The lab's programs `writer report` and `shop count` measure them for the shop. Both save them as JSON in their user's
home directory, keyed by the output line that shows them. Only lines that occur in the step's output count, because a
step can filter the report, and the file can be from another run.
"""

from __future__ import annotations

import json
import logging
from dataclasses import dataclass
from typing import Any, Final

from pghalab.codec import from_json
from pghalab.lab.types import LabError, Node, User

log = logging.getLogger(__name__)

READ: Final = "head -c 1M ~/.figures.json"
TIMEOUT_SECONDS: Final = 10.0
MAX_TEXT_CHARACTERS: Final = 10_000
"""The limit for the length of each string and list in the JSON file."""


@dataclass(frozen=True, slots=True)
class ShopOutage:
    """A period of a night in which the shop could not write."""

    begin: float
    """Seconds since the alert that starts the exercise; negative before it."""
    end: float
    seconds: int
    """The seconds of the outage that fall after the alert, which count toward the player's result."""
    server: str
    """The server that accepted writes again; empty if the outage still lasts."""


@dataclass(frozen=True, slots=True)
class Figures:
    """The measured outage and lost rows; None stands for a number that was not measured."""

    outage: float | None = None
    """Seconds in which no insert was confirmed. In an on-call exercise, only those that count against the player."""
    lost: int | None = None
    """The number of rows that were confirmed to the client, but are gone."""
    outages: tuple[ShopOutage, ...] | None = None
    """The single outages of an on-call exercise; None for an ordinary lesson."""


async def fetch_figures(node: Node, user: User, output: str) -> Figures:
    """Return the figures that a node has saved for the lines in `output`; empty ones if the file cannot be read."""
    printed = {line.strip() for line in output.splitlines()}
    try:
        text = (await node.run(READ, user=user, timeout=TIMEOUT_SECONDS)).stdout
        saved = from_json(dict[str, dict[str, Any]], json.loads(text))
        values = {name: value for line in saved if line in printed for name, value in saved[line].items()}
        figures: Figures = from_json(Figures, values, MAX_TEXT_CHARACTERS)
    except (LabError, ValueError, RecursionError) as error:
        log.info("no figures on %s: %s", node.name, error)
        return Figures()
    return figures
