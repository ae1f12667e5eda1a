"""Decide which faults a lesson has caused on purpose and still needs, so that no repair ends them.

A disruption's failure is needed until its `needed_until` step is done, and without that key until the next command.
Its `process` checks name the services that stay stopped, and the lesson's `causes` name all other faults.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from pghalab.course.captured_values import fill_params
from pghalab.course.checks.base import GROUPS
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import can_continue, find_unfinished_lesson, list_needed_steps
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.running.intended_changes import list_intended_mistakes

_PAUSE: Final = re.compile(r"\bpause\b")
_SERVICES_BY_PROCESS: Final = {"etcd": "etcd", "patroni": "Patroni", "postgres": "Patroni"}
"""Starting Patroni also starts PostgreSQL."""
_MISTAKES_BY_SERVICE: Final = {"etcd": "etcd-ended", "Patroni": "patroni-ended"}


@dataclass(frozen=True, slots=True)
class Service:
    """etcd or Patroni on one node."""

    name: str
    """`etcd` or `Patroni`."""
    node: str


@dataclass(frozen=True, slots=True)
class IntendedFaults:
    """The faults that a repair leaves alone. A stopped node is never one, because lessons run on the nodes."""

    failures: tuple[Step, ...] = ()
    """The disruptions whose effect is needed now."""
    mistakes: Collection[str] = ()
    stops: Collection[Service] | None = None
    """The services that they have stopped; None if one of them does not name its own."""
    keeps_pause: bool = False
    revived_nodes: Collection[str] = ()
    """The nodes that were down themselves, which explains their stopped services."""

    def keeps_stopped(self, service: Service) -> bool:
        """Return whether a stopped service must not start."""
        if self.stops is not None:
            return service in self.stops
        return _MISTAKES_BY_SERVICE[service.name] in self.mistakes and service.node not in self.revived_nodes

    @property
    def keeps_firewall_rules(self) -> bool:
        """Whether the lesson may have cut the network."""
        return "packets-blocked" in self.mistakes

    @property
    def keeps_frozen(self) -> bool:
        """Whether the lesson may have frozen a program."""
        return "server-hangs" in self.mistakes or "service-frozen" in self.mistakes


NO_FAULTS: Final = IntendedFaults()


def asks_for_pause(lesson: Lesson, step: Step) -> bool:
    """Return whether a lesson may have turned on maintenance mode when it has reached a step."""
    reached = lesson.steps[: lesson.steps.index(step) + 1]
    has_command = any(_PAUSE.search(other.kind.target.command) for other in reached)
    return has_command or "paused" in list_intended_mistakes(lesson, step)


async def find_intended_faults(evaluator: StepEvaluator, step: Step, *, has_run: bool = False) -> IntendedFaults:
    """Return the faults that a step needs. With `has_run`, its own command was entered already."""
    course = evaluator.course
    progress = evaluator.progress
    lesson = course.lesson_of(step.id)
    unfinished = find_unfinished_lesson(progress, course)
    # The cleanup step of a lesson knows when its own pause may end.
    keeps_pause = asks_for_pause(unfinished, unfinished.steps[-1]) if unfinished else asks_for_pause(lesson, step)
    earlier = lesson.steps[: lesson.steps.index(step)]
    commands = [other for other in earlier if other.kind.acts and progress.record(other.id).done]
    failures = [other for other in list_needed_steps(progress, lesson) if other.disrupts]
    if has_run:
        commands.append(step)
    if has_run and step.disrupts and not progress.record(step.id).done:
        failures.append(step)
    elif commands and commands[-1].disrupts and not commands[-1].needed_until:
        results = await evaluator.check_effect(commands[-1])
        if results and all(result.ok for result in results):
            failures.append(commands[-1])
    if not failures or not can_continue(progress, course, lesson):
        return IntendedFaults(keeps_pause=keeps_pause)
    names_stops = all(any(spec.name == "process" for spec in failure.checks) for failure in failures)
    stops = _list_stops(evaluator, [*failures, *commands]) if names_stops else None
    return IntendedFaults(tuple(failures), list_intended_mistakes(lesson, failures[-1]), stops, keeps_pause)


def _list_stops(evaluator: StepEvaluator, steps: Sequence[Step]) -> set[Service]:
    """Return the services that these steps leave stopped."""
    stopped: set[Service] = set()
    for spec in (spec for step in steps for spec in step.checks if spec.name == "process"):
        params = evaluator.names.adapt_value(fill_params(spec.params, evaluator.values))
        name = _SERVICES_BY_PROCESS.get(params["name"])
        if name is None:
            continue
        on = params.get("on", "all")
        nodes = [on] if isinstance(on, str) else on
        if not set(GROUPS).isdisjoint(nodes):
            # The leader may be another server by now.
            nodes = list(evaluator.lab.nodes)
        services = {Service(name, node) for node in nodes}
        if params.get("running", True):
            stopped -= services
        else:
            stopped |= services
    return stopped
