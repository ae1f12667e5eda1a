"""Define the preconditions of lessons: named states of the cluster, with their checks and their building steps."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from pghalab.course.models import CheckSpec, ClusterPrecondition, Course, Lesson, Step
from pghalab.course.progress.lesson_progress import list_needed_lessons
from pghalab.course.progress.progress import Progress
from pghalab.image.node_programs.paths import PGDATA


def _check(check: str, /, **params: Any) -> CheckSpec:
    return CheckSpec(check, params, within=0.0, line=0)


_NODES: Final = (_check("containers"),)
_ETCD_CONFIG: Final = (*_NODES, _check("path", path="/pgha/config/etcd.yaml", type="file"))
_ETCD: Final = (*_NODES, _check("etcd", members=5, healthy=5))
_PATRONI_CONFIG: Final = (
    *_ETCD,
    _check("path", on=["pgha1"], path="/pgha/config/patroni.yaml", type="file"),
    _check("emptied", on=["pgha1"], path=PGDATA),
)
_LEADER: Final = (*_ETCD, _check("patroni", on="leader", role="leader", state="running"))
_REPLICAS: Final = (*_ETCD, _check("cluster", streaming=2))
_CLUSTER: Final = (
    *_REPLICAS,
    _check("login", **{"from": "pgha4", "to": "leader", "accepted": True}),
    _check("setting", on="leader", name="default_transaction_read_only", value=False),
)
PRECONDITIONS: Final[Mapping[ClusterPrecondition, tuple[CheckSpec, ...]]] = {
    "image": (_check("image"),),
    "nodes": _NODES,
    "etcd-config": _ETCD_CONFIG,
    "etcd": _ETCD,
    "patroni-config": _PATRONI_CONFIG,
    "leader": _LEADER,
    "replicas": _REPLICAS,
    "cluster": _CLUSTER,
    "free": (*_CLUSTER, _check("process", on=["pgha4", "pgha5"], name="postgres", running=False)),
}
"""The checks of each precondition, ordered so that the first one to fail is the root cause.

- `image`: the image is built; `nodes`: every node runs; `etcd-config`: each has a configuration of etcd.
- `etcd`: five healthy members; `patroni-config`: Patroni can create the cluster on pgha1.
- `leader`: Patroni has a leader; `replicas`: two replicas stream.
- `cluster`: the cluster after lesson 12, in which the nodes can also log in to the leader and write.
- `free`: like `cluster`, and no PostgreSQL runs on pgha4 and pgha5.
"""
NEEDED_SERVICES: Final[Mapping[ClusterPrecondition, Mapping[str, int]]] = {
    "etcd": {"etcd": 5},
    "patroni-config": {"etcd": 5},
    "leader": {"etcd": 5, "patroni": 1},
    "replicas": {"etcd": 5, "patroni": 3},
    "cluster": {"etcd": 5, "patroni": 3},
    "free": {"etcd": 5, "patroni": 3},
}
"""The number of nodes on which each program must run before the checks of a precondition can pass."""
WITH_PATRONI: Final = ("leader", "replicas", "cluster", "free")
BUILD_STAGES: Final[tuple[ClusterPrecondition, ...]] = ("nodes", "etcd", "leader", "replicas", "cluster")
"""The preconditions that stay true once they are reached, in the order of the build."""


def find_building_steps(course: Course, lesson: Lesson) -> list[Step]:
    """Return the steps that build the cluster for a lesson: the steps of all lessons that it needs.

    Optional steps and disruptions are left out.
    """
    steps = (step for other in list_needed_lessons(course, lesson) for step in other.steps)
    return [step for step in steps if step.kind.acts and not step.optional and not step.disrupts]


def find_precondition(course: Course, lesson: Lesson) -> ClusterPrecondition | None:
    """Return a lesson's precondition, if it has one.

    A lesson that has `needs` but declares no precondition borrows one. It comes from the first lesson that declares one
    and follows all lessons in `needs`.
    """
    if lesson.begins_with or not lesson.needs:
        return lesson.begins_with
    last = max((index for index, other in enumerate(course.lessons) if other.id in lesson.needs), default=-1)
    return next((later.begins_with for later in course.lessons[last + 1 :] if later.begins_with), None)


def is_built(progress: Progress, steps: Sequence[Step]) -> bool:
    """Return whether all of `steps` are done, apart from those with `output` checks, which may be skipped."""
    return all(progress.record(step.id).done or step.reads_output for step in steps)


def find_built_precondition(progress: Progress, course: Course) -> ClusterPrecondition | None:
    """Return the furthest stage of the build whose building steps are done; None if there is none."""
    for condition in reversed(BUILD_STAGES):
        steps = find_steps_for(course, condition)
        if steps and is_built(progress, steps):
            return condition
    return None


def find_steps_for(course: Course, condition: ClusterPrecondition) -> list[Step]:
    """Return the steps that build the cluster up to a precondition."""
    lesson = next((lesson for lesson in course.lessons if lesson.begins_with == condition), None)
    return [] if lesson is None else find_building_steps(course, lesson)
