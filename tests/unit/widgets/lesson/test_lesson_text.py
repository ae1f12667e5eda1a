"""The tables and code of a lesson's text."""

from __future__ import annotations

import pytest
from textual.content import Content

from pghalab.widgets.lesson.lesson_text import WrappedFence, share_width, wrap_code


@pytest.mark.parametrize(
    ("expected", "least", "available", "widths"),
    [
        ([10, 20], [5, 5], 30, []),
        ([23, 16, 18, 18], [23, 6, 7, 9], 56, [23, 11, 11, 11]),
        ([40, 8], [12, 8], 30, [22, 8]),
        ([40, 40], [30, 30], 20, [30, 30]),
    ],
)
def test_only_wide_columns_are_reduced(expected, least, available, widths):
    assert share_width(expected, least, available) == widths


def test_code_is_wrapped_between_the_parts_of_an_address():
    line = Content("jdbc:postgresql://pgha1,pgha2/shop?targetServerType=primary&connectTimeout=2")
    assert wrap_code(line, 62).plain.split("\n") == [line.plain[:60], line.plain[60:]]
    assert line.plain[59] == "&"


def test_changed_lines_of_a_diff_have_colours():
    diff = " dcs:\n-  ttl: [30]\n+  ttl: [20]"
    code = WrappedFence.highlight(diff, "diff")
    assert code.plain == diff
    styles = {diff[span.start : span.end]: span.style for span in code.spans if span.style}
    assert styles == {"-  ttl: [30]": "$text-error", "+  ttl: [20]": "$text-success"}
