"""Queue the user's requests in the "What if?" sandbox and run them one at a time, so that the UI never blocks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from pghalab.lab.types import LabError
from pghalab.play.moves import MOVES, Move
from pghalab.play.playground import Playground
from pghalab.play.questions import Question
from pghalab.play.settings import SettingName

WAITING = "Waiting for the cluster…"
REPAIRING = "Repairing the cluster…"


class JobQueue:
    """The job queue of a `Playground`. An error is added to the event log that the screen shows."""

    def __init__(self, playground: Playground) -> None:
        self._playground = playground
        self._queue: asyncio.Queue[Callable[[], Awaitable[None]]] = asyncio.Queue()
        self._repair_requested = asyncio.Event()
        self.activity = ""
        """The status text of the long job that is running; empty during a single move."""
        self.next_move_at: float | None = None
        """The end of a pause between the moves of a question (`time.monotonic`)."""
        self.question: Question | None = None
        """The question whose moves are being made."""
        # The screen opens while the replicas are joining, and a failure at that time would have another result.
        self._add(playground.wait_for_replicas)

    async def run(self) -> None:
        """Run jobs until cancelled."""
        while True:
            job = await self._queue.get()
            try:
                await job()
            except LabError as error:
                self._playground.report_error("That has failed.", error)
            self.activity = ""
            self.question = None
            self._playground.is_busy = not self._queue.empty()

    def make_move(self, move: Move, node: str) -> None:
        """Queue a move that causes or undoes a failure."""
        self._add(partial(self._playground.make_move, move, node))

    def toggle(self, name: SettingName) -> None:
        """Queue the toggling of a Patroni setting, after a repair if one is needed."""
        self.activity = WAITING
        self._add(partial(self._toggle, name))

    def try_question(self, question: Question) -> None:
        """Queue a question: repair the cluster if needed, apply the question's settings, and make its moves."""
        self.activity = WAITING
        self._add(partial(self._try_question, question))

    def repair(self) -> None:
        """Drop the moves that have not begun, and repair everything. A running command ends first."""
        if self._repair_requested.is_set():
            return
        self._repair_requested.set()
        while not self._queue.empty():
            self._queue.get_nowait()
        self._add(self._repair_on_request)

    def _add(self, job: Callable[[], Awaitable[None]]) -> None:
        self._playground.is_busy = True
        self._queue.put_nowait(job)

    async def _repair_on_request(self) -> None:
        self.activity = REPAIRING
        try:
            await self._playground.repair()
        finally:
            self._repair_requested.clear()

    async def _prepare_change(self) -> None:
        if not self._playground.is_intact:
            self.activity = REPAIRING
            await self._playground.repair()
        self.activity = "Waiting until the setting is in effect…"

    async def _toggle(self, name: SettingName) -> None:
        settings = self._playground.settings.toggle(name)
        await self._prepare_change()
        await self._playground.change_settings(settings)

    async def _try_question(self, question: Question) -> None:
        playground = self._playground
        self.question = question
        await self._prepare_change()
        await playground.change_settings(question.adapt(playground.settings))
        for step, node in zip(question.steps, question.find_nodes(playground.cluster), strict=True):
            self.activity = f"Next on {node}: {MOVES[step.move].label}"
            if step.after_seconds:
                await self._pause(step.after_seconds)
            if self._repair_requested.is_set():
                return
            await playground.make_move(step.move, node)

    async def _pause(self, seconds: float) -> None:
        self.next_move_at = time.monotonic() + seconds
        with suppress(TimeoutError):
            await asyncio.wait_for(self._repair_requested.wait(), seconds)
        self.next_move_at = None
