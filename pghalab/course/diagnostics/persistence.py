"""Tell the mistakes that end by themselves, or with a rebuild, from those that keep a cluster from starting.

A cause is a diagnosed mistake, and its effects are the other mistakes and alerts that follow from it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.lab_diagnosis import LabDiagnosis

CHECK_FAILS: Final = "check-fails"
"""The name for a failing check that waiting does not change, apart from one HA loop."""
NODE_UNREACHABLE: Final = "node-unreachable"
"""The name for a running node that answers no command."""
SERVICE_FROZEN: Final = "service-frozen"
_STOPPED: Final = ("etcd-ended", "patroni-ended")
_PERMANENT_IN_ETCD: Final = ("etcd-ended", "etcd-stranger", "etcd-no-space", "disk-full", "node-empty")
_PERMANENT_IN_PATRONI: Final = ("patroni-ended", "patroni-yaml-cluster", "watchdog-missing")
"""These mistakes, and those in `_PERMANENT_IN_ETCD`, persist until the user acts. Others can be transient."""
_STOPPED_AGAIN: Final = "Starting it has not helped. The end of its log in /var/log/{} shows why."
FIXED_BY_REBUILD: Final = (
    "etcd-plain-only",
    "etcd-yaml-missing",
    "patroni-yaml-missing",
    "patroni-given-up",
    "data-unprepared",
)
"""The causes that the building steps remove when they run again."""
_TRANSIENT: Final = (
    *FIXED_BY_REBUILD,
    CHECK_FAILS,
    "node-stopped",
    "etcd-ended",
    "etcd-not-joined",
    "patroni-ended",
    "patroni-no-majority",
    "rewind-refused",
    "server-error",
    "etcd-error",
    "patroni-error",
)
"""The mistakes that are transient during a normal start or build, or that preparing the lab fixes automatically."""
STOPS_LEADER: Final = frozenset(
    {
        AlertKind.NO_LEADER,
        AlertKind.LEADER_READ_ONLY,
        AlertKind.LEADER_SILENT,
        "patroni-ended",
        AlertKind.NO_QUORUM,
        AlertKind.ETCD_ALARM,
    }
)
STOPS_CLUSTER: Final = STOPS_LEADER | {
    AlertKind.MEMBER_DOWN,
    AlertKind.REPLICA_NOT_STREAMING,
    AlertKind.ETCD_MEMBER_DOWN,
    AlertKind.READ_ONLY_DEFAULT,
}
"""The names of the alerts and mistakes that keep a cluster from being ready."""


def describe_causes(causes: Sequence[Diagnosis]) -> str:
    """Return the problem and the fix of each cause, for a lab whose services were just started."""
    causes = list(map(without_restart_advice, causes))
    if any("\n" in cause.advice for cause in causes):
        return "\n".join(cause.to_text() for cause in causes)
    return " ".join(f"{cause.problem.removesuffix('.')}. {cause.fix}" for cause in causes)


def without_restart_advice(diagnosis: Diagnosis) -> Diagnosis:
    """Return a diagnosis that does not advise starting the services, because that has just been tried."""
    if diagnosis.name not in _STOPPED or diagnosis.has_drift:
        return diagnosis
    return replace(diagnosis, fix=_STOPPED_AGAIN.format(diagnosis.name.removesuffix("-ended")))


def explains_stop(diagnosis: Diagnosis) -> bool:
    """Return whether a diagnosis names the reason why etcd or Patroni is not running."""
    return diagnosis.name not in _STOPPED and not set(_STOPPED).isdisjoint(diagnosis.explains)


def is_permanent(diagnosis: Diagnosis) -> bool:
    """Return whether a mistake is permanent, so that a longer timeout or a faster machine would not have helped."""
    return diagnosis.name in (*_PERMANENT_IN_ETCD, *_PERMANENT_IN_PATRONI, "node-stopped") or explains_stop(diagnosis)


def is_transient(diagnosis: Diagnosis) -> bool:
    """Return whether a mistake can be a transient state of a normal start or build."""
    return diagnosis.name in _TRANSIENT and not diagnosis.has_drift


def select_obstacle(lab: LabDiagnosis, effects: frozenset[str] = STOPS_CLUSTER) -> Diagnosis | None:
    """Return the most severe mistake that explains one of `effects` and is not transient; else None."""
    problems = [cause for cause in lab.diagnoses if cause.severity != "notice"]
    causes = [cause for cause in problems if not is_transient(cause)]
    return next((cause for cause in causes if effects & {*cause.explains}), None)


def select_permanent(lab: LabDiagnosis, servers: Sequence[str]) -> tuple[Diagnosis, ...]:
    """Return the causes that keep etcd from working for good, or Patroni on one of `servers`."""

    def lasts(mistake: Diagnosis) -> bool:
        on_server = not set(servers).isdisjoint(mistake.nodes)
        return mistake.name in _PERMANENT_IN_ETCD or (mistake.name in _PERMANENT_IN_PATRONI and on_server)

    def explains(cause: Diagnosis, mistake: Diagnosis) -> bool:
        is_here = not cause.nodes or not mistake.nodes or not set(cause.nodes).isdisjoint(mistake.nodes)
        return is_here and mistake.name in (cause.name, *cause.explains)

    lasting = list(filter(lasts, lab.all_diagnoses))
    return tuple(cause for cause in lab.diagnoses if any(explains(cause, mistake) for mistake in lasting))
