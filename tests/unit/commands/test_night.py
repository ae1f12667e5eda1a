"""`pghalab night` on a lab in memory, and nights in the reports of `pghalab course test`."""

import io
import json
import shutil
from contextlib import asynccontextmanager
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from pghalab import cli
from pghalab.cluster.models import ClusterState
from pghalab.commands import console, night_launcher
from pghalab.commands import course as course_command
from pghalab.commands import night as night_command
from pghalab.course.parsing.discovery import NIGHTS_FOLDER
from pghalab.course.templating import LabNames
from pghalab.lab.lab_lock import NIGHT, LabLock
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.oncall import proof
from pghalab.oncall.attempt import NightAttempt
from pghalab.screens.next_app import OpenNight
from tests.support.fake_lab.lab import FakeLab


@pytest.fixture
def folder(tmp_path, own_state):
    """A course with one long night."""
    folder = tmp_path / "course"
    folder.mkdir()
    for name in ("course.yaml", "01-gitlab.md"):
        shutil.copy(NIGHTS_FOLDER / name, folder)
    return folder


@pytest.fixture
def lab(monkeypatch):
    """A new lab, on which every night is lost."""
    lab = FakeLab()
    lab.created = ""

    @asynccontextmanager
    async def opened(*arguments):
        yield lab

    async def restore_initial_state(*arguments, wipe):
        pass

    async def play(runner, attempt, act, patience=0.0):
        attempt.report = "5 orders lost"
        return attempt

    for module in (night_launcher, course_command):
        monkeypatch.setattr(module, "open_lab_for_course", opened)
    for module in (night_command, course_command):
        monkeypatch.setattr(module, "restore_initial_state", restore_initial_state)
    for module in (night_command, proof):
        monkeypatch.setattr(module, "play", play)
    monkeypatch.setattr("sys.stdin", io.StringIO())
    return lab


def test_random_draws_from_a_course_without_a_short_night(folder, lab, capsys):
    assert cli.main(["--course", str(folder), "night", "random", "--json"]) == 1
    assert '"night": "gitlab"' in capsys.readouterr().out and lab.acted == ["stop"]


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_program_sees_the_output_of_its_commands(folder, lab, tmp_path, monkeypatch, capsys, options):
    async def play(runner, attempt, act):
        lab.nodes["pgha4"].script = lambda *_: [Output("stdout", "3 members\n"), CommandResult("exited", 0, 0.1)]
        await act(attempt)
        return attempt

    monkeypatch.setattr(night_command, "play", play)
    (tmp_path / "plan").write_text("patronictl list\n")
    with (tmp_path / "plan").open() as plan:
        monkeypatch.setattr("sys.stdin", plan)
        cli.main(["--course", str(folder), "night", "gitlab", *options])
    printed = capsys.readouterr()
    assert "3 members" in (printed.err if options else printed.out)
    assert not options or json.loads(printed.out)["night"] == "gitlab"


def test_problem_of_a_night_is_printed(folder, capsys):
    path = folder / "01-gitlab.md"
    path.write_text(path.read_text(encoding="utf-8").replace("minutes: 15", "minutes: many"), encoding="utf-8")
    assert cli.main(["--course", str(folder), "night", "random"]) == 1
    printed = capsys.readouterr().err
    assert "01-gitlab.md:4: " in printed and "This course has no nights." in printed


@pytest.mark.parametrize("failing", ["restore_initial_state", "play"])
def test_lab_is_stopped_after_an_error(own_state, lab, monkeypatch, capsys, failing):
    async def fail(*arguments, **options):
        raise LabError("The shell was lost.")

    monkeypatch.setattr(night_command, failing, fail)
    assert cli.main(["night", "gitlab"]) == 1
    assert "The shell was lost." in capsys.readouterr().err and lab.acted == ["stop"]


@pytest.mark.parametrize("fails", ["restore_initial_state", "console"])
def test_lab_is_stopped_after_an_error_in_a_presentation(own_state, lab, monkeypatch, fails):
    def fail(*arguments, **options):
        assert lab.acted == []
        raise LabError("It failed.")

    monkeypatch.setattr(night_command, "require_terminal", lambda: None)
    monkeypatch.setattr(night_command, fails, fail)
    assert cli.main(["night", "gitlab", "--present"]) == 1 and lab.acted == ["stop"]


def test_proof_is_printed_as_tap(own_state, lab, capsys):
    assert cli.main(["night", "gitlab", "--prove"]) == 1
    *lines, summary = capsys.readouterr().out.splitlines()
    assert lines == [
        "TAP version 14",
        "1..2",
        "ok 1 - gitlab: doing nothing loses: 5 orders lost",
        "not ok 2 - gitlab: the solution wins: 5 orders lost",
        "# the solution wins, but the night was lost",
    ]
    assert summary.startswith("# 1 of 2 proven in ") and lab.acted == ["stop"]


def test_failed_night_is_a_failure_in_the_junit_report(folder, lab, tmp_path):
    report = tmp_path / "report.xml"
    assert cli.main(["course", "test", str(folder), "--junit", str(report)]) == 1
    (suite,) = ElementTree.parse(report).iter("testsuite")
    assert [suite.get(key) for key in ("name", "tests", "failures")] == ["night/gitlab", "2", "1"]


def test_initial_state_that_cannot_be_prepared_is_a_failure(folder, lab, tmp_path, monkeypatch, capsys):
    async def fail(*arguments, wipe):
        raise LabError("etcd does not start.")

    monkeypatch.setattr(course_command, "restore_initial_state", fail)
    report = tmp_path / "report.xml"
    assert cli.main(["course", "test", str(folder), "--junit", str(report)]) == 1
    assert "Bail out!" in capsys.readouterr().out
    (failure,) = ElementTree.parse(report).iter("failure")
    assert "etcd does not start." in failure.get("message")


@pytest.fixture
def screen(own_state, monkeypatch):
    """The app of a night as it is after it has closed. Unless `is_left` is set, the player has won."""
    app = SimpleNamespace(finished=None, error=None, return_code=0, is_left=False)

    def run(course, night):
        attempt = NightAttempt(night, safe=True, report="0 orders lost\nmore", hints=1)
        app.finished = None if app.is_left else SimpleNamespace(attempt=attempt, names=LabNames(), is_best=True)
        return app

    for module in (night_command, night_launcher):
        monkeypatch.setattr(module, "run_night_screen", run)
    for module in (night_command, console):
        monkeypatch.setattr(module, "require_terminal", lambda: None)
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True))
    return app


def test_result_stays_in_the_terminal(screen, capsys):
    assert cli.main(["night", "gitlab"]) == 0
    printed = capsys.readouterr().out
    verdict = "You won the night with a clean win (new best): 0 orders lost, 1 hint"
    assert printed == f"{verdict}\nAgain: pghalab night gitlab\n"
    assert cli.main(["night", "gitlab", "--json", "--lab", "other"]) == 0
    printed = json.loads(capsys.readouterr().out)
    assert (printed["summary"], printed["still_broken"], printed["unchecked"]) == ("0 orders lost", [], [])


@pytest.mark.parametrize(("return_code", "status"), [(0, 1), (130, 130)])
def test_night_that_was_left_is_not_won(screen, capsys, return_code, status):
    screen.is_left = True
    screen.return_code = return_code
    assert cli.main(["night", "gitlab", "--json"]) == status
    printed = capsys.readouterr()
    assert printed.out == "" and "without a result" in printed.err


def test_console_returns_after_a_night_with_its_error(screen, monkeypatch):
    notices = []
    screen.error = LabError("etcd does not start.")

    class ClosedConsole:
        return_code = 0
        is_web = False
        unfinished_lessons = ()
        session = SimpleNamespace(state=SimpleNamespace(cluster=ClusterState()))

        def __init__(self, lab, *, notice, **options):
            self.next_app = None if notices else OpenNight("gitlab")
            notices.append((lab, notice))

        def run(self):
            pass

    monkeypatch.setattr("pghalab.app.PghalabApp", ClosedConsole)
    assert cli.main(["--lab", "mine"]) == 0
    assert notices == [("mine", ""), ("mine", "etcd does not start.")]


def test_crash_of_a_night_outranks_its_other_error(screen):
    screen.error = LabError("etcd does not start.")
    screen.return_code = 70
    assert cli.main(["night", "gitlab"]) == 70


def test_crashed_console_opens_no_night(screen, monkeypatch):
    crashed = SimpleNamespace(next_app=OpenNight("gitlab"), return_code=70, run=lambda: None)
    screen.return_code = 130
    monkeypatch.setattr("pghalab.app.PghalabApp", lambda *arguments, **options: crashed)
    assert cli.main([]) == 70


def test_second_night_names_the_first(own_state, no_engine):
    with LabLock("pgon", doing=NIGHT), pytest.raises(LabError, match="A night is being played") as raised:
        LabLock("pgon", doing=NIGHT).__enter__()
    assert "console" not in str(raised.value)
