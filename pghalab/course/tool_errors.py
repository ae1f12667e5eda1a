"""Recognize the errors of PostgreSQL's programs, such as initdb, in the output of Patroni."""

from __future__ import annotations

import re
from typing import Final

TOOL_ERROR: Final = re.compile(
    r"(?:\S*/)?(?:pg_rewind: error|(?!pg_rewind)(?:initdb|pg_\w+|psql): (?!hint|warning|detail|removing))"
)
"""Matches the beginning of such a line. pg_rewind also prints its progress after its name."""
