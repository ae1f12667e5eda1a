"""Check a whole lab for common mistakes, whatever step is open.

The result is shown by `pghalab doctor --lab` and `pghalab status`. It is merged with the cluster monitor's alerts, so
that an alert is omitted if a diagnosis explains it.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import pairwise
from typing import Any

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.alerts import RANK
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.http import ServiceNotRunning
from pghalab.cluster.models import ClusterAlert
from pghalab.course.checks.probe import LABELS, ClusterProbe, is_conclusive
from pghalab.course.config_files import reference
from pghalab.course.diagnostics import MISTAKES
from pghalab.course.diagnostics.base import Detection, Diagnosis
from pghalab.course.diagnostics.causes import find_unexplained, select_causes
from pghalab.course.diagnostics.config_drift import (
    DifferenceFilter,
    add_evidence,
    describe_other_drift,
    find_config_drift,
    show_all,
)
from pghalab.course.diagnostics.gate import TRACE_PATHS, detect_mistake, list_started_servers
from pghalab.course.diagnostics.nodes import PG_VERSION_FILE
from pghalab.course.diagnostics.setting_sources import HBA_FILE
from pghalab.course.templating import LabNames
from pghalab.lab.speed import Deadline
from pghalab.lab.types import DoctorFinding, LabError, Node
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

TIMEOUT_SECONDS = 8.0
"""The timeout for all detectors together, counted after the first query of each node. It grows on a slow machine."""

_FILES = (*reference.FILES, PG_VERSION_FILE, PATRONI_MARKER_PATH, ETCD_MEMBER_DIR, HBA_FILE)
"""The files that most detectors need, read with the first command on each node."""

_CLUSTER_WIDE_ALERTS = (AlertKind.SPLIT_BRAIN,)
"""The kinds of alerts that count as cluster-wide, although they name nodes."""


@dataclass(frozen=True, slots=True)
class LabDiagnosis:
    """The result of checking a whole lab."""

    diagnoses: tuple[Diagnosis, ...]
    """The most severe first, without those that follow from others."""
    unchecked: tuple[str, ...] = ()
    """Why parts of the lab could not be checked."""
    nodes: tuple[str, ...] = ()
    """The nodes that were checked."""
    all_diagnoses: tuple[Diagnosis, ...] = ()
    """All detected mistakes, also those that follow from others."""
    drifts: tuple[Diagnosis, ...] = ()
    """Notices about other files that differ from their last known-good copy. Show them only beside a problem."""

    def select_alerts(self, alerts: Sequence[ClusterAlert]) -> list[ClusterAlert]:
        """Return the alerts that no diagnosis explains."""
        nodes = {alert: () if alert.kind in _CLUSTER_WIDE_ALERTS else alert.nodes for alert in alerts}
        return [alert for alert in alerts if find_unexplained(alert.kind, nodes[alert], self.all_diagnoses) is not None]

    def rank_by(self, alerts: Sequence[ClusterAlert]) -> LabDiagnosis:
        """Return a copy with the diagnoses sorted by severity, after raising each to that of the alerts it explains."""

        def weigh(diagnosis: Diagnosis) -> tuple[int, int, Diagnosis]:
            alone = replace(self, all_diagnoses=(diagnosis,))
            explained = [alert for alert in alerts if not alone.select_alerts([alert])]
            severity = min((diagnosis.severity, *(alert.severity for alert in explained)), key=RANK.__getitem__)
            place = min(map(alerts.index, explained), default=len(alerts))
            return RANK[severity], place, replace(diagnosis, severity=severity)

        weighed = sorted(map(weigh, self.diagnoses), key=lambda entry: entry[:2])
        return replace(self, diagnoses=tuple(diagnosis for *_, diagnosis in weighed))

    def to_json(self) -> dict[str, Any]:
        """Return the field `why` of `pghalab status --json`; its keys must not change."""
        diagnoses = [
            {
                "name": diagnosis.name,
                "says": diagnosis.problem,
                "todo": diagnosis.advice,
                "nodes": list(diagnosis.nodes),
                "severity": diagnosis.severity,
            }
            for diagnosis in self.diagnoses
        ]
        return {"found": diagnoses, "unseen": list(self.unchecked), "looked": list(self.nodes)}


async def diagnose_lab(
    probe: ClusterProbe,
    names: LabNames,
    lessons: Collection[str] = (),
    shows: DifferenceFilter = show_all,
    *,
    in_step: bool = False,
    conceals: bool = False,
) -> LabDiagnosis:
    """Run all detectors on the lab in parallel, with a timeout of a few seconds.

    `lessons` are the ids of the lessons in progress; mistakes that they cause on purpose are not reported. `shows`
    selects which differences between a configuration file and its last working copy are reported. `in_step` words the
    advice for an open step. `conceals` omits the mistakes that would reveal the cause of an exercise's fault.
    """
    nodes = list(probe.lab.nodes.values())
    inspecting = [probe.inspect(node, _FILES, TRACE_PATHS) for node in nodes]
    # The health checks have timeouts of their own.
    *answers, _ = await asyncio.gather(*inspecting, probe.cluster_state(), return_exceptions=True)
    checked: list[Node] = []
    errors_by_node: dict[str, str] = {}
    broken: list[str] = []
    for node, answer in zip(nodes, answers, strict=True):
        if isinstance(answer, LabError):
            # A stopped or paused container is a mistake of its own (node-stopped).
            if answer.kind not in ("not-running", "paused"):
                errors_by_node[node.name] = answer.what
        elif isinstance(answer, BaseException):
            broken.append(node.name)
        else:
            checked.append(node)
    unchecked = _describe_unreachable(errors_by_node)
    if broken:
        unchecked.append(f"{join_words(broken)}, because of an internal error")
    if errors_by_node and not checked:
        return LabDiagnosis((), tuple(unchecked))
    mistakes = [name for name, mistake in MISTAKES.items() if not set(lessons) & set(mistake.lessons)]
    if conceals:
        mistakes = [name for name in mistakes if not MISTAKES[name].is_concealable]
    faulty: list[str] = []
    tasks = {name: asyncio.ensure_future(detect_mistake(name, MISTAKES[name], probe, (), faulty)) for name in mistakes}
    keys = asyncio.ensure_future(_describe_unread_keys(probe))
    comparing = asyncio.ensure_future(find_config_drift(probe, shows))
    deadline = Deadline(TIMEOUT_SECONDS, probe.lab.speed)
    try:
        with suppress(TimeoutError):
            await deadline.wait_for(lambda: asyncio.wait([*tasks.values(), keys, comparing]))
        late = [name for name, task in tasks.items() if not task.done()]
        detections = [detection for task in tasks.values() if task.done() for detection in task.result()]
        unread_keys = keys.result() if keys.done() else ""
        drifts = comparing.result() if comparing.done() else []
    finally:
        for task in (*tasks.values(), keys, comparing):
            task.cancel()
        await asyncio.gather(*tasks.values(), keys, comparing, return_exceptions=True)
    unchecked += _describe_failures(probe, detections)
    if unread_keys and not any(detection.name == "patroni-no-majority" for detection in detections):
        unchecked.append(unread_keys)
    if faulty:
        unchecked.append(f"{', '.join(sorted(faulty))}, because of an internal error")
    if late:
        limit = f"{deadline.seconds:.3g} s{' on this slow machine' if deadline.is_slow else ''}"
        unchecked.append(f"{len(late)} of {len(tasks)} checks did not finish within {limit}: {', '.join(late)}")
    causes = sorted(select_causes(detections), key=lambda cause: RANK[cause.severity])
    describe = partial(Detection.describe, names=names, in_step=in_step)
    return LabDiagnosis(
        add_evidence(causes, detections, drifts, describe),
        tuple(unchecked),
        tuple(node.name for node in checked),
        tuple(map(describe, detections)),
        describe_other_drift(causes, drifts),
    )


async def _describe_unread_keys(probe: ClusterProbe) -> str:
    """Return why Patroni's keys in etcd cannot be read; empty if they can, or if Patroni was never started."""
    if not await list_started_servers(probe):
        return ""
    try:
        json.loads((await probe.dcs()).get("config") or "{}")
    except LabError as error:
        return "" if is_conclusive(error) else f"Patroni's keys in etcd: {error.what}"
    except ValueError:
        return "Patroni's dynamic configuration in etcd is not valid JSON"
    return ""


def _describe_failures(probe: ClusterProbe, detections: Sequence[Detection]) -> list[str]:
    """Return a line for each program whose query failed, except for definite errors that are reported otherwise.

    An error is definite if it shows the program's state, like a refused connection. It is left out if it comes from
    etcd, which then has an alert, or from a node on which a mistake was found.
    """
    mistaken = {node for detection in detections if detection.severity != "notice" for node in detection.nodes}
    groups: dict[tuple[str, str], list[str]] = {}
    for (node, program), error in sorted(probe.failures.items()):
        # An etcd that refuses the connection counts as a missing member, which has an alert.
        if not (is_conclusive(error) and (node in mistaken or program == "etcd")):
            reason = error.what.removeprefix(f"{node}: ").removeprefix("PostgreSQL: ")
            reason = reason.replace(f"{node} did not answer", "no answer")
            if isinstance(error, ServiceNotRunning):
                reason = "it is running, but not listening on its port"
            groups.setdefault((LABELS.get(program, "some commands"), reason), []).append(node)
    return [f"{label} on {join_words(nodes)}: {reason}" for (label, reason), nodes in groups.items()]


def _describe_unreachable(errors: Mapping[str, str]) -> list[str]:
    """Return one line for all nodes that cannot be checked for the same reason; `errors` begin with the node's name."""
    groups: dict[str, list[str]] = {}
    for name, error in errors.items():
        groups.setdefault(error.removeprefix(name), []).append(name)
    return [
        f"{join_words(names)}{reason.replace(' is ', ' are ', 1) if len(names) > 1 else reason}"
        for reason, names in groups.items()
    ]


def to_findings(lab_diagnosis: LabDiagnosis, alerts: Sequence[ClusterAlert]) -> list[DoctorFinding]:
    """Return the findings for `pghalab doctor`, the most severe first: the mistakes, and the alerts that none explains.

    A fix that several mistakes in a row share is printed once, below the last of them.
    """
    ranked = [
        (
            RANK[diagnosis.severity],
            DoctorFinding("lab", diagnosis.severity == "notice", diagnosis.problem, diagnosis.advice),
        )
        for diagnosis in lab_diagnosis.rank_by(alerts).diagnoses
    ]
    ranked += [
        (
            RANK[alert.severity],
            DoctorFinding("lab", alert.severity == "notice" and alert.kind != AlertKind.UNKNOWN, alert.text),
        )
        for alert in lab_diagnosis.select_alerts(alerts)
        # The diagnosis has listed the processes of its nodes, so it knows whether Patroni is running there.
        if not (alert.kind == AlertKind.UNKNOWN and alert.nodes and {*alert.nodes} <= {*lab_diagnosis.nodes})
    ]
    findings = [finding for _, finding in sorted(ranked, key=lambda entry: entry[0])]
    for index, (finding, following) in enumerate(list(pairwise(findings))):
        if finding.fix == following.fix:
            findings[index] = replace(finding, fix="")
    findings += map(to_unchecked_finding, lab_diagnosis.unchecked)
    if not all(finding.ok for finding in findings):
        findings += [DoctorFinding("lab", True, drift.problem, drift.advice) for drift in lab_diagnosis.drifts]
    if findings:
        return findings
    if not lab_diagnosis.nodes:
        return [DoctorFinding("lab", True, "no node is running")]
    return [DoctorFinding("lab", True, f"no common mistakes found on {join_words(lab_diagnosis.nodes)}")]


def to_unchecked_finding(reason: str) -> DoctorFinding:
    """Return the doctor's finding about a part of the lab that could not be checked."""
    return DoctorFinding(
        "lab", False, f"not checked: {reason}", complete_commands("For the state of the lab: pghalab status")
    )
