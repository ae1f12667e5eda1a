"""The `patroni_yaml` check, which judges a patroni.yaml by its meaning, before Patroni has run with it.

Patroni's own validator comes first. It accepts values with which no replica could join, such as the address of another
node, so the sections are then compared with the lab.
"""

from __future__ import annotations

import asyncio
import shlex
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from weakref import WeakKeyDictionary

from pghalab.cluster import etcd, patroni, postgres
from pghalab.course.checks.addresses import ANY_HOST, LOOPBACK, ExpectedAddresses, parse_addresses
from pghalab.course.checks.base import FLAG, ON, TEXT, TEXTS, CheckContext, CheckType
from pghalab.course.checks.hba_rules import find_method
from pghalab.course.checks.node_files import YamlError, get_value, parse_node_yaml
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import NO_EXPECTATION, CheckResult
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.redact import Secrets, list_secrets
from pghalab.text import one_line

VALIDATOR_TIMEOUT_SECONDS: Final = 15.0
VALIDATION_TTL_SECONDS: Final = 30.0
"""How long the validator's result is reused for an unchanged file. A run takes half a second of processor time.

The result cannot be reused forever, because the validator also connects to etcd.
"""
MAX_SHOWN_ERRORS: Final = 2
_PASSWORD_METHODS: Final = ("scram-sha-256", "md5")
_INITDB_RULE: Final = "host all all 127.0.0.1/32 trust"
_LAB_ROLES: Final = {"superuser": "postgres", "replication": "replicator"}

Config = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class _Validation:
    text: str
    errors: tuple[str, ...]
    expires: float


_validations_by_node: WeakKeyDictionary[Node, _Validation] = WeakKeyDictionary()


async def patroni_yaml(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the top-level keys in `sections` would work on a node; by default all that a first leader needs.

    With `lab_logins`, the file must also have the roles and the password of the lab's cluster.
    """
    path = str(params["path"])
    sections = [str(section) for section in params.get("sections", ())]

    async def check_node(node: Node) -> tuple[bool, str]:
        problem = await _find_problem(ctx.probe, node, path, sections, lab_logins=bool(params.get("lab_logins")))
        return not problem, problem or "correct"

    return await ctx.per_node(params.get("on"), path, NO_EXPECTATION, check_node)


async def _find_problem(
    probe: ClusterProbe, node: Node, path: str, sections: Sequence[str], *, lab_logins: bool
) -> str:
    file = await probe.file(node, path)
    if file is None or not file.text.strip():
        return "nothing is saved in the file yet"
    try:
        config = await asyncio.to_thread(parse_node_yaml, path, file.text)
    except YamlError as error:
        return f"line {error.line} is not valid YAML: {error.message}"
    if not isinstance(config, Mapping):
        return "the file has no `key: value` lines; a space must follow the colon"
    errors = await _validate(probe, node, path, file.text)
    sections = sections or ["scope", *_RULES, *config]
    if errors := [error for error in errors if error.split()[0].partition(".")[0] in sections]:
        quoted = "; ".join(error.removesuffix(".") for error in errors[:MAX_SHOWN_ERRORS])
        return Secrets(list_secrets(config)).redact(f"Patroni's validator: {quoted}")
    for section, find_problems in _RULES.items():
        if section not in sections:
            continue
        if not config.get(section):
            return f"{section} is missing or empty"
        if problem := next(find_problems(config, node, probe), ""):
            return problem
    return next(_check_lab_logins(config, probe), "") if lab_logins else ""


async def _validate(probe: ClusterProbe, node: Node, path: str, text: str) -> Sequence[str]:
    """Return the errors that Patroni's validator prints; raises LabError if it crashes."""
    cached = _validations_by_node.get(node)
    if cached is not None and cached.text == text and time.monotonic() < cached.expires:
        return cached.errors
    command = f"patroni --validate-config --ignore-listen-port {shlex.quote(path)}"
    result = await probe.run(node, command, user="postgres", timeout=VALIDATOR_TIMEOUT_SECONDS)
    errors = tuple(" ".join(line.split()) for line in result.stderr.splitlines() if line.strip())
    if result.exit_status and (not errors or "Traceback" in result.stderr):
        reason = one_line(errors[-1]) if errors else f"exit status {result.exit_status}"
        raise LabError(f"Patroni's validator cannot read the file: {reason}")
    _validations_by_node[node] = _Validation(text, errors, time.monotonic() + VALIDATION_TTL_SECONDS)
    return errors


def _check_name(config: Config, node: Node, probe: ClusterProbe) -> Iterator[str]:
    if config["name"] != node.name:
        yield f"name is {config['name']}, but this member is {node.name}"


def _check_restapi(config: Config, node: Node, probe: ClusterProbe) -> Iterator[str]:
    return _check_addresses(config, "restapi", patroni.PORT, node)


def _check_etcd(config: Config, node: Node, probe: ClusterProbe) -> Iterator[str]:
    hosts = get_value(config, "etcd3", "hosts") or get_value(config, "etcd3", "host")
    if not hosts:
        yield "etcd3.hosts is missing"
        return
    # The validator has connected to each of them.
    for address in parse_addresses(hosts):
        if address.port != etcd.PORT:
            yield f"etcd3.hosts has port {address.port}, but etcd's clients use {etcd.PORT}"


def _check_postgresql(config: Config, node: Node, probe: ClusterProbe) -> Iterator[str]:
    yield from _check_addresses(config, "postgresql", postgres.PORT, node)
    data_dir = str(get_value(config, "postgresql", "data_dir"))
    if data_dir.rstrip("/") != PGDATA:
        yield f"postgresql.data_dir is {data_dir}, not {PGDATA}"
    for account in ("superuser", "replication"):
        if not get_value(config, "postgresql", "authentication", account, "password"):
            yield f"postgresql.authentication.{account} has no password"


def _check_addresses(config: Config, section: str, port: int, node: Node) -> Iterator[str]:
    """Yield the reasons why the other nodes could not reach a program at its `connect_address`."""
    advertised = get_value(config, section, "connect_address")
    if not ExpectedAddresses(f"{node.name}:{port}", [node]).matches(advertised):
        yield f"{section}.connect_address is {advertised}, but the others must reach {node.name} on port {port}"
    listen = get_value(config, section, "listen")
    # Only the last of several hosts has the port.
    listeners = [address.resolve([node]) for address in parse_addresses(listen)]
    if listeners[-1].port != port:
        yield f"{section}.listen is {listen}, but connect_address has port {port}"
    if {listener.host for listener in listeners}.isdisjoint((ANY_HOST, node.address)):
        yield f"{section}.listen is {listen}, which the other nodes cannot reach"


def _check_lab_logins(config: Config, probe: ClusterProbe) -> Iterator[str]:
    for account, role in _LAB_ROLES.items():
        if _get_username(config, account) != role:
            yield f"postgresql.authentication.{account}.username is not {role}, the role of this cluster"
        if str(get_value(config, "postgresql", "authentication", account, "password")) != probe.lab.password:
            yield f"postgresql.authentication.{account}.password is not the one in ~/.pgpass"


def _get_username(config: Config, account: str) -> str:
    return str(get_value(config, "postgresql", "authentication", account, "username"))


def _check_bootstrap(config: Config, node: Node, probe: ClusterProbe) -> Iterator[str]:
    # As in Patroni, these lists replace pg_hba.conf. That of `bootstrap` is added to the rules of initdb instead.
    rules = get_value(config, "postgresql", "pg_hba") or get_value(config, "bootstrap", "dcs", "postgresql", "pg_hba")
    added = get_value(config, "bootstrap", "pg_hba")
    if not rules and isinstance(added, list):
        rules = [_INITDB_RULE, *added]
    if not isinstance(rules, list):
        yield "bootstrap.pg_hba must be a list, in which each rule begins with `- `"
        return
    superuser = _get_username(config, "superuser")
    replicator = _get_username(config, "replication")
    has_rewind = get_value(config, "bootstrap", "dcs", "postgresql", "use_pg_rewind")
    for other in probe.data_nodes():
        if other is node:
            continue
        yield from _check_rule(rules, "replication", replicator, other, "replicate")
        if has_rewind and not get_value(config, "postgresql", "authentication", "rewind"):
            yield from _check_rule(rules, "postgres", superuser, other, "log in for pg_rewind")
    # Patroni logs in over the loopback interface only if PostgreSQL listens there.
    hosts = {address.resolve([node]).host for address in parse_addresses(get_value(config, "postgresql", "listen"))}
    own = node.address if hosts.isdisjoint((ANY_HOST, LOOPBACK)) else LOOPBACK
    uses_socket = get_value(config, "postgresql", "use_unix_socket")
    if not uses_socket and find_method(rules, "postgres", superuser, own) in (None, "reject"):
        yield f"no pg_hba rule lets Patroni log in as {superuser} from {own}"


def _check_rule(rules: Sequence[object], database: str, user: str, client: Node, purpose: str) -> Iterator[str]:
    method = find_method(rules, database, user, client.address)
    if method is None:
        yield f"no pg_hba rule lets {user} {purpose} from {client.name} ({client.address})"
    elif method not in _PASSWORD_METHODS:
        yield f"the pg_hba rule for {user} has the method `{method}`, but must ask for the password"


_RULES: Final[Mapping[str, Callable[[Config, Node, ClusterProbe], Iterator[str]]]] = {
    "name": _check_name,
    "restapi": _check_restapi,
    "etcd3": _check_etcd,
    "postgresql": _check_postgresql,
    "bootstrap": _check_bootstrap,
}
"""The sections that are compared with the lab."""

CHECKS = {"patroni_yaml": CheckType(patroni_yaml, {"on": ON, "path": TEXT, "sections": TEXTS, "lab_logins": FLAG})}
