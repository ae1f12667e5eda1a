"""The layout of a file in a given number of rows and columns."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from pghalab.presenter.screens.file_layout import ShownFile, lay_out_file

LINES = st.lists(st.from_regex(r"\A {0,6}(x{1,50}[ ,]?){0,3}\Z"), min_size=1, max_size=60)


@given(LINES, st.integers(40, 200), st.integers(12, 50))
def test_every_character_is_on_a_page_that_fits(lines, width, height):
    file = ShownFile(("first", *lines, "last"), "text", who="root@a", opening="cat > a <<END", delimiter="END")
    pages = lay_out_file(file, width, height)
    rows = [row.plain for page in pages for row in page]
    assert "".join(rows).count("x") == "".join(lines).count("x")
    assert max(map(len, rows)) <= width
    assert max(map(len, pages)) <= height


def test_comment_moves_left_before_its_line_wraps():
    file = ShownFile(("ttl: 30          # seconds",), "yaml")
    assert [row.plain for row in lay_out_file(file, 20, 9)[0]] == ["ttl: 30    # seconds"]
