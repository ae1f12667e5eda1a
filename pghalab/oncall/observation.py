"""Watch the lab during a night, and add events to the timeline of its debrief.

Such an event is a mark. It comes from the shop, or from the `marks` in the night's file, each a check with a sentence.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Iterator
from contextlib import asynccontextmanager, suppress

from pghalab.cluster.models import WriterStatus, Writes
from pghalab.cluster.writers import WriterWatch, find_writer_node
from pghalab.course.figures import Figures, ShopOutage
from pghalab.course.running.runner import Runner
from pghalab.lab.background import run_in_background
from pghalab.oncall.attempt import Mark, NightAttempt

CHECK_EVERY = 2.0
"""Seconds between two checks of the marks."""
NO_LONGER_TRUE = "That was no longer true when you went to bed."
CLOSED_AFTER_SECONDS = 2.0
"""Seconds without an order after which the shop counts as closed."""
STATUS_TIMEOUT_SECONDS = 5.0
"""Seconds to wait for a status that shows the orders after the ending."""
_STOPS = "The orders stop."
_SELLS = "The shop is taking orders on {}."


class NightObserver:
    """Adds marks and the shop's status to an attempt. A mark from the night's file is added when its check passes."""

    def __init__(self, runner: Runner, attempt: NightAttempt) -> None:
        self._runner = runner
        self._attempt = attempt
        self._reached: dict[int, int] = {}
        """Maps the index of each mark in the night's file that has passed to its index in `NightAttempt.marks`."""
        self._order_server: str | None = None
        """The server that stores the orders; empty while the shop is closed, None before its first status."""
        self._shop_marks: list[Mark] = []
        """The marks from the shop's status, which lags by seconds. The outages of `shop count` replace them."""
        self._shows_orders = asyncio.Event()
        """Set unless the last whole second of a running shop is known to have had no order."""
        self._shows_orders.set()

    @asynccontextmanager
    async def watch(self) -> AsyncGenerator[None]:
        """Follow the shop, and check the marks while the player is working, until the context exits."""
        node = find_writer_node(self._runner.lab.nodes, self._runner.course.definition.data_nodes)
        writers = WriterWatch(node, self.note_writers)

        async def poll() -> None:
            while True:
                writers.check_now()
                if self._attempt.phase == "awake":
                    await self.check_marks()
                await asyncio.sleep(CHECK_EVERY)

        async with run_in_background(writers.run(), poll()):
            yield

    async def wait_for_orders(self) -> None:
        """Wait until the shop's status, which is a second or two late, shows that the orders have returned."""
        with suppress(TimeoutError):
            async with asyncio.timeout(STATUS_TIMEOUT_SECONDS):
                await self._shows_orders.wait()

    async def check_marks(self) -> None:
        """Put each mark whose check passes for the first time on the timeline."""
        marks = dict(enumerate(self._attempt.night.lesson.marks))
        at = time.time()
        pending = {number: mark for number, mark in marks.items() if number not in self._reached}
        if not pending:
            return
        groups = await self._runner.evaluator.run_checks([mark.check for mark in pending.values()])
        for (number, mark), results in zip(pending.items(), groups, strict=True):
            # The player's bedtime causes a second round, which can overlap with this one.
            if all(result.ok for result in results) and number not in self._reached:
                self._reached[number] = len(self._attempt.marks)
                self._attempt.marks.append(Mark(at, self._runner.names.adapt_text(mark.text)))

    async def review_marks(self) -> None:
        """Check the reached marks again at bedtime, and note on the timeline which of them are no longer true."""
        marks = {place: self._attempt.night.lesson.marks[number] for number, place in self._reached.items()}
        groups = await self._runner.evaluator.run_checks([mark.check for mark in marks.values()])
        for (place, mark), results in zip(marks.items(), groups, strict=True):
            text = self._runner.names.adapt_text(mark.text)
            if any(result.verdict == "fails" for result in results):
                text = f"{text} {NO_LONGER_TRUE}"
            self._attempt.marks[place] = Mark(self._attempt.marks[place].at, text)

    def note_writers(self, writes: Writes) -> None:
        """Store the shop's status, and add a mark when its orders stop or go to another server."""
        writers = () if writes.error else writes.value or ()
        # The shop was there before any writer of the player.
        shop = min(writers, key=lambda writer: writer.started, default=None)
        self._attempt.shop = shop
        if shop is not None and shop.runs:
            self._mark_server_change(shop)
        is_closed = shop is not None and shop.runs and shop.per_second[-1:] == (0,)
        if is_closed:
            self._shows_orders.clear()
        else:
            self._shows_orders.set()

    def _mark_server_change(self, shop: WriterStatus) -> None:
        before = self._order_server
        self._order_server = shop.server if shop.silent < CLOSED_AFTER_SECONDS else ""
        if before is None or before == self._order_server:
            return
        now = time.time()
        mark = Mark(now, _SELLS.format(self._order_server)) if self._order_server else Mark(now - shop.silent, _STOPS)
        self._shop_marks.append(mark)
        self._attempt.marks.append(mark)

    def note_figures(self, figures: Figures | None) -> None:
        """Store the final measurement of outage and lost orders. Its outages replace the observed ones in the marks."""
        attempt = self._attempt
        attempt.figures = figures or Figures()
        if attempt.figures.outages is not None:
            counted = [mark for outage in attempt.figures.outages for mark in _mark_outage(outage, attempt.began)]
            attempt.marks = [mark for mark in attempt.marks if mark not in self._shop_marks] + counted


def _mark_outage(outage: ShopOutage, alert: float) -> Iterator[Mark]:
    """Yield marks for the start and the end of an outage, if they come after the alert.

    They are as many whole seconds apart as the result reports.
    """
    begin = alert + max(0.0, outage.begin)
    if outage.begin > 0 and outage.seconds:
        yield Mark(begin, _STOPS)
    if outage.end > 0 and outage.server:
        yield Mark(begin + outage.seconds, _SELLS.format(outage.server))
