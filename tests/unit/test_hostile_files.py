"""Hostile lessons and state files are reported. They cause no hang, crash or high memory use."""

import asyncio
import errno
import logging
import os
import random
import time
from pathlib import Path

import pytest

from pghalab import cli
from pghalab.course import patterns
from pghalab.course.checks.output import search_text
from pghalab.course.events import StepStarted
from pghalab.course.journal import Journal, storage
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.parsing.lesson_file import MAX_LESSONS
from pghalab.course.parsing.loader import load_course
from pghalab.course.patterns import PatternError
from pghalab.course.progress.progress import Progress
from pghalab.lab.host import log_file, paths
from pghalab.lab.settings import default_settings, load_settings, save_settings
from pghalab.lab.ssh.keys import KEY_NAME, PinnedHostKeys, ensure_console_key, public_key
from pghalab.lab.types import LabError
from tests.support.course.lesson_files import define_course, write_lesson

HEAD = "---\nid: a\ntitle: A\ncredit: B\n---\n\n## One\n\n"


def lesson(tmp_path, block):
    write_lesson(tmp_path / "01-a.md", f"{HEAD}```yaml step\n{block}\n```\n")
    return "\n".join(map(str, load_course(tmp_path).problems))


@pytest.mark.parametrize(
    ("block", "words"),
    [
        ("edit: " + "[" * 100_000, "nested deeper than"),
        ("edit: " + "{a: " * 100_000, "nested deeper than"),
        ("- " * 100_000, "expected `key: value`"),
        ("edit:\n" + "".join(" " * n + "- \n" for n in range(1, 400)), "nested deeper than"),
        ("? " * 100_000, "put a text that starts with { or [ in quotes"),
        ("a0: &a0 [x,x]\n" + "".join(f"a{n}: &a{n} [{f'*a{n - 1},' * 9}]\n" for n in range(1, 12)), "anchors"),
        ("id: *nothing", "aliases"),
        ("id: !!python/name:os.system x", "the tag"),
        ("<<: {id: a}", "unknown key `<<`"),
        ("hints: [" + "x," * 30_000 + "]", "too much YAML for one step"),
        ("id: a\nkind: read\n---\nid: b", "a second YAML document"),
        ("id: " + "1" * 10_000 + "\nkind: read", "not valid YAML"),
        ("id: a\nid: b", "duplicate key"),
        ("id: 'a\0b'", "not valid YAML"),
    ],
)  # fmt: skip
def test_hostile_step_block_is_a_problem_with_a_line(tmp_path, block, words):
    began = time.process_time()
    said = lesson(tmp_path, block)
    assert words in said
    assert "01-a.md:" in said
    assert time.process_time() - began < 5


def test_lesson_may_have_byte_order_mark_and_crlf(tmp_path):
    text = f"{HEAD}```yaml step\nid: a-one\nkind: read\n```\n".replace("\n", "\r\n")
    (define_course(tmp_path) / "01-a.md").write_bytes(b"\xef\xbb\xbf" + text.encode())
    course = load_course(tmp_path)
    assert course.problems == ()
    assert course.step("a-one").title == "One"


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (os.mkfifo, "it is not a regular file"),
        (Path.mkdir, "it is a folder"),
        (lambda path: path.symlink_to("/dev/zero"), "it is not a regular file"),
        (lambda path: path.write_bytes(b"x" * 1_000_001), "larger than 1 MB"),
        (lambda path: path.write_bytes("é\n".encode("latin-1")), "not UTF-8"),
        (lambda path: path.symlink_to(path), "cannot be read"),
        (lambda path: path.write_text(HEAD + "## x\n" * 300), "more than 200 sections"),
    ],
)
def test_unreadable_lesson_is_a_problem(tmp_path, make, words):
    make(define_course(tmp_path) / "01-a.md")
    (problem,) = load_course(tmp_path).problems
    assert words in problem.message


def test_folder_without_lessons_is_reported(tmp_path, capsys):
    (define_course(tmp_path) / "README.md").write_text("x")
    assert cli.main(["lint", str(tmp_path)]) == 1
    assert "no lessons found" in capsys.readouterr().out


def test_number_of_lessons_is_limited(tmp_path):
    for number in range(MAX_LESSONS + 1):
        (define_course(tmp_path) / f"{number:04}-a.md").touch()
    assert "more than 200 lessons" in str(load_course(tmp_path).problems)


def test_random_lesson_text_raises_no_exception(tmp_path):
    chance = random.Random(17)
    sources = [path.read_text(encoding="utf-8") for path in sorted(LESSONS_FOLDER.glob("*.md"))]
    pieces = ["\n", "---", "```", "```yaml step", "## ", "- ", "[", "]", "{", "}", ": ", "&a ", "*a ", "!!x ", "|", ">",
              "'", '"', "\t", "\0", "\ufeff", "on: ", "checks:", "  ", "{{leader}}", "1e999", "-", "?"]  # fmt: skip
    for _ in range(50):
        text = chance.choice(sources)
        for _ in range(chance.randrange(1, 8)):
            at, end = sorted(chance.randrange(len(text)) for _ in range(2))
            text = text[:at] + chance.choice(pieces) * chance.choice((1, 1, 3, 40)) + text[min(end, at + 60) :]
        write_lesson(tmp_path / "01-a.md", text)
        course = load_course(tmp_path)
        assert course.lessons or course.problems


async def test_slow_pattern_times_out_without_blocking(monkeypatch):
    monkeypatch.setattr(patterns, "MAX_MATCH_SECONDS", 0.3)
    ticks = 0

    async def beat():
        nonlocal ticks
        while True:
            await asyncio.sleep(0.005)
            ticks += 1

    heart = asyncio.create_task(beat())
    with pytest.raises(PatternError, match="does not finish within"):
        await search_text("(a|aa)+$", "a" * 30_000 + "c")
    heart.cancel()
    assert ticks > 5, "the event loop was blocked"


async def test_patterns_are_multiline():
    assert await search_text(r"^three \d+$", "one\nthree 3\n")
    assert not await search_text("^two$", "one two")
    assert await search_text("(?s)one.*two", "one\ntwo")
    for bad in ("(", "a" * 301, "(?P<x>a)(?P<x>b)"):
        with pytest.raises(PatternError):
            await search_text(bad, "a")


DEEP = "[" * 200_000
HOSTILE = {
    "deep": lambda path: path.write_text(DEEP),
    "deep steps": lambda path: path.write_text('{"version": 1, "steps": ' + DEEP),
    "digits": lambda path: path.write_text('{"version": ' + "1" * 10_000 + "}"),
    "pipe": os.mkfifo,
    "folder": Path.mkdir,
    "device": lambda path: path.symlink_to("/dev/zero"),
    "large": lambda path: os.truncate(os.open(path, os.O_RDWR | os.O_CREAT), 2**33),
    "latin-1": lambda path: path.write_bytes(b'{"version": 1, "steps": {}, "last": "\xe9"}'),
}


@pytest.mark.parametrize("kind", HOSTILE)
def test_hostile_state_file_is_renamed_and_reported(kind, tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    folder = paths.state_dir("pgha")
    uses = {
        "progress.json": lambda: Progress.load(folder / "progress.json").notices,
        "settings.json": lambda: load_settings("pgha").notices,
        PinnedHostKeys(folder)._path.name: lambda: _pins(folder),
    }
    for name, use in uses.items():
        HOSTILE[kind](folder / name)
        began = time.process_time()
        assert len(use()) == 1, name
        assert time.process_time() - began < 5
        assert len(list(folder.glob(f"{name}.corrupt-*"))) == 1
        assert not os.path.lexists(folder / name)
        assert use() == type(use())(), "the second start reports nothing"


def _pins(folder):
    pins = PinnedHostKeys(folder)
    pins.get("x")
    return pins.notices


@pytest.mark.parametrize("kind", ["latin-1", "pipe", "device"])
def test_damaged_key_file_is_replaced(kind, tmp_path):
    HOSTILE[kind](tmp_path / KEY_NAME)
    text = ensure_console_key(tmp_path)
    assert (tmp_path / KEY_NAME).stat().st_mode & 0o777 == 0o600
    assert public_key(tmp_path) == text


def test_error_names_the_state_file_and_the_fix(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    path = tmp_path / "labs" / "pgha" / "settings.json"
    path.mkdir(parents=True)
    with pytest.raises(LabError) as caught:
        save_settings(default_settings("pgha"))
    assert str(caught.value) == f"Cannot use {path}: Is a directory.\nRename it: mv {path} {path}.old"

    def run(argv):
        raise PermissionError(errno.EACCES, "Permission denied", str(path))

    monkeypatch.setattr(cli, "_run", run)
    assert cli.main([]) == 1
    assert f"Cannot use {path}: Permission denied.\nAllow yourself access: chmod u+rw" in capsys.readouterr().err


@pytest.mark.parametrize("kind", ["pipe", "folder", "device"])
def test_hostile_journal_is_renamed(kind, tmp_path):
    journal = Journal(tmp_path)
    HOSTILE[kind](journal.commands_file.path)
    assert list(journal.entries()) == []
    journal.append(StepStarted("a", "A"))
    assert [entry["step"] for entry in journal.entries()] == ["a"]
    assert len(list(tmp_path.glob("journal.jsonl.corrupt-*"))) == 1


def test_damaged_journal_lines_are_skipped(tmp_path):
    journal = Journal(tmp_path)
    journal.append(StepStarted("a", "A"))
    with journal.commands_file.path.open("a") as file:
        file.write(f'{DEEP}\n{{"x": {"1" * 9000}}}\n"text"\n\xff\n')
    journal.append(StepStarted("b", "B"))
    assert [entry["step"] for entry in journal.entries()] == ["a", "b"]


def test_journal_size_is_limited(tmp_path, monkeypatch):
    monkeypatch.setattr(storage, "MAX_LINE_BYTES", 500)
    journal = Journal(tmp_path, limit=2_000)
    for number in range(100):
        journal.append(StepStarted(f"s{number}", "A"))
    journal.append(StepStarted("long", "A" * 1000))
    steps = [entry["step"] for entry in journal.entries()]
    assert steps == [f"s{number}" for number in range(100 - len(steps), 100)]
    assert len(steps) > 10
    assert sum(path.stat().st_size for path in tmp_path.iterdir()) < 2 * 2_600
    assert all(path.stat().st_mode & 0o777 == 0o600 for path in tmp_path.iterdir())


def test_size_of_step_logs_is_limited(tmp_path, monkeypatch):
    monkeypatch.setattr(storage, "MAX_TOTAL_LOG_BYTES", 5_000)
    journal = Journal(tmp_path)
    for number in range(10):
        with journal.log(f"step-{number}") as log:
            log.write("x" * 2_000)
    kept = sorted((tmp_path / "logs").iterdir())
    assert kept[-1] == log.path
    assert len(kept) == 3, "two complete logs and the current one"
    assert all(path.stat().st_mode & 0o777 == 0o600 for path in kept)


def test_log_file_is_private_and_limited(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    (tmp_path / "pghalab.log").touch(0o644)
    log_file.setup_logging()
    root = logging.getLogger()
    (handler,) = [one for one in root.handlers if isinstance(one, logging.FileHandler)
                  and one.baseFilename == str(tmp_path / "pghalab.log")]  # fmt: skip
    try:
        logging.getLogger("x").error("%s", "y" * 1_000_000)
        assert (tmp_path / "pghalab.log").stat().st_size < 50_000
        assert (tmp_path / "pghalab.log").stat().st_mode & 0o777 == 0o600
        logging.getLogger("x").error("a viewer came with %s", "http://127.0.0.1:8000/?token=Zm9vYmFyYmF6")
        written = (tmp_path / "pghalab.log").read_text()
        assert "?token=(removed)" in written and "Zm9v" not in written
        monkeypatch.setattr(handler.stream, "write", lambda text: (_ for _ in ()).throw(OSError(28, "No space left")))
        logging.getLogger("x").error("the disk is full by now")
        assert capsys.readouterr().err == ""
    finally:
        root.removeHandler(handler)
        handler.close()
