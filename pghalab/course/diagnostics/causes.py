"""Tell causes from their effects, so that each cause is reported once.

Both an alert and another mistake can be the effect of a mistake.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from pghalab.cluster.alerts import RANK
from pghalab.course.diagnostics.base import Detection, Diagnosis, MistakeType


def find_unexplained(
    name: str, nodes: tuple[str, ...], causes: Iterable[Detection | Diagnosis]
) -> tuple[str, ...] | None:
    """Return the nodes on which no cause explains a problem, or None if it is explained completely.

    A problem or a cause without nodes concerns the whole cluster.
    """
    explaining = [cause for cause in causes if name in cause.explains]
    if not explaining:
        return nodes
    if not nodes or not all(cause.nodes for cause in explaining):
        return None
    explained = {node for cause in explaining for node in cause.nodes}
    return tuple(node for node in nodes if node not in explained) or None


def select_causes(detections: Sequence[Detection]) -> list[Detection]:
    """Return the detected mistakes that do not follow from others, each as severe as its most severe effect."""
    causes = []
    for detection in detections:
        nodes = find_unexplained(detection.name, detection.nodes, detections)
        if nodes is None:
            continue
        effects = [detection, *find_effects(detection, detections)]
        severity = min((effect.severity for effect in effects), key=RANK.__getitem__)
        causes.append(replace(detection, symptom=replace(detection.symptom, nodes=nodes), severity=severity))
    return causes


def find_effects(cause: Detection, detections: Sequence[Detection]) -> list[Detection]:
    """Return the detected mistakes that follow from this one, directly or not."""
    effects: list[Detection] = []
    causes = [cause]
    while causes:
        current = causes.pop()
        new_effects = [other for other in detections if other not in effects and _follows(other, current)]
        effects += new_effects
        causes += new_effects
    return effects


def _follows(effect: Detection, cause: Detection) -> bool:
    return find_unexplained(effect.name, effect.nodes, [cause]) != effect.nodes


def find_possible_causes(names: Collection[str], mistake_types: Mapping[str, MistakeType]) -> set[str]:
    """Return the other mistakes from which these can follow, directly or not."""
    causes: set[str] = set()
    effects = set(names)
    while effects:
        effects = {name for name, mistake in mistake_types.items() if effects & set(mistake.explains)} - causes
        causes |= effects
    return causes - set(names)
