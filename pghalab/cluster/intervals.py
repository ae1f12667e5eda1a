"""How often the monitor polls the nodes' services, and how old a reading of a healthy cluster can therefore be."""

from __future__ import annotations

from typing import Final

POSTGRES_EVERY: Final = 3.0
PATRONI_EVERY: Final = 3.0
ETCD_EVERY: Final = 3.0
"""Seconds between two polls of each service."""
IDLE_FACTOR: Final = 2.5
"""While nothing happens, the intervals are this many times as long."""
REFRESH_AGE_SECONDS: Final = 5.0
"""Seconds after which an unchanged reading is published again, to show its age."""
MAX_READING_AGE_SECONDS: Final = REFRESH_AGE_SECONDS + IDLE_FACTOR * max(POSTGRES_EVERY, PATRONI_EVERY, ETCD_EVERY)
"""A poll just before `REFRESH_AGE_SECONDS` publishes nothing, and the next one comes a whole interval later."""
