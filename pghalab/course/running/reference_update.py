"""Update the reference copies of etcd.yaml and patroni.yaml after a step of a lesson has passed.

A changed file becomes the reference only if its program (etcd or Patroni) has loaded it and is working.
"""

from __future__ import annotations

import logging
from contextlib import aclosing

from pghalab.cluster.health import assess_cluster, judge_health
from pghalab.cluster.models import ClusterState
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.reference import (
    SAVED_FOLDER,
    SAVED_PATHS,
    ConfigFile,
    is_running_with,
    read_config_files,
)
from pghalab.course.diagnostics.base import config_unreadable
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.models import Step
from pghalab.course.progress.lesson_progress import list_needed_steps
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.lab.types import LabError

_WRITE_SECONDS = 5.0
_log = logging.getLogger(__name__)


async def update_references(evaluator: StepEvaluator, step: Step) -> None:
    """Save the files that have proven to work after a step has passed. If that fails, the next step tries again."""
    lesson = evaluator.course.lesson_of(step.id)
    # During a failure, a file may be wrong on purpose, and a node may not answer.
    in_failure = any(other.disrupts for other in (step, *list_needed_steps(evaluator.progress, lesson)))
    if in_failure or not step.kind.target.node or evaluator.progress.read_only:
        return
    try:
        async with aclosing(evaluator.new_probe()) as probe:
            await _update(probe, is_end=step.id == lesson.end)
    except LabError as error:
        _log.warning("cannot update the references after %s: %s", step.id, error)


async def _update(probe: ClusterProbe, *, is_end: bool) -> None:
    in_use = []
    for file in await read_config_files(probe):
        if file.text == file.reference:
            continue
        if file.text in (None, file.scripted) and is_end:
            await _forget(file)
        elif file.text is not None and await _is_in_use(probe, file):
            in_use.append(file)
    if not in_use:
        return
    cluster = await probe.cluster_state()
    for file in in_use:
        if file.text == file.scripted:
            await _forget(file)
        elif await _is_cluster_healthy(probe, file, cluster):
            await _save(file)


async def _is_in_use(probe: ClusterProbe, file: ConfigFile) -> bool:
    """Return whether the program works, and has loaded the file."""
    if not await is_working(probe, file.node, file.program) or await config_unreadable(probe, file.node, file.path):
        return False
    return await is_running_with(probe, file)


async def _is_cluster_healthy(probe: ClusterProbe, file: ConfigFile, cluster: ClusterState) -> bool:
    """Return whether the cluster is healthy with this file. A wrong address or password shows only on other nodes."""
    if file.program == "etcd":
        return assess_cluster(cluster).etcd.answer == "yes"
    if file.node not in probe.data_nodes():
        return True
    return judge_health(cluster) == "healthy" and len(await probe.streaming()) == len(probe.data_nodes()) - 1


async def _save(file: ConfigFile) -> None:
    path = SAVED_PATHS[file.program]
    await _run(file, f"umask 077; mkdir -p {SAVED_FOLDER} && cat > {path}.$$ && mv -T {path}.$$ {path}", file.text)


async def _forget(file: ConfigFile) -> None:
    if file.saved is not None:
        await _run(file, f"rm -f {SAVED_PATHS[file.program]}")


async def _run(file: ConfigFile, command: str, text: str | None = None) -> None:
    result = await file.node.run(command, user="postgres", timeout=_WRITE_SECONDS, stdin=text)
    if result.exit_status:
        raise LabError(result.stderr, node=file.node.name)
