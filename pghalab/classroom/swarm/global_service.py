"""Run the servers of a class on other machines with Docker's Swarm: one global service."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pghalab.classroom.models import Classroom, Participant, SwarmMachine, find_group
from pghalab.classroom.swarm.image import IMAGE, STATE_FOLDER
from pghalab.codec import from_json, to_json
from pghalab.lab.docker.client import Engine
from pghalab.lab.lab_lock import LOCK_LABEL
from pghalab.lab.types import LabError

SERVICE = "pghalab-class"
"""The name of the service, of its secret, and of the volume with the state folder on each machine."""
LABELS = {"pghalab.class": "1"}
IMAGES_LABEL = "pghalab.images"
"""The names of the images that the machines need."""
SECRET_FILE = Path("/run/secrets") / SERVICE
SOCKET = "/var/run/docker.sock"
NANOSECONDS_PER_SECOND = 10**9
"""The engine counts nanoseconds."""
CLOSE_SECONDS = 100
"""Seconds that a server has to close its consoles before the engine kills it."""
RESTART_SECONDS = 5
ENDED = ("complete", "shutdown", "failed", "rejected", "orphaned", "remove")
"""The states of a task whose server has ended."""


@dataclass(frozen=True, slots=True)
class SwarmNode:
    """A machine of the swarm that accepts new containers."""

    id: str
    name: str
    address: str
    info: Mapping[str, Any]
    """Its memory and processors, under the keys that `docker info` uses."""


@dataclass(frozen=True, slots=True)
class ServerTask:
    """The state of the server on one machine."""

    state: str
    error: str = ""
    images: str = ""
    """The names of the images that the machine needs."""


def read_node_id(info: Mapping[str, Any]) -> str:
    """Return the ID of this engine in its swarm; empty if it is in none."""
    return str((info.get("Swarm") or {}).get("NodeID") or "")


async def find_other_nodes(engine: Engine) -> list[SwarmNode]:
    """Return the other machines of the swarm; raises LabError if there are none, or if one is down."""
    info = await engine.info()
    swarm = info.get("Swarm") or {}
    if swarm.get("LocalNodeState") != "active":
        raise LabError(
            "The container engine is not in a swarm.",
            fix="Start one: docker swarm init\nThen run the command that it prints on each of the other machines.",
        )
    if not swarm.get("ControlAvailable"):
        raise LabError(
            "This machine is not a manager of its swarm.",
            fix=f"Start the class on a manager, or run there: docker node promote {info.get('Name')}",
        )
    others = []
    for node in await engine.query("Listing the machines of the swarm", engine.api.nodes):
        if node["ID"] == read_node_id(info) or node["Spec"]["Availability"] != "active":
            continue
        name = node["Description"]["Hostname"]
        status = node["Status"]
        # The leader may not know its own address, but it knows where the other managers reach it.
        leader = (node.get("ManagerStatus") or {}).get("Addr", "").rpartition(":")[0].strip("[]")
        if status["State"] != "ready":
            raise LabError(
                f"The machine {name} is {status['State']}.",
                fix=f"Start its engine, or leave it out: docker node update --availability drain {node['ID']}",
                kind="not-running",
            )
        resources = node["Description"]["Resources"]
        size = {"MemTotal": resources["MemoryBytes"], "NCPU": resources["NanoCPUs"] / NANOSECONDS_PER_SECOND}
        others.append(SwarmNode(node["ID"], name, leader or status["Addr"], size))
    if not others:
        raise LabError(
            "The swarm has no other machine for the class.",
            fix="To add one, run there what this prints: docker swarm join-token worker",
            kind="not-found",
        )
    return others


def distribute_places(places: Sequence[Participant], capacities: Sequence[int]) -> list[tuple[Participant, ...]]:
    """Distribute the participants' seats over machines that have room for `capacities` labs, and return each share.

    Each seat goes to the machine with the most remaining capacity.
    """
    shares: list[list[Participant]] = [[] for _ in capacities]
    for place in places:
        emptiest = max(range(len(capacities)), key=lambda index: capacities[index] - len(shares[index]))
        shares[emptiest].append(place)
    return list(map(tuple, shares))


async def create_service(engine: Engine, classroom: Classroom, image: str, nodes: str) -> None:
    """Start a server on each of the other machines; raises LabError.

    `image` is the ID of the server's image, `nodes` the name of the nodes' image.
    """
    await remove_service(engine)
    await engine.call("Starting the other machines", _create, engine.api, classroom, image, nodes)


def _create(api: Any, classroom: Classroom, image: str, nodes: str) -> None:
    from docker.types import (
        ContainerSpec,
        Mount,
        NetworkAttachmentConfig,
        Placement,
        RestartPolicy,
        SecretReference,
        ServiceMode,
        TaskTemplate,
    )

    secret = api.create_secret(SERVICE, json.dumps(to_json(classroom)).encode(), labels=LABELS)["ID"]
    container = ContainerSpec(
        image,
        args=["class", "serve-machine"],
        labels={**LABELS, IMAGES_LABEL: f"{IMAGE} {nodes}"},
        mounts=[
            Mount(SOCKET, SOCKET, type="bind"),
            Mount(STATE_FOLDER, SERVICE, type="volume", labels=LABELS),
        ],
        secrets=[SecretReference(secret, SERVICE)],
        stop_grace_period=CLOSE_SECONDS * NANOSECONDS_PER_SECOND,
    )
    template = TaskTemplate(
        container,
        # A server that has deleted its labs ends with success.
        restart_policy=RestartPolicy("on-failure", delay=RESTART_SECONDS * NANOSECONDS_PER_SECOND),
        # The nodes' sshd listens on the machine's 127.0.0.1.
        networks=[NetworkAttachmentConfig("host")],
        placement=Placement([f"node.id!={read_node_id(api.info())}"]),
    )
    api.create_service(template, name=SERVICE, labels=LABELS, mode=ServiceMode("global"))


async def remove_service(engine: Engine) -> None:
    """Remove the service and its secret, if they exist; raises LabError, also if pghalab did not create them."""
    api = engine.api
    for service in await engine.query("Listing the services", api.services, {"name": SERVICE}):
        if service["Spec"]["Name"] == SERVICE:
            _require_pghalab_labels("service", service)
            await engine.remove(f"the service {SERVICE}", api.remove_service, service["ID"])
    for secret in await engine.query("Listing the secrets", api.secrets, {"name": SERVICE}):
        if secret["Spec"]["Name"] == SERVICE:
            _require_pghalab_labels("secret", secret)
            await engine.remove(f"the secret {SERVICE}", api.remove_secret, secret["ID"])


def _require_pghalab_labels(kind: str, item: Mapping[str, Any]) -> None:
    if not LABELS.items() <= (item["Spec"].get("Labels") or {}).items():
        raise LabError(
            f"The swarm has a {kind} {SERVICE} that pghalab did not create. It was not changed.",
            fix=f"Remove it: docker {kind} rm {SERVICE}",
            kind="taken",
        )


async def read_tasks(engine: Engine) -> dict[str, ServerTask]:
    """Return the newest state of the server on each machine, by the machine's ID; raises LabError."""
    tasks = await engine.query("Listing the servers", engine.api.tasks, {"service": SERVICE})
    tasks.sort(key=lambda task: task["CreatedAt"])
    return {task.get("NodeID", ""): _read_task(task) for task in tasks}


def _read_task(task: Mapping[str, Any]) -> ServerTask:
    status = task["Status"]
    labels = task["Spec"]["ContainerSpec"].get("Labels") or {}
    return ServerTask(status["State"], status.get("Err", ""), labels.get(IMAGES_LABEL, IMAGE))


async def find_problem(engine: Engine, machine: SwarmMachine, port: int) -> LabError:
    """Return why the server on a machine does not answer, and how to fix that; raises LabError."""
    node = await engine.query(f"Checking {machine.name}", engine.api.inspect_node, machine.node)
    if node["Status"]["State"] != "ready":
        return LabError(
            f"The machine {machine.name} is {node['Status']['State']}. Its labs continue when it is back.",
            fix="Participants from there can join again while other machines have free places.",
        )
    try:
        tasks = await read_tasks(engine)
    except LabError as error:
        if error.kind != "not-found":
            raise
        return LabError(
            f"The service {SERVICE} was removed, so the class on {machine.name} has ended.",
            fix="End the whole class, then start it again: pghalab class stop",
        )
    return explain_task(machine, tasks.get(machine.node), port)


def explain_task(machine: SwarmMachine, task: ServerTask | None, port: int) -> LabError:
    """Return why the server on a machine that is up does not answer, and how to fix that."""
    name = machine.name
    if task is not None and "No such image" in task.error:
        return LabError(
            f"The machine {name} does not have the images of the class.",
            fix=f"Copy them: docker save {task.images} | ssh {name} docker load",
        )
    if task is not None and task.state in ENDED:
        return LabError(
            f"The class on {name} has ended: {task.error or task.state}. It starts again in a few seconds.",
            fix=f"Show its output: docker service logs {SERVICE}",
        )
    if task is None or task.state != "running":
        return LabError(f"The class on {name} is starting.")
    return LabError(
        f"The class on {name} does not answer yet.",
        fix=f"If this message stays, open port {port} of {machine.address} for this machine and the participants.",
    )


async def remove_stale_locks(engine: Engine) -> None:
    """Remove the locks that a killed server and its consoles left on the labs of this machine; raises LabError.

    The holders ended with their container. A new container has another PID namespace and cannot check their processes,
    so the locks would seem to be held.
    """
    answer = await engine.query("Listing the locks", engine.api.volumes, {"label": LOCK_LABEL})
    for volume in answer["Volumes"] or ():
        if find_group(volume["Labels"][LOCK_LABEL].partition("/")[0]):
            await engine.remove("a lock", engine.api.remove_volume, volume["Name"])


async def load_assignment(engine: Engine) -> Classroom | None:
    """Return this machine's share of the class from the Swarm secret; None without one.

    Raises LabError, OSError, ValueError.
    """
    whole: Classroom = from_json(Classroom, json.loads(await asyncio.to_thread(SECRET_FILE.read_bytes)))
    node = read_node_id(await engine.info())
    machine = next((machine for machine in whole.machines if machine.node == node), None)
    if machine is None:
        return None
    return replace(whole, participants=machine.participants, machines=(), listen=machine.address)
