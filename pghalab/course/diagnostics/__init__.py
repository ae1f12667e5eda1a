"""Detect common mistakes on a running lab, and explain each with its evidence.

Start with `base.py`, which defines a mistake and its detector. `diagnose` checks for the mistakes that a lesson step
lists, and `lab_diagnosis.py` checks a whole lab. A diagnosis only explains a failure that is observed now: each mistake
names that failure, and `gate.py` runs its detector only then. A mistake that names none is a *notice*.

A fix is printed only if the evidence shows the cause; otherwise, a diagnosis says where to look next. Most mistakes
need no detector: `service_errors.py` quotes the program's error, and `config_drift.py` shows the line that differs from
the last known-good file. Add an entry to `MISTAKES` only for a mistake that needs specific advice.

A *mistake* is a common error in the lab's setup. Its *detector* is a coroutine that returns None or no symptoms if the
mistake is absent. A *symptom* has the affected nodes and a *detail*, the text that fills `{detail}` in the mistake's
message. A detector for one node returns only the detail, which can be empty. *Advice* is the instructions for the
repair.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from functools import partial

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics import (
    dynamic_config,
    etcd,
    futile_edits,
    hba,
    login_shell,
    node_resources,
    nodes,
    patroni,
    patroni_yaml,
    postgres,
    rewind,
    server_data,
    server_start,
    service_errors,
    unapplied_settings,
    writes,
)
from pghalab.course.diagnostics.base import Detection, Diagnosis, MistakeType
from pghalab.course.diagnostics.causes import find_effects, find_possible_causes, select_causes
from pghalab.course.diagnostics.config_drift import ConfigDrift, add_evidence
from pghalab.course.diagnostics.gate import detect_mistake
from pghalab.course.models import Step
from pghalab.course.templating import LabNames
from pghalab.lab.types import Node

__all__ = ["MISTAKES", "Diagnosis", "diagnose", "find_step_nodes"]

MISTAKES: Mapping[str, MistakeType] = {
    **node_resources.MISTAKES,
    **nodes.MISTAKES,
    **login_shell.MISTAKES,
    **patroni_yaml.MISTAKES,
    **etcd.MISTAKES,
    **patroni.MISTAKES,
    **server_data.MISTAKES,
    **rewind.MISTAKES,
    **service_errors.MISTAKES,
    **server_start.MISTAKES,
    **postgres.MISTAKES,
    **hba.MISTAKES,
    **writes.MISTAKES,
    **dynamic_config.MISTAKES,
    **unapplied_settings.MISTAKES,
    **futile_edits.MISTAKES,
}


async def diagnose(
    mistakes: Sequence[str],
    probe: ClusterProbe,
    nodes: Sequence[Node],
    names: LabNames,
    mistake_types: Mapping[str, MistakeType] = MISTAKES,
    drifts: Sequence[ConfigDrift] = (),
) -> tuple[Diagnosis, ...]:
    """Detect the named `mistakes`, and return their diagnoses in that order; `nodes` are the failing step's nodes.

    If a mistake follows from another one, its cause is returned instead. `drifts` are the changed configuration files,
    which are added as evidence. An unknown name is skipped, because a course may name a mistake of another release.
    """

    async def detect(selected: Iterable[str], goal_nodes: Sequence[Node]) -> list[Detection]:
        detecting = (detect_mistake(name, mistake_types[name], probe, goal_nodes) for name in selected)
        return [detection for group in await asyncio.gather(*detecting) for detection in group]

    detections = await detect([name for name in mistakes if name in mistake_types], nodes)
    possible = find_possible_causes({detection.name for detection in detections}, mistake_types) - set(mistakes)
    others = await detect([name for name in mistake_types if name in possible], ())
    detections += [
        detection
        for detection in others
        if any(effect in detections for effect in find_effects(detection, [*detections, *others]))
    ]
    describe = partial(Detection.describe, names=names, in_step=True)
    return add_evidence(select_causes(detections), detections, drifts, describe)


def find_step_nodes(step: Step, probe: ClusterProbe, names: LabNames) -> list[Node]:
    """Return the nodes that a step is about: those in its checks, else the one on which its command runs."""
    nodes = probe.lab.nodes
    targets: set[str] = set()
    for spec in step.checks:
        on = spec.params.get("on")
        if isinstance(on, str):
            targets.add(on)
        elif isinstance(on, (list, tuple)):
            targets.update(on)
    if not targets:
        targets = {step.kind.target.node}
    if targets & {"data", "leader", "replicas"}:
        return probe.data_nodes()
    node_names = [names.adapt_text(target) for target in sorted(targets)]
    step_nodes = [nodes[name] for name in node_names if name in nodes]
    return step_nodes or list(nodes.values())
