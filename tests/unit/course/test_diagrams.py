"""Diagrams keep their shape in a lab with other names."""

import random
import re

import pytest

from pghalab.course.diagrams import MAX_COLUMNS, find_diagrams, remove_diagrams
from pghalab.course.parsing.step_durations import DIAGRAM_SECONDS, reading_time
from pghalab.course.templating import LabNames, use_lesson_prefix
from pghalab.markdown import parse_markdown, to_html
from tests.support.course.diagrams import fence, list_joints

PIECES = ["pgha1", "pgha2", "pgha5:2379", "192.168.50.10", "leader", "★", *"│╭╮╰╯┼▶◀▲", " ", " ", "   ", "─", "────"]


def adapt(row, **names):
    (diagram,) = find_diagrams(LabNames(**names).adapt_text(fence(row)))
    return diagram.rows[0]


@pytest.mark.parametrize(
    ("prefix", "row", "expected"),
    [
        ("d", "│ pgha1 ★   │ pgha2   │", "│ d1 ★      │ d2      │"),
        ("d", "╭─ pgha1 ─╮", "╭─ d1 ────╮"),
        ("lesson", "│ pgha1 ★   │ pgha2   │", "│ lesson1 ★ │ lesson2 │"),
        ("lesson", "pgha1 ───▶ pgha2", "lesson1 ─▶ lesson2"),
        ("lesson", "│  pgha1  │", "│ lesson1 │"),
        ("production", "│ pgha1   │ pgha2 │", "│ produ…1 │ pro…2 │"),
        ("production", "│ pgha1, pgha2     │", "│ produ…1, produ…2 │"),
    ],
)
def test_name_takes_its_columns_from_the_gaps_beside_it(prefix, row, expected):
    assert adapt(row, prefix=prefix) == expected


def test_address_keeps_its_end():
    assert adapt("│ 192.168.50.10 │", subnet="10.0.0") == "│ 10.0.0.10     │"
    assert adapt("│ 192.168.50.10 │", subnet="192.168.250") == "│ …2.168.250.10 │"


def test_lines_stay_in_their_columns_for_any_names():
    chance = random.Random(1)
    for _ in range(1500):
        row = "".join(chance.choices(PIECES, k=chance.randint(1, 16)))[:MAX_COLUMNS].rstrip() or "│"
        prefix = "".join(chance.choices("xyz", k=chance.randint(1, 30)))
        adapted = adapt(row, prefix=prefix, subnet=chance.choice(["10.0.0", "192.168.250"]))
        assert list_joints(adapted) == list_joints(row), (row, prefix)
        assert len(adapted) <= MAX_COLUMNS, (row, prefix)
        assert len(adapted.replace("─", " ").split()) >= len(row.replace("─", " ").split()), "no words have merged"
        assert adapted.count("leader") == row.count("leader")
        assert not re.search(r"(?<![\w.])pgha\d(?!\w)", adapted), (row, prefix)
        assert adapt(row) == row


def test_prose_and_other_blocks_get_whole_names():
    text = "On pgha1:\n\n- A list\n\n  ```diagram\n  │ pgha1 │\n\n    pgha2\n  ```\n\n```text\n│ pgha1 │\n```"
    expected = "On lesson1:\n\n- A list\n\n  ```diagram\n  │ les…1 │\n\n    lesson2\n  ```\n\n```text\n│ lesson1 │\n```"
    assert LabNames("lesson").adapt_text(text) == expected


def test_course_with_a_shorter_prefix_loses_no_name():
    written = f"On db1:\n\n{fence('│ db1 │ db2   │')}"
    loaded = "\n".join(use_lesson_prefix(written.split("\n"), "db"))
    assert loaded.startswith("On pgha1:")
    assert LabNames("db").adapt_text(loaded) == written
    assert LabNames().adapt_text(loaded) == f"On pgha1:\n\n{fence('│ p…1 │ pgha2 │')}"


def test_diagram_has_a_reading_time_of_its_own():
    text = f"Three more words.\n\n{fence('a b c d e f g h i')}"
    assert remove_diagrams(text).strip() == "Three more words."
    assert reading_time(text) == 1 + DIAGRAM_SECONDS


def test_html_escapes_a_diagram_and_marks_its_symbols():
    (block,) = parse_markdown(fence("│ <b> ★ │"))
    assert to_html(block) == '<pre class="diagram">│ &lt;b&gt; <span>★</span> │</pre>'
