"""Repair the lab in the middle of a lesson, but keep the failure that the lesson has injected on purpose.

The only changes are to start stopped nodes and services, and to end maintenance mode. Neither deletes data.

The `process` checks of a disruption show which processes it stops.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from contextlib import aclosing
from typing import Final

from pghalab.course.captured_values import fill_params
from pghalab.course.checks.base import GROUPS
from pghalab.course.diagnostics.base import DiagnosisContext
from pghalab.course.diagnostics.fixes import PATRONICTL
from pghalab.course.diagnostics.patroni import paused
from pghalab.course.models import Course, Step
from pghalab.course.progress.lesson_progress import list_needed_steps, needs_lab
from pghalab.course.running.intended_changes import list_intended_mistakes
from pghalab.course.running.preparation import is_effect_gone
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import Service, describe_services, find_stopped_services, start_nodes
from pghalab.lab.types import LabError, ReportText
from pghalab.text import join_words

_PAUSE: Final = re.compile(r"\bpause\b")
_SERVICES_BY_PROCESS: Final = {"etcd": "etcd", "patroni": "Patroni", "postgres": "Patroni"}
"""Starting Patroni also starts PostgreSQL."""


def asks_for_pause(course: Course, step: Step) -> bool:
    """Return whether a lesson may have turned on maintenance mode when it has reached a step."""
    lesson = course.lesson_of(step.id)
    reached = lesson.steps[: lesson.steps.index(step) + 1]
    has_command = any(_PAUSE.search(other.kind.target.command) for other in reached)
    return has_command or "paused" in list_intended_mistakes(lesson, step)


async def repair_in_place(runner: Runner, step: Step, report: ReportText, *, has_run: bool) -> list[str]:
    """Start stopped nodes and services and end maintenance mode, except where the lesson needs them so.

    `has_run` is whether the command of `step` was already entered. Return a sentence for each change; raises LabError.
    """
    if not needs_lab(runner.course.lesson_of(step.id)):
        return []
    # A paused Patroni starts no server, but without etcd or Patroni the pause cannot be ended. So try before and after.
    has_resumed = await _end_pause(runner, step, report)
    if _list_failures(runner, step, has_run=has_run):
        # A lesson's commands run on the nodes, so no lesson stops a container.
        nodes = [container.name for container in await runner.lab.containers() if container.state != "running"]
        await start_nodes(runner.evaluator, report)
        services = await find_unintended_stops(runner, step, has_run=has_run, restarted=nodes)
        await runner.start_only(services, report)
        started = [*nodes, *describe_services(services)]
    else:
        started = await runner.list_stopped()
        await runner.start_services(report)
    if started and not has_resumed:
        has_resumed = await _end_pause(runner, step, report)
    changes = [f"Started {join_words(started)}."] if started else []
    if has_resumed:
        changes.append("Ended maintenance mode.")
    return changes


async def find_unintended_stops(
    runner: Runner, step: Step, *, has_run: bool, restarted: Collection[str] = ()
) -> list[Service]:
    """Return the stopped services that are not a part of the lesson's current failure; raises LabError.

    The `process` checks of the disruptions name the services that are stopped on purpose. If a disruption has no such
    check, any service may be, apart from those on the `restarted` nodes.
    """
    failures = _list_failures(runner, step, has_run=has_run)
    names_its_stops = all(any(spec.name == "process" for spec in failure.checks) for failure in failures)
    if not failures or not (names_its_stops or restarted):
        return []
    intended = _find_intended_stops(runner, [*_list_earlier_failures(runner, step), *failures])
    stopped = [service for service in await find_stopped_services(runner.evaluator) if service not in intended]
    return [service for service in stopped if names_its_stops or service.node in restarted]


async def repeats_failure(runner: Runner, step: Step) -> bool:
    """Return whether bringing the lab to the state that `step` needs would run an earlier disruption of its lesson.

    That is the case if such a disruption is not done, or if the effect of a step that is still needed is gone.
    """
    lesson = runner.course.lesson_of(step.id)
    earlier = [other for other in lesson.steps[: lesson.steps.index(step)] if other.disrupts and not other.optional]
    if not earlier:
        return False
    if not all(runner.progress.record(other.id).done for other in earlier):
        return True
    return any([await is_effect_gone(runner, needed) for needed in list_needed_steps(runner.progress, lesson)])


def _list_failures(runner: Runner, step: Step, *, has_run: bool) -> list[Step]:
    """Return the disruptions whose effect the lesson needs now, in the order of the lesson."""
    needed = list_needed_steps(runner.progress, runner.course.lesson_of(step.id))
    current = [step] if has_run else []
    return [other for other in (*needed, *current) if other.disrupts]


def _list_earlier_failures(runner: Runner, step: Step) -> list[Step]:
    steps = runner.course.lesson_of(step.id).steps
    return [other for other in steps[: steps.index(step)] if other.disrupts and runner.progress.record(other.id).done]


def _find_intended_stops(runner: Runner, steps: Sequence[Step]) -> Collection[Service]:
    """Return the services that these steps leave stopped."""
    stopped: set[Service] = set()
    for spec in (spec for step in steps for spec in step.checks if spec.name == "process"):
        params = runner.names.adapt_value(fill_params(spec.params, runner.values))
        name = _SERVICES_BY_PROCESS.get(params["name"])
        if name is None:
            continue
        on = params.get("on", "all")
        nodes = [on] if isinstance(on, str) else on
        if not set(GROUPS).isdisjoint(nodes):
            # The leader may be another server by now.
            nodes = list(runner.lab.nodes)
        services = {Service(name, node) for node in nodes}
        if params.get("running", True):
            stopped -= services
        else:
            stopped |= services
    return stopped


async def _end_pause(runner: Runner, step: Step, report: ReportText) -> bool:
    """Run `patronictl resume` if the cluster is paused and no rows would be lost, and return whether it worked."""
    if asks_for_pause(runner.course, step):
        return False
    async with aclosing(runner.evaluator.new_probe()) as probe:
        servers = tuple(probe.data_nodes())
        try:
            if not await paused(DiagnosisContext(probe, servers)):
                return False
        except LabError as error:
            report(f"Cannot check for maintenance mode: {error.what}")
            return False
    for node in (node for node in servers if node.link == "up"):
        output = await node.run(f"{PATRONICTL} resume", user="postgres")
        # Its exit status is 0 even if Patroni refuses.
        if "Success" in output.stdout:
            report(f"{node.name}: ended maintenance mode")
            return True
        report(f"{node.name}: {(output.stdout + output.stderr).strip()}")
    return False
