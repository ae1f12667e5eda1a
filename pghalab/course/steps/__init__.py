"""The types of steps. To add one, create a subclass of `StepType` and list it in `KINDS`."""

from __future__ import annotations

from pghalab.course.steps.base import AS_POSTGRES, EVERY_NODE, CommandTarget, StepCardSpec, StepType
from pghalab.course.steps.pages import is_page
from pghalab.course.steps.types import (
    ActionStep,
    CommandStep,
    EditStep,
    EstimateStep,
    LabStep,
    QuestionStep,
    ReadStep,
    RepairStep,
    WaitStep,
)
from pghalab.course.yaml_lines import LessonError, LocatedMapping

__all__ = [
    "AS_POSTGRES",
    "EVERY_NODE",
    "KINDS",
    "ActionStep",
    "CommandStep",
    "CommandTarget",
    "EditStep",
    "EstimateStep",
    "LabStep",
    "QuestionStep",
    "ReadStep",
    "RepairStep",
    "StepCardSpec",
    "StepType",
    "WaitStep",
    "is_page",
    "read_kind",
]

KINDS: dict[str, type[StepType]] = {
    kind.name: kind
    for kind in (ReadStep, QuestionStep, EstimateStep, CommandStep, LabStep, RepairStep, EditStep, ActionStep, WaitStep)
}
"""All types of steps, by the `kind` in a lesson."""


def read_kind(block: LocatedMapping) -> StepType:
    """Read a step's type and its settings; raises LessonError, also for settings of another type."""
    name = block.data.get("kind", "")
    kind = KINDS.get(name)
    if kind is None:
        raise LessonError(block.line("kind"), f"`kind` must be one of {', '.join(KINDS)}; found `{name}`")
    for key in kind.required_keys:
        if not block.data.get(key):
            raise LessonError(block.line("kind"), f"a step of kind {name} needs `{key}`")
    for key in block.data:
        if key not in kind.keys and any(key in other.keys for other in KINDS.values()):
            raise LessonError(block.line(key), f"`{key}` is not allowed in a step of kind {name}")
    return kind.read(block)
