"""Track who copies from whom, as the servers report it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from pghalab.cluster.models import Receiver
from pghalab.lab.types import Node


@dataclass(frozen=True, slots=True)
class _Answer:
    source: str
    receivers: tuple[Receiver, ...]
    position: int | None
    owed: int | None
    """The position that its source had reached when it answered."""
    stalled: bool


class ReplicationTracker:
    """Stores the connections of each server that answers, with the names of nodes instead of addresses."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._names = {node.address: name for name, node in nodes.items()}
        self._answers: dict[str, _Answer] = {}

    def record(self, name: str, source: str, receivers: Iterable[Receiver], position: int | None) -> None:
        """Store the answer of a server: the host that it streams from, its receivers, and the end of its WAL.

        A connection whose packets are dropped counts as streaming at both ends for a minute. It shows only in a
        position that stays behind the one that the source had reached a poll earlier.
        """
        source = self._names.get(source, source)
        before, upstream = self._answers.get(name), self._answers.get(source)
        has_rested = before is not None and (before.source, before.position) == (source, position)
        stalled = before is not None and has_rested and position is not None and position < (before.owed or 0)
        # A base backup has a second connection, for its WAL.
        by_copy = sorted(receivers, key=lambda receiver: receiver.is_copy)
        named = {self._names.get(receiver.node, receiver.node): receiver for receiver in by_copy}
        self._answers[name] = _Answer(
            source=source,
            receivers=tuple(replace(receiver, node=node) for node, receiver in sorted(named.items())),
            position=position,
            owed=None if upstream is None else upstream.position,
            stalled=stalled,
        )

    def forget(self, name: str) -> None:
        """Drop the answer of a server that no longer answers."""
        self._answers.pop(name, None)

    def source(self, name: str) -> str | None:
        """Return the node that a server streams from; empty if there is none, None if unknown."""
        return self._answers[name].source if name in self._answers else None

    def receivers(self, name: str) -> tuple[Receiver, ...]:
        """Return the servers that copy from this one."""
        return self._answers[name].receivers if name in self._answers else ()

    @property
    def stalled(self) -> frozenset[str]:
        """The servers that are connected to their source, but get none of its newer WAL."""
        return frozenset(name for name, answer in self._answers.items() if answer.stalled)
