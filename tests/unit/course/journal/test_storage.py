"""The journal's files: limited in size and age, and readable after damage."""

from __future__ import annotations

import errno
import json
import os
import time
import tracemalloc
from pathlib import Path

import pytest

from pghalab.course.journal import storage
from pghalab.course.journal.storage import AGE_CHECK_EVERY, MAX_AGE_SECONDS, MAX_LINE_BYTES, JsonLinesFile
from pghalab.redact import Secrets

HUGE = 100_000_000
"""A size in bytes, larger than any block that is read."""


def add(kept, name, at):
    return kept.append(json.dumps({"at": at, "name": name}), at)


def names(kept):
    return [entry["name"] for entry in kept.entries()]


@pytest.mark.parametrize("torn", [1, 2, 15, 30])
def test_torn_line_is_skipped(torn, tmp_path):
    kept = JsonLinesFile(tmp_path / "x.jsonl")
    add(kept, "first", 1.0)
    add(kept, "second", 2.0)
    size = kept.path.stat().st_size
    os.truncate(kept.path, size - torn)
    add(kept, "third", 3.0)
    assert names(kept) == (["first", "second", "third"] if torn == 1 else ["first", "third"])


def test_old_entries_are_removed(tmp_path):
    kept = JsonLinesFile(tmp_path / "x.jsonl")
    began = time.time() - 2 * MAX_AGE_SECONDS
    day = 86_400.0
    for number in range(181):
        at = began + number * day
        add(kept, str(number), at)
        os.utime(kept.path, (at, at))
        if kept.before.exists() and number:
            # As the system writes it down, had the days gone by.
            last = max(entry["at"] for entry in map(json.loads, kept.before.read_text().splitlines()))
            os.utime(kept.before, (last, last))
        oldest = next(iter(kept.entries()))["at"]
        assert at - oldest <= MAX_AGE_SECONDS + day + AGE_CHECK_EVERY, number
    assert names(kept)[-1] == "180"


def test_old_files_are_rotated_at_the_first_write(tmp_path):
    kept = JsonLinesFile(tmp_path / "x.jsonl")
    long_ago = time.time() - 3 * MAX_AGE_SECONDS
    for path, name in ((kept.before, "older"), (kept.path, "old")):
        path.write_text(json.dumps({"at": long_ago, "name": name}) + "\n")
        os.utime(path, (long_ago, long_ago))
    assert add(kept, "new", time.time()), "the first line starts a new file"
    assert names(kept) == ["old", "new"], "the previous file is still available"
    os.utime(kept.before, (long_ago, long_ago))
    add(JsonLinesFile(kept.path), "newer", time.time())
    assert names(kept) == ["new", "newer"]


def test_huge_file_is_read_in_lines(tmp_path):
    kept = JsonLinesFile(tmp_path / "x.jsonl")
    add(kept, "first", 1.0)
    with kept.path.open("ab") as file:
        file.truncate(HUGE)
        file.seek(0, os.SEEK_END)
        file.write(b"\n" + json.dumps({"at": 2.0, "name": "behind it"}).encode() + b"\n")
    assert kept.path.stat().st_size > HUGE
    tracemalloc.start()
    assert names(kept) == ["first", "behind it"]
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 10 * MAX_LINE_BYTES < HUGE / 4
    add(kept, "third", 3.0)
    assert names(kept)[-1] == "third" and kept.path.stat().st_size < 1000, "later lines go to a new file"


@pytest.mark.usefixtures("no_garbage")
def test_writing_continues_after_a_full_disk(tmp_path, monkeypatch, caplog):
    kept = JsonLinesFile(tmp_path / "x.jsonl")
    write = os.write
    add(kept, "first", 1.0)

    def fills_up(handle, data):
        write(handle, data[: len(data) // 2])
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "write", fills_up)
    assert add(kept, "lost", 2.0) is False
    assert add(kept, "lost too", 2.5) is False
    assert len(caplog.records) == 1, "a full disk is not filled further with words on that"
    monkeypatch.setattr(os, "write", write)
    add(kept, "third", 3.0)
    assert names(kept) == ["first", "third"]


def test_file_is_closed_once_if_no_new_one_can_be_created(tmp_path, monkeypatch):
    kept = JsonLinesFile(tmp_path / "x.jsonl", 1)
    opened = os.open
    closed = []
    add(kept, "first", 1.0)

    def is_full(path, flags, *more, **options):
        if flags & os.O_CREAT and not Path(path).exists():
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return opened(path, flags, *more, **options)

    monkeypatch.setattr(os, "open", is_full)
    monkeypatch.setattr(os, "close", closed.append)
    assert add(kept, "lost", 2.0) is False
    monkeypatch.undo()
    assert len(closed) == 1, "another file may have the number by now"
    os.close(closed[0])


@pytest.mark.linux_only("/dev/full")
def test_log_ends_on_a_full_disk(tmp_path):
    log = storage.create_log(tmp_path, "flood", 1_000_000, Secrets())
    log.write("kept\n")
    with Path("/dev/full").open("wb", buffering=0) as full:
        os.dup2(full.fileno(), log._file.fileno())
    log.write("lost\n")
    assert log._file is None
    log.write("lost too\n")
    log.close()
    assert log.path.read_text() == "kept\n"


def test_log_of_a_large_output_is_limited(tmp_path):
    log = storage.create_log(tmp_path, "flood", 1_000_000, Secrets(["Tr0ub4dor"]))
    piece = "a line that is printed again and again, and again, and again\n" * 12_000
    for _ in range(1 + 3_000_000 // len(piece)):
        log.write(piece)
    log.close()
    assert 1_000_000 <= log.path.stat().st_size < 1_000_100
    assert log.path.read_text().endswith("[pghalab: the log ends here, after 1000000 bytes]\n")


def test_old_logs_are_removed(tmp_path):
    old = tmp_path / "20200101-000000-a.log"
    old.touch()
    os.utime(old, (time.time() - MAX_AGE_SECONDS - 60,) * 2)
    recent = tmp_path / "20200102-000000-a.log"
    recent.touch()
    storage.create_log(tmp_path, "b", 100, Secrets()).close()
    assert not old.exists() and recent.exists()
