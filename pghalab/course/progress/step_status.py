"""The in-memory status of each step, shared by the console, presentations, the audience's page and the subcommands."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pghalab.course.models import Course, StepState

if TYPE_CHECKING:
    from pghalab.course.events import CheckResult


@dataclass(frozen=True, slots=True)
class StepStatus:
    """Whether a step is done, and the last results of its checks."""

    state: StepState = "todo"
    results: tuple[CheckResult, ...] = ()
    at: float = 0.0
    """When it was done, as `time.time`; 0 if it is not."""
    prepared: bool = False
    """pghalab ran the step to prepare the lab, so it is not the user's work."""

    @property
    def done(self) -> bool:
        """Whether the step is done."""
        return self.state == "done"


class StepStatuses:
    """The status of every step."""

    def __init__(self, course: Course) -> None:
        self._statuses = {step.id: StepStatus() for step in course.steps}
        self.on_change: Callable[[Collection[str], Collection[str]], object] = lambda changed, done: None
        """Called with the ids of the steps whose status changed, and of those among them that were not done before."""

    def __getitem__(self, step_id: str) -> StepStatus:
        """Return the status of a step; `todo` for an unknown one."""
        return self._statuses.get(step_id, StepStatus())

    @property
    def states(self) -> Mapping[str, StepState]:
        """The field `state` of each step's status, such as `todo` or `done`, by step id."""
        return {step: status.state for step, status in self._statuses.items()}

    @property
    def prepared(self) -> set[str]:
        """The ids of the steps that pghalab ran to set up a later lesson, and that the user has not done."""
        return {step for step, status in self._statuses.items() if status.prepared}

    def update(self, statuses: Mapping[str, StepStatus]) -> None:
        """Store new statuses."""
        changed = {step: self[step] for step, status in statuses.items() if self[step] != status}
        self._statuses.update(statuses)
        if changed:
            done = {step for step, before in changed.items() if statuses[step].done and not before.done}
            self.on_change(changed.keys(), done)
