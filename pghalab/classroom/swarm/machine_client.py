"""The HTTP client with which the first machine of a class follows and controls the server on another machine."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from http import HTTPStatus

import aiohttp

from pghalab.classroom.address import machine_address
from pghalab.classroom.board import ClassSnapshot
from pghalab.classroom.board_server import MAX_TEXT_CHARACTERS, BoardCommand
from pghalab.classroom.models import Classroom, Participant, SwarmMachine
from pghalab.codec import from_json, to_json
from pghalab.lab.types import LabError

RETRY_SECONDS = 2.0
"""Seconds between two attempts to connect."""
SILENT_SECONDS = 40.0
"""Seconds without any event after which the connection is lost: the other machine sends one every 15 s."""
ANSWER_SECONDS = 60.0
"""The timeout for the answer to a command. A diagnosis takes longest."""
MAX_EVENT_BYTES = 16 * 1024**2
"""The maximum size of a server-sent event."""
log = logging.getLogger(__name__)


class MachineClient:
    """Follows the class on another machine, and sends it commands."""

    def __init__(
        self, classroom: Classroom, machine: SwarmMachine, on_lost: Callable[[SwarmMachine], object] = lambda _: None
    ) -> None:
        """`on_lost` is called after each failed attempt to connect."""
        self.machine = machine
        self.snapshot = ClassSnapshot(machine.participants)
        """The last known state of its labs."""
        self.connected = False
        self._classroom = classroom
        self._address = machine_address(classroom, machine, classroom.machine_code)
        self._on_lost = on_lost

    @property
    def free(self) -> int:
        """The number of places that a participant can take now."""
        return sum(participant.free for participant in self.snapshot.participants) if self.connected else 0

    async def run(self) -> None:
        """Stay connected until cancelled."""
        while True:
            try:
                async for snapshot in self._read_snapshots():
                    self.snapshot = snapshot
                    self.connected = True
            except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
                log.info("no connection to %s: %r", self.machine.name, error)
            finally:
                self.connected = False
            self._on_lost(self.machine)
            await asyncio.sleep(RETRY_SECONDS)

    async def _read_snapshots(self) -> AsyncGenerator[ClassSnapshot, None]:
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=ANSWER_SECONDS, sock_read=SILENT_SECONDS)
        async with (
            aiohttp.ClientSession(timeout=timeout, read_bufsize=MAX_EVENT_BYTES) as session,
            session.get(f"{self._address}events", raise_for_status=True) as events,
        ):
            async for line in events.content:
                if line.startswith(b"data: "):
                    data = json.loads(line.removeprefix(b"data: "))
                    yield from_json(ClassSnapshot, data, MAX_TEXT_CHARACTERS)

    async def join(self, name: str) -> Participant | None:
        """Return the place of a new participant; None if there is none. Raises LabError."""
        place = await self._post("join", {"name": name})
        return from_json(Participant, place) if place is not None else None

    async def run_command(self, command: BoardCommand) -> str:
        """Run a command of the instructor, and return the answer; raises LabError."""
        return str(await self._post("order", to_json(command)))

    async def read_participants(self) -> tuple[Participant, ...]:
        """Return the places that the machine has now; raises LabError."""
        try:
            async with aclosing(self._read_snapshots()) as snapshots:
                return (await anext(snapshots)).participants
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError, StopAsyncIteration) as error:
            raise self._lost(error) from error

    async def read_handout(self, participant: Participant) -> str:
        """Return a participant's handout; empty if the lab was not used. Raises LabError."""
        timeout = aiohttp.ClientTimeout(total=ANSWER_SECONDS)
        address = machine_address(self._classroom, self.machine, participant.code)
        try:
            async with aiohttp.ClientSession(timeout=timeout) as session, session.get(f"{address}runbook") as answer:
                text = await answer.text()
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
            raise self._lost(error) from error
        if answer.status == HTTPStatus.NOT_FOUND:
            return ""
        if answer.status != HTTPStatus.OK:
            raise LabError(f"The machine {self.machine.name} answers with HTTP {answer.status}: {text}")
        return text

    async def _post(self, page: str, data: object) -> object:
        timeout = aiohttp.ClientTimeout(total=ANSWER_SECONDS)
        try:
            async with (
                aiohttp.ClientSession(timeout=timeout) as session,
                session.post(f"{self._address}{page}", json=data, raise_for_status=True) as answer,
            ):
                return (await answer.json())["answer"]
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError, KeyError) as error:
            raise self._lost(error) from error

    def _lost(self, error: Exception) -> LabError:
        log.info("%s does not answer: %r", self.machine.name, error)
        return LabError(f"The machine {self.machine.name} does not answer.", kind="unreachable")
