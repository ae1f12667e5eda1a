"""An export lists what is missing from the journal, and ends with status 1."""

import json
import os

import pytest

from pghalab import cli
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import Answered
from pghalab.course.journal.reader import read_history, read_journal
from pghalab.course.run import Run
from pghalab.lab.host.paths import lab_folder
from tests.support.cluster.recorded_states import moment
from tests.support.course.journal_entries import START, ran, select, typed
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.updates import apply


@pytest.fixture
def journal(own_state):
    return Journal(lab_folder("pgha") / "journal", limit=20_000)


def fill(journal, files=1):
    """Write commands and states until so many files are full, and return how many commands were written."""
    count = 0
    removed = 0
    nodes = moment("read-only").nodes
    journal.record(*apply(("nodes", nodes)))
    while removed < files:
        count += 1
        before = journal.commands_file.path.stat().st_size if count > 1 else 0
        typed(journal, START.id, f"echo {count}")
        removed += journal.commands_file.path.stat().st_size < before
    return count


def export(capsys, *more):
    status = cli.main(["journal", "export", "--format", "json", *more])
    shown = capsys.readouterr()
    return status, json.loads(shown.out) if shown.out else None, shown.err


def test_full_journal_is_exported_whole(journal, capsys):
    count = fill(journal)
    status, found, errors = export(capsys)
    assert (status, errors, found["missing"]) == (0, "", [])
    assert [act["command"] for act in found["told"]] == [f"echo {number + 1}" for number in range(count)]


def test_removed_entries_are_missing(journal, capsys):
    fill(journal, files=2)
    status, found, errors = export(capsys)
    assert status == 1 and found["told"]
    assert "journal.jsonl lacks older entries, which were removed (before 20" in errors


def test_entries_beyond_the_limit_of_reading_are_missing(journal):
    count = fill(journal)
    story = read_journal(journal, shipped_course(), max_entries=10)
    assert sum(isinstance(entry, Run) for entry in story.entries) == 10
    assert [gap.reason for gap in story.gaps] == [f"has {count - 10} older entries that were not read"]


def cut(path):
    os.truncate(path, path.stat().st_size - 5)


def binary(path):
    path.write_bytes(bytes(range(256)) * 100)


def folder(path):
    path.unlink()
    path.mkdir()


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (cut, "has 1 damaged line"),
        (binary, "damaged lines"),
        (folder, "cannot be read: it is a folder"),
        (lambda path: os.truncate(path, 0), "cannot be read: it is empty"),
    ],
)
def test_damaged_journal(damage, reason, journal, capsys):
    typed(journal, START.id, "first")
    typed(journal, START.id, "last")
    damage(journal.commands_file.path)
    status, _, errors = export(capsys)
    assert status == 1 and reason in errors


def test_damage_outside_the_exported_time_is_not_missing(journal, monkeypatch):
    monkeypatch.setattr("time.time", lambda: 1_000_000.0)
    typed(journal, "", "old")
    with journal.commands_file.path.open("a") as file:
        file.write("damaged\n")
    monkeypatch.setattr("time.time", lambda: 2_000_000.0)
    typed(journal, "", "new")
    assert select(journal).missing == ("journal.jsonl has 1 damaged line.",)
    assert select(journal, since="1970-01-25").missing == ()


def test_removed_outputs_are_missing(journal, capsys):
    ran(journal, START.id, "ls", "files\n")
    next((journal.folder / "logs").iterdir()).unlink()
    status, _, errors = export(capsys)
    assert status == 1 and "The output of 1 command is no longer stored." in errors


def test_history_reads_the_newest_lines(journal, monkeypatch):
    """Every state of the cluster is known at its first moment, however far back it was written."""
    now = [1000.0]
    monkeypatch.setattr("time.time", lambda: now[0])
    journal.record(*apply(("nodes", moment("read-only").nodes)))
    for number in range(60):
        now[0] += 10
        typed(journal, START.id, f"echo {number}")
    whole = read_history(journal, shipped_course(), 1000)
    recent = read_history(journal, shipped_course(), 20)
    assert (whole.since, recent.since) == (0.0, now[0] - 90)
    assert recent.moments == [at for at in whole.moments if at >= recent.since]
    assert recent.timeline.at(now[0]).nodes.value == whole.timeline.at(now[0]).nodes.value is not None


def test_file_of_a_newer_release_is_a_gap(tmp_path):
    journal = Journal(tmp_path)
    journal.append(Answered("quorum-question-room", 1, True))
    assert len(read_journal(journal, shipped_course()).entries) == 1
    journal.commands_file.path.write_text(
        journal.commands_file.path.read_text().replace('"version": 1', '"version": 2')
    )
    content = read_journal(journal, shipped_course())
    assert content.entries == [] and "its version is 2" in content.gaps[0].reason
