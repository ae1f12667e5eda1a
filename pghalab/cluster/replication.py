"""Track the replication topology as the servers report it, and detect stalled replicas.

A server's source is its upstream, from which it streams WAL. Its receivers are its downstream servers.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.models import Receiver
from pghalab.lab.types import Node

STALLED_AFTER_SECONDS: Final = 2.0
"""How long a replica's LSN may stay unchanged behind its source before it counts as stalled.

A short pause is normal when it switches to a new leader.
"""


@dataclass(frozen=True, slots=True)
class _Answer:
    """A server's last report of its replication state, and whether the server counts as stalled."""

    source: str
    receivers: tuple[Receiver, ...]
    position: int | None
    behind_since: float | None
    """Since when its LSN has been unchanged, although its source was ahead."""
    stalled: bool


class ReplicationTracker:
    """Stores the replication connections of each server that answers, with node names instead of IP addresses."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._names = {node.address: name for name, node in nodes.items()}
        self._answers: dict[str, _Answer] = {}

    def record(self, name: str, source: str, receivers: Iterable[Receiver], position: int | None, at: float) -> None:
        """Store a server's answer: the host that it streams from, its receivers, and its latest LSN (`position`).

        A connection whose packets are dropped counts as streaming at both ends for a minute. The only sign is an LSN
        that stops advancing while the source is ahead. `at` is `time.monotonic`.
        """
        source = self._names.get(source, source)
        before = self._answers.get(name)
        upstream = self._answers.get(source)
        behind_since = None
        if position is not None and upstream is not None and position < (upstream.position or 0):
            if before is not None and (before.source, before.position) == (source, position):
                behind_since = before.behind_since
            if behind_since is None:
                behind_since = at
        # A base backup has a second connection, for its WAL.
        by_copy = sorted(receivers, key=lambda receiver: receiver.is_copy)
        named = {self._names.get(receiver.node, receiver.node): receiver for receiver in by_copy}
        self._answers[name] = _Answer(
            source=source,
            receivers=tuple(replace(receiver, node=node) for node, receiver in sorted(named.items())),
            position=position,
            behind_since=behind_since,
            stalled=behind_since is not None and at - behind_since >= STALLED_AFTER_SECONDS,
        )

    def forget(self, name: str) -> None:
        """Drop the answer of a server that no longer answers."""
        self._answers.pop(name, None)

    def source(self, name: str) -> str | None:
        """Return the node that a server streams from; empty if there is none, None if unknown."""
        return self._answers[name].source if name in self._answers else None

    def receivers(self, name: str) -> tuple[Receiver, ...]:
        """Return the servers that stream WAL or take a base backup from the server `name`."""
        return self._answers[name].receivers if name in self._answers else ()

    def find_lagging(self) -> dict[str, int]:
        """Return the LSN of each server that is behind its source, but does not count as stalled yet."""
        positions = {}
        for name, answer in self._answers.items():
            upstream = self._answers.get(answer.source)
            if upstream is None or answer.position is None or answer.stalled:
                continue
            if answer.position < (upstream.position or 0):
                positions[name] = answer.position
        return positions

    @property
    def stalled(self) -> frozenset[str]:
        """The servers that are connected to their source, but get none of its newer WAL."""
        return frozenset(name for name, answer in self._answers.items() if answer.stalled)
