"""Detect that a lab's cluster was replaced, and reset the course progress that belonged to the old cluster.

A cluster's fingerprint is a hash of the public SSH key with which its nodes log in to each other. The key is on a
volume, so it survives `pghalab rm` and `pghalab up`, a restart of the container engine and a snapshot. A new lab
generates a new key.
"""

from __future__ import annotations

import logging
from contextlib import aclosing
from hashlib import sha256

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import UNKNOWN, query_nodes
from pghalab.course.models import Course, Step
from pghalab.course.progress.lesson_progress import forget_cluster, has_ended, is_unfinished, records_swap
from pghalab.course.progress.progress import Progress
from pghalab.course.progress.tracker import ProgressTracker
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.image.node_programs.paths import ETCD_YAML, PATRONI_YAML, SWAP_STATE, SWAP_STATE_BACKUP
from pghalab.lab.types import LabError

CHECKING_IDENTITY = "Checking whether the lab has a new cluster"
KEY_FILE = "/etc/pghalab/keys/id_ed25519.pub"
_log = logging.getLogger(__name__)


class ClusterIdentity:
    """Resets the steps that were done on a cluster which the lab no longer has."""

    def __init__(self, evaluator: StepEvaluator, tracker: ProgressTracker) -> None:
        self._evaluator = evaluator
        self._tracker = tracker
        self._course = tracker.course
        self._progress = tracker.progress

    async def recognise(self) -> None:
        """Forget what was done on an earlier cluster, if the lab has another one now."""
        await self.check_removed()
        if not self._progress.read_only and await _forget_other_cluster(self._course, self._evaluator):
            self._tracker.save()

    async def follow_swap(self) -> None:
        """Read from the nodes whether the learner's own cluster is in place, and let the progress match that.

        The progress alone cannot tell: it can be reset, and the nodes finish a swap after pghalab was killed.
        """
        progress = self._progress
        lessons = list(filter(records_swap, self._course.lessons))
        if not lessons or progress.read_only:
            return
        lesson = next((lesson for lesson in lessons if is_unfinished(progress, lesson)), lessons[0])
        before = progress.resets, progress.done()
        async with aclosing(self._evaluator.new_probe()) as probe:
            is_swapped = await _read_swap(probe)
        # A swap that has ended meanwhile makes the answer outdated.
        if is_swapped is not None and before == (progress.resets, progress.done()):
            self._tracker.note_swap(lesson, is_swapped=is_swapped)

    async def check_removed(self) -> bool:
        """Return whether the cluster was deleted with its data. The result is also noted in the progress."""
        self._progress.cluster_removed = await _is_removed(self._evaluator)
        return self._progress.cluster_removed

    async def forget_removed(self) -> None:
        """Forget a cluster whose data was deleted or replaced, and which steps were run on it.

        Call this only before a new cluster is built. Until then, the cluster may only seem to be gone, because the user
        has selected another container engine by mistake.
        """
        await self.recognise()
        if not self._progress.read_only and self._progress.cluster_removed:
            forget_cluster(self._progress, self._course)
            self._tracker.save()


async def _forget_other_cluster(course: Course, evaluator: StepEvaluator) -> bool:
    """Forget which steps were run if the nodes belong to another cluster now, and return whether they do.

    If no node answers, everything stays as it is.
    """
    progress = evaluator.progress
    resets = progress.resets
    async with aclosing(evaluator.new_probe()) as probe:
        try:
            containers = [container.id for container in await probe.containers() if container.id]
        except LabError:
            return False
        nodes = " ".join(container[:12] for container in containers)
        if not containers or (nodes == progress.nodes and progress.cluster):
            return False
        mark = await _read_fingerprint(probe)
        # Steps that were copied with a snapshot have no mark yet. Then only the nodes show that they are new.
        is_unmarked = bool(mark) and not progress.cluster and _has_configuration(course, progress)
        is_new = is_unmarked and await _is_blank(probe)
    # If a restore has begun meanwhile, the mark is that of the data which it replaces.
    if not mark or progress.resets != resets:
        return False
    if not progress.set_cluster(mark, nodes) and not is_new:
        return False
    _log.info("the lab has another cluster, so no step was run on it yet")
    forget_cluster(progress, course)
    progress.set_cluster(mark, nodes)
    return True


async def _read_swap(probe: ClusterProbe) -> bool | None:
    """Return whether any node has begun to put the learner's own cluster in place; None if that is unknown."""
    paths = [SWAP_STATE, SWAP_STATE_BACKUP]
    answers = await query_nodes(list(probe.lab.nodes.values()), lambda node: probe.find_existing(node, paths))
    if any(existing is not UNKNOWN and not existing.isdisjoint(paths) for existing in answers.values()):
        return True
    return None if UNKNOWN in answers.values() else False


async def _is_removed(evaluator: StepEvaluator) -> bool:
    """Return whether the saved progress belongs to a cluster whose nodes and data are gone."""
    lab = evaluator.lab
    progress = evaluator.progress
    had_cluster = progress.cluster or _has_configuration(evaluator.course, progress)
    try:
        if not had_cluster or any(container.state != "absent" for container in await lab.containers()):
            return False
        return not await lab.data_created()
    except LabError:
        # Without an engine, nothing is known about the cluster.
        return False


def _has_configuration(course: Course, progress: Progress) -> bool:
    """Return whether the saved progress has a done step that set up etcd or Patroni.

    Lessons whose cleanup has run do not count, because they may have been done on an earlier cluster.
    """
    steps = (step for lesson in course.lessons if not has_ended(progress, lesson) for step in lesson.steps)
    return any(progress.record(step.id).done and _leaves_configuration(step) for step in steps)


def _leaves_configuration(step: Step) -> bool:
    paths = [spec.params.get("path") for spec in step.checks if spec.name == "yaml"]
    return ETCD_YAML in paths or bool(step.kind.starts_patroni_on)


async def _is_blank(probe: ClusterProbe) -> bool:
    """Return whether every node answers, and none has a configuration of etcd or Patroni."""
    try:
        paths = [await probe.find_existing(node, [ETCD_YAML, PATRONI_YAML]) for node in probe.lab.nodes.values()]
    except LabError:
        return False
    return not any(paths)


async def _read_fingerprint(probe: ClusterProbe) -> str:
    """Return the cluster's fingerprint from the first node that answers; empty if none does."""
    for node in probe.lab.nodes.values():
        try:
            file = await probe.file(node, KEY_FILE)
        except LabError:
            continue
        if file is not None and file.text:
            return "key:" + sha256(file.text.encode()).hexdigest()[:16]
    return ""
