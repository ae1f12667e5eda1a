"""The types of steps, such as a command, a question or a page to read.

`base.py` defines `StepType`, whose instance holds the type-specific settings of one step, and `types.py` has the
subclasses. They parse and describe a step, but never touch the lab: `course/running/` runs it. To add a type, create a
subclass of `StepType` and list it in `KINDS`.
"""

from __future__ import annotations

from pghalab.course.steps.base import AS_POSTGRES, EVERY_NODE, CommandTarget, StepCardSpec, StepType, is_page
from pghalab.course.steps.types import (
    ActionStep,
    CommandStep,
    EditStep,
    EstimateStep,
    LabStep,
    QuestionStep,
    ReadStep,
    RepairStep,
    UnreadStep,
    WaitStep,
)
from pghalab.course.yaml_lines import LocatedMapping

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
    "UnreadStep",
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
    """Return the type and settings in a step's YAML block. Invalid keys, and those of other types, are reported."""
    name = block.data.get("kind", "")
    kind = KINDS.get(name)
    if kind is None:
        block.require("kind", f"`kind` must be one of {', '.join(KINDS)}; found `{name}`")
        return UnreadStep()
    for key in kind.required_keys:
        if not block.data.get(key):
            block.require(key, f"a step of kind {name} needs `{key}`", block.line("kind"))
    for key in block.data:
        if key not in kind.keys and any(key in other.keys for other in KINDS.values()):
            block.reject(key, f"`{key}` is not allowed in a step of kind {name}")
    return kind.read(block)
