"""The rows of a wrapped command."""

import pytest
from rich.cells import cell_len

from pghalab.widgets.lesson.command import WRAP_MARK, wrap_command


@pytest.mark.parametrize("width", [4, 20, 47])
@pytest.mark.parametrize("line", ["", "  ls   -l ", "x" * 99, "echo " + "漢" * 30, "a,b/" * 30 + " | wc", "=" * 60])
def test_rows_fit_and_lose_nothing(line, width):
    rows = wrap_command(line, width)
    assert "".join(rows) == line
    assert all(cell_len((WRAP_MARK if at else "") + row.rstrip()) <= width for at, row in enumerate(rows))


def test_word_that_fits_in_a_row_is_not_split():
    assert wrap_command("cat /pgha/config/patroni.yaml", 27) == ["cat ", "/pgha/config/patroni.yaml"]


def test_space_in_quotes_stays_visible():
    assert wrap_command('cut -d " " -f 2', 9) == ["cut -d ", '" " -f ', "2"]
