"""Find the lab's most severe problem, and the key that helps."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from pghalab.cluster.models import ClusterState
from pghalab.session.state import SessionState

_STOPPED = ("exited", "created", "paused")


@dataclass(frozen=True, slots=True)
class Repair:
    """The lab's most severe problem, and what helps."""

    problem: str
    by: Literal["prepare", "start", "doctor", "lesson"]
    """`prepare`: prepare the open lesson; `start`: start what has stopped; `doctor`: look for the cause; `lesson`: the
    open lesson has caused it, and continues with it."""


def find_repair(state: SessionState) -> Repair | None:
    """Return the lab's most severe problem; None if there is none, or if the user is looking for it."""
    # No lesson stops the whole lab, so this gives no exercise away.
    if is_lab_stopped(state.cluster):
        return Repair("The lab is stopped", "prepare" if find_obstacle(state) else "start")
    if state.in_exercise:
        return None
    if obstacle := find_obstacle(state):
        return Repair(obstacle, "prepare")
    problems = state.critical_problems()
    if not problems:
        return None
    if state.in_drill:
        return Repair(problems[0], "lesson")
    return Repair(problems[0], "start" if has_stopped(state.cluster) else "doctor")


def find_obstacle(state: SessionState) -> str:
    """Return why the open lesson cannot begin yet; empty if it can, or if it has nothing left to run."""
    if not (state.shown and state.obstacle) or state.course is None:
        return ""
    steps = state.course.lesson_of(state.shown).steps
    return state.obstacle if any(step.kind.acts and not state.is_done(step.id) for step in steps) else ""


def is_lab_stopped(cluster: ClusterState) -> bool:
    """Return whether the nodes have run before and none runs now, as after a restart of the machine."""
    containers = {row.container for row in cluster.nodes.value or ()}
    return cluster.nodes.error is None and "exited" in containers and containers.isdisjoint(("running", "paused"))


def has_stopped(cluster: ClusterState) -> bool:
    """Return whether a node, an etcd member or a Patroni has stopped."""
    return any(row.container in _STOPPED or "stopped" in (row.etcd, row.patroni) for row in cluster.nodes.value or ())
