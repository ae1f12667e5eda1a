"""Collect the commits on all servers during a drill, to measure outages and lost commits.

The node program `watch-commits` reports them. It reads the commits of the user's program from the WAL, and makes five
heartbeat commits a second, which show when the cluster accepts writes.
"""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import dataclass
from itertools import pairwise
from typing import NoReturn

from pghalab.lab.types import LabError, Node, Output
from pghalab.text import one_line

SLACK_SECONDS = 1.0
"""The margin at both ends of the cluster's outage, within which the program's commits still count as writes."""


@dataclass(frozen=True, slots=True)
class Change:
    """An insert, update or delete on a table, which is identified by its relfilenode."""

    file: int
    """The relfilenode of the table."""
    operation: str
    """`insert`, `update` or `delete`."""

    @classmethod
    def parse(cls, word: str) -> Change:
        """Read a word such as `16390:insert`; raises ValueError."""
        file, operation = word.split(":")
        return cls(int(file), operation)


@dataclass(frozen=True, slots=True)
class Commit:
    """A commit in the WAL of a server."""

    at: float
    """The time of the commit, by the clock of the nodes."""
    node: str
    timeline: int
    lsn: int
    changes: tuple[Change, ...] = ()


class CommitLog:
    """The commits of the program and of the drill itself, on all servers."""

    def __init__(self) -> None:
        self.heartbeats: list[Commit] = []
        """The drill's heartbeat commits, each added after the server has confirmed it."""
        self.commits: list[Commit] = []
        """The program's commits. The WAL does not show whether they were confirmed."""
        self._fork_lsn_by_timeline: dict[int, int] = {}
        """The LSN at which the next leader has forked off each timeline."""
        self._delay = math.inf

    def now(self) -> float:
        """Return the time on the nodes, whose clock can differ from ours if the engine runs in a virtual machine."""
        return time.monotonic() - self._delay

    @property
    def leader(self) -> str:
        """The server that has confirmed the last heartbeat."""
        return self.heartbeats[-1].node

    def add(self, node: str, line: str) -> None:
        """Add a line of `watch-commits`; raises ValueError."""
        kind, at, timeline, lsn, *changes = line.split()
        commit = Commit(float(at), node, int(timeline), int(lsn), tuple(map(Change.parse, changes)))
        if kind == "fork":
            self._fork_lsn_by_timeline[commit.timeline] = commit.lsn
        elif kind == "beat":
            self._delay = min(self._delay, time.monotonic() - commit.at)
            self.heartbeats.append(commit)
        else:
            self.commits.append(commit)

    def forget(self) -> None:
        """Forget all commits except the last heartbeat."""
        del self.heartbeats[:-1]
        self.commits.clear()

    def list_missing(self, commits: Sequence[Commit]) -> list[Commit]:
        """Return those of these commits that the present leader lacks."""
        return [commit for commit in commits if commit.lsn >= self._fork_lsn_by_timeline.get(commit.timeline, math.inf)]

    def list_writes(self) -> list[Commit]:
        """Return the program's commits in time order, without those made during the cluster's outage.

        Those are in the WAL, but were still waiting for a synchronous replica.
        """
        begin, end = find_longest_gap([beat.at for beat in self.heartbeats])
        writes = [commit for commit in self.commits if not begin + SLACK_SECONDS < commit.at < end - SLACK_SECONDS]
        return sorted(writes, key=lambda commit: commit.at)

    async def follow(self, node: Node, database: int) -> NoReturn:
        """Add the commits of a server until cancelled; raises LabError if they can no longer be seen.

        `database` is the OID of the program's database.
        """
        text = errors = ""
        async with aclosing(node.stream(f"exec watch-commits {database}")) as pieces:
            async for piece in pieces:
                if isinstance(piece, Output) and piece.stream == "stdout":
                    *lines, text = (text + piece.text).split("\n")
                    for line in lines:
                        self.add(node.name, line)
                elif isinstance(piece, Output):
                    errors += piece.text
        reason = one_line(errors.strip().rpartition("\n")[2]) or "the connection was lost"
        raise LabError(f"The writes cannot be measured: {reason}", node=node.name, fix="Try again: pghalab drill")


def find_longest_gap(times: Sequence[float]) -> tuple[float, float]:
    """Return the begin and end of the longest gap between some times; both are 0 for fewer than two."""
    return max(pairwise(sorted(times)), key=lambda gap: gap[1] - gap[0], default=(0.0, 0.0))


def measure_outage(times: Sequence[float], since: float) -> float:
    """Return the length in seconds of the longest gap between `times` that ends after `since`."""
    last_before = max((at for at in times if at <= since), default=since)
    begin, end = find_longest_gap([last_before, *(at for at in times if at > since)])
    return end - begin
