"""Tell the user about an unplanned failover during the lessons that build the cluster.

Such a failover can also cause a lockout: the old leader cannot run `pg_rewind`, because a later lesson adds the pg_hba
rule for that login.
"""

from __future__ import annotations

import asyncio
import time

from pghalab.cluster.health.replicas import list_replicas
from pghalab.cluster.health.verdict import get_current_patroni_view
from pghalab.course.progress.lesson_progress import find_building_lessons
from pghalab.course.running.preconditions import find_built_precondition
from pghalab.course.running.rejoin import find_lockout
from pghalab.lab.polling import sleep_after_attempt
from pghalab.session.backend import Backend
from pghalab.session.events import ClusterUpdated, ObstacleChanged, SessionEvent, StepOpened, TaskStarted
from pghalab.session.state import SessionState
from pghalab.session.task_runner import TaskRunner

LOCKOUT_INTERVAL = 3.0
"""Seconds between two checks of the logs, as long as a member is not streaming."""


class FailoverWatcher:
    """Stores an unplanned failover and a lockout in the console's shared state, as `leader_change` and `lockout`."""

    def __init__(self, state: SessionState, task_runner: TaskRunner) -> None:
        self._state = state
        self._task_runner = task_runner
        self._leader = ""
        """The last leader that was seen; empty after a lab command, which may have replaced the cluster."""
        self._page = ""
        """The step on which the user first saw the change of the leader."""
        self._has_idle_member = asyncio.Event()
        state.bus.listen(self._on_event)

    def _on_event(self, event: SessionEvent) -> None:
        match event:
            case ClusterUpdated() if not self._state.recorded:
                self._note_leader()
                self._note_members()
            case StepOpened(step=step) if not self._page:
                self._page = step
            case StepOpened(step=step) if step != self._page:
                self._show_change("")
            case TaskStarted() if self._runs_lab_command:
                self._leader = ""
                self._show_lockout("")
            case _:
                pass

    @property
    def _runs_lab_command(self) -> bool:
        return self._task_runner.busy and self._task_runner.active is None

    def _note_leader(self) -> None:
        view = get_current_patroni_view(self._state.cluster)
        if view is None or view.leader is None or self._runs_lab_command:
            return
        former = self._leader
        self._leader = view.leader
        if former not in ("", view.leader) and self._expects_same_leader():
            self._page = self._state.shown
            self._show_change(
                f"{view.leader} has taken over from {former}. A busy machine can cause such a failover. "
                "The lessons work with any leader."
            )

    def _expects_same_leader(self) -> bool:
        """Return whether the user is in a lesson that builds the cluster. No such lesson changes the leader."""
        state = self._state
        if not state.current_step:
            return False
        lesson = state.course.lesson_of(state.current_step)
        return lesson in find_building_lessons(state.course) and state.find_blocking_lesson(lesson) is None

    def _note_members(self) -> None:
        view = get_current_patroni_view(self._state.cluster)
        replicas = [] if view is None or view.leader is None else list_replicas(view)
        if any(member.answers and member.state != "streaming" for member in replicas):
            self._has_idle_member.set()
        else:
            self._has_idle_member.clear()
            self._show_lockout("")

    async def run(self, backend: Backend) -> None:
        """Check for a lockout whenever a member is not streaming, until cancelled."""
        while True:
            await self._has_idle_member.wait()
            await self._task_runner.wait()
            began = time.monotonic()
            if find_built_precondition(backend.runner.progress, backend.runner.course) == "cluster":
                self._show_lockout("")
            # A known lockout stays, because a late answer would hide it.
            elif not self._state.lockout:
                lockout = await find_lockout(backend.runner.evaluator)
                if lockout is not None and self._has_idle_member.is_set() and not self._runs_lab_command:
                    self._show_lockout(f"{lockout.names} cannot rejoin after the failover to {lockout.leader.name}")
            await sleep_after_attempt(began, LOCKOUT_INTERVAL)

    def _show_change(self, text: str) -> None:
        if text != self._state.leader_change:
            self._state.leader_change = text
            self._state.bus.publish(ObstacleChanged())

    def _show_lockout(self, text: str) -> None:
        if text != self._state.lockout:
            self._state.lockout = text
            self._state.bus.publish(ObstacleChanged())
