"""Validate, open and clean up the user's program for a drill, in a container or on the host."""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import sys
from collections.abc import AsyncIterator, Mapping
from typing import Any

from pghalab.drill.container_program import ContainerProgram
from pghalab.drill.host_program import HostProgram, end_leftover
from pghalab.drill.models import Program
from pghalab.drill.output_file import OutputFile
from pghalab.drill.program_spec import ProgramSpec
from pghalab.lab.docker import drill_containers
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.engine_kind import is_rootless, runs_in_virtual_machine
from pghalab.lab.docker.resources import LAB_LABEL, SSH_PORT
from pghalab.lab.host.engine_address import find_client_command
from pghalab.lab.image.base_image import find_image
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import LabError
from pghalab.text import one_line

CONNECT_SECONDS = 5


async def check_program(spec: ProgramSpec, engine: Engine) -> None:
    """Raise LabError if the program is missing, or could not reach a lab. No lab has to exist yet."""
    if any(not entry.partition("=")[0] for entry in spec.env):
        raise LabError("A value of `--env` has no name.", fix="Use `--env NAME=VALUE`.")
    if spec.image:
        await _check_image(spec, engine)
        await _check_networks(spec, engine)
        return
    if not spec.command:
        raise LabError("The program is missing.", fix="Add `--image IMAGE`, or `-- COMMAND`.")
    if obstacle := find_obstacle(sys.platform, engine.address.url, await engine.info()):
        raise _unreachable(obstacle)
    paths = [entry.removeprefix("PATH=") for entry in spec.env if entry.startswith("PATH=")]
    if not shutil.which(spec.name, path=paths[-1] if paths else None):
        fix = "Check its name and permissions. Write the command and its arguments as separate words after `--`."
        raise LabError(f"The command {spec.name} was not found, or is not executable.", fix=fix)


def find_obstacle(platform: str, engine_url: str, info: Mapping[str, Any]) -> str:
    """Return why a program on this host cannot reach the container networks; empty if no reason is known."""
    if runs_in_virtual_machine(platform, info):
        return "the containers run in a virtual machine"
    if is_rootless(info):
        return "the container engine is rootless"
    host = engine_url.partition("://")[2]
    if not engine_url.startswith("unix://") and not host.startswith(("localhost:", "127.", "[::1]")):
        return "the container engine is on another machine"
    return ""


@contextlib.asynccontextmanager
async def open_program(spec: ProgramSpec, lab: LocalLab, file: OutputFile) -> AsyncIterator[Program]:
    """Return the program for a lab whose nodes run, and stop it at the end; raises LabError."""
    program: Program
    if spec.image:
        program = ContainerProgram(spec, await lab.engine(), lab.settings, file)
    else:
        program = HostProgram(spec, lab.name, await _find_host_address(lab.settings), file)
    try:
        yield program
    finally:
        await program.stop()


async def remove_leftovers(lab: LocalLab) -> None:
    """End the program that a killed drill has left running; raises LabError. The caller holds the lab's lock."""
    await end_leftover(lab.name)
    await drill_containers.remove_all(await lab.engine(), lab.name)


async def _check_image(spec: ProgramSpec, engine: Engine) -> None:
    image = await engine.query(f"Inspecting the image {spec.image}", find_image, engine.api, spec.image)
    if not image:
        fix = f"Build it, or pull it: {find_client_command()} pull {spec.image}"
        raise LabError(f"The container engine has no image {spec.image}.", fix=fix)
    config = image.get("Config") or {}
    if not (spec.command or config.get("Cmd") or config.get("Entrypoint")):
        raise LabError(f"The image {spec.image} has no command.", fix="Add one after `--`.")


async def _check_networks(spec: ProgramSpec, engine: Engine) -> None:
    if not spec.networks:
        return
    networks = await engine.query("Listing the networks", engine.api.networks)
    names = {network["Name"] for network in networks if LAB_LABEL not in (network.get("Labels") or {})}
    names -= {"host", "none"}
    for name in spec.networks:
        if name not in names:
            command = f"{find_client_command()} network ls"
            fix = f"Start your other services first. Compose names its network PROJECT_default; see: {command}"
            raise LabError(f"Your program cannot join a network {one_line(name)}.", fix=fix)


async def _find_host_address(settings: LabSettings) -> str:
    """Return this machine's address on the lab's network, after a connection from it to a node has succeeded."""
    gateway = f"{settings.subnet}.1"
    name, address = next(iter(settings.addresses.items()))
    try:
        # Without the lab's bridge, binding fails. So no other machine with the node's address is contacted.
        connecting = asyncio.open_connection(address, SSH_PORT, local_addr=(gateway, 0))
        _, writer = await asyncio.wait_for(connecting, CONNECT_SECONDS)
    except OSError as error:
        raise _unreachable(f"a connection to {name} at {address} failed") from error
    writer.close()
    return gateway


def _unreachable(reason: str) -> LabError:
    return LabError(
        f"A program on this machine cannot reach the lab's network, because {reason}.",
        fix="Run your program in a container, with `--image IMAGE`.",
        kind="unreachable",
    )
