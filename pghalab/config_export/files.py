"""Render the configuration files that `pghalab export --real` writes for each of the user's machines."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict

from pghalab.config_export.machines import Machine
from pghalab.config_export.options import OPTIONS_FILE, ExportOptions, encode_options
from pghalab.config_export.passwords import make_passwords, quote_passwords
from pghalab.config_export.readme import make_readme
from pghalab.config_export.templates import render_template
from pghalab.image.node_programs.paths import PG_BIN, PGDATA
from pghalab.lab.image.sources import IMAGE_FOLDER

_ALL = ("pgha.sh", "pgha.nft")
_ETCD = ("etcd.yaml", "etcd.service")
_DATABASE = ("patroni.yaml", "patroni.service", "haproxy.cfg", "pgbouncer.ini", "userlist.txt", "alerts")
_BACKUPS = ("pgbackrest-backup.service", "pgbackrest-backup.timer")
_YAML_WORDS = ("y", "n", "yes", "no", "on", "off", "true", "false", "null")
_TLS = ("ca-file=/pgha/certs/ca.crt", "cert-file=/pgha/certs/node.crt", "key-file=/pgha/certs/node.key")


def make_files(options: ExportOptions, passwords: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the text of each file by its relative path. Passwords that are not in `passwords` are generated.

    Raises LabError if the networks of the applications are invalid, or public by default.
    """
    machines = options.machines
    values = _cluster_values(options) | quote_passwords(make_passwords() | dict(passwords or {}))
    patroni = _read_requirements()
    files = {"README.md": make_readme(options, patroni["requirements.txt"]), OPTIONS_FILE: encode_options(options)}
    for machine in machines:
        machine_values = {
            **values,
            "name": machine.name,
            "name_yaml": _quote_name(machine.name),
            "address": machine.address,
        }
        names: list[str] = list(_ALL)
        if machine.etcd:
            names += _ETCD
        if machine.database:
            names += _DATABASE
        if machine.backups:
            names += _BACKUPS
        for name in names:
            files[f"{machine.name}/{name}"] = render_template(name, machine_values)
        if machine.database:
            files |= {f"{machine.name}/{name}": text for name, text in patroni.items()}
        if machine.database or machine.backups:
            files[f"{machine.name}/pgbackrest.conf"] = render_template(
                "pgbackrest.conf", machine_values | _backup_values(machine, options)
            )
    first = next(machine.name for machine in machines if machine.database)
    files[f"{first}/{options.names.database}.sql"] = render_template("database.sql", values)
    files[f"{first}/takeover.sql"] = render_template("takeover.sql", values)
    files["application/pg_service.conf"] = render_template("pg_service.conf", values)
    return files


def _quote_name(name: str) -> str:
    """Return a name for YAML, in quotes if a parser could take it for a number, a date or a keyword."""
    return f'"{name}"' if name[0].isdigit() or name.lower() in _YAML_WORDS else name


def _read_requirements() -> dict[str, str]:
    """Return pip's requirements files, by name, that install the lab's Patroni, which is newer than Debian's."""
    build = (IMAGE_FOLDER / "requirements-build.txt").read_text(encoding="utf-8")
    runtime = (IMAGE_FOLDER / "requirements.txt").read_text(encoding="utf-8")
    # Only the lab's containers need this package: they have no systemd.
    runtime = re.sub(r"(?m)^docker-systemctl-replacement==.*\\\n(    .*\n)+", "", runtime)
    return {
        "requirements-build.txt": f"# The package that builds some of those in requirements.txt.\n{build}",
        "requirements.txt": f"# Patroni and all packages that it needs, for /opt/patroni.\n{runtime}",
    }


def _cluster_values(options: ExportOptions) -> dict[str, str]:
    """Return the template variables that are the same on all machines."""
    machines = options.machines
    networks = options.list_networks()
    members = [machine for machine in machines if machine.etcd]
    servers = [machine for machine in machines if machine.database]
    return {
        **asdict(options.names),
        "cluster_yaml": _quote_name(options.names.cluster),
        "data_dir": PGDATA,
        "bin_dir": PG_BIN,
        "addresses": ", ".join(machine.address for machine in machines),
        "networks": ", ".join(networks),
        "initial_cluster": ",".join(f"{machine.name}=https://{machine.address}:2380" for machine in members),
        "etcd_endpoints": ",".join(f"https://{machine.address}:2379" for machine in members),
        "etcd_hosts": _lines("    - ", (f"{machine.address}:2379" for machine in members)),
        "members": str(len(members)),
        "replicas": str(len(servers) - 1),
        "database_addresses": ",".join(machine.address for machine in servers),
        "servers": _lines("  server ", (f"{machine.name} {machine.address}:5432" for machine in servers)),
        "rules": _lines("        - ", _list_rules(servers, networks, options.names.database)),
    }


def _list_rules(servers: Sequence[Machine], networks: Sequence[str], database: str) -> list[str]:
    """Return the `pg_hba` rules for the database servers and the applications."""
    addresses = [f"{server.address}/32" for server in servers]
    privileged = "all,replication postgres,replicator"
    return [
        *(f"hostssl {privileged} {address} scram-sha-256 clientcert=verify-ca" for address in addresses),
        # Without these, a later `host` rule of the user would admit both roles with a password alone.
        *(f"hostnossl {privileged} {address} reject" for address in addresses),
        *(f"hostssl {database} {database} {network} scram-sha-256" for network in (*addresses, *networks)),
    ]


def _backup_values(machine: Machine, options: ExportOptions) -> dict[str, str]:
    """Return the template variables for a machine's pgbackrest.conf.

    The machine with the backups connects to all database servers, and they connect to it. Addresses work without
    /etc/hosts, which cloud-init writes again at each boot.
    """
    store = options.store
    stanza = options.names.stanza
    others = [server for server in options.machines if server.database and server != machine]
    local = [f"pg1-path={PGDATA}"] if machine.database else []
    if machine != store:
        return {
            "purpose": f"the backups are on {store.name}.",
            "repository": _lines("repo1-host", (f"={store.address}", "-type=tls", *(f"-{option}" for option in _TLS))),
            "clients": f"tls-server-auth={store.name}={stanza}",
            "servers": _lines("", local),
        }
    servers = list(local)
    for number, server in enumerate(others, len(local) + 1):
        servers += [
            f"pg{number}-path={PGDATA}",
            f"pg{number}-host={server.address}",
            f"pg{number}-host-type=tls",
        ]
        servers += [f"pg{number}-host-{option}" for option in _TLS]
    return {
        "purpose": "it stores the backups of all database servers.",
        "repository": render_template("repository.conf", {}).rstrip(),
        "clients": _lines("tls-server-auth=", (f"{server.name}={stanza}" for server in others)),
        "servers": _lines("", servers),
    }


def _lines(start: str, items: Iterable[str]) -> str:
    return "\n".join(start + item for item in items)
