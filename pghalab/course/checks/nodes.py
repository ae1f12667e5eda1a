"""Checks of the image and the containers, and of names, files and processes on the nodes."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from pghalab.cluster.data_dirs import PATRONI_MARKER
from pghalab.course.checks.addresses import ExpectedAddresses
from pghalab.course.checks.base import FLAG, ON, TEXT, TEXTS, VALUES, CheckContext, CheckType, Param, contrast
from pghalab.course.checks.hba_rules import describe_rule_differences
from pghalab.course.checks.node_files import YamlError, parse_node_yaml
from pghalab.course.checks.probe import LABELS, File
from pghalab.course.events import NO_EXPECTATION, CheckResult
from pghalab.lab.types import LabError, Node
from pghalab.redact import Secrets, list_secrets


async def image(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the nodes' container image is built, and reports the versions of the software in it."""
    versions = await ctx.probe.image()
    if versions is None:
        finding = "the image is not built"
    elif not versions:
        finding = "the image is built, but lists no versions"
    else:
        finding = ", ".join(f"{name} {version}" for name, version in versions.items())
    return [CheckResult("the image is built", bool(versions), finding, "an image that lists its versions")]


async def containers(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that every node runs at its own address and is reachable by ssh."""
    by_name = {container.name: container for container in await ctx.probe.containers()}

    async def check_node(node: Node) -> tuple[bool, str]:
        container = by_name.get(node.name)
        if container is None or container.state == "absent":
            return False, f"{node.name} has no container"
        if container.state == "foreign":
            return False, f"the container {node.name} does not belong to this lab"
        if container.state != "running":
            return False, f"{node.name} is {container.state}"
        if container.address != node.address:
            problem = f"has the address {container.address}" if container.address else "is not on the lab's network"
            return False, f"{node.name} {problem}"
        await ctx.probe.processes(node)
        return True, f"running at {container.address}, reachable by ssh"

    return await ctx.per_node("all", "the node is running", "running at its own address, reachable by ssh", check_node)


async def resolves(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that each name resolves on each node to its address in the lab."""
    nodes = ctx.probe.lab.nodes
    addresses = {name: node.address for name, node in nodes.items()}
    addresses |= {f"etcd{number}": node.address for number, node in enumerate(nodes.values(), 1)}
    names = [str(name) for name in params.get("names") or nodes]
    unknown = [name for name in names if name not in addresses]
    if unknown:
        raise LabError(f"this lab has no name {unknown[0]}")
    # Starting programs is slow on a node, so there is only one for each name.
    command = f'for n in {shlex.join(names)}; do echo "$n $(getent ahostsv4 "$n")"; done'

    async def check_node(node: Node) -> tuple[bool, str]:
        _, out = await ctx.probe.command(node, command)
        # getent prints several lines a name. The first one is: name, address, socket type, sometimes the name again.
        resolved = {}
        for line in out.splitlines():
            name, _, rest = line.partition(" ")
            resolved[name] = rest.split(" STREAM")[0].strip()
        wrong = [name for name in names if resolved.get(name, "") != addresses[name]]
        if not wrong:
            return True, "every name resolves"
        return False, ", ".join(
            f"{name} is {resolved[name]}, not {addresses[name]}" if resolved.get(name) else f"{name} does not resolve"
            for name in wrong
        )

    return await ctx.per_node(
        params.get("on"), f"{', '.join(names)} resolve", "each name resolves to the address of its node", check_node
    )


async def path(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a file or directory exists, or does not, with its owner, mode and content."""
    file_path = str(params["path"])
    expected = _describe_expected(params)

    async def check_node(node: Node) -> tuple[bool, str]:
        file = await ctx.probe.file(node, file_path)
        if file is None:
            return bool(params.get("absent")), f"{file_path} does not exist"
        if params.get("absent"):
            return False, f"{file_path} exists"
        differences = _find_file_differences(file, params)
        if differences:
            return False, f"{file_path} {', and '.join(differences)}"
        if params.keys() <= {"on", "path", "type"}:
            return True, f"{file_path} exists"
        return True, "correct"

    check = f"{file_path} does not exist" if params.get("absent") else file_path
    return await ctx.per_node(params.get("on"), check, expected, check_node)


_CREATED = "/pgdata/.initialised"
"""A node writes this file once, after it has unpacked its first database."""


async def emptied(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that the PostgreSQL data directory with which a node was created has been deleted or emptied.

    The check also passes if Patroni is filling a new one, or manages it by now.
    """
    file_path = str(params["path"])
    version = shlex.quote(f"{file_path.rstrip('/')}/PG_VERSION")
    # Patroni also takes over a database that it finds, so its presence does not prove a deletion.
    is_original = f"if [ -e {version} ] && [ {version} -ot {_CREATED} ]; then echo original; fi"

    async def check_node(node: Node) -> tuple[bool, str]:
        directory = await ctx.probe.file(node, file_path)
        if directory is None:
            return True, f"{file_path} does not exist"
        if directory.type == "directory" and directory.entries == 0:
            if directory.owner != "postgres":
                return False, f"{file_path} belongs to {directory.owner}, so Patroni cannot fill it"
            # Unlike initdb, pg_basebackup keeps the mode of an existing directory.
            if directory.mode[-3:] not in ("700", "750"):
                return False, f"{file_path} has mode {directory.mode}, but PostgreSQL needs 700"
            return True, f"{file_path} is empty"
        if await ctx.probe.read(node, is_original):
            return False, f"{file_path} still has the database with which {node.name} was created"
        if await ctx.probe.file(node, f"{file_path.rstrip('/')}/{PATRONI_MARKER}") is not None:
            return True, f"Patroni manages {file_path}"
        processes = await ctx.probe.processes(node)
        # With an option such as `--validate-config`, it only reads a file.
        if any(process.name == "patroni" and " --" not in process.line for process in processes):
            return True, f"Patroni is filling {file_path}"
        return False, f"{file_path} is not empty"

    return await ctx.per_node(params.get("on"), f"{file_path} was deleted", "deleted or empty", check_node)


def _describe_expected(params: Mapping[str, Any]) -> str:
    if params.get("absent"):
        return "does not exist"
    conditions = [f"a {params['type']}" if "type" in params else "exists"]
    if "owner" in params:
        conditions.append(f"owned by {params['owner']}")
    if "mode" in params:
        conditions.append(f"mode {params['mode']}")
    if "empty" in params:
        conditions.append("empty" if params["empty"] else "not empty")
    conditions += [f"contains `{text}`" for text in params.get("contains", [])]
    return ", ".join(conditions)


def _find_file_differences(file: File, params: Mapping[str, Any]) -> list[str]:
    differences: list[str] = []
    if "type" in params and file.type != params["type"]:
        differences.append(f"is a {file.type}, not a {params['type']}")
    if "owner" in params and file.owner != params["owner"]:
        differences.append(f"is owned by {contrast(file.owner, params['owner'])}")
    if "mode" in params and file.mode != str(params["mode"]).lstrip("0"):
        differences.append(f"has mode {contrast(file.mode, params['mode'])}")
    empty = file.entries == 0 if file.type == "directory" else not file.text
    if "empty" in params and empty != params["empty"]:
        differences.append("is empty" if empty else "is not empty")
    differences += [f"does not contain `{text}`" for text in params.get("contains", []) if str(text) not in file.text]
    return differences


async def yaml(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check values in a YAML file, each a plain value, `{one_of: [...]}`, or `{length: N}` for a secret.

    `{address: TEXT}` and `{listen: TEXT}` compare addresses by their meaning; see `ExpectedAddresses`.
    `{{node}}` and `{{address}}` are replaced by the name and address of the checked node.
    """
    file_path = str(params["path"])
    values: Mapping[str, Any] = params["values"]
    wrong: dict[str, list[str]] = {}
    errors: dict[str | None, str] = {}

    async def check_node(node: Node) -> tuple[bool, str]:
        file = await ctx.probe.file(node, file_path)
        if file is None:
            errors[node.name] = f"{file_path} does not exist"
            return False, errors[node.name]
        try:
            data = await asyncio.to_thread(parse_node_yaml, file_path, file.text)
        except YamlError as error:
            errors[node.name] = f"{file_path} is not valid YAML: line {error.line}: {error.message}"
            return False, f"{file_path} is not valid YAML"
        expected = {key: _insert_node(value, node) for key, value in values.items()}
        expected = {key: _expect_addresses(value, ctx.probe.lab.nodes.values()) for key, value in expected.items()}
        differences = describe_value_differences(data, expected)
        wrong[node.name] = [key for key, value in expected.items() if describe_value_differences(data, {key: value})]
        return not differences, Secrets(list_secrets(data)).redact(differences) or "correct"

    def describe_expected(name: str) -> str:
        if name not in wrong:
            # The file cannot be read, so its values are not the problem.
            return NO_EXPECTATION
        text = ", ".join(f"{key}: {format_value(values[key])}" for key in wrong[name] or values)
        return str(_insert_node(text, ctx.probe.lab.nodes[name]))

    results = await ctx.per_node(params.get("on"), file_path, "", check_node)
    return [
        replace(result, expected=describe_expected(result.node or ""), error=errors.get(result.node, result.error))
        for result in results
    ]


def _expect_addresses(value: Any, nodes: Collection[Node]) -> Any:
    """Return an expected value, as `ExpectedAddresses` if it has the key `address` or `listen`."""
    if not _has_addresses(value):
        return value
    return ExpectedAddresses(format_value(value), nodes, is_listener="listen" in value)


def _has_addresses(value: Any) -> bool:
    return isinstance(value, Mapping) and set(value) in ({"address"}, {"listen"})


def format_value(value: Any) -> str:
    """Return a value of a configuration as text for the learner."""
    if _has_addresses(value):
        (addresses,) = value.values()
        return format_value(addresses)
    if isinstance(value, Mapping) and set(value) == {"one_of"}:
        return " or ".join(map(format_value, value["one_of"]))
    if isinstance(value, Mapping) and set(value) == {"length"}:
        return f"{value['length']} characters"
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{key}: {format_value(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return ", ".join(map(format_value, value)) or "empty"
    if isinstance(value, bool):
        return str(value).lower()
    return "not set" if value is None else str(value) or "empty"


def _insert_node(value: Any, node: Node) -> Any:
    if isinstance(value, str):
        return value.replace("{{node}}", node.name).replace("{{address}}", node.address)
    if isinstance(value, list):
        return [_insert_node(item, node) for item in value]
    if isinstance(value, Mapping):
        return {key: _insert_node(item, node) for key, item in value.items()}
    return value


_ABSENT = object()


def describe_value_differences(data: Any, values: Mapping[str, Any], *, more: bool = False) -> str:
    """Return how data differs from the expected values (keys are dotted paths), or an empty string.

    With `more`, a list may have other entries around the expected ones, and a `pg_hba` list is compared by the
    connections that its rules allow, not by its text.
    """
    differences: list[str] = []
    for key, expected in values.items():
        value = _get_value(data, key)
        if value is _ABSENT:
            if not _equals(None, expected):
                differences.append(f"{key} is not set")
            continue
        if more and key.endswith("pg_hba") and isinstance(value, list) and _is_text_list(expected):
            if difference := describe_rule_differences(value, expected):
                differences.append(f"{key} {difference}")
            continue
        matches = _includes(value, expected) if more else _equals(value, expected)
        if matches:
            continue
        if isinstance(value, list) and isinstance(expected, list):
            differences.append(f"{key} {_describe_lists(value, expected, more)}")
        else:
            differences.append(f"{key} is {contrast(format_value(value), format_value(expected))}")
    return "; ".join(differences)


def _is_text_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


def _describe_lists(values: list[Any], expected: list[Any], more: bool) -> str:
    """Return how a list differs from the expected one."""
    missing = [item for item in expected if not any(_equals(other, item) for other in values)]
    extra = [item for item in values if not more and not any(_equals(item, other) for other in expected)]
    differences = []
    if missing:
        differences.append(f"lacks {_quote_values(missing)}")
    if extra:
        differences.append(f"has the unexpected {_quote_values(extra)}")
    return " and ".join(differences) or "has another order or duplicates"


def _quote_values(values: list[Any]) -> str:
    return ", ".join(f"`{format_value(value)}`" for value in values)


def _get_value(data: Any, key: str) -> Any:
    if isinstance(data, Mapping):
        if key in data:
            return data[key]
        for end in range(len(key)):
            if key[end] == "." and key[:end] in data:
                return _get_value(data[key[:end]], key[end + 1 :])
    return _ABSENT


def _equals(value: Any, expected: Any) -> bool:
    if isinstance(expected, ExpectedAddresses):
        return expected.matches(value)
    if isinstance(expected, Mapping) and set(expected) == {"one_of"}:
        return any(_equals(value, choice) for choice in expected["one_of"])
    if isinstance(expected, Mapping) and set(expected) == {"length"} and isinstance(value, str):
        return bool(len(value) == expected["length"])
    if isinstance(value, list) and isinstance(expected, list):
        return len(value) == len(expected) and all(_equals(a, b) for a, b in zip(value, expected, strict=True))
    # etcd accepts comma-separated lists in any order.
    return bool(value == expected) or sorted(str(value).split(",")) == sorted(str(expected).split(","))


def _includes(value: Any, expected: Any) -> bool:
    if isinstance(value, list) and isinstance(expected, list):
        rest = iter(value)
        return all(any(_equals(entry, item) for entry in rest) for item in expected)
    return _equals(value, expected)


async def process(ctx: CheckContext, params: Mapping[str, Any]) -> Sequence[CheckResult]:
    """Check that a program runs as a user, or does not run."""
    name = str(params["name"])
    user = params.get("user")
    running = params.get("running", True)
    label = LABELS.get(name, name)

    async def check_node(node: Node) -> tuple[bool, str]:
        owners = {process.user for process in await ctx.probe.processes(node) if process.name == name}
        if not owners:
            return not running, f"{label} is not running on {node.name}"
        if running and user and user not in owners:
            return False, f"{label} is running as {', '.join(sorted(owners))} on {node.name}, not as {user}"
        return bool(running), f"{label} is running on {node.name}"

    if not running:
        expected = "not running"
    elif user:
        expected = f"running as {user}"
    else:
        expected = "running"
    check = f"{label} {'is running' if running else 'is not running'}"
    return await ctx.per_node(params.get("on"), check, expected, check_node)


CHECKS = {
    "image": CheckType(image),
    "containers": CheckType(containers),
    "resolves": CheckType(resolves, {"on": ON, "names": TEXTS}),
    "path": CheckType(
        path,
        {
            "on": ON,
            "path": TEXT,
            "type": Param((str,), choices=("file", "directory")),
            "owner": Param((str,)),
            "mode": Param((str,)),
            "contains": TEXTS,
            "absent": FLAG,
            "empty": FLAG,
        },
    ),
    "emptied": CheckType(emptied, {"on": ON, "path": TEXT}),
    "yaml": CheckType(yaml, {"on": ON, "path": TEXT, "values": VALUES}),
    "process": CheckType(process, {"on": ON, "name": TEXT, "user": Param((str,)), "running": FLAG}),
}
