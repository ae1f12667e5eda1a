"""The commands that create, change and remove a lab, and `ls`."""

from __future__ import annotations

import argparse
import asyncio
import getpass
import sys
from contextlib import closing

from pghalab.commands.lab_access import open_lab, run_on_lab, with_options
from pghalab.lab.deploy.planning import survey_engine
from pghalab.lab.docker.client import Engine
from pghalab.lab.types import LabError
from pghalab.out import confirm, is_terminal, say, say_table


def build(arguments: argparse.Namespace) -> int:
    """Build the image."""
    return run_on_lab(
        arguments, lambda lab, report: lab.build(report), title="Build image", changes=False, creates=True
    )


def up(arguments: argparse.Namespace) -> int:
    """Create and start the nodes, after rebuilding an old image if the user wants that."""
    if arguments.password is not None:
        arguments.password = _read_password(arguments.password)
    return run_on_lab(
        arguments,
        lambda lab, report: lab.up(report, auto=arguments.auto),
        title="Create nodes",
        creates=True,
        build_first=wants_build(arguments),
    )


def start(arguments: argparse.Namespace) -> int:
    """Start the nodes."""
    return run_on_lab(arguments, lambda lab, report: lab.start(report), title="Start nodes")


def stop(arguments: argparse.Namespace) -> int:
    """Stop the nodes."""
    return run_on_lab(arguments, lambda lab, report: lab.stop(report), title="Stop nodes")


def restart(arguments: argparse.Namespace) -> int:
    """Restart the nodes."""
    return run_on_lab(arguments, lambda lab, report: lab.restart(report), title="Restart nodes")


def rm(arguments: argparse.Namespace) -> int:
    """Remove the containers."""
    return run_on_lab(arguments, lambda lab, report: lab.rm(report), title="Remove nodes")


def rmvolumes(arguments: argparse.Namespace) -> int:
    """Remove the volumes, after a question."""
    if not _may_delete(arguments, f"Delete all data of the lab {arguments.lab}?"):
        return 1
    return run_on_lab(arguments, lambda lab, report: lab.rmvolumes(report), title="Remove data")


def down(arguments: argparse.Namespace) -> int:
    """Remove the containers and the network, and with `--volumes` the volumes, after a question."""
    question = f"Delete all data and all snapshots of the lab {arguments.lab}?"
    if arguments.volumes and not _may_delete(arguments, question):
        return 1
    title = "Remove all" if arguments.volumes else "Remove lab"
    return run_on_lab(arguments, lambda lab, report: lab.down(report, volumes=arguments.volumes), title=title)


def _may_delete(arguments: argparse.Namespace, question: str) -> bool:
    """Whether data may be deleted: with `--yes`, without a terminal, or if the user agrees."""
    if arguments.yes or not sys.stdin.isatty() or not is_terminal() or confirm(question):
        return True
    say("Nothing was removed.")
    return False


def wants_build(arguments: argparse.Namespace) -> bool:
    """Ask whether to rebuild an image of another release before nodes are made from it; False without a terminal."""
    if not sys.stdin.isatty() or not is_terminal():
        return False

    async def check() -> str:
        try:
            async with open_lab(arguments.lab, read_only=True, notify=lambda _: None) as lab:
                await lab.configure(with_options(lab.settings, arguments))
                return lab.settings.image if await lab.should_build() else ""
        except LabError:
            # `up` meets the same error and reports it.
            return ""

    image = asyncio.run(check())
    if not image:
        return False
    say(f"The image {image} was built by another release of pghalab. Rebuild it first? [Y/n] ", end="")
    # Ctrl-D gives an empty string.
    return sys.stdin.readline().lower() in ("\n", "y\n", "yes\n")


def _read_password(value: str) -> str:
    """Return the password that `-p -` asks for; raises LabError."""
    if value != "-":
        raise LabError(
            "A password on the command line is visible to every user of this machine.",
            todo="Choose another password and use `-p -`: pghalab then asks for it, or reads it from standard input.",
            kind="bad-value",
        )
    if not sys.stdin.isatty():
        return sys.stdin.readline().rstrip("\r\n")
    try:
        password = getpass.getpass("Password of the postgres superuser: ")
        repeated = getpass.getpass("Repeat the password: ")
    except (UnicodeDecodeError, EOFError):
        todo = "Try again, and use only printable ASCII characters."
        raise LabError("Cannot read the password.", todo=todo, kind="bad-value") from None
    if repeated != password:
        raise LabError("The passwords do not match.", todo="Try again.", kind="bad-value")
    return password


def ls(arguments: argparse.Namespace) -> int:
    """List containers, networks and volumes."""

    async def list_resources() -> list[tuple[str, ...]]:
        with closing(await asyncio.to_thread(Engine.connect)) as engine:
            resources = await survey_engine(engine)
        rows: list[tuple[str, ...]] = []
        for container in resources.containers:
            address = ", ".join(sorted({address for _, address in container.addresses if address}))
            port = f"ssh 127.0.0.1:{container.ssh_port}" if container.ssh_port else ""
            rows.append((container.lab or "", "container", container.name, container.state, address, port))
        for network in resources.networks:
            rows.append((network.lab or "", "network", network.name, "", ", ".join(network.subnets), ""))
        for volume in resources.volumes:
            rows.append((volume.lab or "", "volume", volume.name, "", "", ""))
        return sorted(row for row in rows if row[0] and (arguments.all or row[0] == arguments.lab))

    rows = asyncio.run(list_resources())
    if not rows:
        if arguments.all:
            say("There are no labs.")
        else:
            say(f"The lab {arguments.lab} has no containers, networks or volumes.")
        return 0
    say_table([("LAB", "KIND", "NAME", "STATE", "ADDRESS", "ACCESS"), *rows])
    return 0
