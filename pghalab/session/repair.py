"""Find the lab's most severe problem, and the key that helps."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from pghalab.cluster import alerts
from pghalab.cluster.models import ClusterState
from pghalab.course.models import Step
from pghalab.course.progress.lesson_progress import list_needed_steps
from pghalab.session.state import SessionState

_STOPPED = ("exited", "created", "paused")


@dataclass(frozen=True, slots=True)
class Repair:
    """The lab's most severe problem, and what helps."""

    problem: str
    by: Literal["prepare", "continue", "start", "doctor", "lesson"]
    """`prepare`: prepare the open lesson; `continue`: bring back what the unfinished lesson needs; `start`: start what
    has stopped; `doctor`: look for the cause; `lesson`: the open lesson has caused it, and continues with it."""
    lesson: int = 0
    """The number of the lesson to prepare or to continue."""


def find_repair(state: SessionState) -> Repair | None:
    """Return the lab's most severe problem; None if there is none, or if the user is looking for it."""
    shown = state.course.lesson_of(state.shown).number if state.course is not None and state.shown else 0
    # No lesson stops the whole lab, so this gives no exercise away.
    if is_lab_stopped(state.cluster):
        if find_obstacle(state):
            return Repair("The lab is stopped", "prepare", shown)
        if (step := find_step_to_continue(state)) is not None and state.course is not None:
            return Repair("The lab is stopped", "continue", state.course.lesson_of(step.id).number)
        return Repair("The lab is stopped", "start")
    if state.in_exercise:
        return None
    if obstacle := find_obstacle(state):
        return Repair(obstacle, "prepare", shown)
    problems = state.critical_problems()
    if not problems:
        return None
    if state.is_disrupted:
        return Repair(problems[0], "lesson")
    return Repair(problems[0], "start" if has_stopped(state.cluster) else "doctor")


def find_obstacle(state: SessionState) -> str:
    """Return why the open lesson cannot begin yet; empty if it can, or if it has nothing left to run."""
    if not (state.shown and state.obstacle) or state.course is None:
        return ""
    steps = state.course.lesson_of(state.shown).steps
    return state.obstacle if any(step.kind.acts and not state.is_done(step.id) for step in steps) else ""


def find_step_to_continue(state: SessionState) -> Step | None:
    """Return the user's place in an unfinished lesson that needs more than nodes, etcd and Patroni.

    That is the open or last step. If it is in another lesson, it is the step after the last one that is done.
    """
    runner = state.backend.runner if state.backend is not None else None
    lesson = runner.find_unfinished_lesson() if runner is not None else None
    if runner is None or lesson is None or not list_needed_steps(runner.progress, lesson):
        return None
    steps = lesson.steps
    done = [index for index, step in enumerate(steps[:-1]) if step.kind.acts and state.is_done(step.id)]
    return next((step for step in steps if step.id == state.current_step), steps[max(done, default=-1) + 1])


def is_lab_stopped(cluster: ClusterState) -> bool:
    """Return whether the nodes have run before and none runs now, as after a restart of the machine.

    The same holds if they were started again, but no service was.
    """
    rows = cluster.nodes.value or ()
    containers = {row.container for row in rows}
    if cluster.nodes.error is not None:
        return False
    if containers == {"running"}:
        # Without the last view of etcd, only members that still have their data count.
        return alerts.has_stopped(rows, None)
    return "exited" in containers and containers.isdisjoint(("running", "paused"))


def has_stopped(cluster: ClusterState) -> bool:
    """Return whether a node, an etcd member or a Patroni has stopped."""
    return any(row.container in _STOPPED or "stopped" in (row.etcd, row.patroni) for row in cluster.nodes.value or ())
