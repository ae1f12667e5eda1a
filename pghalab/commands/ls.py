"""`pghalab ls` lists the containers, networks and volumes of labs."""

from __future__ import annotations

import argparse
import asyncio
from contextlib import closing

from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.lab.deploy.planning import survey_engine
from pghalab.lab.docker.client import Engine
from pghalab.out import say, say_table


def add_arguments(parser: CommandParser) -> None:
    parser.add_argument("--all", action="store_true", help="list the resources of every lab")


def run(arguments: argparse.Namespace) -> int:
    """List containers, networks and volumes."""
    if arguments.all:
        report_ignored_lab(arguments, "`--all` lists every lab.")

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
