"""Find the lab's most severe problem, and the repair that the console offers for it."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.health import etcd
from pghalab.cluster.models import ClusterState
from pghalab.course.models import Course, Lesson, Step
from pghalab.course.progress.lesson_progress import find_building_lessons, needs_lab
from pghalab.course.steps import ActionStep
from pghalab.session.state import SessionState
from pghalab.text import start_sentence

SETTLE_SECONDS = 5.0
"""For this long after a step that builds the cluster, the monitor can still report the earlier state."""
REWIND = "Rewind the old leader"
_STOPPED = ("exited", "created", "paused")
_WITH_LEADER = ("leader", "replicas", "cluster")


@dataclass(frozen=True, slots=True)
class Repair:
    """The lab's most severe problem, and the kind of repair that the console offers for it."""

    problem: str
    by: Literal["prepare", "continue", "start", "rejoin", "doctor", "doctor or start", "lesson", "stall", "failed"]
    """`prepare`: prepare the open lesson; `continue`: bring back what the unfinished lesson needs; `start`: start what
    has stopped; `rejoin`: let an old leader log in for its rewind; `doctor`: look for the cause; `doctor or start`: the
    same, but no lesson explains it; `lesson`: the open lesson has caused it, and continues with it; `stall`: repair the
    lab for a step that is stuck; `failed`: take the way out of `SessionState.failed_repair`."""


def find_repair(state: SessionState) -> Repair | None:
    """Return the lab's most severe problem; None if there is none, or if finding it is the user's exercise."""
    return find_dead_end(state) or find_ordinary_repair(state)


def find_ordinary_repair(state: SessionState) -> Repair | None:
    """Return the repair like `find_repair`, but without regard to a failed repair or a stuck step."""
    is_building = _is_building(state)
    # No lesson stops the whole lab, so this gives no exercise away.
    if is_lab_stopped(state.cluster) and not is_building:
        if find_obstacle(state):
            return Repair("The lab is stopped", "prepare")
        if _is_midway(state):
            return Repair("The lab is stopped", "continue")
        return Repair("The lab is stopped", "start")
    if state.in_exercise:
        return None
    if state.lockout:
        return Repair(state.lockout, "rejoin")
    if obstacle := find_obstacle(state):
        return Repair(obstacle, "prepare")
    problems = state.critical_problems()
    if not problems or is_building:
        return None
    if state.is_disrupted:
        return Repair(problems[0], "lesson")
    if has_stopped(state.cluster):
        return Repair(problems[0], "start")
    return Repair(problems[0], "doctor" if _is_midway(state) else "doctor or start")


def _is_midway(state: SessionState) -> bool:
    """Return whether an unfinished lesson may have caused the cluster's problem, such as a dropped table."""
    return state.backend is not None and state.backend.runner.find_unfinished_lesson() is not None


def find_dead_end(state: SessionState) -> Repair | None:
    """Return the failed repair, or else the stuck step, if there is one."""
    failed = state.failed_repair
    # Other repairs refuse a rewind that drops commits. It still loses less than a restart of the lesson.
    if state.lockout and (failed is None or failed.title != REWIND):
        return None
    if failed is not None:
        return Repair(failed.problem, "failed")
    if state.shown and needs_lab(state.course.lesson_of(state.shown)) and (problem := _describe_stuck_step(state)):
        return Repair(problem, "stall")
    return None


def _describe_stuck_step(state: SessionState) -> str:
    """Return the sign that the open step needs a repair of the lab; empty if there is none."""
    if state.wait_problem:
        return state.wait_problem
    if state.failed_runs > 1:
        return "This step has failed again."
    if state.failed_runs and has_cluster_problem(state):
        return "This step has failed, and the cluster is not healthy."
    return ""


def has_cluster_problem(state: SessionState) -> bool:
    """Return whether the open lesson cannot begin, or the cluster has an alert that is more than a notice."""
    return bool(state.obstacle) or any(alert.severity != "notice" for alert in find_alerts(state.cluster))


def describe_open_problem(state: SessionState) -> str:
    """Return the observed problem that a repair has to solve; empty if there is none."""
    # An alert could be the lesson's own failure, the fault that the learner has to find, or a stage of the build.
    is_expected = state.is_disrupted or state.in_exercise or _is_building(state)
    may_be_expected = _is_midway(state) and not has_stopped(state.cluster)
    problems = [alert.text for alert in find_alerts(state.cluster) if alert.severity != "notice"]
    if problems and not (is_expected or may_be_expected):
        return start_sentence(problems[0].rstrip("."))
    return "This step is stuck" if _describe_stuck_step(state) else ""


def _is_building(state: SessionState) -> bool:
    """Return whether the nodes are running, and the open lesson has yet to start etcd or the first leader.

    A missing quorum or leader is normal then. If a start fails, its step names the cause.
    """
    if not state.shown:
        return False
    lesson = state.course.lesson_of(state.shown)
    if lesson.own_cluster:
        starts = [step for step in lesson.steps if step.kind.exercise]
    elif lesson in find_building_lessons(state.course) and lesson.begins_with not in _WITH_LEADER:
        required = (step for step in lesson.steps if not step.optional)
        starts = [step for step in required if any(spec.name == "service" for spec in step.checks)]
    else:
        return False
    has_nodes = all(row.container == "running" for row in state.cluster.nodes.value or ())
    last_done_at = max((state.statuses[step.id].at for step in lesson.steps if step.kind.acts), default=0.0)
    is_settling = time.time() - last_done_at < SETTLE_SECONDS
    return has_nodes and (is_settling or not all(state.is_done(step.id) for step in starts))


def find_early_build(state: SessionState) -> Step | None:
    """Return the step that builds the missing image, if it can run while the user reads a lesson before it."""
    if not state.lacks_image or not state.shown or state.running_step:
        return None
    build = find_later_build(state.course, state.course.lesson_of(state.shown))
    return None if build is None or state.is_done(build.id) else build


def find_later_build(course: Course, lesson: Lesson) -> Step | None:
    """Return the step that builds the image, if it is in a lesson after `lesson` and no command comes before it.

    Only the commands from the start of `lesson` onwards count.
    """
    later = course.steps[course.steps.index(lesson.steps[0]) :]
    first = next((step for step in later if step.kind.acts), None)
    return first if first is not None and first.kind == ActionStep("build") and first not in lesson.steps else None


def find_obstacle(state: SessionState) -> str:
    """Return why the open lesson cannot begin yet; empty if it can, or if it has nothing left to run."""
    if not (state.shown and state.obstacle):
        return ""
    lesson = state.course.lesson_of(state.shown)
    if not any(step.kind.acts and not state.is_done(step.id) for step in lesson.steps):
        return ""
    return state.obstacle


def is_lab_stopped(cluster: ClusterState) -> bool:
    """Return whether the nodes have run before and none runs now, as after a restart of the machine.

    It is also True if the nodes were started again, but their services were not.
    """
    rows = cluster.nodes.value or ()
    containers = {row.container for row in rows}
    if cluster.nodes.error is not None:
        return False
    if containers == {"running"}:
        # Without the last view of etcd, only members that still have their data count.
        return etcd.are_all_services_stopped(rows, None)
    return "exited" in containers and containers.isdisjoint(("running", "paused"))


def has_stopped(cluster: ClusterState) -> bool:
    """Return whether a node, an etcd member or a Patroni has stopped."""
    return any(row.container in _STOPPED or "stopped" in (row.etcd, row.patroni) for row in cluster.nodes.value or ())
