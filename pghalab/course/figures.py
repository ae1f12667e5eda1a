"""The figures that `writer report` and `shop count` have measured.

Both save them as JSON in the home of their user, under the line that shows them. Only the lines in a step's output
count, because a step can filter the report, and the file can be from another run.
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
"""The most characters of a text, and entries of a list."""


@dataclass(frozen=True, slots=True)
class ShopOutage:
    """A time in which the shop of a night did not sell."""

    begin: float
    """Seconds since the alert; negative before it."""
    end: float
    seconds: int
    """Its length after the alert, as the result counts it."""
    server: str
    """The server that ended it; empty if it still lasts."""


@dataclass(frozen=True, slots=True)
class Figures:
    """The outage and the loss; None stands for a figure that was not measured."""

    outage: float | None = None
    """Seconds without a confirmed row. In a night, those that count against the player."""
    lost: int | None = None
    """Confirmed rows that are gone."""
    outages: tuple[ShopOutage, ...] | None = None
    """Only a night has them."""


async def fetch_figures(node: Node, user: User, output: str) -> Figures:
    """Return the figures of the lines in an output; none if they cannot be read."""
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
