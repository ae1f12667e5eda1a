"""Read machines, networks and names from the configuration files of an earlier `pghalab export --real`.

A new export checks the saved options against these files, or suggests options if the saved ones cannot be read.
`digests` are the checksums of the exported files, which show whether the user has edited a file.
"""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

from pghalab.config_export.folder import Digests, list_current_files, read_versions
from pghalab.config_export.machines import Machine
from pghalab.config_export.names import NAME_PATTERN

_ADDRESS = r"\d+(?:\.\d+){3}"
_NAME_PATTERNS_BY_OPTION = {
    "cluster": rf"(?m)^scope: \W?({NAME_PATTERN})",
    "stanza": rf"--stanza=({NAME_PATTERN})",
    "database": rf"(?m)^ *- hostssl (?!all )({NAME_PATTERN}) \1 ",
}


def find_configured_names(folder: Path, digests: Digests) -> dict[str, str]:
    """Return the names in the servers' patroni.yaml by option. The user's version of a file counts, not its `.new`."""
    names: dict[str, str] = {}
    for path in list_current_files(folder, "patroni.yaml", digests):
        for text in reversed(read_versions(folder, f"{path.parent.name}/{path.name}", digests)):
            for option, pattern in _NAME_PATTERNS_BY_OPTION.items():
                if match := re.search(pattern, text):
                    names.setdefault(option, match[1])
    return names


def find_configured_backup_host(folder: Path, digests: Digests) -> Machine | None:
    """Return the pgBackRest repository host in the servers' pgbackrest.conf; None if they name none, or several."""
    stores = set()
    for text in _read_all(folder, "pgbackrest.conf", digests):
        host = re.search(r"(?m)^repo1-host=(\S+)", text)
        peer = re.search(r"(?m)^tls-server-auth=([\w-]+)=", text)
        if not host or not peer:
            continue
        name = peer[1]
        store_text = _read_newest(folder, f"{name}/pgbackrest.conf", digests)
        address = re.search(rf"(?m)^tls-server-address=({_ADDRESS})$", store_text)
        # The files of pghalab 0.2 connect by name.
        if not address or host[1] not in (name, address[1]):
            return None
        stores.add(Machine(name, address[1], etcd=False, database=False, backups=True))
    return stores.pop() if len(stores) == 1 else None


def find_configured_networks(folder: Path, digests: Digests, database: str) -> set[str]:
    """Return the application networks that the `pg_hba` rules of every database server allow."""
    name = re.escape(database)
    networks_of_servers = []
    for text in _read_all(folder, "patroni.yaml", digests):
        clients = re.findall(rf"(?m)^ *- host(?:ssl)? {name} {name} ({_ADDRESS}/\d+|samenet) ", text)
        # Each server has such a rule too, for its HAProxy.
        servers = re.findall(r"(?m)^ *- hostssl \S*replication \S*replicator (\S+) ", text)
        networks_of_servers.append(set(Counter(clients) - Counter(servers)))
    return set.intersection(*networks_of_servers) if networks_of_servers else set()


def find_configured_etcd_hosts(folder: Path, digests: Digests) -> list[Machine]:
    """Return the members in any etcd.yaml that are not database servers."""
    servers = {path.parent.name for path in list_current_files(folder, "patroni.yaml", digests)}
    addresses: dict[str, str] = {}
    for text in _read_all(folder, "etcd.yaml", digests):
        for line in re.findall(r"(?m)^initial-cluster:.*", text):
            addresses.update(re.findall(rf"([\w-]+)=https?://({_ADDRESS})", line))
    return [Machine(name, address, database=False) for name, address in addresses.items() if name not in servers]


def _read_all(folder: Path, file_name: str, digests: Digests) -> list[str]:
    """Return the text of the file `file_name` in each machine's folder."""
    names = [f"{path.parent.name}/{file_name}" for path in list_current_files(folder, file_name, digests)]
    return [_read_newest(folder, name, digests) for name in names]


def _read_newest(folder: Path, name: str, digests: Digests) -> str:
    versions = read_versions(folder, name, digests)
    return versions[0] if versions else ""
