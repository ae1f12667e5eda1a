"""The passwords of the cluster that `pghalab export --real` configures: generated, or read from an earlier export."""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import partial
from pathlib import Path

import yaml

from pghalab.config_export.folder import list_current_files, read_digests
from pghalab.lab.types import LabError

NAMES = ("superuser", "replication", "restapi", "application")


def make_passwords() -> dict[str, str]:
    """Return a new random password for each account in `NAMES`."""
    return {name: secrets.token_hex(24) for name in NAMES}


def read_passwords(folder: Path, database: str, servers: Collection[str] = ()) -> dict[str, str]:
    """Return the passwords of an earlier export in `folder` by account; empty for a new folder.

    `servers` names the database servers of the new export. If the folder has files for any of them, the files of other
    servers are ignored. Raises LabError if a file cannot be read, or if two files have different passwords.
    """
    passwords: dict[str, str] = {}
    places: dict[str, Path] = {}
    for path, name, password in _find_passwords(folder, database, servers):
        if passwords.setdefault(name, password) != password:
            raise LabError(
                f"{places[name]} and {path} have different passwords ({name}).",
                fix="Write the one that the cluster uses in both files.",
            )
        places.setdefault(name, path)
    return passwords


def _find_passwords(folder: Path, database: str, servers: Collection[str]) -> Iterator[tuple[Path, str, str]]:
    """Yield (file, account, password) for each password in the exported files."""
    digests = read_digests(folder)
    readers: dict[str, Callable[[str], dict[str, str]]] = {
        "patroni.yaml": _read_patroni,
        "userlist.txt": partial(_read_userlist, role=database),
    }
    for file_name, read in readers.items():
        # If the folders were renamed, their passwords are still those of the cluster.
        paths = list_current_files(folder, file_name, digests) or sorted(folder.glob(f"*/{file_name}"))
        staying = [path for path in paths if path.parent.name in servers]
        for path in staying or paths:
            try:
                passwords = read(path.read_text(encoding="utf-8"))
            except (OSError, ValueError, LookupError, TypeError, yaml.YAMLError) as error:
                raise LabError(
                    f"Cannot read the passwords in {path}.", fix="Correct the file, or move it to another folder."
                ) from error
            for name, password in passwords.items():
                yield path, name, password


def _read_patroni(text: str) -> dict[str, str]:
    config = yaml.safe_load(text)
    roles = config["postgresql"]["authentication"]
    places = {**roles, "restapi": config["restapi"]["authentication"]}
    return {name: str(places[name]["password"]) for name in ("superuser", "replication", "restapi")}


def _read_userlist(text: str, role: str) -> dict[str, str]:
    match = re.search(rf'(?m)^"{role}"\s+"((?:[^"]|"")*)"', text)
    return {"application": match[1].replace('""', '"')} if match else {}


def quote_passwords(passwords: Mapping[str, str]) -> dict[str, str]:
    """Return template variables with each password escaped for YAML, SQL, userlist.txt and pg_service.conf."""
    values = {}
    for name, password in passwords.items():
        # A JSON string is a YAML string, too.
        plain = re.fullmatch(r"[0-9a-f]{48}", password)
        values[f"{name}_yaml"] = password if plain else json.dumps(password, ensure_ascii=False)
        values[f"{name}_sql"] = password.replace("'", "''")
        values[f"{name}_userlist"] = password.replace('"', '""')
        values[f"{name}_service"] = password
    return values
