"""A chart of the orders during a night, with a bar for each second."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from textual.content import Content
from textual.widget import Widget

from pghalab.cluster.models import WriterStatus
from pghalab.cluster.render.writes import MIN_RATE_SHARE
from pghalab.cluster.write_status import OUTAGE_AFTER_SECONDS
from pghalab.cluster.writers import HISTORY_SECONDS
from pghalab.theme import BAD, OK, QUIET, WARN
from pghalab.widgets.text import plain

_BLOCKS = " ▁▂▃▄▅▆▇█"
_HEADROOM = 1.15
"""The top of the chart's scale, as a multiple of the shop's target rate."""


def describe_shop(shop: WriterStatus | None) -> Content:
    """Return a status line that shows whether the shop is taking orders.

    It leaves out the shop's error and server, which could give away the cause of the incident.
    """
    if shop is None:
        return plain("? No figures from the shop", QUIET)
    if not shop.runs:
        return plain("■ The shop's program has stopped", f"bold {BAD}")
    if shop.silent >= OUTAGE_AFTER_SECONDS:
        return plain(f"✗ No order for {shop.silent:.0f} s", f"bold {BAD}")
    if not shop.per_second:
        return plain("◐ The shop is opening", QUIET)
    if not shop.per_second[-1]:
        return plain("◐ No order in the last second", QUIET)
    return plain(f"● The shop is open: {shop.per_second[-1]:>2} orders/s", OK)


def draw_bars(per_second: Sequence[int], rate: int, width: int, height: int) -> list[Content]:
    """Return the rows of a chart that ends with the last second on the right. `×` is a second without an order."""
    columns = max(1, round(width / HISTORY_SECONDS))
    counts = [count for count in per_second for _ in range(columns)][-width:] if width > 0 else []
    top = _HEADROOM * max(rate, 1)

    def draw(count: int, row: int) -> tuple[str, str]:
        if not count:
            return "×" if row == 0 else " ", BAD
        eighths = max(1, round(8 * height * count / top))
        return _BLOCKS[min(8, max(0, eighths - 8 * row))], WARN if count < int(rate * MIN_RATE_SHARE) else OK

    return [
        Content.assemble(
            " " * (width - len(counts)),
            *((sign * len(list(run)), style) for (sign, style), run in groupby(draw(count, row) for count in counts)),
        )
        for row in reversed(range(height))
    ]


class OrdersChart(Widget):
    """Shows the shop's status and the chart: beside each other if there is only one row, else the status below."""

    DEFAULT_CSS = "OrdersChart { height: 1; padding: 0 1; text-wrap: nowrap; }"
    STATE_WIDTH = 33

    _shop: WriterStatus | None = None

    def show(self, shop: WriterStatus | None) -> None:
        """Show the latest status."""
        if shop is not self._shop:
            self._shop = shop
            self.refresh()

    def render(self) -> Content:
        """Return the rows for the current size."""
        shop = self._shop
        width, height = self.content_size
        state = describe_shop(shop)
        # The counts of a stopped program are old, and would be drawn as the latest seconds.
        counts = shop.per_second if shop is not None and shop.runs else ()
        rate = shop.rate if shop is not None and shop.runs else 0
        if height > 1:
            return Content("\n").join([*draw_bars(counts, rate, width, height - 1), state])
        return state.truncate(self.STATE_WIDTH, pad=True) + draw_bars(counts, rate, width - self.STATE_WIDTH, 1)[0]
