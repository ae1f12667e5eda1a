"""The parts of a diagnosis: the mistake, how and where it is detected, and the texts shown to the user.

A detector queries the lab through a `ClusterProbe`. A `MistakeType` pairs a detector with message templates, and a
`Diagnosis` is the finished message.
"""

from __future__ import annotations

import asyncio
import json
import posixpath
import shlex
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, Flag, auto
from functools import partial
from itertools import pairwise
from typing import Any, Final, NoReturn, TypeVar

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.models import Severity
from pghalab.course.checks.node_files import YamlError, parse_node_yaml
from pghalab.course.checks.probe import ClusterProbe, Process
from pghalab.course.checks.program_logs import Program
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.course.templating import LabNames
from pghalab.image.node_programs.discovery import is_same_path
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import LabError, Node
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

T = TypeVar("T")


class Unknown(Enum):
    """The sentinel for a query that failed. It differs from None and empty values, which mean confirmed absence."""

    UNKNOWN = "unknown"

    def __bool__(self) -> NoReturn:
        """Raise TypeError, so that an unknown result is never mistaken for true or false."""
        raise TypeError("an unknown answer is neither true nor false")


UNKNOWN: Final = Unknown.UNKNOWN


async def result_or_unknown(question: Awaitable[T]) -> T | Unknown:
    """Await a query and return its result, or `UNKNOWN` if it raises LabError.

    This is for detectors that can continue without the result. Other detectors let the LabError propagate, and so
    detect nothing. In both cases, the probe has recorded the failure.
    """
    try:
        return await question
    except LabError:
        return UNKNOWN


async def query_nodes(nodes: Sequence[Node], question: Callable[[Node], Awaitable[T]]) -> dict[Node, T | Unknown]:
    """Run a query on several nodes in parallel, and return each node's result, or `UNKNOWN` after a LabError."""

    # A task that is cancelled before it begins would never await a coroutine that was created here.
    async def ask_node(node: Node) -> T | Unknown:
        return await result_or_unknown(question(node))

    answers = await asyncio.gather(*map(ask_node, nodes))
    return dict(zip(nodes, answers, strict=True))


class Failure(Flag):
    """What must be failing now for a mistake to be reported. Of several, one is enough; `gate.py` observes them."""

    NONE = 0
    """The mistake is a notice. Its fix never stops, kills or deletes anything."""
    GOAL = auto()
    """The goal of a step that lists the mistake."""

    CONTAINER = auto()
    ETCD = auto()
    PATRONI = auto()
    """These three are services on a node. Patroni also fails if its server is neither the leader nor streaming."""

    WRITES = auto()
    REPLICAS = auto()
    FAILOVER = auto()
    ETCD_CLUSTER = auto()
    NODES = auto()
    HEALTH = WRITES | REPLICAS | FAILOVER | ETCD_CLUSTER | NODES
    """The five questions of `cluster/health`. One fails if its answer is no."""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """A mistake that was detected."""

    name: str
    """The name by which lesson files refer to the mistake, such as `etcd-root`."""
    problem: str
    """The problem, in a sentence that names the nodes."""
    fix: str
    """The fix if the evidence shows the cause, and otherwise where to look next."""
    nodes: tuple[str, ...] = ()
    severity: Severity = "warning"
    explains: tuple[str, ...] = ()
    """The mistakes and the kinds of alerts that report the same problem, or one that follows from it."""
    evidence: tuple[str, ...] = ()
    """Lines to show as they are: the program's own error, or the lines in which its file differs."""
    has_drift: bool = False
    """Whether the evidence shows lines in which a configuration file differs from its last known-good copy."""

    @property
    def advice(self) -> str:
        """The evidence and the fix, in one or more lines."""
        return "\n".join([*self.evidence, self.fix]).rstrip("\n")

    def to_text(self) -> str:
        """Return the problem, with its advice indented below it."""
        return "\n  ".join([self.problem, *self.advice.splitlines()])


@dataclass(frozen=True, slots=True)
class DiagnosisContext:
    """The lab to diagnose, and the nodes on which a detector may look for its mistake."""

    probe: ClusterProbe
    nodes: tuple[Node, ...]
    """The nodes on which the failure is observed that the mistake would explain."""
    goal_nodes: tuple[Node, ...] = ()
    """The nodes that the failing step is about, if it lists the mistake."""

    @property
    def all_nodes(self) -> tuple[Node, ...]:
        """Every node of the lab."""
        return tuple(self.probe.lab.nodes.values())

    @property
    def servers(self) -> tuple[Node, ...]:
        """The database servers among `nodes`. If the step is about some servers, the others are left out."""
        servers = self.probe.data_nodes()
        meant = [server for server in servers if server in self.goal_nodes] or servers
        return tuple(node for node in self.nodes if node in meant)


@dataclass(frozen=True, slots=True)
class Symptom:
    """A detector's result: the affected nodes, and the values for the mistake's message templates."""

    nodes: tuple[str, ...]
    detail: str = ""
    command: str = ""
    """The text for `{command}` in the templates; usually the repair, if that depends on the symptom."""
    explains: tuple[str, ...] | None = None
    """If not None, this replaces `MistakeType.explains`, the list of the mistake's effects."""
    sections: tuple[Key, ...] | None = None
    """If not None, this replaces `MistakeType.sections`."""


Detector = Callable[[DiagnosisContext], Awaitable[Sequence[Symptom]]]


@dataclass(frozen=True, slots=True)
class MistakeType:
    """A common mistake: how to detect it, and what to tell the user.

    `problem`, `fix` and `fix_in_step` may contain `{nodes}`, `{members}` (the same names for a command, separated by
    spaces), `{detail}` and `{command}`.
    """

    needs: Failure
    detect: Detector
    problem: str
    fix: str
    fix_in_step: str = ""
    """Replaces `fix` while a step is open."""
    severity: Severity = "warning"
    explains: tuple[str, ...] = ()
    """The effects of this mistake on the same nodes, or in the whole cluster, which are not reported beside it.

    Each is an `AlertKind`, or the name of another mistake. A kind also stands for a mistake of the same name.
    """
    lessons: tuple[str, ...] = ()
    """The ids of the lessons that cause this state on purpose; it is not reported while one of them is open."""
    program: Program | None = None
    """The program whose configuration file can cause this mistake. If it has drifted, the fix is to correct it."""
    sections: tuple[Key, ...] | None = None
    """The sections of that configuration file that can cause the mistake. None means any line."""
    is_concealable: bool = False
    """Whether the mistake is hidden, like configuration drift, while the learner must find the cause of a fault."""
    assumes_tutorial: bool = False
    """Whether it is a mistake only by the tutorial's plan. It is not detected while the learner builds alone."""


MISSING_ETCD_MEMBER = (
    AlertKind.ETCD_MEMBER_DOWN,
    "etcd-error",
    AlertKind.ETCD_FORMING,
    "patroni-no-majority",
    AlertKind.NO_QUORUM,
)
"""The mistakes and alerts that result if a node is not a working etcd member, even if its process is running."""
NO_ETCD = ("etcd-ended", "etcd-exited", *MISSING_ETCD_MEMBER)
"""The mistakes and alerts that result if etcd does not run on a node."""
NO_WAL = (AlertKind.REPLICA_NOT_STREAMING, "server-error", "server-busy", "patroni-error")
"""The mistakes and alerts that result if a replica cannot stream."""
NO_SERVER = (
    AlertKind.MEMBER_DOWN,
    AlertKind.NO_LEADER,
    AlertKind.LEADER_SILENT,
    AlertKind.NO_WRITABLE_SERVER,
    *NO_WAL,
)
"""The mistakes and alerts that result if a server is not working or cannot be reached."""
NO_PATRONI = ("patroni-ended", "patroni-exited", *NO_SERVER)
"""The mistakes and alerts that result if Patroni or its server does not run on a node."""
START_AGAIN = (
    f"Press {REPAIR_KEY}, or run `pghalab goto` with the number of your lesson. If a service stops again, the "
    "end of its log in /var/log/etcd or /var/log/patroni shows why."
)
"""The fix for a node or service that has stopped but still has its data."""

NodeDetector = Callable[[ClusterProbe, Node], Awaitable[Symptom | str | None]]
"""Checks one node. Returns None if it lacks the mistake, else a `Symptom` or just its detail, which may be empty."""


def on_nodes(detect: NodeDetector) -> Detector:
    """Return a detector that checks the failing nodes."""
    return lambda context: detect_on(context.probe, context.nodes, detect)


def on_servers(detect: NodeDetector) -> Detector:
    """Return a detector that checks the failing database servers."""
    return lambda context: detect_on(context.probe, context.servers, detect)


async def detect_on(probe: ClusterProbe, nodes: Sequence[Node], detect: NodeDetector) -> list[Symptom]:
    """Check several nodes in parallel, and ignore those that cannot be checked."""
    details = await query_nodes(nodes, partial(detect, probe))
    return group_symptoms(
        (node, Symptom((), detail) if isinstance(detail, str) else detail)
        for node, detail in details.items()
        if detail is not UNKNOWN and detail is not None
    )


def group_symptoms(found: Iterable[tuple[Node, Symptom]]) -> list[Symptom]:
    """Merge the equal symptoms of several nodes into one symptom that lists those nodes."""
    groups: dict[Symptom, list[str]] = {}
    for node, symptom in found:
        groups.setdefault(symptom, []).append(node.name)
    return [replace(symptom, nodes=tuple(names)) for symptom, names in groups.items()]


async def read_logs(probe: ClusterProbe, node: Node, *paths: str, lines: int = 60) -> str:
    """Return the last lines of the logs that exist; files that match the same pattern come oldest first."""
    listed = "; ".join(f"ls -1tr {path}" for path in paths)
    return await probe.read(
        node, f"{{ {listed}; }} 2>/dev/null | tr '\\n' '\\0' | xargs -0r tail -q -n {lines} -- 2>/dev/null; true"
    )


async def read_config(probe: ClusterProbe, node: Node, path: str) -> Mapping[str, Any]:
    """Return the settings in a YAML file; empty if it is missing, or if `config_unreadable` reports it."""
    file = await probe.file(node, path)
    try:
        config = await asyncio.to_thread(parse_node_yaml, path, file.text) if file is not None else None
    except YamlError:
        return {}
    return config if isinstance(config, Mapping) else {}


async def config_unreadable(probe: ClusterProbe, node: Node, path: str) -> str | None:
    """Detect a YAML file from which its program gets no settings; the detail is the reason."""
    file = await probe.file(node, path)
    if file is None:
        return None
    if file.type != "file":
        return f"it is a {file.type}"
    if not int(file.mode, 8) & 0o400:
        return f"its mode is {file.mode:0>3} instead of 600"
    try:
        config = await asyncio.to_thread(parse_node_yaml, path, file.text)
    except YamlError as error:
        return f"line {error.line}: {error.message}"
    return None if config and isinstance(config, Mapping) else "it has no `key: value` lines"


async def list_foreign_paths(probe: ClusterProbe, node: Node, read: str, written: Sequence[str]) -> str:
    """Return the paths that belong to another user, so that postgres cannot read or write them, with their owners."""
    foreign = []
    for path in (read, *written):
        file = await probe.file(node, path)
        if file is None or file.owner == "postgres":
            continue
        access = "-r" if path == read else "-w"
        status, _ = await probe.command(node, f"runuser -u postgres -- test {access} {shlex.quote(path)}")
        if status:
            foreign.append(f"{path} ({file.owner})")
    return join_words(foreign) if foreign else ""


async def find_process_user(probe: ClusterProbe, node: Node, name: str) -> str:
    """Return the user that runs a program on a node, or an empty string if it is not running."""
    return next((process.user for process in await probe.processes(node) if process.name == name), "")


def is_patroni_server(process: Process) -> bool:
    """Return whether a process is the PostgreSQL server that Patroni manages, not one of another data directory."""
    arguments = process.line.split()
    if process.name != "postgres" or arguments[:1] == ["postgres:"]:
        return False
    directories = [path for option, path in pairwise(arguments) if option == "-D"]
    return all(map(is_data_directory, directories))


def is_data_directory(path: str) -> bool:
    """Return whether a path is a spelling of the lab's data directory. A relative one may be."""
    return not posixpath.isabs(path) or is_same_path(path, PGDATA)


async def cluster_config(probe: ClusterProbe) -> Mapping[str, Any]:
    """Return Patroni's dynamic configuration; empty if etcd has none. Raises LabError if it cannot be read."""
    try:
        config = json.loads((await probe.dcs()).get("config") or "{}")
    except ValueError as error:
        raise LabError("Patroni's dynamic configuration in etcd is not valid JSON") from error
    return config if isinstance(config, Mapping) else {}


async def has_stopped(probe: ClusterProbe, node: Node, process: str, trace: str) -> str | None:
    """Detect a process that is not running although the file `trace` shows that it once did."""
    if await find_process_user(probe, node, process):
        return None
    return None if await probe.file(node, trace) is None else ""


@dataclass(frozen=True, slots=True)
class Detection:
    """A mistake that was detected, before its texts are written."""

    name: str
    mistake: MistakeType
    symptom: Symptom
    severity: Severity

    @property
    def nodes(self) -> tuple[str, ...]:
        """Where it was detected; empty for the whole cluster."""
        return self.symptom.nodes

    @property
    def explains(self) -> tuple[str, ...]:
        """The mistakes and alerts that follow from this one."""
        return self.mistake.explains if self.symptom.explains is None else self.symptom.explains

    @property
    def sections(self) -> tuple[Key, ...] | None:
        """The sections of the program's configuration file that can cause the mistake. None means any line."""
        return self.mistake.sections if self.symptom.sections is None else self.symptom.sections

    def describe(self, names: LabNames, *, in_step: bool) -> Diagnosis:
        """Return the diagnosis. With `in_step`, its fix is worded for an open step."""
        mistake = self.mistake
        fix = mistake.fix_in_step if in_step and mistake.fix_in_step else mistake.fix
        return Diagnosis(
            self.name,
            _fill(mistake.problem, self.symptom, names),
            _fill(fix, self.symptom, names),
            self.nodes,
            self.severity,
            (self.name, *self.explains),
        )


def _fill(text: str, symptom: Symptom, names: LabNames) -> str:
    return names.adapt_command(complete_commands(text)).format(
        nodes=join_words(list(symptom.nodes)),
        members=" ".join(symptom.nodes),
        detail=symptom.detail,
        command=complete_commands(symptom.command),
    )
