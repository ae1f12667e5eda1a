"""Output of the commands: only through one module, without control characters, and on any terminal."""

from __future__ import annotations

import argparse
import ast
import asyncio
import errno
import io
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import pghalab
from pghalab import cli, out
from pghalab.cluster.models import ClusterState, NodeHealth, Nodes, PatroniMember, PatroniView, Reading
from pghalab.commands import lab_context, status, up
from pghalab.commands import lint as lint_command
from pghalab.course.running import reporting
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import default_settings, save_settings
from pghalab.lab.ssh.keys import ensure_console_key
from pghalab.lab.types import LabError
from tests.support.course.lesson_files import define_course, write_lesson
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.host.children import limited
from tests.support.paths import MODULES
from tests.support.terminal.program import Terminal

PACKAGE = Path(pghalab.__file__).parent
HOSTILE = "pgha1\x1b]0;owned\x07\x1b]52;c;ZXZpbA==\x07\x9b2J\u202e\udc9b\U000e0041"
LINE = "pgha1?"


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    return tmp_path / "state"


def test_only_the_output_module_writes_to_a_terminal():
    ways = []
    for path in MODULES:
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            stream = (
                isinstance(node, ast.Attribute)
                and isinstance(node.value, ast.Name)
                and node.value.id == "sys"
                and node.attr in ("stdout", "stderr", "__stdout__", "__stderr__")
            )
            printed = isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "print"
            console = isinstance(node, ast.ImportFrom) and node.module in ("rich.console", "rich.progress", "rich")
            if stream or printed or console:
                ways.append(path.relative_to(PACKAGE).as_posix())
    # argparse chooses between output and errors by the stream. `rewrite.py` runs in a container.
    assert set(ways) == {"out.py", "commands/parser.py", "lab/snapshots/rewrite.py"}


def test_status_removes_control_characters():
    nodes: Nodes = Reading(
        (NodeHealth(HOSTILE, "running", "192.168.50.10", "up", "running", "stopped", "stopped"),), None, 0
    )
    view = PatroniView(HOSTILE, "75", HOSTILE, (PatroniMember(HOSTILE + "\nx", HOSTILE, "Leader", HOSTILE, 1),))
    text = status.format_tables(
        ClusterState(nodes=nodes, etcd=Reading(None, HOSTILE + "\nx", 0), patroni=Reading(view, None, 0))
    )
    assert text.replace("\n", "").isprintable(), ascii(text)
    assert "\nx" not in text, "a name begins a line of its own"
    assert "pgha1? x" in text and "[2J" not in text


def test_errors_and_usage_remove_control_characters(monkeypatch, capsys):
    def fail(arguments):
        raise LabError(f"{HOSTILE} is gone", node=HOSTILE, fix=HOSTILE)

    monkeypatch.setattr(lint_command, "run", fail)
    assert cli.main(["lint"]) == 1
    with pytest.raises(SystemExit):
        cli.main(["lint", "folder", HOSTILE])
    printed = capsys.readouterr().err
    assert printed.count(LINE) == 4
    assert re.fullmatch(r"[\x20-\x7e\n]*", printed), ascii(printed)


def test_lint_removes_control_characters(tmp_path, capsys):
    name = f"01-{HOSTILE.replace('/', '')}.md".encode("utf-8", "surrogateescape").decode("utf-8", "surrogateescape")
    (define_course(tmp_path) / name).write_text(
        '---\nid: a\ntitle: "\\e]0;t\\a"\n"k\\e[2J\\x85": 1\n---\n', encoding="utf-8"
    )
    assert cli.main(["lint", str(tmp_path)]) == 1
    printed = capsys.readouterr().out
    assert "unknown key `k`" in printed
    assert re.fullmatch(r"[\x20-\x7e\n]*", printed), ascii(printed)


def test_split_control_sequences_of_a_lab_command_are_removed(monkeypatch, capsys):
    class Lab:
        notices = (HOSTILE,)
        settings = None

        def __init__(self, settings, *, read_only, force): ...

        async def open(self, *, link): ...

        async def configure(self, settings): ...

        async def close(self): ...

    async def verb(lab, report):
        for piece in ("one \x1b", "]0;own", "ed\x07two\r", "\nthree \x1b[3"):
            report(piece)

    monkeypatch.setattr("pghalab.commands.lab_context.LocalLab", Lab)
    assert lab_context.run_on_lab(argparse.Namespace(lab="pgha", force=False), verb) == 0
    printed = capsys.readouterr()
    assert printed.out == "one two\nthree 3"
    assert printed.err == f"{LINE}\n"


def test_notices_that_follow_the_opening_are_printed(monkeypatch, capsys):
    class Lab:
        settings = None

        def __init__(self, settings, *, read_only, force):
            self._notices = ["known at first"]

        @property
        def notices(self):
            return list(self._notices)

        async def open(self, *, link): ...

        async def close(self): ...

    async def connect():
        async with lab_context.open_lab("pgha") as lab:
            lab._notices.append("host-keys.json was damaged")

    monkeypatch.setattr("pghalab.commands.lab_context.LocalLab", Lab)
    asyncio.run(connect())
    assert capsys.readouterr().err == "known at first\nhost-keys.json was damaged\n"


def test_json_is_ascii():
    stream = io.StringIO()
    out.say_json({"name": HOSTILE + "\x7f", "path": Path("x")}, to=stream)
    assert re.fullmatch(r"[\x20-\x7e]*\n", stream.getvalue())
    assert json.loads(stream.getvalue())["name"] == HOSTILE + "\x7f"


@pytest.mark.parametrize(
    ("line", "plain"),
    [
        (["--help"], {"PYTHONIOENCODING": "latin-1"}),
        (["lint", "."], {"PYTHONIOENCODING": "ascii"}),
        (["doctor"], {"LC_ALL": "C"}),
        (["status"], {"LC_ALL": "POSIX"}),
        (["reset", "--lesson", "✗é"], {"LC_ALL": "C"}),
    ],
)
def test_output_has_the_encoding_of_the_terminal(plain, line, tmp_path):
    course = "---\nid: a\ntitle: b\n★ “é”: 1\n---\n"
    write_lesson(tmp_path / "01-a.md", course)
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("LC_", "LANG", "PYTHON"))}
    nowhere = {"DOCKER_HOST": "unix:///nowhere/é…", "PYTHONPATH": str(PACKAGE.parent)}
    done = subprocess.run(
        [sys.executable, "-m", "pghalab", *line],
        capture_output=True,
        check=False,
        cwd=tmp_path,
        env=kept | nowhere | plain | {"PGHALAB_STATE_DIR": str(tmp_path / "zustände…")},
    )
    printed = done.stdout + done.stderr
    assert done.returncode in ((5,) if line == ["status"] else (0, 1)), printed
    assert b"Traceback" not in printed and b"Error:" not in printed
    if line[0] == "lint":
        assert b"unknown key `? ???`" in printed
    printed.decode(plain.get("PYTHONIOENCODING", "utf-8"))


@pytest.mark.linux_only("/dev/full")
def test_full_disk_is_reported_once(monkeypatch):
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [sys.executable, "-m", "pghalab", "--help"], stdout=full, stderr=subprocess.PIPE, text=True, check=False
        )
    assert done.returncode == 1
    assert done.stderr == f"Cannot write the output: {os.strerror(errno.ENOSPC)}.\n"


def program(*words, given="", **more):
    """The program with some arguments, without a terminal and without an engine."""
    return subprocess.run(
        [sys.executable, "-m", "pghalab", *words],
        input=given,
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "DOCKER_HOST": "unix:///nowhere", **more},
    )


def test_console_without_a_terminal_is_an_error():
    done = program()
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr == (
        "The console needs a terminal.\nTo use pghalab without one, see the commands: pghalab --help\n"
    )


def test_terminal_without_utf_8_is_refused():
    with Terminal([sys.executable, "-m", "pghalab"], env={"PYTHONIOENCODING": "latin-1"}) as terminal:
        terminal.wait_for("needs a terminal with UTF-8", 60)
    assert b"LC_ALL=C.UTF-8 pghalab" in terminal.seen
    assert b"\x1b[?1049h" not in terminal.seen


def test_password_argument_is_refused():
    done = program("up", "-p", "secret")
    assert done.returncode == 1
    assert "visible to every user" in done.stderr and "-p -" in done.stderr and "secret" not in done.stderr


def test_password_comes_from_standard_input(monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO("pass word\nmore\n"))
    assert up._read_password("-") == "pass word"


def test_password_is_typed_twice(monkeypatch):
    answers = iter(["one", "one", "one", "two"])
    monkeypatch.setattr("getpass.getpass", lambda prompt: next(answers))
    monkeypatch.setattr("sys.stdin", type("Typed", (io.StringIO,), {"isatty": lambda self: True})())
    assert up._read_password("-") == "one"
    with pytest.raises(LabError, match="do not match"):
        up._read_password("-")


@pytest.mark.parametrize("kind", ["script", "compose"])
def test_export_to_standard_output_is_only_the_file(kind, tmp_path, monkeypatch, capsys):
    class Lab:
        notices = ("The settings are new.",)

        def __init__(self, settings, *, read_only, force):
            self.settings = settings

        async def open(self, *, link): ...

        async def close(self): ...

    monkeypatch.setattr("pghalab.commands.lab_context.LocalLab", Lab)
    save_settings(default_settings("pgha"))
    ensure_console_key(state_dir("pgha"))
    assert cli.main(["export", f"--{kind}", "-"]) == 0
    printed = capsys.readouterr()
    assert printed.err == "The settings are new.\n"
    assert cli.main(["export", f"--{kind}", str(tmp_path / "file")]) == 0
    assert printed.out == (tmp_path / "file").read_text(encoding="utf-8")
    assert cli.main(["export", "--script", "-", "--compose", "-"]) == 1


@pytest.mark.parametrize(
    ("line", "began"), [(["reset", "--all"], True), (["run"], False), (["status"], True), (["up"], False)]
)
def test_full_disk_causes_no_traceback(line, began, tmp_path):
    state = tmp_path / "state"
    if began:
        assert cli.main(["reset", "--all"]) == 0
    done = subprocess.run(
        [*limited("-f 0"), sys.executable, "-m", "pghalab", *line],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PGHALAB_STATE_DIR": str(state), "DOCKER_HOST": "unix:///nowhere"},
    )
    printed = done.stderr + done.stdout
    assert "Traceback" not in printed and "Logging error" not in printed and "Error:" not in printed
    assert done.returncode in (0, 1, 5)
    if line[0] in ("reset", "up"):
        assert "Cannot write to the disk: File too large" in done.stderr
    assert len(done.stderr.splitlines()) <= 4


async def test_disk_that_fills_up_during_a_run_is_reported_once(tmp_path, monkeypatch, capsys):
    course = write_course(tmp_path / "lessons", "id: a\nkind: read", "id: b\nkind: read", "id: c\nkind: read")
    runner = Runner.open(FakeLab(), tmp_path / "state", course=course)

    def full(path, text):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr("pghalab.course.progress.progress.write_atomic", full)
    with reporting.TextReporter(3) as reporter:
        await reporting.run_steps(runner, course.lessons[0].steps, reporter, [])
    printed = capsys.readouterr()
    assert printed.err.count("Cannot save the progress. The disk is full") == 1
    assert len(printed.out.splitlines()) == 3
