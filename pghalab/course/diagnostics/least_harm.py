"""Choose between fixes, so that the user gets only the least harmful one and no two fixes conflict."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.diagnostics.base import Detection, Diagnosis, Harm


def select_least_harmful(causes: Sequence[Detection]) -> list[Detection]:
    """Return the causes without those for whose etcd member another cause has a less harmful fix."""

    def has_gentler_fix(cause: Detection) -> bool:
        gentler = [other for other in causes if other.mistake.harm < cause.mistake.harm]
        return any(_list_etcd_nodes(cause) & _list_etcd_nodes(other) for other in gentler)

    return [cause for cause in causes if not has_gentler_fix(cause)]


def _list_etcd_nodes(cause: Detection) -> set[str]:
    """Return the nodes whose etcd member the fix of a cause acts on."""
    if cause.symptom.etcd_node:
        return {cause.symptom.etcd_node}
    return set(cause.nodes) if AlertKind.ETCD_MEMBER_DOWN in cause.explains else set()


def keep_protections(diagnoses: Sequence[Diagnosis], *, has_alert: bool = False) -> tuple[Diagnosis, ...]:
    """Return the diagnoses without the fixes that turn off a protection, as long as anything else is wrong.

    A protection often reveals another mistake, and turning it off would only hide that. `has_alert` means that the
    cluster has a problem, whether or not a diagnosis explains it.
    """
    if not has_alert and all(diagnosis.severity == "notice" for diagnosis in diagnoses):
        return tuple(diagnoses)
    return tuple(
        replace(diagnosis, fix="") if diagnosis.harm is Harm.TURNS_OFF_PROTECTION else diagnosis
        for diagnosis in diagnoses
    )
