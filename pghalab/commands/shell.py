"""`pghalab shell` opens a shell on a node."""

from __future__ import annotations

import argparse
import asyncio

from pghalab.commands.lab_context import open_lab
from pghalab.commands.parser import CommandParser
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.ssh.shell import run_shell
from pghalab.lab.types import LabError
from pghalab.session.shells.ipc_server import ShellReporter

_SSH_SECONDS = 10.0
"""How long `shell` waits for its node."""


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Press Ctrl-] to leave it, even if the node hangs. The exit status is the shell's.",
        example="pghalab shell pgha1 -u postgres",
    )
    parser.add_argument("node", metavar="NODE", help="name or number of the node")
    parser.add_argument("-u", dest="user", choices=("root", "postgres"), default="root", help="user (default: root)")


def run(arguments: argparse.Namespace) -> int:
    """Open a shell on a node.

    It does not take the lock that gives one process control of the lab's containers, so the pghalab console can run
    meanwhile. That console receives the typed commands. It checks whether they complete a lesson's step, as if they
    were typed in its own shell.
    """

    async def open_shell() -> int:
        async with open_lab(arguments.lab) as lab:
            name = f"{lab.prefix}{arguments.node}" if arguments.node.isdigit() else arguments.node
            if name not in lab.nodes:
                raise LabError(f"The lab {lab.name} has no node {name}.", fix=f"Its nodes: {', '.join(lab.nodes)}")
            await lab.connect(name, _SSH_SECONDS)
            reporter = ShellReporter(lab_folder(lab.name))
            try:
                return await run_shell(lab.nodes[name], arguments.user, reporter)
            finally:
                await reporter.close()

    return asyncio.run(open_shell())
