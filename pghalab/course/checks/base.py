"""The parts that all checks of the live cluster share: parameter definitions, their validation, and the context."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, TypeVar

from pghalab.course.checks.probe import ClusterProbe, is_conclusive
from pghalab.course.events import CheckResult
from pghalab.course.name_suggestions import suggest_node
from pghalab.course.templating import LabNames
from pghalab.lab.types import LabError, Node

T = TypeVar("T")
GROUPS = ("all", "data", "leader", "replicas")
"""Names of groups of nodes in the parameter `on`."""
MAX_CONTRASTED_CHARACTERS = 70
"""A finding leaves the expected value out if either value is longer. The list of checks still shows it."""


@dataclass(frozen=True, slots=True)
class Param:
    """One parameter of a check: the types it may have, and whether it must be given."""

    types: tuple[type, ...]
    required: bool = False
    nodes: bool = False
    """The value contains names of nodes."""
    choices: tuple[str, ...] = ()
    maximum: float | None = None


@dataclass(frozen=True, slots=True)
class CheckContext:
    """What a check needs: a `ClusterProbe` to query the lab, the lab's node names, and its step's last output."""

    probe: ClusterProbe
    names: LabNames = field(default_factory=LabNames)
    output: str | None = None
    may_write: bool = True
    """False in a read-only console, in which checks must not change the databases."""

    async def targets(self, on: Any) -> list[Node]:
        """Return the nodes that a check's parameter `on` selects; raises LabError if they cannot be determined.

        `on` is a node's name, a list of names, `all` (the default), `data` (the PostgreSQL nodes), `leader` or
        `replicas`.
        """
        nodes = self.probe.lab.nodes
        if on is None or on == "all":
            return list(nodes.values())
        if on == "data":
            return self.probe.data_nodes()
        if on == "leader":
            return [await self.probe.leader()]
        if on == "replicas":
            leader = await self.probe.leader()
            return [node for node in self.probe.data_nodes() if node.name != leader.name]
        names = [on] if isinstance(on, str) else list(on)
        missing = [name for name in names if name not in nodes]
        if missing:
            raise LabError(f"this lab has no node {missing[0]}")
        return [nodes[name] for name in names]

    async def per_node(self, on: Any, check: str, expected: str, check_node: NodeCheck) -> list[CheckResult]:
        """Run `check_node` in parallel on every node of `on`; a node's error becomes a result that does not pass.

        `check` and `expected` are the texts for the fields of that name in each `CheckResult`.
        """

        async def run(node: Node) -> CheckResult:
            try:
                ok, finding = await check_node(node)
            except LabError as error:
                finding = describe_error(error, node.name)
                return CheckResult(check, False, finding, expected, node.name, is_conclusive(error), error=finding)
            return CheckResult(check, ok, finding, expected, node.name)

        return list(await asyncio.gather(*(run(node) for node in await self.targets(on))))


NodeCheck = Callable[[Node], Awaitable[tuple[bool, str]]]
CheckFunction = Callable[[CheckContext, Mapping[str, Any]], Awaitable[Sequence[CheckResult]]]


@dataclass(frozen=True, slots=True)
class CheckType:
    """A check that lessons can use: its function, its parameters, and how pghalab may use it."""

    run: CheckFunction
    params: Mapping[str, Param] = field(default_factory=dict)
    has_side_effects: bool = False
    """Whether it writes, if only to a log when it fails. Its step is then not polled while it is on the screen."""
    describes_script: bool = False
    """Whether its actual and expected values describe the lesson's scripts and patterns, not the cluster."""
    needs_program: Literal["etcd", "patroni"] | None = None
    """The program without which it cannot pass. A step stops waiting for the check when that program exits."""


async def or_error(answer: Awaitable[T]) -> T | LabError:
    """Await a request, and return its LabError instead of raising it."""
    try:
        return await answer
    except LabError as error:
        return error


def contrast(actual: object, expected: object) -> str:
    """Return a value for a finding, with the expected one if that differs and both are short: `100, not 150`."""
    actual_text = str(actual)
    expected_text = str(expected)
    if actual_text == expected_text or max(len(actual_text), len(expected_text)) > MAX_CONTRASTED_CHARACTERS:
        return actual_text
    return f"{actual_text}, not {expected_text}"


def describe_error(error: LabError, node: str) -> str:
    """Return the error's text with the name of its node: `etcd is not running on pgha2`."""
    name = error.node or node
    return error.what if name in error.what else f"{name}: {error.what}"


ON = Param((str, list), nodes=True)
TEXT = Param((str,), required=True)
TEXTS = Param((list,))
FLAG = Param((bool,))
COUNT = Param((int,))
VALUES = Param((dict,), required=True)


def find_param_errors(params: Mapping[str, Any], check: CheckType, node_names: Sequence[str]) -> list[str]:
    """Return the errors in a check's parameters; `node_names` are the names that lessons may use."""
    errors: list[str] = []
    for name, value in params.items():
        param = check.params.get(name)
        if param is None:
            errors.append(f"unknown parameter `{name}`; known are {', '.join(check.params) or 'none'}")
            continue
        if not isinstance(value, param.types) or (isinstance(value, bool) and bool not in param.types):
            type_names = [_TYPE_NAMES.get(cls, cls.__name__) for cls in param.types]
            errors.append(f"`{name}` must be {' or '.join(type_names)}")
        elif param.choices and value not in param.choices:
            errors.append(f"`{name}` must be one of {', '.join(param.choices)}, not `{value}`")
        elif param.maximum and isinstance(value, (int, float)) and not 0 < value <= param.maximum:
            errors.append(f"`{name}` must be more than 0 and at most {param.maximum:g}; found {value:g}")
        elif param.nodes:
            nodes = value if isinstance(value, list) else [value]
            allowed = (*node_names, *GROUPS) if isinstance(value, str) else node_names
            errors += [_describe_unknown_node(name, node, node_names) for node in nodes if node not in allowed]
    errors += [f"needs `{name}`" for name, param in check.params.items() if param.required and name not in params]
    return errors


def _describe_unknown_node(param: str, node: object, node_names: Sequence[str]) -> str:
    if node in GROUPS:
        return f"`{param}`: unknown node `{node}`; a group cannot be in a list: write `{param}: {node}`"
    return f"`{param}`: unknown node `{node}`{suggest_node(str(node), (*node_names, *GROUPS))}"


_TYPE_NAMES = {
    str: "text",
    list: "a list",
    dict: "a mapping",
    bool: "true or false",
    int: "a whole number",
    float: "a number",
}
