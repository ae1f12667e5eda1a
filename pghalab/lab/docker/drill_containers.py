"""The two containers that run the user's application in a drill.

The *program* container runs the user's image. It shares the network namespace of an idle *holder* container, like a
Kubernetes pause container. The holder has the IP address and the diagnostic tools, so the user's image needs neither a
shell nor curl. Functions raise LabError.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import DRILL_LABEL, LAB_LABEL
from pghalab.lab.settings import LabSettings


async def start_holder(engine: Engine, settings: LabSettings, address: str, networks: Sequence[str]) -> str:
    """Start the holder at `address` in the lab's network, connect it to `networks` too, and return its ID."""
    api = engine.api
    endpoints = {settings.network: api.create_endpoint_config(ipv4_address=address)}
    holder = await _start(
        engine,
        settings,
        "holder",
        image=settings.image,
        entrypoint=["tini", "--", "sleep", "infinity"],
        host_config=api.create_host_config(network_mode=settings.network, cap_drop=["ALL"]),
        networking_config=api.create_networking_config(endpoints),
    )
    for network in networks:
        await engine.call(f"Joining the network {network}", api.connect_container_to_network, holder, network)
    return holder


async def start_program(
    engine: Engine, settings: LabSettings, holder: str, image: str, command: Sequence[str], variables: Mapping[str, str]
) -> str:
    """Start the user's image in the holder's network namespace, and return the container's ID; raises LabError."""
    # The engine's default log may be unlimited, or unreadable.
    log = {"type": "json-file", "config": {"max-size": "100m", "max-file": "2"}}
    return await _start(
        engine,
        settings,
        "program",
        image=image,
        command=list(command) or None,
        environment=dict(variables),
        host_config=engine.api.create_host_config(network_mode=f"container:{holder}", log_config=log),
    )


async def stop(engine: Engine, container: str, seconds: int) -> None:
    """Stop a container, and kill it after `seconds`; raises LabError."""
    await engine.call("Stopping your program", engine.api.stop, container, timeout=seconds)


async def fetch_exit_status(engine: Engine, container: str) -> int | None:
    """Return a container's exit status; None while it runs. Raises LabError."""
    state = (await engine.query("Inspecting your program", engine.api.inspect_container, container))["State"]
    return None if state["Running"] else int(state["ExitCode"])


async def read_log(engine: Engine, container: str) -> bytes:
    """Return all that a container has printed; raises LabError."""
    return bytes(await engine.query("Reading your program's output", engine.api.logs, container))


async def read_command(engine: Engine, container: str) -> tuple[list[str], dict[str, str]]:
    """Return a container's command and environment variables, including its image's defaults; raises LabError."""
    details = await engine.query("Inspecting your program", engine.api.inspect_container, container)
    command = [details["Path"], *(details["Args"] or ())]
    entries = (entry.partition("=") for entry in details["Config"].get("Env") or ())
    return command, {name: value for name, _, value in entries}


async def remove_all(engine: Engine, lab: str) -> None:
    """Remove the drill's containers of a lab; raises LabError."""
    containers = await engine.lab_containers(lab)
    # Podman does not remove a container whose network another one uses.
    for role in ("program", "holder"):
        for container in containers:
            if container.drill_role == role:
                await engine.remove(container.name, engine.remove_container, container.id)


async def _start(engine: Engine, settings: LabSettings, role: str, **options: Any) -> str:
    name = f"{settings.containers or settings.prefix}-{role}"
    labels = {LAB_LABEL: settings.name, DRILL_LABEL: role}
    created = await engine.call(f"Creating {name}", engine.api.create_container, name=name, labels=labels, **options)
    await engine.call(f"Starting {name}", engine.api.start, created["Id"])
    return str(created["Id"])
