"""The running "What if?" sandbox: make moves, change Patroni's settings, repair, and measure the results."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace

from pghalab.cluster.models import MAX_KEPT_EVENTS, Change, ClusterEvent, ClusterState
from pghalab.cluster.monitor import Monitor
from pghalab.failures import Failure
from pghalab.lab.polling import poll
from pghalab.lab.speed import Deadline
from pghalab.lab.types import Lab, LabError
from pghalab.play import moves, repair, shop
from pghalab.play.experiment import Experiment
from pghalab.play.history import ExperimentHistory
from pghalab.play.inspection import fetch_failures
from pghalab.play.moves import MOVES, Move
from pghalab.play.nodes import NodeCommandFailed, get_client, run_command
from pghalab.play.observation import find_shop, is_healthy, observe
from pghalab.play.questions import list_nodes_by_role
from pghalab.play.results import describe_cost, describe_earlier_outage
from pghalab.play.settings import SettingName, Settings, fetch_settings, format_change
from pghalab.redact import Secrets
from pghalab.text import one_line

log = logging.getLogger(__name__)

POLL_SECONDS = 0.1
CHECK_SECONDS = 1.0
"""The pause between two checks for a result, and for the effect of a setting."""
REMEASURE_SECONDS = 5.0
"""The pause between two measurements of an outage or a loss that is still growing."""
INSPECT_SECONDS = 2.0
"""The pause between two inspections of the broken nodes. The signals of a move get the same time to arrive."""
MAX_WAIT_SECONDS = 60.0
MAX_SHOP_AGE_SECONDS = 900.0
"""The shop's `writer` process exits after an hour, so an older one is restarted before an experiment."""


class Playground:
    """The sandbox's cluster and the operations on it. A screen displays the attributes.

    Methods need `watch` to be running, and raise LabError.
    """

    def __init__(self, lab: Lab, restore: Callable[[], Awaitable[None]]) -> None:
        self.lab = lab
        self._restore = restore
        self.cluster = ClusterState()
        self.settings = Settings()
        self.pending_settings: set[SettingName] = set()
        """The settings that were changed, but are not in effect yet."""
        self.experiment: Experiment | None = None
        """The current experiment, or else the last one."""
        self.history = ExperimentHistory()
        self.actions: tuple[ClusterEvent, ...] = ()
        """The lines of the story that report the user's moves and pghalab's actions."""
        self.story_since = time.time()
        self.is_busy = False
        """More moves or a repair are under way, so it is too early for a result."""
        self.measuring_error = ""
        self._secrets = Secrets([lab.password])
        self._monitor = Monitor(lab, self._note_cluster)
        self._config_changed = asyncio.Event()
        self._changing_nodes = asyncio.Lock()
        self._shop_opened_at = 0.0
        self._clock_offset = 0.0

    @property
    def is_intact(self) -> bool:
        """Whether the cluster is healthy, and no experiment is under way."""
        return self._get_open_experiment() is None and is_healthy(self.cluster)

    def list_failures(self, node: str) -> list[Failure]:
        """Return the failures of a node that have not been undone."""
        return [] if self.experiment is None else list(self.experiment.failures_by_node.get(node, ()))

    def describe_wait(self) -> str:
        """Return why the experiment has no result yet."""
        now = time.time()
        timer = None if self.experiment is None else self.experiment.find_timer(now)
        if timer is None:
            return "Measuring the result…"
        limit = f" (up to {math.ceil(timer.ends_at - now)} s)" if math.isfinite(timer.ends_at) else ""
        return f"Waiting for {timer.subject}{limit}."

    def find_obstacle(self, move: Move, node: str) -> str:
        """Return why a move is not possible now; empty if it is."""
        return moves.find_obstacle(move, node, self.cluster, self.list_failures(node))

    async def watch(self) -> None:
        """Follow the cluster, its settings and the experiment until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._monitor.run())
            group.create_task(self._follow_settings())
            group.create_task(self._follow_experiment())
            group.create_task(self._follow_failures())

    async def open_shop(self) -> None:
        """Start the shop, and wait until the cluster's state shows that an order (an inserted row) was committed."""
        await shop.open_shop(self.lab)
        self._shop_opened_at = time.time()
        self._monitor.refresh()
        await self._wait_until(lambda: observe(self.cluster).is_taking_orders, "The shop has not taken an order")

    async def wait_for_replicas(self) -> None:
        """Wait until the cluster is healthy after its start."""
        await self._wait_until(lambda: self.is_intact, "The cluster has not become healthy")

    async def make_move(self, move: Move, node: str) -> None:
        """Cause or undo a failure. This begins an experiment if none is under way."""
        if obstacle := self.find_obstacle(move, node):
            raise LabError(f"“{MOVES[move].label}” is not possible: {obstacle}.", node=node)
        if move == "switchover":
            node = moves.find_candidate(node, self.cluster)
        experiment = self._get_open_experiment()
        if experiment is None:
            experiment = await self._begin_experiment()
        failures = self.list_failures(node)
        command = moves.format_command(self.lab, move, node, failures)
        self._add_to_story("you", MOVES[move].story.format(node=node), command)
        experiment.begin_move(node, time.time())
        async with self._changing_nodes:
            try:
                await moves.run_move(self.lab, move, node, failures)
            except LabError as error:
                # A command without an answer may have worked. If it has not, the next inspection corrects the note.
                if not isinstance(error, NodeCommandFailed) or await self._has_new_failure(node, failures):
                    experiment.add_move(move, node, time.time())
                elif not experiment.scenario:
                    self.experiment = None
                raise
            experiment.add_move(move, node, time.time())
        self._monitor.refresh()

    async def change_settings(self, settings: Settings) -> None:
        """Change the settings of an intact cluster, and wait until they are in effect."""
        if settings == self.settings:
            return
        change = settings.describe_differences(self.settings)
        command = format_change(self.settings, settings)
        self._add_to_story("you", f"set {change}.", command)
        await run_command(get_client(self.lab), command)
        self._config_changed.set()
        await self._wait_until(
            lambda: self.settings == settings and not self.pending_settings and is_healthy(self.cluster),
            "The change has not taken effect",
        )
        self._add_to_story("lab", f"The change is in effect: {change}.")

    async def repair(self) -> None:
        """Undo all failures, and wait for a healthy cluster.

        If that fails, restore the snapshot from which the sandbox started.
        """
        experiment = self._get_open_experiment()
        self._add_to_story("you", "began the repair: reconnect, wake and start everything.")
        try:
            async with self._changing_nodes:
                await repair.undo_failures(self.lab)
                if experiment is not None:
                    experiment.failures_by_node.clear()
            self._monitor.refresh()
            await repair.wait_until_healthy(self.lab, lambda: self.cluster)
        except LabError as error:
            self.report_error("The repair has failed, so the snapshot is being restored.", error)
            await self._restore_snapshot()
            return
        cost = ""
        if experiment is not None:
            experiment.is_over = True
            experiment.result = None
            cost = await self._describe_final_cost(experiment)
        if find_shop(self.cluster) is None:
            await self.open_shop()
        self._add_to_story("lab", f"The cluster is healthy. {cost}".strip())

    def report_error(self, text: str, error: LabError) -> None:
        """Add a sentence and its cause to the story."""
        log.info("%s %s", text, error)
        self._add_to_story("lab", f"{text} {self._describe_error(error)}", good=False)

    async def _restore_snapshot(self) -> None:
        self.experiment = None
        await self._restore()
        self._config_changed.set()
        await self.open_shop()
        await repair.wait_until_healthy(self.lab, lambda: self.cluster)
        self._add_to_story("lab", "The cluster is healthy. It has the data and the settings of the snapshot.")

    async def _describe_final_cost(self, experiment: Experiment) -> str:
        try:
            measurement = await self._measure_shop(experiment)
        except LabError as error:
            return f"The outage could not be measured. {self._describe_error(error)}"
        result = experiment.build_result(measurement)
        return f"{describe_cost(result)} {describe_earlier_outage(result)}"

    def _get_open_experiment(self) -> Experiment | None:
        return None if self.experiment is None or self.experiment.is_over else self.experiment

    async def _begin_experiment(self) -> Experiment:
        if find_shop(self.cluster) is None or time.time() > self._shop_opened_at + MAX_SHOP_AGE_SECONDS:
            await self.open_shop()
        self._clock_offset = await shop.fetch_clock_offset(self.lab)
        roles = {node: role for role, nodes in list_nodes_by_role(self.cluster).items() for node in nodes}
        self.story_since = time.time()
        self.actions = ()
        self.measuring_error = ""
        self.experiment = Experiment(self.story_since, self.settings, roles, observe(self.cluster))
        return self.experiment

    def _note_cluster(self, cluster: ClusterState, change: Change) -> None:
        # The shop's own count of lost rows includes earlier experiments.
        writers = tuple(replace(writer, lost=None) for writer in cluster.writes.value or ())
        self.cluster = replace(cluster, writes=replace(cluster.writes, value=writers))
        if isinstance(change, ClusterEvent) and change.kind == "config":
            self._config_changed.set()
        if (experiment := self._get_open_experiment()) is not None:
            experiment.update(observe(cluster), time.time(), is_healthy=is_healthy(cluster))

    async def _follow_settings(self) -> None:
        while True:
            await self._config_changed.wait()
            self._config_changed.clear()
            try:
                self.settings, self.pending_settings = await fetch_settings(self.lab)
            except LabError as error:
                log.info("the settings will be read again: %s", error)
                self._config_changed.set()
            if self.pending_settings:
                self._config_changed.set()
            await asyncio.sleep(CHECK_SECONDS)

    async def _follow_failures(self) -> None:
        while True:
            await asyncio.sleep(INSPECT_SECONDS)
            experiment = self._get_open_experiment()
            if experiment is not None and time.time() >= experiment.moved_at + INSPECT_SECONDS:
                await asyncio.gather(
                    *(self._correct_failures(experiment, node) for node in experiment.failures_by_node)
                )

    async def _correct_failures(self, experiment: Experiment, node: str) -> None:
        moved_at = experiment.moved_at
        failures = await self._inspect(node)
        async with self._changing_nodes:
            # A move or a repair in the meantime makes the answer outdated.
            is_current = experiment.moved_at == moved_at and node in experiment.failures_by_node
            if failures is not None and is_current and not experiment.is_over:
                experiment.correct_failures(node, failures, time.time())

    async def _has_new_failure(self, node: str, earlier: list[Failure]) -> bool:
        return any(failure not in earlier for failure in await self._inspect(node) or ())

    async def _inspect(self, node: str) -> list[Failure] | None:
        """Return the failures of a node; None if they are unknown."""
        try:
            return await fetch_failures(self.lab, node)
        except LabError as error:
            log.info("the failures of %s are unknown, so its last ones still count: %s", node, error)
            return None

    async def _follow_experiment(self) -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            experiment = self._get_open_experiment()
            if experiment is None or not self._needs_measurement(experiment):
                continue
            try:
                await self._measure(experiment)
            except LabError as error:
                self.measuring_error = self._describe_error(error)
                await asyncio.sleep(REMEASURE_SECONDS)

    def _needs_measurement(self, experiment: Experiment) -> bool:
        now = time.time()
        if self.is_busy or not experiment.scenario or experiment.find_timer(now) is not None:
            return False
        result = experiment.result
        if result is None or experiment.has_recovered(now):
            return True
        return (result.is_down or result.is_split) and now > result.measurement.now + REMEASURE_SECONDS

    async def _measure(self, experiment: Experiment) -> None:
        changed_at = experiment.changed_at
        measurement = await self._measure_shop(experiment)
        self.measuring_error = ""
        if self.is_busy or experiment.is_over or experiment.changed_at != changed_at:
            return
        experiment.result = experiment.build_result(measurement, self.cluster.events)
        experiment.is_over = experiment.has_recovered(time.time())
        self.history.add(experiment, experiment.result)

    async def _measure_shop(self, experiment: Experiment) -> shop.WriterMeasurement:
        return await shop.measure_shop(self.lab, experiment.began, self._clock_offset, experiment.survivor)

    async def _wait_until(self, condition: Callable[[], bool], problem: str) -> None:
        async def is_met() -> bool:
            return condition()

        deadline = Deadline(MAX_WAIT_SECONDS, self.lab.speed)
        if not await poll(is_met, deadline, POLL_SECONDS):
            raise LabError(f"{problem} within {deadline.seconds:.0f} s.")

    def _describe_error(self, error: LabError) -> str:
        return self._secrets.redact(one_line(str(error)))

    def _add_to_story(self, actor: str, text: str, command: str = "", *, good: bool = True) -> None:
        evidence = f"$ {command}" if command else ""
        event = ClusterEvent(time.time(), "action", text, good, node=actor, evidence=evidence)
        self.actions = (*self.actions, event)[-MAX_KEPT_EVENTS:]
