"""The options of `pghalab export --real`, and the JSON file that stores them for the next export to that folder."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any

from pghalab import __version__
from pghalab.codec import from_json, to_json
from pghalab.config_export.machines import Machine, parse_networks
from pghalab.config_export.names import Names
from pghalab.lab.host.files import UnusableFile
from pghalab.lab.types import LabError

OPTIONS_FILE = "pghalab-export.json"
_FORMAT = 2


@dataclass(frozen=True)
class ExportOptions:
    """The machines of an export, its `--applications`, which is empty for the default, and its names."""

    machines: tuple[Machine, ...]
    applications: str
    names: Names

    @property
    def store(self) -> Machine:
        """The machine that stores the backups."""
        return next(machine for machine in self.machines if machine.backups)

    def list_networks(self) -> list[str]:
        """Return the networks from which `pg_hba` admits applications; raises LabError."""
        return [str(network) for network in parse_networks(self.applications, self.machines)]


def encode_options(options: ExportOptions) -> str:
    """Return the text of the options file."""
    return format_document({"format": _FORMAT, "pghalab": __version__, **to_json(options)})


def format_document(document: object) -> str:
    """Return JSON in a fixed layout, so that a reformatted file can be compared with its digest."""
    return json.dumps(document, indent=2, sort_keys=True) + "\n"


def decode_options(document: object) -> ExportOptions:
    """Return the options in the JSON of an options file; raises UnusableFile, and LabError for a newer format."""
    if not isinstance(document, dict):
        raise UnusableFile("it does not have the options of an export")
    migrated = _migrate(document)
    try:
        options: ExportOptions = from_json(ExportOptions, migrated)
    except ValueError as error:
        raise UnusableFile("an option is missing or invalid") from error
    if not any(machine.backups for machine in options.machines):
        raise UnusableFile("it names no machine for the backups")
    return options


def _migrate(document: dict[str, Any]) -> dict[str, Any]:
    """Return the JSON of an options file in the current format; raises UnusableFile, and LabError for a newer one."""
    version = document.get("format", 1)
    if not isinstance(version, int):
        raise UnusableFile("its format is not a number")
    if version > _FORMAT:
        raise LabError(f"{OPTIONS_FILE} was written by a newer pghalab.", fix="Update pghalab, and export again.")
    if version == 1:
        return {**document, "names": {"cluster": "pgha_patroni_cluster", "stanza": "pgha", "database": "shop"}}
    return document
