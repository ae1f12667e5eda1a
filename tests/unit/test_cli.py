"""The command line: help, short errors, exit statuses."""

from __future__ import annotations

import asyncio
import errno
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from pghalab import __version__, cli
from pghalab.command_table import COMMANDS
from pghalab.commands import lint as lint_command
from pghalab.commands import run as run_command
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    return tmp_path / "state"


@pytest.mark.parametrize("name", COMMANDS)
def test_every_command_of_the_table_loads(name, capsys):
    with pytest.raises(SystemExit) as left:
        cli.main([name, "--help"])
    assert left.value.code == 0
    assert capsys.readouterr().out.startswith(f"usage: pghalab {name} ")


def test_command_that_cannot_be_imported_logs_its_traceback(state, monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, COMMANDS["keys"].module, None)
    assert cli.main(["keys"]) == 70
    assert len(capsys.readouterr().err.splitlines()) == 1
    assert "Traceback" in (state / "pghalab.log").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("name", "actions"), [("class", "plan prepare start add watch stop"), ("course", "new try test")]
)
def test_help_gives_each_action_a_line(name, actions, capsys):
    with pytest.raises(SystemExit):
        cli.main([name, "--help"])
    section = capsys.readouterr().out.partition("\nactions:\n")[2].partition("\n\n")[0]
    assert [line.split()[0] for line in section.splitlines()] == actions.split()
    assert max(map(len, section.splitlines())) <= 80


def test_help_names_every_command_on_one_screen(capsys):
    with pytest.raises(SystemExit):
        cli.main(["--help"])
    shown = capsys.readouterr().out
    lines = shown.splitlines()
    assert len(lines) < 24, "the prompt needs a line, too"
    assert max(map(len, lines)) <= 80
    assert set(COMMANDS) <= set(shown.split())
    assert len([command for command in COMMANDS.values() if command.summary in shown]) == 8


@pytest.mark.parametrize("line", [["run", "--all", "--to", "x"], ["reset"], ["reset", "--all", "--lesson", "x"]])
def test_exclusive_options_are_wrong_usage(line):
    with pytest.raises(SystemExit) as left:
        cli.parse_arguments(line)
    assert left.value.code == 2


def test_unknown_command_lists_the_known_ones(capsys):
    with pytest.raises(SystemExit) as left:
        cli.main(["--lab", "run", "rnu"])
    assert left.value.code == 2
    assert "'run'" in capsys.readouterr().err


def test_version_and_usage(capsys):
    with pytest.raises(SystemExit) as left:
        cli.main(["--version"])
    assert left.value.code == 0
    assert capsys.readouterr().out == f"pghalab {__version__}\n"
    with pytest.raises(SystemExit) as left:
        cli.main(["--all"])
    assert left.value.code == 2
    capsys.readouterr()
    # A command with an unknown argument shows its own usage.
    with pytest.raises(SystemExit) as left:
        cli.main(["run", "etcd-start"])
    assert left.value.code == 2
    printed = capsys.readouterr().err
    assert printed.startswith("usage: pghalab run ") and "--lesson ID" in printed
    assert printed.endswith("unrecognized arguments: etcd-start; see pghalab run --help\n")


@pytest.mark.parametrize(
    ("error", "status", "words"),
    [
        (LabError("is gone", node="pgha1", fix="Start it."), 1, "pgha1: is gone\nStart it.\n"),
        (KeyboardInterrupt(), 130, ""),
        (ZeroDivisionError("oops"), 70, "pghalab: ZeroDivisionError: oops; details are in the log: "),
    ],
)
def test_errors(error, status, words, state, monkeypatch, capsys):
    def fail(arguments):
        raise error

    monkeypatch.setattr(lint_command, "run", fail)
    assert cli.main(["lint"]) == status
    printed = capsys.readouterr().err
    assert printed.startswith(words)
    assert "Traceback" not in printed
    if status == 70:
        assert len(printed.splitlines()) == 1
        log = Path(printed.strip().rsplit(": ", 1)[1])
        assert log.is_relative_to(state)
        assert "ZeroDivisionError" in log.read_text(encoding="utf-8")


def test_without_a_command_the_console_opens(monkeypatch):
    opened: list[str] = []

    def console(lab):
        opened.append(lab)
        return 3

    monkeypatch.setattr("pghalab.commands.console.console", console)
    assert cli.main(["--lab", "demo"]) == 3
    assert cli.main([]) == 3
    assert opened == ["demo", "pgha"]


def test_lab_option_before_or_after_the_command():
    for line in (["--lab", "demo", "run"], ["run", "--lab", "demo"]):
        assert cli.parse_arguments(line).lab == "demo"
    assert cli.parse_arguments(["run"]).lab == "pgha"


@pytest.mark.parametrize("name", ["course", "doctor", "drill", "night", "play"])
def test_command_with_its_own_lab_option_keeps_the_earlier_name(name):
    assert cli.parse_arguments(["--lab", "demo", name]).lab == "demo"


def test_two_dashes_may_precede_the_command():
    arguments = cli.parse_arguments(["--lab", "demo", "--", "status", "--json"])
    assert (arguments.command.name, arguments.lab, arguments.json) == ("status", "demo", True)
    assert cli.parse_arguments(["--"]).command is None


def test_options_after_two_dashes_belong_to_the_program_of_a_drill():
    arguments = cli.parse_arguments(["--course", "acme", "drill", "--json", "--", "worker", "--lab", "x", "--help"])
    assert (arguments.course, arguments.lab, arguments.json) == ("acme", "pgha", True)
    assert arguments.program[-4:] == ["worker", "--lab", "x", "--help"]


@pytest.mark.parametrize("option", ["--from 21:15", "--to=22:00", "--all"])
@pytest.mark.parametrize("file", ["-", "runbook.md"])
def test_file_argument_before_or_after_options(option, file):
    for line in (f"export {option} {file}", f"export {file} {option}", f"{option} export {file}"):
        arguments = cli.parse_arguments(["journal", *line.split()])
        assert (arguments.action, arguments.file) == ("export", file), line


def test_file_after_two_dashes_may_begin_with_a_dash():
    assert cli.parse_arguments(["journal", "export", "--all", "--", "-x.md"]).file == "-x.md"


@pytest.mark.parametrize(
    "line", [["run", "--to", "nowhere"], ["run", "--lesson", "nothing"], ["reset", "--lesson", "x"]]
)
def test_unknown_ids_are_errors(line, capsys):
    assert cli.main(line) == 1
    assert line[-1] in capsys.readouterr().err


def test_reset_removes_progress(state, capsys):
    from pghalab.course.progress.progress import Progress

    lesson = shipped_course().lessons[0]
    path = state / "labs" / "pgha" / "progress.json"
    progress = Progress.load(path)
    progress.mark_done(lesson.steps[0].id)
    progress.mark_done("another-lesson-step")
    progress.save()
    assert cli.main(["reset", "--progress-only", lesson.id]) == 0
    assert not Progress.load(path).record(lesson.steps[0].id).done
    assert Progress.load(path).record("another-lesson-step").done
    assert cli.main(["reset", "--all"]) == 0
    assert not Progress.load(path).record("another-lesson-step").done
    assert "The lab was not changed" in capsys.readouterr().out


@pytest.mark.parametrize("verb", ["up", "restore"])
def test_controlled_lab_is_changed_only_by_force(verb, monkeypatch, capsys):
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")
    with LabLock("pgha"):
        assert cli.main([verb]) == 1
        printed = capsys.readouterr().err
        assert f"controls the lab: process {os.getpid()}" in printed and "--force" in printed
        assert cli.main([verb, "--force"]) == 1
        assert "controls the lab" not in capsys.readouterr().err
        assert cli.main(["--lab", "demo", verb]) == 1
        assert "controls the lab" not in capsys.readouterr().err


def test_progress_of_a_controlled_lab_is_not_reset(capsys):
    with LabLock("pgha"):
        assert cli.main(["reset", "--all"]) == 1
    assert f"controls the lab: process {os.getpid()}" in capsys.readouterr().err


def test_closed_pipe_is_no_internal_error():
    reading, writing = os.pipe()
    os.close(reading)
    held = {key: value for key, value in os.environ.items() if key != "PYTHONUNBUFFERED"}
    try:
        result = subprocess.run(
            [sys.executable, "-m", "pghalab", "keys"],
            stdout=writing,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            env=held,
        )
    finally:
        os.close(writing)
    assert (result.returncode, result.stderr) == (1, "")


@pytest.mark.parametrize("line", [["reset", "--all"], ["status"]])
def test_lab_name_cannot_leave_the_state_folder(line, state, capsys):
    assert cli.main(["--lab", "../../escaped", *line]) == 1
    assert "'../../escaped' is not a valid lab name" in capsys.readouterr().err
    assert not (state.parent / "escaped").exists()


@pytest.mark.parametrize(("number", "status"), [(signal.SIGTERM, 143), (signal.SIGHUP, 129), (signal.SIGINT, 130)])
def test_signal_stops_the_step_first(number, status, monkeypatch):
    closed: list[bool] = []

    async def steps(arguments):
        try:
            os.kill(os.getpid(), number)
            await asyncio.Event().wait()
            return 0
        finally:
            closed.append(True)

    monkeypatch.setattr(run_command, "_run_steps", steps)
    assert cli.main(["run"]) == status
    assert closed == [True]


def test_full_disk_is_no_internal_error(monkeypatch, capsys):
    def fail(arguments):
        raise OSError(errno.ENOSPC, "No space left on device", "/state/labs/pgha/progress.json")

    monkeypatch.setattr(lint_command, "run", fail)
    assert cli.main(["lint"]) == 1
    printed = capsys.readouterr().err
    assert printed.startswith("The disk is full: cannot write /state/labs/pgha/progress.json.\nFree some")
    assert "Traceback" not in printed and len(printed.splitlines()) == 2


@pytest.mark.parametrize(
    "line", ["play", "night", "keys", "replay", "course", "export --real -", "ls --all", "drill", "course try none"]
)
def test_ignored_lab_is_reported(line, own_state, no_engine, capsys):
    status = cli.main(line.split())
    plain = capsys.readouterr()
    assert cli.main(["--lab", "pgha", *line.split()]) == status
    named = capsys.readouterr()
    assert "is ignored" not in plain.err + named.out
    assert named.err.startswith("`--lab pgha` is ignored. ")
