"""The short form of a step's text and of its result."""

from textual.content import Content

from pghalab.session.steps.step_command import StepCommand
from pghalab.widgets.lesson.checks import GoalLine
from pghalab.widgets.lesson.compact_result import CompactResult
from pghalab.widgets.lesson.compact_text import CompactText

PROSE = "First.\n\nSecond.\n\nSet `ttl` to 20."
GOALS = [
    GoalLine(Content("✗ "), Content("One"), [Content("word " * 12), Content("another")]),
    GoalLine(Content("○ "), Content("Two")),
]


def texts(rows):
    return [row.plain for row in rows]


def test_prose_goes_from_its_end():
    text = CompactText("Intro.", PROSE, StepCommand(text="set ttl=20"), 40)
    assert texts(text.draw_prose(5)) == ["Intro.", "First.", "Second.", "Set ttl to 20."]
    assert texts(text.draw_prose(3)) == ["First.", "Second."]
    assert text.min_rows == 1 and not text.draw_prose(1)


def test_command_from_memory_keeps_the_block_with_its_values():
    text = CompactText("", PROSE, StepCommand(text="edit ttl=20", asked={"edit ttl=20": "change it"}), 40)
    assert texts(text.draw_prose(0)) == ["Set ttl to 20."]


def test_exercise_keeps_all_its_text():
    prose = "3. [red]One\x1b[2J\n   - [two](https://example.org)\n\n| a | b |\n|-|-|\n| long | `c` |\n\n    x  y"
    rows = texts(CompactText("", prose, None, 40).draw_prose(0))
    assert rows == ["3. [red]One", "   • two", "a     b", "long  c", "x  y"]


def test_long_reason_is_cut_and_every_goal_stays():
    result = CompactResult(30, GOALS)
    first, second, third = texts(result.draw(result.goal_rows))
    assert first.startswith("✗ One: word") and second.endswith("word …") and third == "○ Two"
    assert "  another" in texts(result.draw(result.goal_rows + result.reason_rows + result.advice_rows))


def test_problem_comes_before_findings_and_advice():
    result = CompactResult(
        30, GOALS, [GoalLine(Content("✗ "), Content("Wrong port."), [Content("Change it.\nStart again.")])]
    )
    assert texts(result.draw(4)) == ["✗ One", "○ Two", "✗ Wrong port.", "  Change it. …"]
