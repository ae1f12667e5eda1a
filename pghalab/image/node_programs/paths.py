"""Paths on a node. They are here because the nodes' programs cannot import the rest of pghalab."""

from typing import Final

PGDATA: Final = "/pgdata/17/data"
"""The data directory of PostgreSQL. Users' volumes and courses depend on it."""
