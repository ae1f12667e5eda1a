"""Recover the options of an earlier `pghalab export --real`, and compare them with those of a new export.

The options come from the export's options file. They are checked against the configuration files, which the user may
have edited. The *store* is the machine that stores the backups.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from pghalab.config_export.existing_config import (
    find_configured_backup_host,
    find_configured_etcd_hosts,
    find_configured_names,
    find_configured_networks,
)
from pghalab.config_export.folder import MAX_FILE_BYTES, Digests, read_digests
from pghalab.config_export.machines import Machine, parse_hosts, parse_machines
from pghalab.config_export.names import Names, parse_names
from pghalab.config_export.options import OPTIONS_FILE, ExportOptions, decode_options, format_document
from pghalab.lab.host.files import UnusableFile, read_json
from pghalab.lab.types import LabError

_MACHINE_FILES = ("etcd.yaml", "patroni.yaml", "pgbackrest.conf", "pgha.nft")


@dataclass(frozen=True)
class PreviousExport:
    """The export that a folder already contains. For a new folder, `options` is None and `problem` is empty.

    The `configured_` fields have the values in the configuration files, which may differ from `options`.
    """

    options: ExportOptions | None = None
    problem: str = ""
    """The reason why the options are unknown."""
    interrupted: bool = False
    configured_store: Machine | None = None
    configured_networks: Sequence[str] = ()
    configured_etcd_hosts: Sequence[Machine] = ()
    configured_names: Mapping[str, str] = field(default_factory=dict)

    def complete_options(
        self, servers: str, etcd_hosts: str | None, backup_host: str, applications: str | None, names: Mapping[str, str]
    ) -> ExportOptions:
        """Return the command line's options, with the earlier export's value for each option that is omitted.

        `names` has the names on the command line by option. Raises LabError if an earlier value is needed but unknown,
        if the configuration files contradict it, or if a name would change.
        """
        is_etcd_unsure = False
        if etcd_hosts is None:
            etcd_hosts, is_etcd_unsure = self._find_etcd_hosts(parse_hosts(servers))
        hosts = parse_machines(servers, etcd_hosts)
        problem = self.problem or self._find_contradiction(backup_host, applications)
        additions = self._list_additions(hosts, backup_host, applications) if problem else []
        if is_etcd_unsure:
            additions.append(f"- `--etcd-hosts {etcd_hosts}` keeps the members that etcd.yaml has.")
        if additions:
            raise LabError(
                problem or "etcd.yaml has members that the earlier export does not have.",
                fix="\n".join(["Nothing was changed. Run the command again with these additions:", *additions]),
            )
        if self.options and applications is None:
            applications = self.options.applications
        if self.options and not backup_host:
            backup_host = _find_backup_host(self.options.store, hosts)
        machines = parse_machines(servers, etcd_hosts, backup_host)
        return ExportOptions(tuple(machines), applications or "", self._complete_names(names))

    def _complete_names(self, given: Mapping[str, str]) -> Names:
        """Return the given names and the earlier ones; raises LabError if a name would change.

        With another scope, a server would leave the running cluster, and become a second leader. Another stanza has no
        backups, and another database has no rows.
        """
        earlier = asdict(self.options.names) if self.options else self.configured_names
        for option, name in given.items():
            if option in earlier and name not in (earlier[option], self.configured_names.get(option)):
                raise LabError(
                    f"The earlier export has the {option} {earlier[option]}, and new files cannot rename it.",
                    fix=f"Leave out `--{option}`. For a new cluster, export to another folder.",
                )
        return parse_names({**earlier, **given})

    def _find_etcd_hosts(self, servers: Sequence[Machine]) -> tuple[str, bool]:
        """Return the earlier `--etcd-hosts` without those now in `servers`, and whether that value is uncertain.

        It is uncertain if etcd.yaml lists a member that the stored options do not have.
        """
        names = {server.name for server in servers}
        members = [machine for machine in self.options.machines if machine.etcd] if self.options else []
        configured = [host.pair for host in self.configured_etcd_hosts if host.name not in names]
        # After an interruption, the stored options are newer than the files.
        if set(configured) - {member.pair for member in members} and not (self.options and self.interrupted):
            return ",".join(configured), True
        return ",".join(member.pair for member in members if not member.database and member.name not in names), False

    def _find_contradiction(self, backup_host: str, applications: str | None) -> str:
        """Return a message if the configuration files contradict a stored option that would be reused; else "".

        That happens after a manual edit, which updates neither the stored options nor their digest.
        """
        if self.options is None or self.interrupted:
            return ""
        store = self.options.store
        configured = self.configured_store
        if not backup_host and configured and configured.pair != store.pair:
            return f"The earlier export has the backups on {store.pair}, but pgbackrest.conf has {configured.pair}."
        if applications is None and self.configured_networks:
            for network in self.options.list_networks():
                if network not in self.configured_networks:
                    return f"The earlier export admits applications from {network}, but patroni.yaml has no such rule."
        return ""

    def _list_additions(self, hosts: Sequence[Machine], backup_host: str, applications: str | None) -> list[str]:
        """Return lines that suggest `--backup-host` and `--applications`, if the command line omits them.

        The suggested values are those in the configuration files.
        """
        lines = []
        if not backup_host:
            if self.configured_store:
                pair = _find_backup_host(self.configured_store, hosts)
                lines.append(f"- `--backup-host {pair}` keeps the backup machine that pgbackrest.conf has.")
            else:
                lines.append(f"- Your backup machine. If you never named one, add `--backup-host {hosts[-1].pair}`.")
        if applications is None:
            networks = ",".join(network for network in self.configured_networks if network != "samenet")
            if networks:
                lines.append(f"- `--applications {networks}` keeps the networks that patroni.yaml has.")
            else:
                lines.append("- The networks of your applications. If you never named any, add `--applications ''`.")
        return lines

    def describe_changes(self, new: ExportOptions) -> Iterator[str]:
        """Yield a warning for each change that needs more than installing the new files on a running cluster."""
        store = new.store
        networks = ", ".join(new.list_networks())
        result = f"The new files send the backups to {store.name}, and admit applications from {networks}."
        if self.problem:
            yield f"The earlier options are unknown, so changes are not listed. {result}"
        elif self.interrupted:
            yield f"The last export was interrupted, so its changes are not listed. {result}"
        if self.options is None:
            return
        yield from _describe_machines(self.options.machines, new.machines)
        old_store = self.options.store
        if old_store.name != store.name:
            yield (
                f"The backups move from {old_store.name} to {store.name}, which has none yet. "
                f"Keep those on {old_store.name}."
            )
        old_networks = ", ".join(self.options.list_networks())
        if old_networks != networks:
            yield (
                f"The new files admit applications from {networks} instead of {old_networks}. "
                "On a running cluster, change `pg_hba` with `patronictl edit-config`."
            )


def _find_backup_host(store: Machine, hosts: Sequence[Machine]) -> str:
    """Return the `--backup-host` that keeps the backups on `store`; empty if that host was removed from the cluster."""
    for host in hosts:
        if host.name == store.name:
            return host.pair
    # A machine that only stores backups is in no list of hosts.
    return "" if store.etcd else store.pair


def _describe_machines(old_machines: Sequence[Machine], new_machines: Sequence[Machine]) -> Iterator[str]:
    before = {machine.name: machine for machine in old_machines}
    after = {machine.name: machine for machine in new_machines}
    for name, new in after.items():
        old = before.get(name)
        if new.etcd and not (old and old.etcd):
            yield (
                f"{name} is a new etcd member, but its etcd.yaml is for a new cluster. "
                "To join a running one, it must be added first, as in lesson 16."
            )
        if old and old.address != new.address:
            yield f"{name} moves from {old.address} to {new.address}. Its certificate has the old address."
        if new.database and not (old and old.database):
            yield (
                f"{name} is a new database server. A running cluster refuses it until it has the `pg_hba` rules "
                "of the other servers. Add them with `patronictl edit-config`."
            )
    for name, old in before.items():
        now = after.get(name)
        if old.etcd and not (now and now.etcd):
            yield f"{name} is no longer an etcd member. Remove it from a running etcd, as in lesson 16."
        elif old.database and not (now and now.database):
            yield f"{name} is no longer a database server. The new files have no `pg_hba` rules for it."


def read_earlier_export(folder: Path) -> PreviousExport:
    """Return the export that a folder already has; raises LabError for unreadable digests or a newer format."""
    digests = read_digests(folder)
    options = None
    problem = ""
    try:
        options = _read_options_file(folder, digests)
    except UnusableFile as error:
        problem = f"Cannot read the earlier options from {folder / OPTIONS_FILE}: {error}."
    if options is None and not problem and _has_export(folder, digests):
        problem = f"Cannot read the earlier options of {folder}: {OPTIONS_FILE} is missing, or contradicts the files."
    names = find_configured_names(folder, digests)
    database = options.names.database if options else Names(**names).database
    return PreviousExport(
        options,
        problem,
        interrupted=bool(digests.unfinished),
        configured_store=find_configured_backup_host(folder, digests),
        configured_networks=sorted(find_configured_networks(folder, digests, database)),
        configured_etcd_hosts=find_configured_etcd_hosts(folder, digests),
        configured_names=names,
    )


def _has_export(folder: Path, digests: Digests) -> bool:
    if digests.finished or (folder / OPTIONS_FILE).exists():
        return True
    return any(path for name in _MACHINE_FILES for path in folder.glob(f"*/{name}"))


def _read_options_file(folder: Path, digests: Digests) -> ExportOptions | None:
    """Return the options in the options file; None if it is missing or may be outdated. Raises UnusableFile."""
    try:
        document = read_json(folder / OPTIONS_FILE, MAX_FILE_BYTES)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise UnusableFile(error.strerror) from error
    options = decode_options(document)
    if not digests.find(OPTIONS_FILE):
        return options if _matches_configuration(options, folder, digests) else None
    if not digests.is_exported(OPTIONS_FILE, format_document(document)):
        raise UnusableFile("it was changed after the export")
    return options


def _matches_configuration(options: ExportOptions, folder: Path, digests: Digests) -> bool:
    """Return whether the configuration files have the etcd members, the backups and the networks of these options."""
    members = {machine.name for machine in options.machines if machine.etcd}
    if not members or not members <= {path.parent.name for path in folder.glob("*/etcd.yaml")}:
        return False
    store = find_configured_backup_host(folder, digests)
    if store is None or store.pair != options.store.pair:
        return False
    try:
        return set(options.list_networks()) == find_configured_networks(folder, digests, options.names.database)
    except (LabError, ValueError):
        return False
