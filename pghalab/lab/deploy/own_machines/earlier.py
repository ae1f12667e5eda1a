"""The cluster of an earlier export, and what a new export changes for it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from pghalab.lab.deploy.own_machines.machines import Machine
from pghalab.lab.types import LabError

_ROW = re.compile(r"(?m)^\| *(\S+) *\| *(\d+(?:\.\d+){3}) *\|(.*)\|")
_APPLICATIONS = re.compile(r"pghalab export --real \. --force .*--applications (\S+)")


@dataclass(frozen=True)
class EarlierExport:
    """The machines of an earlier export and its `--applications`. A new folder has none."""

    machines: Sequence[Machine] = ()
    applications: str = ""

    def find_backup_host(self, machines: Sequence[Machine]) -> str:
        """Return the `--backup-host` that leaves the backups where they are; empty if their server was removed."""
        store = next((machine for machine in self.machines if machine.backups), None)
        if store is None:
            return ""
        for machine in machines:
            if machine.name == store.name:
                return f"{machine.name}={machine.address}"
        # A machine that only stores backups is in no list of hosts.
        return "" if store.etcd else f"{store.name}={store.address}"

    def describe_changes(self, machines: Sequence[Machine]) -> Iterator[str]:
        """Yield each difference that the new files alone do not bring to a running cluster."""
        if not self.machines:
            return
        before, after = ({machine.name: machine for machine in group} for group in (self.machines, machines))
        for name, new in after.items():
            old = before.get(name)
            if new.etcd and not (old and old.etcd):
                yield (
                    f"{name} is a new etcd member, but its etcd.yaml is for a new cluster. "
                    "To join a running one, it must be added first, as in lesson 16."
                )
            elif old and old.address != new.address:
                yield f"{name} moves from {old.address} to {new.address}. Its certificate has the old address."
            if new.database and not (old and old.database):
                yield (
                    f"{name} is a new database server. A running cluster refuses it until you add its `pg_hba` rules "
                    "from patroni.yaml with `patronictl edit-config`."
                )
        for name, old in before.items():
            now = after.get(name)
            if old.etcd and not (now and now.etcd):
                yield f"{name} is no longer an etcd member. Remove it from a running etcd, as in lesson 16."
            if old.backups and not (now and now.backups):
                store = next(machine.name for machine in machines if machine.backups)
                yield f"The backups move from {name} to {store}, which has none yet. Keep those on {name}."


def read_earlier_export(folder: Path) -> EarlierExport:
    """Return what the newest README of a folder says, which every release writes; raises LabError."""
    # README.md.new exists if the user had changed README.md at the last export.
    for path in (folder / "README.md.new", folder / "README.md"):
        try:
            text = path.read_text(encoding="utf-8", errors="replace")
        except FileNotFoundError:
            continue
        except OSError as error:
            raise LabError(f"Cannot read {path}: {error.strerror}.") from error
        machines = [
            Machine(name, address, etcd="etcd" in runs, database="PostgreSQL" in runs, backups="backups" in runs)
            for name, address, runs in _ROW.findall(text)
        ]
        applications = _APPLICATIONS.search(text)
        return EarlierExport(machines, applications[1] if applications else "")
    return EarlierExport()
