"""The output in a step's card: long lines, folded lines and columns."""

from __future__ import annotations

import pytest
from rich.console import Console
from rich.markdown import Markdown

from pghalab.widgets.lesson.output_layout import Mention, OutputSearchTerms, find_search_terms, lay_out, wrap_line
from tests.support.course.shipped import shipped_course
from tests.support.ui.output_widths import WIDTHS

MEMBERS = """\
+ Cluster: billing (7722044045530162115) --+---------+-----------+----+------------------+
| Member | Host          | Role    | State     | TL | Tags             |
+--------+---------------+---------+-----------+----+------------------+
| pgha4  | 192.168.50.13 | Leader  | running   |  1 |                  |
| pgha5  | 192.168.50.14 | Replica | streaming |  1 | nofailover: true |
+--------+---------------+---------+-----------+----+------------------+""".splitlines()


def shown(lines, width, **how):
    return [row.text for row in lay_out(lines, width, **how)]


def test_mentioned_column_replaces_others():
    mentions = OutputSearchTerms(words=("nofailover",)).find(MEMBERS)
    assert shown(MEMBERS, 60, mentions=mentions) == [
        "+ Cluster: billing (7722044045530162115) ---------------+",
        "| Member | Host          | Role    |⋯| Tags             |",
        "+--------+---------------+---------+-+------------------+",
        "| pgha4  | 192.168.50.13 | Leader  |⋯|                  |",
        "| pgha5  | 192.168.50.14 | Replica |⋯| nofailover: true |",
        "+--------+---------------+---------+-+------------------+",
    ]
    assert shown(MEMBERS, 60) == MEMBERS, "without a mention, the table stays as it is"


def test_columns_of_psql_are_folded():
    lines = [
        " name | some long text | last ",
        "------+----------------+------",
        " a    | b              | here ",
        "(1 row)",
    ]
    mentions = OutputSearchTerms(words=("here",)).find(lines)
    assert shown(lines, 20, mentions=mentions) == [" name |⋯| last", "------+-+------", " a    |⋯| here", "(1 row)"]


def test_mentioned_lines_are_never_folded():
    lines = [f"line {number}" for number in range(100)]
    rows = shown(lines, 40, height=10, mentions=[Mention(50, 0, 4)], key=": w shows all")
    assert len(rows) == 10 and rows[0] == "line 0" and rows[-1] == "line 99"
    assert "line 50" in rows and rows[rows.index("line 50") - 1].endswith("more lines: w shows all ⋯")
    many = [Mention(number, 0, 4) for number in range(20, 40)]
    assert set(lines[20:40]) < set(shown(lines, 40, height=10, mentions=many))
    assert shown(lines[:12], 40, height=11)[:5] == lines[:5]


@pytest.mark.parametrize(
    ("words", "found"),
    [
        (OutputSearchTerms(text=" compare the lost rows of both "), {1, 4}),
        (OutputSearchTerms(words=("shop",)), {0}),
        (OutputSearchTerms(patterns=("(?s)lost rows +[1-9].*lost rows +0",)), {1, 4}),
        (OutputSearchTerms(patterns=("(",)), set()),
    ],
)
def test_lines_are_found_by_label_word_and_pattern(words, found):
    lines = ["shop", "lost rows       417 (512 to 928)", "longest gap     1 s", "office", "lost rows       0"]
    assert {one.line for one in words.find(lines)} == found


def test_column_that_the_text_names_is_visible():
    lines = [
        "| TL | Reason                       | New Leader |",
        "+----+------------------------------+------------+",
        "|  1 | no recovery target specified | pgha3      |",
    ]
    mentions = OutputSearchTerms(text=" the history has the new leader but no reason ").find(lines)
    assert shown(lines, 40, mentions=mentions)[2] == "|  1 |⋯| pgha3      |"


def test_headings_are_never_folded():
    lines = [line for node in ("pgha1", "pgha2", "pgha3") for line in (f"--- {node}", *["a line"] * 9)]
    rows = shown(lines, 40, height=12, mentions=OutputSearchTerms().find(lines))
    assert [row for row in rows if row.startswith("---")] == ["--- pgha1", "--- pgha2", "--- pgha3"]


def test_word_in_every_line_names_only_the_first():
    words = OutputSearchTerms(words=("ok",), text=" check each file ")
    assert {one.line for one in words.find(["file: ok"] * 500)} == {0}


def test_address_is_wrapped_between_its_parts():
    line = "jdbc:postgresql://pgha1,pgha2,pgha3/shop?targetServerType=primary"
    assert wrap_line(line, 50) == ("jdbc:postgresql://pgha1,pgha2,pgha3/", "shop?targetServerType=primary")
    command = "pgha3$ grep -h FATAL $(ls -t /pgdata/17/data/log/*.log | head -n 1)"
    assert max(map(len, wrap_line(command, 50))) <= 50, "a pipe makes no table"


@pytest.mark.parametrize("width", WIDTHS.values(), ids=str)
def test_everything_that_a_lesson_names_is_visible(width):
    """With the expected output in place of a run: no line or column that the step names is folded or cut off."""
    hidden = []
    for lesson in shipped_course().lessons:
        for step in lesson.steps:
            lines = step.expect.rstrip().split("\n") if step.expect else []
            words = find_search_terms(lesson, step)
            mentions = words.find(lines)
            rows = lay_out(lines, width, height=12, mentions=mentions)
            # Columns that only the prose names are shown as far as they fit.
            for one in set(mentions) - set(words.find_columns(lines)):
                text = lines[one.line][one.start : one.end]
                visible = "".join(row.text[:width] for row in rows if row.line == one.line)
                if text.strip() not in visible:
                    hidden.append(f"{step.id}: {text}")
    assert not hidden


def test_marked_lines_stay_with_the_lines_below_them():
    lines = [f"key{number}: value" for number in range(30)]
    mentions = OutputSearchTerms(words=("key2",), marks=("key15:",)).find(lines)
    assert [row.line for row in lay_out(lines, 60, height=6, mentions=mentions)] == [-1, 14, 15, 16, 17, -1]
    rows = lay_out(lines, 60, height=6, mentions=mentions, fills=True)
    assert [row.text for row in rows if row.is_marked] == ["key15: value"]
    assert [row.line for row in rows if row.line >= 0] == [15, 16, 17, 18]


def test_marked_column_stays_and_highlights_no_line():
    rows = lay_out(MEMBERS, 45, mentions=OutputSearchTerms(marks=("State",)).find(MEMBERS))
    assert "streaming" in rows[4].text
    assert not any(row.is_marked for row in rows)


@pytest.mark.parametrize("size", WIDTHS)
def test_marks_of_the_lessons_are_never_folded(size):
    course = shipped_course()
    for step in course.steps:
        lines = step.expect.splitlines()
        mentions = find_search_terms(course.lesson_of(step.id), step).find(lines)
        rows = lay_out(lines, WIDTHS[size], height=8, mentions=mentions)
        visible = "".join(row.text[: WIDTHS[size]] for row in rows)
        assert [mark for mark in step.mark if mark not in visible] == [], step.id


RESULT_ROWS = 14
"""At 80x24, a page has 18 rows. Its title, its goal and the gaps take four of them."""
BACKGROUND = {"switchover-pgha2": "**Patroni does not check", "failover-measure": "The longest outage that"}
"""Where a long explanation continues with something other than the output."""


def test_named_lines_and_their_explanation_fit_a_small_page():
    console = Console(width=75)
    heights = {}
    for lesson in shipped_course().lessons:
        for step in lesson.steps:
            if not (7 <= lesson.number <= 15 and step.expect and step.after):
                continue
            lines = step.expect.rstrip().splitlines()
            mentions = find_search_terms(lesson, step).find(lines)
            rows = lay_out(lines, 72, height=12, mentions=mentions)
            first = [row.line for row in rows].index(min((mention.line for mention in mentions), default=0))
            text = step.after.partition(BACKGROUND[step.id])[0] if step.id in BACKGROUND else step.after
            with console.capture() as capture:
                console.print(Markdown(text))
            output_rows = len(rows) - first
            heights[step.id] = output_rows + len(capture.get().strip().splitlines())
    assert {step: height for step, height in heights.items() if height > RESULT_ROWS} == {}
