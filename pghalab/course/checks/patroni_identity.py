"""The `patroni_identity` check, which names the value by which a server's Patroni is not where pghalab expects it.

A Patroni that has registered with the right values passes, however its file spells them. Otherwise, the file explains
the difference, or else Patroni is still running with an older one.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from pghalab.cluster.patroni import NAMESPACE, PREFIX, SCOPE
from pghalab.course.checks.addresses import parse_address
from pghalab.course.checks.base import FLAG, ON, CheckContext, CheckType, or_error
from pghalab.course.checks.node_files import YamlError, get_value, parse_node_yaml
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.events import CheckResult
from pghalab.image.node_programs.discovery import PATRONI_PORT, POSTGRES_PORT, is_same_path
from pghalab.image.node_programs.paths import PATRONI_YAML, PGDATA
from pghalab.lab.types import LabError, Node

_ADDRESSES: Final = (("restapi", "api_url", PATRONI_PORT), ("postgresql", "conn_url", POSTGRES_PORT))
"""Each section with a `connect_address`, its field in the member's key, and its port."""


async def patroni_identity(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check Patroni's scope, namespace, name, addresses and paths. With `if_running`, a stopped Patroni passes."""

    async def check_node(node: Node) -> tuple[bool, str]:
        is_running = any(process.name == "patroni" for process in await ctx.probe.processes(node))
        if params.get("if_running") and not is_running:
            return True, "Patroni is not running"
        differences = await _list_differences(ctx.probe, node)
        if differences:
            return False, f"On {node.name}, {'; '.join(differences)}"
        return True, "correct"

    expected = "the lab's scope, namespace and paths, and the node's name and addresses"
    results = await ctx.per_node(params.get("on", "data"), "Patroni's names and addresses", expected, check_node)
    # An exercise shows errors, but no values. These values are prescribed, so they give nothing away.
    return [result if result.ok else replace(result, error=result.actual) for result in results]


async def _list_differences(probe: ClusterProbe, node: Node) -> list[str]:
    file = await probe.file(node, PATRONI_YAML)
    if file is None:
        return [f"{PATRONI_YAML} does not exist"]
    try:
        config = parse_node_yaml(PATRONI_YAML, file.text)
    except YamlError as error:
        return [f"line {error.line} of patroni.yaml is not valid YAML: {error.message}"]
    services = await probe.services(node)
    data_dir = services.postgres.data_dir
    paths = [] if is_same_path(data_dir, PGDATA) else [_contrast("postgresql.data_dir", data_dir, PGDATA)]
    keys = await or_error(probe.dcs())
    member = None if isinstance(keys, LabError) else keys.get(f"members/{node.name}")
    announced = [] if member is None else list(_compare_member_key(probe, node, member))
    if member is not None and not announced and services.patroni.is_running:
        return paths
    if differences := [*_compare_file(probe, node, config), *paths]:
        return differences
    if not services.patroni.is_running:
        return []
    if member is None and not isinstance(keys, LabError):
        status = await or_error(probe.patroni(node))
        # A Patroni that has only just started has no key either.
        if isinstance(status, Mapping) and status.get("state") == "running" and status.get("dcs_last_seen"):
            return [f"the running Patroni has no key below {PREFIX}; if you have changed its names, restart it"]
    return announced


def _compare_file(probe: ClusterProbe, node: Node, config: object) -> Iterator[str]:
    for key, expected in (("scope", SCOPE), ("namespace", NAMESPACE)):
        value = get_value(config, key)
        if str(value).strip("/") != expected:
            yield _contrast(key, value, expected)
    if get_value(config, "name") != node.name:
        yield _contrast("name", get_value(config, "name"), node.name)
    # The keys of etcd's API v2 are invisible to v3, which pghalab uses.
    if get_value(config, "etcd") and not get_value(config, "etcd3"):
        yield _contrast("the section for etcd", "etcd", "etcd3")
    for section, _, port in _ADDRESSES:
        value = get_value(config, section, "connect_address")
        if not _is_own_address(probe, node, value or get_value(config, section, "listen"), port):
            yield _contrast(f"{section}.connect_address", value, f"{node.name}:{port}")


def _compare_member_key(probe: ClusterProbe, node: Node, text: str) -> Iterator[str]:
    try:
        member = json.loads(text)
    except ValueError:
        return
    for section, field, port in _ADDRESSES:
        url = get_value(member, field)
        if url and not _is_own_address(probe, node, url, port):
            address = parse_address(str(url))
            yield f"Patroni announces {address.host}:{address.port} as {section}.connect_address until it is reloaded"


def _is_own_address(probe: ClusterProbe, node: Node, text: object, port: int) -> bool:
    address = parse_address(str(text))
    return probe.is_node_address(node, address) and (address.port or POSTGRES_PORT) == port


def _contrast(key: str, value: object, expected: str) -> str:
    return f"{key} is {value or 'not set'}, but must be {expected}"


CHECKS = {"patroni_identity": CheckType(patroni_identity, {"on": ON, "if_running": FLAG})}
