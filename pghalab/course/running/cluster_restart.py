"""Restart the stopped nodes and services when `pghalab run` finds that all requested steps are already done."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.models import CheckSpec, Lesson
from pghalab.course.progress.lesson_progress import has_ended
from pghalab.course.running.preparation import (
    RECOVERY_SECONDS,
    find_built_precondition,
    find_swapping_lesson,
    has_effect,
)
from pghalab.course.running.runner import Runner
from pghalab.course.running.waiting import wait_for_precondition
from pghalab.lab.types import LabError, ReportText
from pghalab.suggested_commands import complete_commands

_SERVICES: Final = tuple(CheckSpec("process", {"name": name}, within=0.0, line=0) for name in ("etcd", "patroni"))


async def restart_cluster(runner: Runner, report: ReportText, without: Collection[str] = ()) -> str:
    """Start what has stopped and wait for it. Return why the cluster is not back, or an empty string.

    A fault that a lesson has caused on purpose is not repaired. Patroni is started even if the nodes in `without` are
    unreachable.
    """
    condition = find_built_precondition(runner)
    faulty = _find_lesson_with_fault(runner)
    try:
        if faulty is not None and not await _was_restarted(runner, faulty):
            if condition is not None and await runner.find_missing(condition):
                text = f"Lesson {faulty.number} has changed the cluster on purpose, so nothing was started."
                report(complete_commands(f"{text} To start what has stopped: pghalab goto {faulty.id}"))
            return ""
        started = await runner.start_services(report, without)
        # Stopped nodes could not show whether they have the cluster of the saved progress.
        condition = find_built_precondition(runner)
        if not started or condition is None or without or find_swapping_lesson(runner) is not None:
            return ""
        unmet = await wait_for_precondition(runner, condition, RECOVERY_SECONDS, report)
    except LabError as error:
        return str(error)
    if unmet is None:
        return ""
    if faulty is not None or _has_custom_course_changes(runner):
        report(f"The cluster differs from the one that was built: {unmet.text}.")
        return ""
    return unmet.describe()


def _find_lesson_with_fault(runner: Runner) -> Lesson | None:
    """Return the unfinished lesson, or the one that ran last if it may not have repaired its disruption."""
    if unfinished := runner.find_unfinished_lesson():
        return unfinished
    done = [step for step in runner.course.steps if step.kind.acts and runner.statuses[step.id].done]
    latest = max(reversed(done), key=lambda step: runner.progress.record(step.id).at, default=None)
    if latest is None:
        return None
    lesson = runner.course.lesson_of(latest.id)
    if has_ended(runner.progress, lesson):
        return None
    steps = [step for step in lesson.steps if step.kind.acts]
    is_midway = latest is not steps[-1] and any(step.disrupts and step in done for step in steps)
    return lesson if latest.disrupts or is_midway else None


async def _was_restarted(runner: Runner, lesson: Lesson) -> bool:
    """Return whether no service runs on any node, and the last disruption of the lesson is not the reason."""
    groups = await runner.evaluator.wait_for_checks(_SERVICES)
    if any(result.verdict != "fails" for group in groups for result in group):
        return False
    disruptions = [step for step in lesson.steps if step.disrupts and runner.statuses[step.id].done]
    return not disruptions or not await has_effect(runner, disruptions[-1])


def _has_custom_course_changes(runner: Runner) -> bool:
    """Return whether a command of a course that is not built in has run.

    It may have changed the cluster permanently, for example by adding a third replica.
    """
    return any(
        get_course_id(step.id) != BUILTIN and step.kind.acts and runner.statuses[step.id].done
        for step in runner.course.steps
    )
