"""Render the README of `pghalab export --real`: the installation steps, with their commands and machines."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict

from pghalab.config_export.machines import Machine
from pghalab.config_export.options import ExportOptions
from pghalab.config_export.templates import render_template
from pghalab.text import join_words


def make_readme(options: ExportOptions, requirements: str) -> str:
    """Return the README of an export. Patroni's version is read from `requirements`, the text of pip's file."""
    machines = options.machines
    servers = [machine for machine in machines if machine.database]
    members = [machine for machine in machines if machine.etcd]
    store = options.store
    shared = _SHARED_STORE if store.database else ""
    return render_template(
        "README.md",
        {
            **asdict(options.names),
            "table": "\n".join(
                f"| {machine.name} | {machine.address} | {', '.join(_programs(machine))} |" for machine in machines
            ),
            "pairs": " ".join(machine.pair for machine in machines),
            "copies": "\n".join(f"    scp -r {machine.name} root@{machine.address}:" for machine in machines),
            "all": _names(machines),
            "etcd": _names(members),
            "members": str(len(members)),
            "servers": _names(servers),
            "backup_machines": _names([machine for machine in machines if machine.database or machine.backups]),
            "first": servers[0].name,
            "others": _names(servers[1:]),
            "second": servers[1].name,
            "replicas": str(len(servers) - 1),
            "remaining": str(len(servers) - 2),
            "store": store.name,
            "store_address": store.address,
            "networks": join_words(options.list_networks()),
            "patroni_version": re.findall(r"(?m)^patroni==(\S+)", requirements)[0],
            "install_patroni": _INSTALL_PATRONI,
            "other_machines": " " + _OTHERS if len(servers) < len(machines) else "",
            "command": _command(options),
            "shared_store": shared.format(name=store.name),
            "addresses": ",".join(machine.address for machine in servers),
        },
    )


_SHARED_STORE = """\
The backups are on {name}, together with a copy of the data. A machine of their own is safer: add
`--backup-host NAME=ADDRESS` to the command that wrote these files.

"""

# Step 6 and the update have the same commands.
_INSTALL_PATRONI = """\
    python3 -m venv /opt/patroni
    /opt/patroni/bin/pip install --require-hashes -r requirements-build.txt
    /opt/patroni/bin/pip install --require-hashes --no-deps --no-build-isolation -r requirements.txt
    ln -sf /opt/patroni/bin/patronictl /usr/local/bin/
    install -m 644 patroni.service /etc/systemd/system/
    systemctl daemon-reload"""
_OTHERS = "On machines\nwithout a database, `apt upgrade` is enough."


def _command(options: ExportOptions) -> str:
    """Return the command that exports the same cluster again."""

    def pairs(hosts: Iterable[Machine]) -> str:
        return ",".join(machine.pair for machine in hosts)

    values = {
        "hosts": pairs(machine for machine in options.machines if machine.database),
        "etcd-hosts": pairs(machine for machine in options.machines if machine.etcd and not machine.database),
        "backup-host": options.store.pair,
        **asdict(options.names),
        "applications": ",".join(options.list_networks()) if options.applications else "",
    }
    words = " ".join(f"--{option} {value}" for option, value in values.items() if value)
    return f"pghalab export --real . --force {words}"


def _programs(machine: Machine) -> Iterable[str]:
    if machine.etcd:
        yield "etcd"
    if machine.database:
        yield "Patroni, PostgreSQL, HAProxy, PgBouncer"
    if machine.backups:
        yield "backups"


def _names(machines: Sequence[Machine]) -> str:
    return join_words([machine.name for machine in machines])
