"""Lessons, nights and the export agree on the recipes that they repeat."""

import re
from collections import Counter
from functools import cache

import pytest

from tests.support.paths import ROOT

FOLDERS = ("lessons", "lessons/answers", "nights", "config_export/templates")
COPY_SETTINGS = ("-c archive_mode=off", "-c max_logical_replication_workers=0")
KNOWN_COPIES = {
    "23-backup.md": 2,
    "37-major-upgrade.md": 1,
    "restore-practice.md": 1,
    "34-rewind-fails.md": 1,
    "06-power-cut.md": 2,
    "README.md": 1,
}
# Every other start counts as the start of a copy. Each entry is a file, and words of the command.
ORIGINALS = (
    ("36-existing-server.md", "-D /pgdata/17/shop "),
    ("38-data-centres.md", "-l /tmp/site2.log"),
    ("40-subscribers.md", "-D /pgha/data/reports "),
    ("34-rewind-fails.md", "-c wal_keep_size=0"),
)
ARGUMENTS = r"[^\n`;|&]*"
START = re.compile(rf"\bpg_ctl\b{ARGUMENTS} (?:re)?start(?![\w.]){ARGUMENTS}")
DATA_DUMP = re.compile(rf"\bpg_dump\b{ARGUMENTS} (?:--data-only|--section[= ]data|-a)\b")
WARNING = re.compile(r"Do\s+not\s+load\s+`pg_dump --data-only`")


@cache
def read_texts():
    """Return the name and the text of each file. A command that continues on the next line is one line."""
    paths = [path for folder in FOLDERS for path in (ROOT / "pghalab" / folder).iterdir() if path.is_file()]
    return [(path.name, re.sub(r"\\\n\s*", "", path.read_text())) for path in paths]


def find_copy_starts(name, text):
    """Return the commands of a file that start a copy."""
    originals = [words for file, words in ORIGINALS if file == name]
    return [command for command in START.findall(text) if not any(words in command for words in originals)]


def is_isolated(command):
    return all(setting in command for setting in COPY_SETTINGS)


def find_data_dumps(text):
    """Return the commands that dump rows without their table. Loading such a dump calls `setval`."""
    return DATA_DUMP.findall(WARNING.sub("", text))


def test_started_copy_archives_nothing_and_runs_no_subscription():
    starts = [(name, command) for name, text in read_texts() for command in find_copy_starts(name, text)]
    assert Counter(name for name, _ in starts) >= Counter(KNOWN_COPIES)
    assert [(name, command) for name, command in starts if not is_isolated(command)] == []


@pytest.mark.parametrize(("name", "words"), ORIGINALS)
def test_exception_covers_one_start(name, words):
    assert sum(words in command for command in START.findall(dict(read_texts())[name])) == 1


@pytest.mark.parametrize(
    "text",
    [
        "On pgha1, run `pg_ctl -l /tmp/old.log -o '-p 5433' start`, with `-c archive_mode=off`.",
        'pg_ctl -D /pgdata/17/rescue -o "-p 5433 -c archive_mode=off" start',
        '/opt/postgresql/17/bin/pg_ctl start -D /pgdata/17/copy -o "-c max_logical_replication_workers=0"',
    ],
)
def test_missing_setting_is_found(text):
    (command,) = find_copy_starts("34-rewind-fails.md", text)
    assert not is_isolated(command)


def test_no_text_loads_a_dump_that_sets_a_sequence_back():
    dumps = Counter(name for name, text in read_texts() for _ in find_data_dumps(text))
    # It fills an unlogged table again, whose sequence has restarted at 1 and must be set.
    assert dumps == Counter(["unlogged-tables.md"])
    warned = {name for name, text in read_texts() if WARNING.search(text)}
    assert warned >= {"19-two-servers.md", "06-power-cut.md"}


@pytest.mark.parametrize(
    "text",
    [
        "pg_dump -t writes --data-only --inserts --on-conflict-do-nothing -f /tmp/orders.sql",
        "Then run `pg_dump -p 5433 -t writes -a --inserts | psql -h LEADER` there.",
    ],
)
def test_data_dump_is_found(text):
    assert find_data_dumps(text)
