"""Run a mistake's detector only where the failure that it would explain is observed now.

Many detectors infer a cause from a file or a role. On a working service in another style than the tutorial's, the same
sign is harmless, so they never see such a service.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from functools import partial
from typing import Final

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.patroni import get_role
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import LOGS, Program
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    Detection,
    DiagnosisContext,
    Failure,
    MistakeType,
    find_process_user,
    query_nodes,
    result_or_unknown,
)
from pghalab.image.node_programs.paths import SWAP_STATE
from pghalab.lab.types import LabError, Node

_TRACES: Final = {"etcd": {ETCD_MEMBER_DIR, *LOGS["etcd"]}, "patroni": {PATRONI_MARKER_PATH, *LOGS["patroni"]}}
TRACE_PATHS: Final = (*sorted(_TRACES["etcd"]), *sorted(_TRACES["patroni"]), SWAP_STATE)
"""The files that show whether a service was ever started, and which cluster is in place."""
_log = logging.getLogger(__name__)


async def detect_mistake(
    name: str, mistake: MistakeType, probe: ClusterProbe, goal_nodes: Sequence[Node], faulty: list[str] | None = None
) -> list[Detection]:
    """Return the detections of a mistake. `goal_nodes` are the nodes of the failing step that lists it, if any.

    The list is empty if the lab cannot be queried: see `ClusterProbe.failures`. If the detector crashes, the exception
    is logged and `name` is appended to `faulty`.
    """
    try:
        nodes = await find_failing_nodes(probe, mistake.needs, goal_nodes)
        if not nodes or (mistake.assumes_tutorial and await has_own_cluster(probe)):
            return []
        symptoms = await mistake.detect(DiagnosisContext(probe, nodes, tuple(goal_nodes)))
    except LabError:
        return []
    except Exception:
        # A faulty detector must not hide the other diagnoses.
        _log.exception("diagnosis %s", name)
        if faulty is not None:
            faulty.append(name)
        return []
    severity = mistake.severity if mistake.needs else "notice"
    return [Detection(name, mistake, symptom, severity) for symptom in symptoms]


async def find_failing_nodes(probe: ClusterProbe, needs: Failure, goal_nodes: Sequence[Node] = ()) -> tuple[Node, ...]:
    """Return the nodes on which one of these failures is observed.

    A health question fails for all nodes, because its cause can be on a node that works. A notice needs no failure.
    """
    nodes = tuple(probe.lab.nodes.values())
    if not needs or await _has_failing_question(probe, needs):
        return nodes
    failing = set(goal_nodes) if Failure.GOAL in needs else set()
    if Failure.CONTAINER in needs:
        down = {container.name for container in await probe.containers() if container.state != "running"}
        failing |= {node for node in nodes if node.name in down}
    if Failure.ETCD in needs:
        failing |= await _find_failing_service(probe, "etcd")
    if Failure.PATRONI in needs:
        failing |= await _find_failing_service(probe, "patroni")
    return tuple(node for node in nodes if node in failing)


async def _has_failing_question(probe: ClusterProbe, needs: Failure) -> bool:
    if not needs & Failure.HEALTH:
        return False
    assessment = assess_cluster(await probe.cluster_state())
    verdicts = {
        Failure.WRITES: assessment.writes,
        Failure.REPLICAS: assessment.replicas,
        Failure.FAILOVER: assessment.failover,
        Failure.ETCD_CLUSTER: assessment.etcd,
        Failure.NODES: assessment.nodes,
    }
    return any(verdict.answer == "no" for question, verdict in verdicts.items() if question in needs)


async def _find_failing_service(probe: ClusterProbe, program: Program) -> set[Node]:
    answers = await query_nodes(list(probe.lab.nodes.values()), partial(is_failing, probe, program=program))
    return {node for node, answer in answers.items() if answer is True}


async def is_failing(probe: ClusterProbe, node: Node, program: Program) -> bool:
    """Return whether a service is not working. One that was never started on the node is not due yet."""
    return await was_started(probe, node, program) and not await is_working(probe, node, program)


async def was_started(probe: ClusterProbe, node: Node, program: Program) -> bool:
    """Return whether a service is running on a node, or has left its data or a log there."""
    if await find_process_user(probe, node, program):
        return True
    return not _TRACES[program].isdisjoint(await probe.find_existing(node, TRACE_PATHS))


async def is_working(probe: ClusterProbe, node: Node, program: Program) -> bool:
    """Return whether etcd reports that it has a leader, or Patroni that its server is the leader or streaming."""
    if program == "etcd":
        endpoint = await result_or_unknown(probe.endpoint(node))
        return endpoint is not UNKNOWN and bool(endpoint.follows)
    status = await result_or_unknown(probe.patroni(node))
    if status is UNKNOWN:
        return False
    leads = get_role(status) == "leader" and status.get("state") == "running"
    return leads or status.get("replication_state") == "streaming"


async def list_started_servers(probe: ClusterProbe) -> list[Node]:
    """Return the database servers on which Patroni is known to have been started."""
    answers = await query_nodes(probe.data_nodes(), partial(was_started, probe, program="patroni"))
    return [node for node, answer in answers.items() if answer is True]


async def has_own_cluster(probe: ClusterProbe) -> bool:
    """Return whether the tutorial's cluster is set aside for one that the learner builds alone."""
    answers = await query_nodes(list(probe.lab.nodes.values()), lambda node: probe.find_existing(node, TRACE_PATHS))
    return any(existing is not UNKNOWN and SWAP_STATE in existing for existing in answers.values())
