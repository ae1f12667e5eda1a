"""The chart of the shop's orders."""

from dataclasses import replace

from pghalab.cluster.models import WriterStatus
from pghalab.screens.oncall.orders import describe_shop, draw_bars

SHOP = WriterStatus("shop", True, 0.0, 20, server="pgha1", error="disk full", per_second=(20, 19))


def test_single_order_differs_from_none_and_from_no_figure():
    assert [row.plain for row in draw_bars((23, 1, 0), 20, 5, 2)] == ["  █  ", "  █▁×"]
    assert [row.plain for row in draw_bars((), 0, 3, 1)] == ["   "]


def test_chart_ends_with_the_last_second():
    assert draw_bars((23, 23, 23, 0), 20, 2, 1)[0].plain == "█×"
    assert draw_bars((23, 0), 20, 120, 1)[0].plain.strip() == "██××"


def test_state_of_the_shop_names_no_cause():
    shops = (None, SHOP, replace(SHOP, silent=7.2), replace(SHOP, runs=False))
    assert [describe_shop(shop).plain[2:] for shop in shops] == [
        "No figures from the shop",
        "The shop is open: 19 orders/s",
        "No order for 7 s",
        "The shop's program has stopped",
    ]


def test_shop_without_an_order_in_the_last_second_does_not_sell():
    shop = WriterStatus("shop", True, started=0.0, rate=20, silent=1.2, per_second=(20, 0))
    assert describe_shop(shop).plain.endswith("No order in the last second")
