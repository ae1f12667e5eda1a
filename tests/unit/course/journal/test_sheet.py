"""The sheet with the commands of a learner's lessons."""

import re

import pytest

from pghalab.course.journal.sheet import format_sheet, to_sheet
from pghalab.lab.types import LabError
from tests.support.course.journal_entries import COURSE, ran, select


def test_sheet_has_only_the_commands_of_the_learners_lessons(journal):
    ran(journal, "switchover-history", "patronictl history", "")
    sheet = re.sub("</?span>", "", "".join(to_sheet(select(journal))))
    assert "patronictl history" in sheet and "pghalab ask switchover" in sheet
    assert "pgbackrest" not in sheet and "restore-table" not in sheet


def test_sheet_skips_no_confirmation():
    assert "--force" not in format_sheet(COURSE, COURSE.lessons)


def test_lessons_without_such_commands_give_no_sheet(journal):
    ran(journal, "names-dns", "getent hosts pgha1", "")
    with pytest.raises(LabError, match="no command for the sheet"):
        to_sheet(select(journal))


def test_sheet_has_no_value_of_the_lab():
    sheet = format_sheet(COURSE, COURSE.lessons).replace("pghalab", "")
    assert [value for value in ("pgha", "/pgdata", "192.168", "{{") if value in sheet] == []
