"""A class on several machines, as its first machine sees it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from contextlib import closing
from dataclasses import replace
from operator import attrgetter
from typing import Any

from pghalab.classroom.board import ClassSnapshot, LabState
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.models import Participant, SwarmMachine
from pghalab.classroom.service import ClassService
from pghalab.classroom.swarm.global_service import find_problem
from pghalab.classroom.swarm.machine_client import MachineClient
from pghalab.lab.docker.client import Engine
from pghalab.lab.types import LabError


class SwarmService(ClassService):
    """Adds the other machines to the board, and sends them new participants and the instructor's commands."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        """Take the arguments of `ClassService`, and create a client for each of the other machines."""
        super().__init__(*arguments, **options)
        self._others = [
            MachineClient(self.classroom, machine, self._explain_lost) for machine in self.classroom.machines
        ]
        self._problems: dict[str, str] = {}
        """Why a machine is not connected, by its name."""
        self._explaining: asyncio.Task[None] | None = None

    async def run(self) -> None:
        """Follow the other machines, too."""
        following = [asyncio.create_task(other.run(), name=f"machine {other.machine.name}") for other in self._others]
        try:
            await super().run()
        finally:
            for task in following:
                task.cancel()
            await asyncio.gather(*following, return_exceptions=True)

    def _explain_lost(self, machine: SwarmMachine) -> None:
        if self._explaining is None or self._explaining.done():
            self._explaining = asyncio.create_task(self._explain(machine), name="checking the machines")

    async def _explain(self, machine: SwarmMachine) -> None:
        try:
            with closing(await asyncio.to_thread(Engine.connect)) as engine:
                problem = await find_problem(engine, machine, self.classroom.port)
        except LabError as error:
            problem = error
        self._problems[machine.name] = str(problem)

    # The state of all machines

    def read_state(self) -> ClassSnapshot:
        """Return the participants of all machines."""
        snapshots = [super().read_state(), *map(self._read_other, self._others)]
        return ClassSnapshot(
            tuple(participant for snapshot in snapshots for participant in snapshot.participants),
            {lab: status for snapshot in snapshots for lab, status in snapshot.statuses.items()},
            {lab: state for snapshot in snapshots for lab, state in snapshot.labs.items()},
            "\n".join(snapshot.activity for snapshot in snapshots if snapshot.activity),
            "\n".join(snapshot.problem for snapshot in snapshots if snapshot.problem),
        )

    def _read_other(self, other: MachineClient) -> ClassSnapshot:
        """Return the state of another machine, or the last known one with the reason why it is not connected."""
        name = other.machine.name
        last = other.snapshot
        if other.connected:
            activity = f"{name}: {last.activity}" if last.activity else ""
            problem = f"{name}: {last.problem}" if last.problem else ""
            return replace(last, activity=activity, problem=problem)
        joined = tuple(participant for participant in last.participants if not participant.free)
        labs = {
            participant.lab: LabState("closed", participant.paused, f"no connection to {name}")
            for participant in joined
        }
        return ClassSnapshot(joined, last.statuses, labs, problem=self._problems.get(name, ""))

    # Participants and commands

    async def join(self, name: str) -> Participant | None:
        """Give a new participant a place on the machine with the most free places."""
        local_places = sum(participant.free for participant in self.classroom.participants)
        for other in sorted(self._others, key=attrgetter("free"), reverse=True):
            if other.free > local_places:
                try:
                    if (place := await other.join(self.choose_name(name))) is not None:
                        return place
                except LabError as error:
                    self._problems[other.machine.name] = str(error)
        return await super().join(name)

    async def run_command(self, command: BoardCommand) -> str:
        """Run a command on the machines whose participants it concerns; raises LabError if it fails on all of them."""
        if command.action in ("add", "end", "address"):
            return await super().run_command(command)
        numbers = set(command.participants)
        requests: list[Awaitable[str]] = []
        for other in self._others:
            remote_numbers = numbers & {participant.number for participant in other.machine.participants}
            numbers -= remote_numbers
            if remote_numbers or not command.participants:
                requests.append(other.run_command(replace(command, participants=tuple(sorted(remote_numbers)))))
        if numbers or not command.participants:
            requests.insert(0, super().run_command(replace(command, participants=tuple(sorted(numbers)))))
        answers = await asyncio.gather(*requests, return_exceptions=True)
        errors = [answer for answer in answers if isinstance(answer, BaseException)]
        if len(errors) == len(answers) or any(not isinstance(answer, LabError) for answer in errors):
            raise errors[0]
        return "\n".join(map(str, answers))
