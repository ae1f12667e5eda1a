"""The rules for the pages of built-in lessons."""

from dataclasses import replace

import pytest

from pghalab.course.pane_mentions import find_mentioned_panes
from pghalab.course.parsing.lint import lint
from pghalab.course.parsing.loader import load_course
from pghalab.course.parsing.page_lint import check_pages
from pghalab.course.steps import ReadStep
from tests.support.course.diagrams import fence
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.shop_lesson import SHOP, write_shop


def check(**fields):
    lesson = shipped_course().lessons[0]
    step = replace(lesson.steps[0], **{"prose": "", "after": "", "watch": (), **fields})
    return [message for _, message in check_pages(replace(lesson, intro="", steps=(step,)))]


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        (["─" * 63], "63 columns"),
        (["│"] * 13, "13 rows"),
        (["│ ⭐ │"], "U+2B50"),
        (["│\t│"], "U+0009"),
        (["│ {{leader}} │"], "placeholder"),
    ],
)
def test_diagram_that_would_not_stay_aligned_is_reported(rows, expected):
    (message,) = check(prose=fence(*rows))
    assert expected in message


def test_largest_diagram_passes():
    assert check(prose=fence(*["★●✗▶".ljust(62, "─")] * 12)) == []


def test_diagram_that_the_projector_would_leave_out_is_reported():
    (message,) = check(kind=ReadStep(), after=fence("│"))
    assert "move the diagram" in message


def test_mentioned_pane_must_be_watched():
    assert check(prose="Watch the\nmap.", after="See the etcd pane.", watch=("map",)) == [
        "the text mentions the pane `etcd`: add it to `watch`, or reword the text"
    ]
    assert find_mentioned_panes("The Patroni and etcd panes, and the mapping. You have no map.") == ("patroni", "etcd")


def test_other_courses_have_no_such_rules(tmp_path):
    lesson = SHOP.replace("## Begin\n", f"## Begin\n\nSee the map.\n\n{fence('─' * 70)}\n")
    messages = [problem.message for problem in lint(load_course(write_shop(tmp_path / "course", lesson)))]
    assert not any("diagram" in message or "`watch`" in message for message in messages)
