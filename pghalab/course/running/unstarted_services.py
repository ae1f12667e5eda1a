"""Find the services that nothing has started, whatever the saved progress claims. Waiting for them cannot help."""

from __future__ import annotations

import asyncio
from contextlib import aclosing
from typing import Final

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.course.checks.probe import LABELS
from pghalab.course.models import ClusterPrecondition, Step
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.running.preconditions import NEEDED_SERVICES
from pghalab.course.templating import LabNames
from pghalab.lab.types import LabError, Node
from pghalab.text import join_words

_DATA_PATHS: Final = {"etcd": ETCD_MEMBER_DIR, "patroni": PATRONI_MARKER_PATH}

UnstartedService = tuple[str, str]
"""A program and its node: `("etcd", "pgha1")`."""


async def find_unstarted(evaluator: StepEvaluator) -> set[UnstartedService]:
    """Return the services that have neither a process nor data."""
    paths = list(_DATA_PATHS.values())

    async def inspect(node: Node) -> set[UnstartedService]:
        try:
            running = {process.name for process in await probe.inspect(node, paths=paths)}
            existing = await probe.find_existing(node, paths)
        except LabError:
            # A node that does not answer may have both.
            return set()
        return {(name, node.name) for name, path in _DATA_PATHS.items() if name not in running and path not in existing}

    async with aclosing(evaluator.new_probe()) as probe:
        return set().union(*await asyncio.gather(*map(inspect, evaluator.lab.nodes.values())))


def list_started_by(step: Step, names: LabNames) -> set[UnstartedService]:
    """Return the services that a step starts: those of its `service` checks that list their nodes by name."""
    services: set[UnstartedService] = set()
    for spec in step.checks:
        nodes = spec.params.get("on")
        if spec.name == "service" and isinstance(nodes, (list, tuple)):
            services.update((spec.params["name"], names.adapt_text(node)) for node in nodes)
    return services


async def describe_unstarted(evaluator: StepEvaluator, condition: ClusterPrecondition) -> str:
    """Return a message if etcd or Patroni was started on fewer nodes than `condition` needs; else an empty string.

    `condition` is the state of the cluster that a lesson needs at its start, such as `etcd` or `leader`.
    """
    unstarted = await find_unstarted(evaluator)
    nodes = list(evaluator.lab.nodes)
    for program, needed in NEEDED_SERVICES.get(condition, {}).items():
        without = [node for node in nodes if (program, node) in unstarted]
        lacking = needed - (len(nodes) - len(without))
        if without and lacking > 0:
            return f"{LABELS[program]} is not running on {join_words(without[:lacking])}, and has no data there"
    return ""
