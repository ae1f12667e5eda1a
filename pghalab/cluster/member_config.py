"""Read the settings that no service reports, such as credentials, from patroni.yaml and other files on the nodes."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final
from urllib.parse import urlsplit

from pghalab.cluster.config_load import ConfigLoad, build_load_command, parse_load
from pghalab.cluster.curl import ClientCredentials
from pghalab.cluster.login import LoginTarget
from pghalab.cluster.postgres import LOOPBACK_HOSTS
from pghalab.cluster.services import parse_output
from pghalab.image.node_programs import discovery
from pghalab.image.node_programs.discovery import MAX_CONFIG_BYTES, Account, NodeServices
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node

log = logging.getLogger(__name__)

TIMEOUT_SECONDS: Final = 10.0

# The file is read before its date, so that an edit in between does not count as loaded.
COMMAND: Final = f"""{discovery.COMMAND}
echo '--- loaded'
{build_load_command("patroni", PATRONI_YAML)}
echo '--- source'
if [ -e {PGDATA}/standby.signal ] && source=$(grep -m1 ^primary_conninfo {PGDATA}/postgresql.conf); then
    passfile=${{source#* passfile=}}
    printf '%s\\n' "$source" "$(head -c {MAX_CONFIG_BYTES} "${{passfile%% *}}")"
fi
"""
"""The shell script whose output `fetch_config` parses. That output contains passwords."""


@dataclass(frozen=True, slots=True)
class MemberConfig:
    """The settings in a node's patroni.yaml; empty if it cannot be read."""

    etcd_hosts: tuple[str, ...] = ()
    """The hosts at which Patroni contacts etcd, without their ports."""
    server_host: str = ""
    """The address or socket directory at which Patroni reaches its own PostgreSQL; empty until that is running."""
    server_port: int = discovery.POSTGRES_PORT
    replication_user: str = ""
    has_pre_promote: bool = False
    superuser: LoginTarget | None = None
    replication: LoginTarget | None = None
    rewind: LoginTarget | None = None
    api_identity: ClientCredentials | None = None
    """This field and the three before it are the credentials that Patroni is using, without a host; None if unknown."""
    etcd_identity: ClientCredentials = field(default_factory=ClientCredentials)
    uses_pg_rewind: bool | None = None
    """None if the file leaves that to the dynamic configuration."""
    load: ConfigLoad | None = None
    """When Patroni last loaded the file, and when it was changed; None if Patroni is not running."""

    @property
    def has_unloaded_edit(self) -> bool:
        """Whether the file has changed since the running Patroni read it."""
        return self.load is not None and not self.load.is_current


_UNREAD: Final = MemberConfig()


async def fetch_config(node: Node, earlier: MemberConfig = _UNREAD) -> MemberConfig:
    """Return the settings of a node's Patroni; raises LabError.

    `earlier` is the result of the previous call. If patroni.yaml was edited but Patroni has not reloaded it, those
    settings are returned, because Patroni is still using them.
    """
    output = await node.run(COMMAND, timeout=TIMEOUT_SECONDS)
    services = parse_output(node, output.stdout)
    loaded, _, source = output.stdout.rpartition("--- loaded\n")[2].partition("--- source\n")
    load = parse_load(node, loaded)
    if load is not None and load.is_current:
        config = _build_config(services)
    elif load is not None and earlier.load is not None and earlier.load.loaded_at == load.loaded_at:
        config = earlier
    else:
        config = replace(_build_config(services), superuser=None, replication=None, rewind=None, api_identity=None)
    own_login = services.list_logins("")[0]
    server_host = own_login.host if services.has_server else ""
    config = replace(config, load=load, server_host=server_host, server_port=own_login.port)
    if account := _parse_replication_login(source):
        config = replace(config, replication=account, replication_user=account.user)
    return config


def _parse_replication_login(text: str) -> LoginTarget | None:
    """Return a replica's login from its `primary_conninfo` and its password file, which Patroni keeps current."""
    setting, _, passfile = text.partition("\n")
    options = dict(re.findall(r"(\w+)=([^ ']+)", setting))
    fields = [re.sub(r"\\(.)", r"\1", part) for part in re.findall(r"(?:\\.|[^:\n])+", passfile)]
    # For pg_rewind, Patroni writes another user into the same file.
    if len(fields) < 5 or fields[3] != options.get("user"):
        return None
    account = discovery.parse_account({**options, "username": fields[3], "password": fields[4]})
    return _build_target(account, replicates=True)


def _build_target(account: Account | None, *, replicates: bool = False) -> LoginTarget | None:
    if account is None:
        return None
    return LoginTarget("", account.user, replicates=replicates, password=account.password, options=account.options)


def _parse_api_identity(config: Mapping[str, Any]) -> ClientCredentials:
    """Return the credentials that Patroni sends to other members' REST APIs (`PatroniRequest` in its request.py)."""
    client = config.get("ctl") or {}
    account = client.get("authentication") or (config.get("restapi") or {}).get("authentication")
    login = f"{account.get('username')}:{account.get('password')}" if account else ""
    return ClientCredentials(str(client.get("certfile") or ""), str(client.get("keyfile") or ""), login)


def _build_config(services: NodeServices) -> MemberConfig:
    """Return the settings in a node's patroni.yaml; empty settings if it is invalid."""
    config = services.patroni_config
    try:
        server = config.get("postgresql", {})
        etcd = config["etcd3"]
        return MemberConfig(
            etcd_hosts=_parse_hosts(etcd),
            replication_user=services.replication.user if services.replication else "",
            has_pre_promote=bool(server.get("pre_promote")),
            superuser=_build_target(services.superuser),
            replication=_build_target(services.replication, replicates=True),
            rewind=_build_target(services.rewind),
            api_identity=_parse_api_identity(config),
            etcd_identity=ClientCredentials(str(etcd.get("cert") or ""), str(etcd.get("key") or "")),
            uses_pg_rewind=bool(server["use_pg_rewind"]) if "use_pg_rewind" in server else None,
        )
    except (LookupError, TypeError, AttributeError, ValueError):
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

    async def poll(self, name: str) -> bool:
        """Read the files of a node; return whether it answered."""
        try:
            self._configs[name] = await fetch_config(self._nodes[name], self.get(name))
        except LabError as error:
            log.debug("%s: its settings are unknown: %s", name, error.what)
            return False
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
