"""Common mistakes that a course defines in its `course.yaml`.

The author describes each mistake with checks that all pass if a learner has made it. This module turns them into a
detector that returns the nodes on which the mistake is present.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from pghalab.course.checks import evaluate
from pghalab.course.checks.base import CheckContext
from pghalab.course.definition import CourseDefinition, DiagnosisSpec
from pghalab.course.diagnostics.base import Detector, DiagnosisContext, Failure, MistakeType, Symptom
from pghalab.course.models import CheckSpec
from pghalab.course.templating import LabNames


def create_mistakes(definition: CourseDefinition) -> Mapping[str, MistakeType]:
    """Return the mistakes that a course defines, by name."""
    return {
        name: MistakeType(Failure.GOAL, _detector(spec), _to_format(spec.problem), _to_format(spec.fix))
        for name, spec in definition.diagnoses.items()
    }


def to_checks(spec: DiagnosisSpec) -> list[CheckSpec]:
    """Return the checks that all pass if the mistake is present."""
    return [CheckSpec(name, params, 0.0, spec.line) for name, params in spec.checks]


def _detector(spec: DiagnosisSpec) -> Detector:
    """Return a detector of the nodes on which all checks pass. A check of the whole cluster counts for every node."""

    async def detect(context: DiagnosisContext) -> Sequence[Symptom]:
        lab = context.probe.lab
        names = LabNames.from_lab(lab)
        checks = CheckContext(context.probe, names, may_write=False)
        groups = await asyncio.gather(*(evaluate(check, checks) for check in to_checks(spec)))
        passing = [{result.node for result in group if result.ok} for group in groups]
        if not all(passing):
            return []
        on_nodes = [names for names in passing if names != {None}]
        if not on_nodes:
            return [Symptom(())]
        node_names = tuple(name for name in lab.nodes if all(name in names for names in on_nodes))
        return [Symptom(node_names)] if node_names else []

    return detect


def _to_format(text: str) -> str:
    """Return a text for `str.format`, in which only `{nodes}` is a placeholder."""
    return text.replace("{", "{{").replace("}", "}}").replace("{{nodes}}", "{nodes}")
