"""The figures on the last screen."""

import pytest

from pghalab.screens.course_end import describe_outages


@pytest.mark.parametrize(
    ("gaps", "text"),
    [
        ([28.6], "One write outage, which lasted about 29 s."),
        ([3.0, 0.2, 31.0], "3 write outages: the shortest lasted less than a second, the longest about 31 s."),
    ],
)
def test_outages_are_described(gaps, text):
    assert describe_outages(gaps) == text
