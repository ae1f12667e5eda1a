"""Withdraw the mistakes whose effects the cluster contradicts, because an observation outranks a diagnosis.

Many detectors infer a failure from a file or a role that is not as in the tutorial. On a cluster in another style, such
a difference can be harmless. So one rule applies to all mistakes: if one claims a failure of etcd or Patroni, and that
program is observed to work, the mistake is not reported for that node.

A working cluster does not contradict a latent mistake, or one in a file that the program has not loaded yet. The
mistakes that a step lists are never withdrawn, because the step needs the missing thing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.health import assess_cluster
from pghalab.cluster.models import ClusterState
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import Program
from pghalab.course.config_files.reference import read_config_load
from pghalab.course.diagnostics.base import Detection, MistakeType, query_nodes
from pghalab.course.diagnostics.causes import find_possible_causes
from pghalab.course.diagnostics.service_errors import is_working
from pghalab.lab.types import Node

_OF_ONE_NODE: Final = (AlertKind.NODE_DOWN, AlertKind.FIREWALL, AlertKind.MEMBER_DOWN, AlertKind.ETCD_MEMBER_DOWN)
"""The kinds of alerts that a mistake on another node cannot cause."""


async def withdraw_contradicted(
    detections: Sequence[Detection], probe: ClusterProbe, mistake_types: Mapping[str, MistakeType]
) -> list[Detection]:
    """Return the detections, each only with the nodes on which the cluster does not contradict it."""
    remaining = []
    for detection in detections:
        program = _find_affected_program(detection, mistake_types)
        if program is None or detection.mistake.is_latent or detection.mistake.severity == "notice":
            remaining.append(detection)
            continue
        nodes = [probe.lab.nodes[name] for name in detection.nodes] or probe.data_nodes()
        answers = await query_nodes(nodes, partial(_is_contradicted, probe, detection, program))
        names = tuple(node.name for node, answer in answers.items() if answer is not True)
        if names and detection.nodes:
            remaining.append(replace(detection, symptom=replace(detection.symptom, nodes=names)))
        elif names:
            remaining.append(detection)
    return remaining


def _find_affected_program(detection: Detection, mistake_types: Mapping[str, MistakeType]) -> Program | None:
    """Return the program whose failure a mistake claims, directly or through other mistakes; None if it claims none."""

    def can_cause(*kinds: AlertKind) -> bool:
        return not {*kinds, *find_possible_causes(kinds, mistake_types)}.isdisjoint(detection.explains)

    if can_cause(AlertKind.ETCD_MEMBER_DOWN):
        return "etcd"
    return "patroni" if can_cause(*AlertKind) else None


async def _is_contradicted(probe: ClusterProbe, detection: Detection, program: Program, node: Node) -> bool:
    # The health checks take seconds, so they come last.
    if not await is_working(probe, node, program):
        return False
    if detection.mistake.program is not None:
        load = await read_config_load(probe, node, detection.mistake.program)
        if load is None or not load.is_current:
            return False
    return _is_healthy_for(await probe.cluster_state(), node)


def _is_healthy_for(cluster: ClusterState, node: Node) -> bool:
    """Return whether all health questions are answered, and the only problems are that other nodes are down."""
    assessment = assess_cluster(cluster)
    if any(verdict.answer == "unknown" for verdict in assessment.verdicts):
        return False
    problems = [alert for alert in assessment.alerts if alert.severity != "notice"]
    return all(alert.kind in _OF_ONE_NODE and alert.nodes and node.name not in alert.nodes for alert in problems)
