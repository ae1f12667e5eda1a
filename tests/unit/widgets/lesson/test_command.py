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
    assert wrap_command('cut -d " " -f 2', 7) == ["cut -d ", '" " ', "-f 2"]


@pytest.mark.parametrize(
    ("width", "rows"),
    [
        (42, ["patronictl switchover --force ", "--candidate pgha2"]),
        (36, ["psql -h pgha1 ", '-c "select count(*) from writes"']),
        (35, ["grep diverged patroni.log | cat ", "| tail -n 1"]),
        (35, ["nohup patroni patroni.yaml > ", "/var/log/patroni.log 2>&1 &"]),
        (38, ['psql -c "select inet_server_addr(), ', 'pg_is_in_recovery()"']),
    ],
)
def test_option_and_operator_stay_with_their_argument(width, rows):
    assert wrap_command("".join(rows), width) == rows
