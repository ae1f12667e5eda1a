"""The introduction of a lesson on the home screen has no marks of Markdown."""

from pghalab.widgets.text import remove_emphasis


def test_asterisks_remain_only_in_code_and_arithmetic():
    text = "A *switchover* or a **split\nbrain**: `ls *a* b`, 2 * 3 * 4"
    assert remove_emphasis(text) == "A switchover or a split\nbrain: `ls *a* b`, 2 * 3 * 4"
