"""The parts of a diagnosis: the mistake, how and where it is detected, and the texts shown to the user.

A detector queries the lab through a `ClusterProbe`. A `MistakeType` pairs a detector with message templates, and a
`Diagnosis` is the finished message.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, IntEnum
from functools import partial
from typing import Any, Final, NoReturn, TypeVar

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.models import Severity
from pghalab.course.checks.addresses import Address
from pghalab.course.checks.node_files import parse_node_yaml
from pghalab.course.checks.probe import ClusterProbe, Process
from pghalab.course.checks.program_logs import LOGS, Program
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.course.templating import LabNames
from pghalab.course.yaml_lines import YamlError
from pghalab.image.node_programs.paths import ETCD_YAML, PGDATA, SWAP_STATE
from pghalab.lab.types import LabError, Node
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

T = TypeVar("T")
_log = logging.getLogger(__name__)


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


class Harm(IntEnum):
    """What a fix takes away from the cluster, from the least to the most. `least_harm.py` uses this order."""

    NONE = 0
    REMOVES_MEMBER = 1
    TURNS_OFF_PROTECTION = 2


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
    harm: Harm = Harm.NONE

    @property
    def advice(self) -> str:
        """The evidence and the fix, in one or more lines."""
        return "\n".join([*self.evidence, self.fix]).rstrip("\n")

    def to_text(self) -> str:
        """Return the problem, with its advice indented below it."""
        return "\n  ".join([self.problem, *self.advice.splitlines()])


@dataclass(frozen=True, slots=True)
class DiagnosisContext:
    """The lab to diagnose, and the nodes that the current step is about."""

    probe: ClusterProbe
    nodes: tuple[Node, ...]

    @property
    def all_nodes(self) -> tuple[Node, ...]:
        """Every node of the lab."""
        return tuple(self.probe.lab.nodes.values())

    @property
    def data_nodes(self) -> tuple[Node, ...]:
        """The PostgreSQL nodes among `nodes`. If there are none, the step concerns the cluster: then all such nodes."""
        nodes = self.probe.data_nodes()
        names = {node.name for node in self.nodes}
        return tuple(node for node in nodes if node.name in names) or tuple(nodes)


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
    severity: Severity | None = None
    """If not None, `sections` and `severity` override the fields of the same name in `MistakeType`."""
    etcd_node: str = ""
    """The node whose etcd member the symptom is about, if it was observed in the member list."""


Detector = Callable[[DiagnosisContext], Awaitable[Sequence[Symptom]]]
Scope = Callable[[ClusterProbe], Awaitable[Sequence[Node]]]
"""Returns the nodes on which a whole-lab diagnosis checks for a mistake, such as `nodes_with_patroni`."""


@dataclass(frozen=True, slots=True)
class MistakeType:
    """A common mistake: how to detect it, and what to tell the user.

    `problem`, `fix` and `fix_in_step` may contain `{nodes}`, `{members}` (the same names for a command, separated by
    spaces), `{detail}`, `{command}` and `{meant}` (the nodes that the step is about).
    """

    detect: Detector
    problem: str
    fix: str
    fix_in_step: str = ""
    """Replaces `fix` while a step is open."""
    severity: Severity = "warning"
    scope: Scope | None = None
    """Selects the nodes that a whole-lab diagnosis checks for this mistake. None means every node."""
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
    hinders_steps: bool = True
    """Whether the mistake may explain any failed step. If False, it is shown only for steps that list it."""
    is_latent: bool = False
    """Whether it would harm any cluster at the next start, reload or failover, so that it counts on a healthy one too.

    Its `problem` must then claim no present failure that its detector has not observed. See `contradictions.py`.
    """
    assumes_tutorial: bool = False
    """Whether it is a mistake only by the tutorial's plan. It is not detected while the learner builds alone."""
    harm: Harm = Harm.NONE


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
UNREACHABLE_SERVER = (
    "hba-old",
    AlertKind.MEMBER_DOWN,
    AlertKind.NO_LEADER,
    AlertKind.LEADER_SILENT,
    AlertKind.NO_WRITABLE_SERVER,
    *NO_WAL,
)
"""The mistakes and alerts that result if the other nodes cannot reach a server."""
NO_SERVER = ("patroni-led-last", *UNREACHABLE_SERVER)
"""The mistakes and alerts that result if a server is not working, even if its Patroni is running."""
NO_PATRONI = ("patroni-ended", "patroni-exited", *NO_SERVER)
"""The mistakes and alerts that result if Patroni or its server does not run on a node."""
START_AGAIN = (
    f"Press {REPAIR_KEY}, or run `pghalab goto` with the number of your lesson. If a service stops again, the "
    "end of its log in /var/log/etcd or /var/log/patroni shows why."
)
"""The fix for a node or service that has stopped but still has its data."""

NodeDetector = Callable[[ClusterProbe, Node], Awaitable[Symptom | str | None]]
"""Checks one node. Returns None if it lacks the mistake, else a `Symptom` or just its detail, which may be empty."""


def on_nodes(
    detect: NodeDetector, select_nodes: Callable[[DiagnosisContext], Sequence[Node]] = lambda context: context.nodes
) -> Detector:
    """Return a detector that checks several nodes in parallel and ignores those that cannot be checked."""

    async def detect_all(context: DiagnosisContext) -> Sequence[Symptom]:
        details = await query_nodes(select_nodes(context), partial(detect, context.probe))
        return group_symptoms(
            (node, Symptom((), detail) if isinstance(detail, str) else detail)
            for node, detail in details.items()
            if detail is not UNKNOWN and detail is not None
        )

    return detect_all


def group_symptoms(found: Iterable[tuple[Node, Symptom]]) -> list[Symptom]:
    """Merge the equal symptoms of several nodes into one symptom that lists those nodes."""
    groups: dict[Symptom, list[str]] = {}
    for node, symptom in found:
        groups.setdefault(symptom, []).append(node.name)
    return [replace(symptom, nodes=tuple(names)) for symptom, names in groups.items()]


def all_nodes(context: DiagnosisContext) -> Sequence[Node]:
    """Return every node, for a mistake that may show on nodes outside of the step."""
    return context.all_nodes


def data_nodes(context: DiagnosisContext) -> Sequence[Node]:
    """Return the nodes of the step that run PostgreSQL."""
    return context.data_nodes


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


async def find_process_user(probe: ClusterProbe, node: Node, name: str) -> str:
    """Return the user that runs a program on a node, or an empty string if it is not running."""
    return next((process.user for process in await probe.processes(node) if process.name == name), "")


def list_hosts(probe: ClusterProbe, node: Node) -> tuple[str, ...]:
    """Return the three ways to address a node: its name, its etcd alias such as `etcd1`, and its IP address."""
    return node.name, f"etcd{list(probe.lab.nodes).index(node.name) + 1}", node.address


def is_node_address(probe: ClusterProbe, node: Node, address: Address) -> bool:
    """Return whether an address leads to a node, also if its name has a domain."""
    return not {address.host, address.host.partition(".")[0]}.isdisjoint(list_hosts(probe, node))


def is_patroni_server(process: Process) -> bool:
    """Return whether a process is the PostgreSQL server that Patroni manages, not one of another data directory."""
    arguments = process.line.split()
    if process.name != "postgres" or arguments[:1] == ["postgres:"]:
        return False
    return "-D" not in arguments or PGDATA in arguments


async def cluster_config(probe: ClusterProbe) -> Mapping[str, Any]:
    """Return Patroni's dynamic configuration; empty if etcd has none. Raises LabError if it cannot be read."""
    try:
        config = json.loads((await probe.dcs()).get("config") or "{}")
    except ValueError as error:
        raise LabError("Patroni's dynamic configuration in etcd is not valid JSON") from error
    return config if isinstance(config, Mapping) else {}


def has_stopped(process: str, trace: str) -> NodeDetector:
    """Return a detector for a process that is not running although the file `trace` shows that it once did."""

    async def detect(probe: ClusterProbe, node: Node) -> str | None:
        if await find_process_user(probe, node, process):
            return None
        return None if await probe.file(node, trace) is None else ""

    return detect


@dataclass(frozen=True, slots=True)
class Detection:
    """A mistake that was detected, before its texts are written."""

    name: str
    mistake: MistakeType
    symptom: Symptom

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

    def describe(self, nodes: Sequence[Node], names: LabNames, *, step: bool) -> Diagnosis:
        """Return the diagnosis. With `step`, a step is open and `nodes` are those that it is about."""
        mistake = self.mistake
        symptom = self.symptom
        step_nodes = join_words([node.name for node in nodes])
        fix = mistake.fix_in_step if step and mistake.fix_in_step else mistake.fix
        return Diagnosis(
            self.name,
            _fill(mistake.problem, symptom, step_nodes, names),
            _fill(fix, symptom, step_nodes, names),
            symptom.nodes,
            mistake.severity,
            (self.name, *self.explains),
            harm=mistake.harm,
        )


async def detect_mistake(
    name: str, mistake: MistakeType, probe: ClusterProbe, nodes: Sequence[Node], faulty: list[str] | None = None
) -> list[Detection]:
    """Run a mistake's detector on `nodes`, and return its detections.

    The list is empty if the lab cannot be queried: see `ClusterProbe.failures`. If the detector crashes, the exception
    is logged and `name` is appended to `faulty`.
    """
    try:
        symptoms = await mistake.detect(DiagnosisContext(probe, tuple(nodes)))
        if symptoms and mistake.assumes_tutorial and await has_own_cluster(probe):
            return []
    except LabError:
        return []
    except Exception:
        # A faulty detector must not hide the other diagnoses.
        _log.exception("diagnosis %s", name)
        if faulty is not None:
            faulty.append(name)
        return []
    return [
        Detection(name, replace(mistake, severity=symptom.severity or mistake.severity), symptom)
        for symptom in symptoms
    ]


def _fill(text: str, symptom: Symptom, step_nodes: str, names: LabNames) -> str:
    return names.adapt_command(complete_commands(text)).format(
        nodes=join_words(list(symptom.nodes)),
        members=" ".join(symptom.nodes),
        detail=symptom.detail,
        command=complete_commands(symptom.command),
        meant=step_nodes,
    )


TRACE_PATHS = (ETCD_YAML, ETCD_MEMBER_DIR, PATRONI_MARKER_PATH, *LOGS["etcd"], *LOGS["patroni"])
"""Files that the services and their setup scripts leave behind."""


async def no_nodes(probe: ClusterProbe) -> Sequence[Node]:
    """Return no nodes. A mistake with this node selection is checked only for a step that lists the mistake."""
    return []


async def once_etcd_started(probe: ClusterProbe) -> Sequence[Node]:
    """Return every node if etcd was started on any of them."""
    return list(probe.lab.nodes.values()) if await _nodes_with_any(probe, *LOGS["etcd"], ETCD_MEMBER_DIR) else []


async def once_quorum_existed(probe: ClusterProbe) -> Sequence[Node]:
    """Return every node if a majority of them has been an etcd member."""
    nodes = list(probe.lab.nodes.values())
    return nodes if len(await _nodes_with_any(probe, ETCD_MEMBER_DIR)) > len(nodes) // 2 else []


async def nodes_with_etcd_yaml(probe: ClusterProbe) -> Sequence[Node]:
    """Return the nodes on which /etcdSetup.sh has written etcd.yaml."""
    return await _nodes_with_any(probe, ETCD_YAML)


async def nodes_with_patroni(probe: ClusterProbe) -> Sequence[Node]:
    """Return the nodes on which Patroni was started."""
    started = await _nodes_with_any(probe, *LOGS["patroni"], PATRONI_MARKER_PATH)
    return [node for node in probe.data_nodes() if node in started]


async def has_own_cluster(probe: ClusterProbe) -> bool:
    """Return whether the tutorial's cluster is set aside for one that the learner builds alone."""
    answers = await query_nodes(list(probe.lab.nodes.values()), lambda node: probe.find_existing(node, [SWAP_STATE]))
    return any(existing is not UNKNOWN and SWAP_STATE in existing for existing in answers.values())


async def _nodes_with_any(probe: ClusterProbe, *paths: str) -> list[Node]:
    """Return the nodes that are known to have one of `paths`, all of which must be in `TRACE_PATHS`."""
    traces = await query_nodes(list(probe.lab.nodes.values()), lambda node: probe.find_existing(node, TRACE_PATHS))
    return [node for node, existing in traces.items() if existing is not UNKNOWN and existing & set(paths)]
