"""The pages of a long text."""

from pghalab.widgets.lesson.paging import find_page_starts, is_split


def test_pages_repeat_two_rows():
    assert find_page_starts(0, 10, []) == [0]
    assert find_page_starts(20, 10, []) == [0, 8, 16, 20]


def test_each_diagram_is_whole_on_one_page():
    height = 12
    total = 40
    for top in range(total - height + 1):
        for size in range(1, height + 1):
            diagram = range(top, top + size)
            starts = find_page_starts(total - height, height, [diagram])
            assert any(start <= top and diagram.stop <= start + height for start in starts)


def test_diagram_that_is_higher_than_a_page_is_shown_in_parts():
    assert not is_split(range(20), 0, 10)
    assert find_page_starts(12, 10, [range(2, 22)]) == [0, 8, 12]
