"""Read the settings that no service reports, such as credentials, from patroni.yaml and other files on the nodes."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Final
from urllib.parse import urlsplit

import yaml

from pghalab.cluster.config_load import ConfigLoad, build_load_command, parse_load
from pghalab.cluster.curl import ClientCredentials
from pghalab.cluster.login import LoginTarget
from pghalab.cluster.postgres import DEFAULT_LISTENER, LOOPBACK_HOSTS, Listener
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

PID_FILE: Final = f"{PGDATA}/postmaster.pid"
TIMEOUT_SECONDS: Final = 10.0
MAX_CONFIG_BYTES: Final = 65536
_SEPARATOR: Final = "--- patroni.yaml"
_SWITCHES: Final = ("use_pg_rewind", "use_unix_socket", "use_unix_socket_repl")
_LIBPQ_OPTIONS: Final = ("sslmode", "sslcert", "sslkey", "sslrootcert", "sslcrl", "gssencmode", "channel_binding")

COMMAND: Final = f"""cat {PID_FILE}
config=$(head -c {MAX_CONFIG_BYTES} {PATRONI_YAML})
echo '--- loaded'
{build_load_command("patroni", PATRONI_YAML)}
echo '--- source'
if [ -e {PGDATA}/standby.signal ] && source=$(grep -m1 ^primary_conninfo {PGDATA}/postgresql.conf); then
    passfile=${{source#* passfile=}}
    printf '%s\\n' "$source" "$(head -c {MAX_CONFIG_BYTES} "${{passfile%% *}}")"
fi
printf '%s\\n' '{_SEPARATOR}' "$config"
"""
"""The shell script whose output `fetch_config` parses. That output contains passwords."""


@dataclass(frozen=True, slots=True)
class MemberConfig:
    """The settings in a node's patroni.yaml; empty if it cannot be read."""

    etcd_hosts: tuple[str, ...] = ()
    """The hosts at which Patroni contacts etcd, without their ports."""
    replication_user: str = ""
    has_pre_promote: bool = False
    superuser: LoginTarget | None = None
    replication: LoginTarget | None = None
    rewind: LoginTarget | None = None
    api_identity: ClientCredentials | None = None
    """This field and the three before it are the credentials that Patroni is using, without a host; None if unknown."""
    etcd_identity: ClientCredentials = field(default_factory=ClientCredentials)
    switches: Mapping[str, bool] = field(default_factory=dict)
    """The boolean settings under `postgresql` that decide which connections Patroni opens, such as `use_pg_rewind`."""
    load: ConfigLoad | None = None
    """When Patroni last loaded the file, and when it was changed; None if Patroni is not running."""

    @property
    def has_unloaded_edit(self) -> bool:
        """Whether the file has changed since the running Patroni read it."""
        return self.load is not None and not self.load.is_current


_UNREAD: Final = MemberConfig()


async def fetch_config(node: Node, earlier: MemberConfig = _UNREAD) -> tuple[MemberConfig, Listener | None]:
    """Return the settings of a node's Patroni, and where its server listens if it is running; raises LabError.

    `earlier` is the result of the previous call. If patroni.yaml was edited but Patroni has not reloaded it, those
    settings are returned, because Patroni is still using them.
    """
    output = await node.run(COMMAND, timeout=TIMEOUT_SECONDS)
    rest, _, text = output.stdout.partition(f"{_SEPARATOR}\n")
    rest, _, source = rest.partition("--- source\n")
    pid_file, _, loaded = rest.partition("--- loaded\n")
    load = parse_load(node, loaded)
    if load is not None and load.is_current:
        config = parse_config(text)
    elif load is not None and earlier.load is not None and earlier.load.loaded_at == load.loaded_at:
        config = earlier
    else:
        config = replace(parse_config(text), superuser=None, replication=None, rewind=None, api_identity=None)
    config = replace(config, load=load)
    if account := _parse_replication_login(source):
        config = replace(config, replication=account, replication_user=account.user)
    return config, parse_listener(pid_file)


def _parse_replication_login(text: str) -> LoginTarget | None:
    """Return a replica's login from its `primary_conninfo` and its password file, which Patroni keeps current."""
    setting, _, passfile = text.partition("\n")
    options = dict(re.findall(r"(\w+)=([^ ']+)", setting))
    fields = [re.sub(r"\\(.)", r"\1", part) for part in re.findall(r"(?:\\.|[^:\n])+", passfile)]
    # For pg_rewind, Patroni writes another user into the same file.
    if len(fields) < 5 or fields[3] != options.get("user"):
        return None
    return _parse_account({**options, "username": fields[3], "password": fields[4]}, replicates=True)


def _parse_account(section: Mapping[str, Any] | None, *, replicates: bool = False) -> LoginTarget | None:
    if not section or not section.get("username"):
        return None
    options = tuple(f"{name}='{section[name]}'" for name in _LIBPQ_OPTIONS if name in section)
    password = str(section.get("password") or "")
    return LoginTarget("", user=str(section["username"]), replicates=replicates, password=password, options=options)


def _parse_api_identity(config: Mapping[str, Any]) -> ClientCredentials:
    """Return the credentials that Patroni sends to other members' REST APIs (`PatroniRequest` in its request.py)."""
    client = config.get("ctl") or {}
    account = client.get("authentication") or (config.get("restapi") or {}).get("authentication")
    login = f"{account.get('username')}:{account.get('password')}" if account else ""
    return ClientCredentials(str(client.get("certfile") or ""), str(client.get("keyfile") or ""), login)


def parse_listener(pid_file: str) -> Listener | None:
    """Return the port and the first address in postmaster.pid (PostgreSQL manual: Database File Layout)."""
    lines = [line.strip() for line in pid_file.splitlines()]
    if len(lines) < 6:
        return None
    port = lines[3]
    address = lines[5]
    if not port.isdecimal() or not address:
        return None
    return Listener(address, int(port))


# The same few files are read again and again.
@lru_cache(16)
def parse_config(text: str) -> MemberConfig:
    """Return the settings in the text of a patroni.yaml; empty settings if it is invalid."""
    try:
        config = yaml.safe_load(text)
        server = config.get("postgresql", {})
        accounts = server.get("authentication", {})
        etcd = config["etcd3"]
        return MemberConfig(
            etcd_hosts=_parse_hosts(etcd),
            replication_user=str(accounts.get("replication", {}).get("username", "")),
            has_pre_promote=bool(server.get("pre_promote")),
            superuser=_parse_account(accounts.get("superuser")),
            replication=_parse_account(accounts.get("replication"), replicates=True),
            rewind=_parse_account(accounts.get("rewind", accounts.get("superuser"))),
            api_identity=_parse_api_identity(config),
            etcd_identity=ClientCredentials(str(etcd.get("cert") or ""), str(etcd.get("key") or "")),
            switches={name: bool(server[name]) for name in _SWITCHES if name in server},
        )
    except (yaml.YAMLError, LookupError, TypeError, AttributeError, ValueError, RecursionError):
        return _UNREAD


def _parse_hosts(section: Mapping[str, Any]) -> tuple[str, ...]:
    hosts = section.get("hosts") or section.get("host") or section["url"]
    entries = hosts.split(",") if isinstance(hosts, str) else hosts
    addresses = [urlsplit(f"//{entry.strip().rpartition('//')[2]}") for entry in entries]
    return tuple(address.hostname for address in addresses if address.hostname)


class MemberConfigReader:
    """Polls each node's patroni.yaml and the address of its PostgreSQL, and stores the last results."""

    def __init__(self, nodes: Mapping[str, Node]) -> None:
        self._nodes = nodes
        self._configs: dict[str, MemberConfig] = {}
        self.listeners: dict[str, Listener] = {}

    async def poll(self, name: str) -> bool:
        """Read the files of a node; return whether it answered."""
        try:
            config, listener = await fetch_config(self._nodes[name], self.get(name))
        except LabError as error:
            log.debug("%s: its settings are unknown: %s", name, error.what)
            return False
        self.listeners[name] = listener or DEFAULT_LISTENER
        self._configs[name] = config
        return True

    def get(self, name: str) -> MemberConfig:
        """Return the last settings of a node."""
        return self._configs.get(name, _UNREAD)

    def list_etcd_nodes(self, members: Iterable[str]) -> tuple[str, ...]:
        """Return the etcd hosts in the configuration of these Patroni members, as node names where possible."""
        return tuple(sorted({self._find_node(host, name) for name in members for host in self.get(name).etcd_hosts}))

    def _find_node(self, host: str, reader: str) -> str:
        """Return the node to which `host` refers in the configuration of the node `reader`; otherwise `host` itself."""
        if host in LOOPBACK_HOSTS:
            return reader
        for number, node in enumerate(self._nodes.values(), 1):
            if host in (node.name.lower(), node.address, f"etcd{number}"):
                return node.name
        return host
