"""The program `watch-commits` of the image."""

from datetime import UTC, datetime

import pytest

from pghalab.image.node_programs.watch_commits import WalReader
from tests.support.paths import ROOT

RECORDS = (ROOT / "tests/unit/data/waldump.txt").read_text().splitlines()
"""In database 24578: an insert, a rollback, an update after a savepoint, and ANALYZE. Then an insert in another one."""


@pytest.mark.parametrize("split", range(1, len(RECORDS)))
def test_only_commits_that_changed_rows_of_the_database_count(split):
    reader = WalReader(24578, 1, 0)
    # Each call of pg_waldump begins with the last record of the one before.
    commits = [*reader.find_commits(RECORDS[:split]), *reader.find_commits(RECORDS[split - 1 :])]
    assert [commit[1:] for commit in commits] == [(0x588A5E8, ["24579:insert"]), (0x588A6F8, ["24579:update"])]
    assert not reader.writing
    assert commits[0][0] == pytest.approx(datetime(2026, 12, 26, 19, 28, 29, 845657, UTC).timestamp(), abs=0.001)


@pytest.mark.parametrize(
    ("action", "operation"), [("MULTI_INSERT", "insert"), ("UPDATE", "update"), ("DELETE", "delete")]
)
def test_commit_lists_each_operation_once(action, operation):
    second = RECORDS[0].replace("INSERT+INIT", action).replace("0588A5A8", "0588A5C0")
    ((_, _, changes),) = WalReader(24578, 1, 0).find_commits([RECORDS[0], second, RECORDS[1]])
    assert changes == sorted({"24579:insert", f"24579:{operation}"})
