"""The sheet with the commands of a learner's lessons."""

import re

import pytest

from pghalab.course.answers.read_only import is_read_only
from pghalab.course.command_lines import split_commands
from pghalab.course.journal.sheet import format_sheet, list_entries, to_sheet
from pghalab.lab.types import LabError
from tests.support.course.journal_entries import COURSE, ran, select

ENTRIES = [entry for entries in list_entries(COURSE).values() for entry in entries]
WORK_COMMAND = re.compile(r"\b(patronictl|etcdctl|psql|pgbackrest|pg_\w+|openssl|systemctl|journalctl|curl)\b")
REPEATS_THE_TUTORIAL = "alone"
SAFE = (
    "pghalab ask ",
    # It shows the change, and asks for confirmation.
    "patronictl edit-config -s ",
    "patronictl resume",
    "pgbackrest --stanza=STANZA check",
    "psql -h POOL_HOST -p 6432 pgbouncer -c reload",
)
READS = re.compile(
    r"\w+ --version|getent .*|curl -s localhost:\S+( \| (jq|grep) .*)?"
    r"|etcdctl .* endpoint status|openssl x509 -checkend .*"
    r"""|psql .*c (?:"select (?!.*pg_(?:terminate|drop|promote))[^;]*"|'\\conninfo')""",
    re.DOTALL,
)


def test_every_lesson_with_work_commands_is_on_the_sheet():
    expected = {
        lesson.id
        for lesson in COURSE.lessons
        for step in lesson.steps
        if not step.kind.is_setup and WORK_COMMAND.search(step.kind.target.command)
    }
    assert expected - {entry.lesson.id for entry in ENTRIES} <= {REPEATS_THE_TUTORIAL}


def test_sheet_has_no_destructive_command():
    commands = [command for entry in ENTRIES for command in split_commands(entry.command)]
    others = [command for command in commands if not (is_read_only(command) or READS.fullmatch(command))]
    assert [command for command in others if not command.startswith(SAFE)] == []


def test_clients_and_the_takeover_have_their_commands():
    lessons = [lesson for lesson in COURSE.lessons if lesson.id in ("clients", "inherited-cluster")]
    sheet = re.sub("</?span>", "", format_sheet(COURSE, lessons))
    assert "psql -h PROXY_HOST -p 5000" in sheet and "pghalab ask haproxy" in sheet
    assert sheet.count("pghalab ask inherited") == 1


def test_sheet_has_only_the_commands_of_the_learners_lessons(journal):
    ran(journal, "switchover-history", "patronictl history", "")
    sheet = re.sub("</?span>", "", "".join(to_sheet(select(journal))))
    assert "patronictl history" in sheet and "pghalab ask switchover" in sheet
    assert "pgbackrest" not in sheet and "restore-table" not in sheet


def test_sheet_skips_no_confirmation():
    assert "--force" not in format_sheet(COURSE, COURSE.lessons)


def test_lessons_without_such_commands_give_no_sheet(journal):
    ran(journal, "folders-pgha1", "mkdir /pgha", "")
    with pytest.raises(LabError, match="no command for the sheet"):
        to_sheet(select(journal))


def test_sheet_has_no_value_of_the_lab():
    sheet = format_sheet(COURSE, COURSE.lessons).replace("pghalab", "")
    values = ("pgha", "/pgdata", "192.168", "{{", "writes&quot;", "replicator", "node.crt", "SERVER4", "SERVER5")
    assert [value for value in values if value in sheet] == []
