"""`pghalab class start --swarm`: start, serve and end a class on the other machines of Docker's Swarm.

The other machines run the class's web server as a Swarm service.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.handouts import save_handout
from pghalab.classroom.labs.capacity import PARALLEL, estimate_capacity, measure_capacity
from pghalab.classroom.labs.engine_labs import EngineLabs, list_class_labs
from pghalab.classroom.labs.lesson_snapshots import build_nodes_image, name_lab
from pghalab.classroom.models import Classroom, SwarmMachine
from pghalab.classroom.server import serve_class
from pghalab.classroom.server_process import lock_server
from pghalab.classroom.store import delete_classroom, load_classroom, save_classroom
from pghalab.classroom.swarm import global_service
from pghalab.classroom.swarm.image import COURSE_FOLDER, build_class_image
from pghalab.classroom.swarm.machine_client import MachineClient
from pghalab.course.definition import BUILTIN
from pghalab.course.parsing.discovery import use_course
from pghalab.course.parsing.loader import load_course
from pghalab.lab.docker.client import Engine
from pghalab.lab.types import LabError, ReportLine
from pghalab.out import ProgressBar, say, say_error
from pghalab.presenter.audience.address import new_code
from pghalab.text import one_line

START_SECONDS = 20.0
"""How long to wait for the servers on the other machines to start or fail."""
RETRY_SECONDS = 5.0
"""Seconds until a machine tries again to delete its labs."""
END_SECONDS = 600.0
"""The timeout for the other machines to delete their labs."""


async def share_places(classroom: Classroom, *, force: bool) -> Classroom:
    """Return the class with its places distributed over all machines of the swarm; raises LabError."""
    with closing(await asyncio.to_thread(Engine.connect)) as engine:
        nodes = await global_service.find_other_nodes(engine)
        local = measure_capacity(await engine.info()).labs
        capacities = [local, *(estimate_capacity(node.info, free_memory=None, free_disk=None).labs for node in nodes)]
        _require_capacity(
            ["this machine", *(node.name for node in nodes)], capacities, len(classroom.participants), force
        )
        first, *others = global_service.distribute_places(classroom.participants, capacities)
        machines = tuple(
            SwarmMachine(node.id, node.name, node.address, places)
            for node, places in zip(nodes, others, strict=True)
            if places
        )
    return replace(classroom, participants=first, machines=machines, machine_code=new_code())


async def start_machines(classroom: Classroom) -> None:
    """Start the servers on the other machines; raises LabError."""
    if not classroom.machines:
        return
    with closing(await asyncio.to_thread(Engine.connect)) as engine:
        say("Preparing the image for the other machines.")
        nodes_image = await build_nodes_image(name_lab(classroom.lesson, classroom.group), load_course(), _say_line)
        course = None if classroom.course == BUILTIN else Path(classroom.course)
        image = await build_class_image(engine, nodes_image, course, _say_line)
        remote_classroom = classroom if course is None else replace(classroom, course=COURSE_FOLDER)
        await global_service.create_service(engine, remote_classroom, image, nodes_image)
        try:
            await _follow_start(engine, classroom)
        except LabError as error:
            # The servers start without this command.
            say_error(error)


def _say_line(line: ReportLine) -> None:
    if text := one_line(str(line)).strip():
        say(f"  {text}")


def _require_capacity(names: Sequence[str], capacities: Sequence[int], count: int, force: bool) -> None:
    """Print how many labs fit on each machine; raises LabError if there are too few."""
    for name, capacity in zip(names, capacities, strict=True):
        say(f"{capacity} labs fit on {name}.")
    if count > sum(capacities) and not force:
        raise LabError(f"{count} labs do not fit.", fix=f"Start {sum(capacities)}, or add `--force` to try it anyway.")


async def _follow_start(engine: Engine, classroom: Classroom) -> None:
    """Wait until the servers have started, and print how to fix those that have not."""
    waiting = {machine.node: machine for machine in classroom.machines}
    deadline = time.monotonic() + START_SECONDS
    while waiting and time.monotonic() < deadline:
        tasks = await global_service.read_tasks(engine)
        for node, machine in tuple(waiting.items()):
            task = tasks.get(node)
            if task is not None and task.state == "running":
                del waiting[node]
            elif task is not None and task.error:
                say_error(global_service.explain_task(machine, task, classroom.port))
                say(f"The class starts on {machine.name} by itself after that.")
                del waiting[node]
        await asyncio.sleep(0.5)


async def serve_machine() -> int:
    """Be the server of the class on another machine. After the end of the class, delete the labs."""
    with lock_server():
        with closing(await asyncio.to_thread(Engine.connect)) as engine:
            assigned = await global_service.load_assignment(engine)
            await global_service.remove_stale_locks(engine)
        if assigned is None:
            say("The class has no places on this machine.")
            return 0
        with use_course(assigned.course):
            return await _serve(assigned)


async def _serve(assigned: Classroom) -> int:
    saved = load_classroom()
    if saved is None or saved.join_code != assigned.join_code:
        # This machine was down when the last class ended.
        if await remove_labs(await list_class_labs(None)):
            return 1
        save_classroom(assigned)
        saved = assigned
    if not await serve_class(saved, load_course(), EngineLabs(saved.group)):
        # The engine stops this server. Exit with a failure, so that the Swarm restarts it with the engine.
        return 1
    # The first machine waits for the end of this server.
    while failed := await remove_labs(await list_class_labs(saved)):
        say_error(f"These labs remain: {', '.join(failed)}")
        await asyncio.sleep(RETRY_SECONDS)
    delete_classroom()
    return 0


async def fetch_handouts(classroom: Classroom, folder: Path) -> tuple[int, dict[str, str]]:
    """Save the handouts of the other machines in `folder`, and print the errors.

    Return the number of errors, and the participants whom the results omit, each with the reason.
    """
    errors = 0
    omitted = {}
    for machine in classroom.machines:
        client = MachineClient(classroom, machine)
        try:
            participants = await client.read_participants()
        except LabError as error:
            errors += 1
            say_error(f"Cannot fetch the handouts of {machine.name}. {error}")
            omitted[f"All participants on {machine.name}"] = "That machine did not answer."
            continue
        for participant in participants:
            if participant.name:
                omitted[participant.name] = f"The lab was on another machine, {machine.name}."
            try:
                if text := await client.read_handout(participant):
                    save_handout(folder, participant, text)
            except LabError as error:
                errors += 1
                say_error(f"The handout of {participant.name or participant.lab} was not saved. {error}")
        numbers = {participant.number for participant in participants}
        for place in machine.participants:
            if place.number not in numbers:
                omitted[f"Participant {place.number}"] = f"The lab was removed early from {machine.name}."
    return errors, omitted


async def end_machines(classroom: Classroom) -> None:
    """Let the other machines delete their labs, and remove the service."""
    ending: dict[str, SwarmMachine] = {}
    for machine in classroom.machines:
        try:
            await MachineClient(classroom, machine).run_command(BoardCommand("end"))
            ending[machine.node] = machine
        except LabError:
            _report_remaining(machine)
    if ending:
        say("Deleting the labs on the other machines.")
    try:
        with closing(await asyncio.to_thread(Engine.connect)) as engine:
            for machine in await _wait_for_end(engine, ending):
                _report_remaining(machine)
            await global_service.remove_service(engine)
    except LabError as error:
        # Without the swarm, the labs of this machine can still be deleted.
        say_error(error)
        say_error(f"If the service remains, remove it on a manager: docker service rm {global_service.SERVICE}")


async def _wait_for_end(engine: Engine, ending: dict[str, SwarmMachine]) -> Iterable[SwarmMachine]:
    """Wait until the machines have deleted their labs, and return those that have not; raises LabError."""
    deadline = time.monotonic() + END_SECONDS
    while ending and time.monotonic() < deadline:
        tasks = await global_service.read_tasks(engine)
        for node in tuple(ending):
            if (task := tasks.get(node)) is None or task.state == "complete":
                del ending[node]
        await asyncio.sleep(0.5)
    return ending.values()


def _report_remaining(machine: SwarmMachine) -> None:
    say_error(f"Labs may remain on {machine.name}. The next class on that machine deletes them.")


async def remove_labs(labs: Sequence[str]) -> list[str]:
    """Remove labs, print the errors, and return those that remain."""
    slots = asyncio.Semaphore(PARALLEL)
    failed: list[str] = []
    with ProgressBar(len(labs)) as bar:
        bar.set_text("removing the labs")

        async def remove(lab: str) -> None:
            async with slots:
                try:
                    await EngineLabs().remove(lab, lambda _: None)
                except LabError as error:
                    failed.append(lab)
                    bar.print_line(f"{lab}: {error}")
            bar.advance()

        await asyncio.gather(*map(remove, labs))
    return failed
