"""The program `watch-commits` of the image."""

from datetime import UTC, datetime

import pytest

from pghalab.image.node_programs.watch_commits import WalReader
from tests.paths import ROOT

RECORDS = (ROOT / "tests/unit/data/waldump.txt").read_text().splitlines()
"""In database 24578: an insert, a rollback, an update after a savepoint, and ANALYZE. Then an insert in another one."""


@pytest.mark.parametrize("split", range(1, len(RECORDS)))
def test_only_commits_that_changed_rows_of_the_database_count(split):
    reader = WalReader(24578, 1, 0)
    # Each call of pg_waldump begins with the last record of the one before.
    commits = [*reader.find_commits(RECORDS[:split]), *reader.find_commits(RECORDS[split - 1 :])]
    assert [commit[1:] for commit in commits] == [(0x588A5E8, [24579]), (0x588A6F8, [24579])] and not reader.writing
    assert commits[0][0] == pytest.approx(datetime(2026, 12, 26, 19, 28, 29, 845657, UTC).timestamp(), abs=0.001)
