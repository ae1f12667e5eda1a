"""Monitor each `writer` through the status file that it saves on its node."""

from __future__ import annotations

import asyncio
import json
import logging
import time
from collections.abc import Callable, Mapping
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Final

from pghalab.cluster.models import Reading, WriterStatus, Writes
from pghalab.codec import from_json
from pghalab.lab.polling import wait_for_event
from pghalab.lab.types import CommandResult, LabError, Node, Output

log = logging.getLogger(__name__)

MAX_SHOWN_AGE_SECONDS: Final = 60.0
"""Seconds for which a writer is shown after its last status."""
HISTORY_SECONDS: Final = 60
"""The number of seconds in `WriterStatus.per_second`."""
MAX_RUNNING_AGE_SECONDS: Final = 3.0
"""Seconds after its last status for which a writer counts as running. It saves one twice a second."""
CHECK_AGAIN_AFTER_SECONDS: Final = 1.0
"""Seconds before the next check for a writer, since another program may have connected under that name."""
TIMEOUT_SECONDS: Final = 3.0
"""The timeout for reading the status files once."""
MAX_TEXT_CHARACTERS: Final = 10_000
"""The longest text that is accepted from a status file."""
_READ: Final = (
    "find ~postgres/writer /var/lib/shop -name '*.json' -mmin -1 -printf '%T@/%f/' -exec cat {} ';' -printf '\\n'"
    " 2>/dev/null"
)
"""Prints a line for each recent status file: its mtime, its name and its content.

/var/lib/shop has the file of the writer in an on-call exercise. The command fails if a directory is missing.
"""
_ONCE: Final = f'echo "$EPOCHREALTIME"; {_READ}'
_FOLLOW: Final = f"""
while found=$({_READ}); [ -n "$found" ]; do
    printf '%s\\n%s\\n\\n' "$EPOCHREALTIME" "$found"
    sleep 1
done"""
"""Runs `_READ` every second, with an empty line after each result, and exits a minute after the last writer."""


@dataclass(frozen=True, slots=True)
class _Gap:
    """A period in which none of the writer's inserts was confirmed."""

    seconds: float = 0.0


@dataclass(frozen=True, slots=True)
class _SavedStatus:
    """The status as the writer saves it."""

    started: float
    rate: int
    confirmed: int
    server: str
    last: float
    error: str
    longest: _Gap
    strip: Mapping[str, int]
    """Confirmed rows by second."""
    lost: int | None = None


def find_writer_node(nodes: Mapping[str, Node], data_nodes: int) -> Node | None:
    """Return the node on which the course runs writers: the first one without a database."""
    others = list(nodes.values())[data_nodes:]
    return others[0] if others else None


def parse_statuses(text: str) -> tuple[WriterStatus, ...]:
    """Parse the node's time and the status files, as `_ONCE` prints them. An invalid status is left out."""
    now, *lines = text.strip().splitlines() or [""]
    writers = []
    for line in lines:
        try:
            saved_at, file, status = line.split("/", 2)
            saved = from_json(_SavedStatus, json.loads(status), MAX_TEXT_CHARACTERS)
            writers.append(_build_status(file.removesuffix(".json"), saved, float(saved_at), float(now)))
        except (ValueError, RecursionError):
            log.debug("not a writer's status: %.80r", line)
    return tuple(sorted(writers, key=lambda writer: writer.name))


def _build_status(name: str, saved: _SavedStatus, at: float, now: float) -> WriterStatus:
    end = int(at)
    # The first second is left out, as it is not a whole one.
    seconds = range(max(end - HISTORY_SECONDS, int(saved.started) + 1), end)
    runs = now - at < MAX_RUNNING_AGE_SECONDS
    silent = max(0.0, at - (saved.last or saved.started))
    return WriterStatus(
        name=name,
        runs=runs,
        started=saved.started,
        rate=saved.rate,
        confirmed=saved.confirmed,
        server=saved.server,
        last=saved.last,
        silent=round(silent, 1),
        error=saved.error,
        gap=round(max(saved.longest.seconds, silent), 1),
        lost=saved.lost,
        per_second=tuple(saved.strip.get(str(second), 0) for second in seconds),
    )


async def fetch_writers(nodes: Mapping[str, Node], data_nodes: int) -> Writes:
    """Return the writers that run now or ended less than a minute ago."""
    node = find_writer_node(nodes, data_nodes)
    if node is None:
        return Reading((), None, time.monotonic())
    try:
        output = await node.run(_ONCE, timeout=TIMEOUT_SECONDS)
    except LabError as error:
        return Reading(None, str(error).splitlines()[0], time.monotonic())
    return Reading(parse_statuses(output.stdout), None, time.monotonic())


class WriterWatch:
    """Publishes the status of the writers every second while any is running. Otherwise, it sleeps until `check_now`."""

    def __init__(self, node: Node | None, publish: Callable[[Writes], None]) -> None:
        self._node = node
        self._publish = publish
        self._reading: Writes = Reading((), None, time.monotonic())
        self._due = asyncio.Event()
        self._due.set()

    def check_now(self) -> None:
        """Wake `run` to look for a running writer. This changes nothing while a writer's status is being streamed."""
        self._due.set()

    def forget(self) -> None:
        """Publish that there is no writer, if there was one."""
        self._update(())

    async def run(self) -> None:
        """Watch until cancelled."""
        while self._node is not None:
            if not await wait_for_event(self._due, MAX_SHOWN_AGE_SECONDS if self._reading.value else None):
                self.forget()
                continue
            self._due.clear()
            if self._node.link == "up":
                await self._follow(self._node)
                await asyncio.sleep(CHECK_AGAIN_AFTER_SECONDS)
        await asyncio.Event().wait()

    async def _follow(self, node: Node) -> None:
        text = ""
        try:
            async with aclosing(node.stream(_FOLLOW)) as pieces:
                async for piece in pieces:
                    if isinstance(piece, Output) and piece.stream == "stdout":
                        *checks, text = (text + piece.text).split("\n\n")
                        if checks:
                            self._update(parse_statuses(checks[-1]))
                    elif isinstance(piece, CommandResult) and piece.how == "exited":
                        self.forget()
                        return
        except LabError as error:
            log.debug("the writers on %s are not followed: %s", node.name, error)
        if self._reading.value:
            # Keep the last status for a while, with its age.
            self._reading = replace(self._reading, error=f"no connection to {node.name}")
            self._publish(self._reading)

    def _update(self, writers: tuple[WriterStatus, ...]) -> None:
        if writers or self._reading.value:
            self._reading = Reading(writers, None, time.monotonic())
            self._publish(self._reading)
