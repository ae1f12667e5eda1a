"""Repair a lab in place, without deleting data or ending a failure that its lesson needs.

The learner's key, the presenter's key, `goto` and `run` all come here through `Preparation`. If the repair fails,
`find_way_out` chooses the one thing to offer next.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from contextlib import aclosing
from typing import Literal

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.diagnostics.base import DiagnosisContext
from pghalab.course.diagnostics.fixes import PATRONICTL
from pghalab.course.diagnostics.patroni import paused
from pghalab.course.models import Lesson, Step
from pghalab.course.progress.lesson_progress import is_swapped, needs_lab
from pghalab.course.running.intended_faults import IntendedFaults
from pghalab.course.running.preconditions import find_built_precondition
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import WaitWatcher
from pghalab.lab.types import Lab, LabError, ReportText

WayOut = Literal["repeat", "restart", "doctor"]
"""What helps after a failure: the same command again, restarting the lesson, or neither."""
_log = logging.getLogger(__name__)


def find_repair_step(runner: Runner, shown: str = "") -> Step:
    """Return the step for which to repair the lab: the shown one, unless another lesson is unfinished.

    By default, it is the step after the latest command.
    """
    course = runner.course
    unfinished = runner.find_unfinished_lesson()
    if shown and unfinished in (None, course.lesson_of(shown)):
        return course.step(shown)
    steps = course.steps if unfinished is None else [step for step in unfinished.steps if step.id != unfinished.end]
    done = [step for step in steps if step.kind.acts and runner.progress.record(step.id).done]
    if not done:
        return steps[0]
    if unfinished is None:
        done.sort(key=lambda step: runner.progress.record(step.id).at)
    return find_following(course.lesson_of(done[-1].id), done[-1])


def find_following(lesson: Lesson, step: Step) -> Step:
    """Return the next step of a lesson; for the last one, that step itself."""
    return lesson.steps[min(lesson.steps.index(step) + 1, len(lesson.steps) - 1)]


async def repair_in_place(
    runner: Runner, faults: IntendedFaults, report: ReportText, without: Collection[str] = ()
) -> bool:
    """Start and wake the services, end maintenance mode, and let an old leader rejoin; raises LabError.

    Return whether there was anything to do. Patroni is started even if the nodes in `without` are unreachable.
    """
    # A paused Patroni starts no server, but without etcd or Patroni the pause cannot be ended. So try before and after.
    has_resumed = not faults.keeps_pause and await _end_pause(runner, report)
    has_started = await runner.start_services(report, without, faults)
    if has_started and not faults.keeps_pause:
        has_resumed |= await _end_pause(runner, report)
    has_rejoined = False
    # A complete cluster has a pg_hba rule for pg_rewind. On the learner's own cluster, that rule is their task.
    is_complete = find_built_precondition(runner.progress, runner.course) == "cluster"
    if not (faults.failures or is_complete or is_swapped(runner.progress, runner.course)):
        async with WaitWatcher(runner.evaluator).watch():
            has_rejoined = await rejoin_servers(runner.evaluator, report, has_started=has_started)
    return has_resumed or has_started or has_rejoined


async def _end_pause(runner: Runner, report: ReportText) -> bool:
    """Run `patronictl resume` if the cluster is paused and no rows would be lost, and return whether it worked."""
    async with aclosing(runner.evaluator.new_probe()) as probe:
        servers = tuple(probe.data_nodes())
        try:
            if not await paused(DiagnosisContext(probe, servers)):
                return False
        except LabError as error:
            # That is normal while etcd is not running.
            _log.info("cannot check for maintenance mode: %s", error)
            return False
    for node in (node for node in servers if node.link == "up"):
        output = await node.run(f"{PATRONICTL} resume", user="postgres")
        # Its exit status is 0 even if Patroni refuses.
        if "Success" in output.stdout:
            report(f"{node.name}: ended maintenance mode")
            return True
        report(f"{node.name}: {(output.stdout + output.stderr).strip()}")
    return False


def has_custom_changes(runner: Runner) -> bool:
    """Return whether a command of another course has run, which may have changed the cluster for good."""
    steps = (step for step in runner.course.steps if step.kind.acts and get_course_id(step.id) != BUILTIN)
    return any(runner.progress.record(step.id).done for step in steps)


async def find_way_out(lab: Lab, lesson: Lesson) -> WayOut:
    """Return what helps after the repair of a lab, or its preparation for a lesson, has failed."""
    try:
        states = {container.state for container in await lab.containers()}
    except LabError:
        return "doctor"
    # New data cannot help if the image or the nodes themselves are missing.
    if not needs_lab(lesson) or not states <= {"running", "paused", "exited"}:
        return "doctor"
    # A node has stopped during the work, and the next attempt starts it.
    return "restart" if states == {"running"} else "repeat"
