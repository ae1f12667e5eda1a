"""`pghalab export` writes files for the lab, or for the user's own machines."""

from __future__ import annotations

import argparse
import asyncio
from pathlib import Path

from pghalab.commands.lab_context import open_lab
from pghalab.commands.parser import CommandParser, report_ignored_lab
from pghalab.config_export.files import make_files
from pghalab.config_export.folder import write_folder
from pghalab.config_export.machines import describe_widened_networks, warn_about_even_members
from pghalab.config_export.names import Names
from pghalab.config_export.passwords import read_passwords
from pghalab.config_export.previous_export import PreviousExport, read_earlier_export
from pghalab.lab.deploy.lab_export import plan_export, to_compose_file, to_shell_script, write_file
from pghalab.lab.settings import LabSettings
from pghalab.lab.types import LabError
from pghalab.out import say, say_error


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "To print to standard output, use `-` as FILE. `--real` does not need a lab. It writes the course's "
        "configuration for your own Debian 13 machines, with synchronous replication, TLS, backups and alerts. Its "
        "README.md lists the steps to install it. With --force, it updates such a folder and names the machines that "
        "change. It keeps the passwords, the etcd hosts, the backup host and the networks, and it renames nothing. It "
        "also keeps files that you changed, and their new versions are written beside them. The options are stored in "
        "the folder's pghalab-export.json. If they cannot be read, the command changes nothing, and prints the options "
        "to add.",
        example="pghalab export --real cluster --hosts db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13",
    )
    parser.add_argument("--compose", metavar="FILE", help="write a Compose file")
    parser.add_argument("--script", metavar="FILE", help="write a shell script of docker commands")
    parser.add_argument("--real", metavar="FOLDER", help="write the configuration for your own machines")
    parser.add_argument("--hosts", metavar="LIST", help="database servers for --real: NAME=ADDRESS,...")
    parser.add_argument("--etcd-hosts", metavar="LIST", help="machines for etcd only: NAME=ADDRESS,...")
    parser.add_argument("--backup-host", metavar="HOST", help="machine for backups: NAME=ADDRESS (default: the last)")
    parser.add_argument("--applications", metavar="LIST", help="networks of your applications: 10.1.0.0/16,...")
    parser.add_argument("--cluster", metavar="NAME", help=f"Patroni's cluster name (default: {Names.cluster})")
    parser.add_argument("--stanza", metavar="NAME", help=f"pgBackRest's stanza (default: {Names.stanza})")
    parser.add_argument("--database", metavar="NAME", help=f"your database and its owner (default: {Names.database})")
    parser.add_argument("--force", action="store_true", help="overwrite existing files; --real keeps your changes")


def run(arguments: argparse.Namespace) -> int:
    """Write the lab as a Compose file, a shell script or both, or the configuration for other machines."""
    if arguments.real is not None:
        report_ignored_lab(arguments, "`--real` uses no lab.")
        return _export_own_machines(arguments)
    for option in ("hosts", "etcd_hosts", "backup_host", "applications", "cluster", "stanza", "database"):
        if getattr(arguments, option) is not None:
            raise LabError(f"`--{option.replace('_', '-')}` needs `--real FOLDER`.")
    if not arguments.compose and not arguments.script:
        raise LabError("No file to write.", fix="Add `--compose FILE`, `--script FILE` or both.")
    if arguments.compose == arguments.script == "-":
        raise LabError("Only one file can go to standard output.", fix="Name a file for the other.")
    read_only = {arguments.compose, arguments.script} <= {"-", None}

    async def read_settings() -> LabSettings:
        async with open_lab(arguments.lab, read_only=read_only) as lab:
            return lab.settings

    settings = asyncio.run(read_settings())
    plan = plan_export(settings, read_only=read_only)
    # A program may read the file from standard output.
    report = say_error if "-" in (arguments.compose, arguments.script) else say
    if arguments.compose == "-":
        say(to_compose_file(plan), end="")
    elif arguments.compose:
        write_file(Path(arguments.compose), to_compose_file(plan), force=arguments.force)
        report(f"{arguments.compose}: docker compose -p {settings.name} -f {arguments.compose} up -d")
    if arguments.script == "-":
        say(to_shell_script(plan), end="")
    elif arguments.script:
        write_file(Path(arguments.script), to_shell_script(plan), force=arguments.force, executable=True)
        report(f"{arguments.script}: sh {arguments.script} create, then sh {arguments.script} start")
    return 0


def _export_own_machines(arguments: argparse.Namespace) -> int:
    """Write the configuration for the user's own machines, which needs neither a lab nor an engine."""
    if arguments.compose or arguments.script:
        raise LabError("`--real` writes a folder of its own.", fix="Export the lab separately.")
    if arguments.real in ("", "-"):
        raise LabError("`--real` needs a folder.", fix="Add its name: `--real cluster`")
    if not arguments.hosts:
        raise LabError("No hosts.", fix="Add them: `--hosts db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13`")
    folder = Path(arguments.real)
    earlier = read_earlier_export(folder) if arguments.force else PreviousExport()
    names = {"cluster": arguments.cluster, "stanza": arguments.stanza, "database": arguments.database}
    given_names = {option: name for option, name in names.items() if name is not None}
    options = earlier.complete_options(
        arguments.hosts, arguments.etcd_hosts, arguments.backup_host or "", arguments.applications, given_names
    )
    machines = list(options.machines)
    servers = [machine.name for machine in machines if machine.database]
    passwords = read_passwords(folder, options.names.database, servers) if arguments.force else {}
    files = make_files(options, passwords)
    for path in write_folder(folder, files, force=arguments.force):
        say_error(f"{path} has your changes and was kept. Its new version is {path.name}.new.")
    for change in (*describe_widened_networks(options.applications), *earlier.describe_changes(options)):
        say_error(change)
    if remark := warn_about_even_members(machines):
        say_error(remark)
    say(f"{folder}: configuration for {len(machines)} machines. Begin with {folder / 'README.md'}.")
    return 0
