"""The options of `pghalab run`, without an engine."""

import asyncio
import io
import json
import os
import re
import signal
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from pghalab import cli
from pghalab.course.diagnostics import Diagnosis
from pghalab.course.running import reporting
from pghalab.course.running.preparation import Preparation
from pghalab.course.running.runner import Runner
from pghalab.course.running.wait_watcher import WaitStatus
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course
from tests.support.waiting import until


@pytest.fixture(autouse=True)
def nothing_here(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("DOCKER_HOST", "unix:///nowhere")


def ids(*lessons):
    return [step.id for step in reporting.select_steps(shipped_course(), lessons=lessons)]


def test_run_ends_with_a_step_of_the_chosen_lesson(capsys):
    first, second = ids("quorum")[:2]
    assert cli.main(["run", "--lesson", "quorum", "--to", second, "--json"]) == 0
    events = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert [event["step"] for event in events if event["event"] == "StepEnded"] == [first, second]
    assert cli.main(["run", "--lesson", "welcome", "--to", second]) == 1
    assert f"The step {second} is in the lesson quorum." in capsys.readouterr().err


def test_run_json_prints_nothing_but_events(capsys):
    assert cli.main(["run", "--lesson", "welcome", "quorum", "--json"]) == 0
    events = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    ended = [event["step"] for event in events if event["event"] == "StepEnded"]
    assert ended == ids("welcome", "quorum")
    assert {event["outcome"] for event in events if event["event"] == "StepEnded"} == {"done"}


def test_failed_step_is_in_the_junit_report(tmp_path, capsys):
    file = tmp_path / "junit.xml"
    assert cli.main(["run", "--lesson", "image", "--junit", str(file)]) == 1
    assert "FAILED" in capsys.readouterr().out
    (suite,) = ElementTree.parse(file).getroot()
    assert suite.get("name") == "image" and suite.get("failures") == "1"


def test_unwritable_junit_report_is_refused_before_the_run(tmp_path, capsys):
    assert cli.main(["run", "--lesson", "welcome", "--junit", str(tmp_path / "missing" / "junit.xml")]) == 1
    printed = capsys.readouterr()
    assert "cannot be written: No such file or directory" in printed.err and printed.out == ""


def test_junit_report_is_utf8_in_any_locale(tmp_path):
    file = tmp_path / "junit.xml"
    code = "import sys; from pghalab.course.running.junit import write_report; write_report(sys.argv[1], '\\u2026')"
    plain = {**os.environ, "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    subprocess.run([sys.executable, "-c", code, str(file)], env=plain, check=True)
    assert file.read_text(encoding="utf-8") == "…"


@pytest.mark.parametrize("end", ["signal", "error"])
def test_interrupted_run_reports_the_finished_steps(end, tmp_path, monkeypatch):
    real = reporting.run_step
    first = ids("welcome")[0]

    async def run_step(runner, step, reporter, options):
        if step.id == first:
            return await real(runner, step, reporter, options)
        if end == "error":
            raise LabError("the disk is full")
        os.kill(os.getpid(), signal.SIGTERM)
        await asyncio.Event().wait()
        raise AssertionError

    monkeypatch.setattr(reporting, "run_step", run_step)
    file = tmp_path / "junit.xml"
    assert cli.main(["run", "--lesson", "welcome", "--junit", str(file)]) == (143 if end == "signal" else 1)
    (suite,) = ElementTree.parse(file).getroot()
    reached = [case.get("name") for case in suite if case.find("skipped") is None]
    assert reached == [first]


def test_run_prints_the_notices_of_the_lab(monkeypatch, capsys):
    monkeypatch.setattr(LocalLab, "notices", property(lambda lab: ["The password could not be recovered."]))
    assert cli.main(["run", "--lesson", "welcome"]) == 0
    assert capsys.readouterr().err == "The password could not be recovered.\n"


def test_run_without_an_unknown_node_is_refused(capsys):
    assert cli.main(["run", "--lesson", "welcome", "--without", "pgha3", "pgha9"]) == 1
    assert "The lab has no node pgha9." in capsys.readouterr().err


def test_run_without_a_node_applies_to_every_step(monkeypatch):
    left_out = []
    real = Runner.run

    def run(self, step_id, options):
        left_out.append(options.without)
        return real(self, step_id, options)

    monkeypatch.setattr(Runner, "run", run)
    assert cli.main(["run", "--lesson", "welcome", "--without", "pgha3"]) == 0
    assert left_out == [["pgha3"]] * len(ids("welcome"))


def test_silent_run_shows_its_activity(monkeypatch):
    out = io.StringIO()
    run_step = reporting.run_step

    async def run_after_line(*arguments, **options):
        await until(lambda: " s: Waiting for the lab\n" in out.getvalue())
        return await run_step(*arguments, **options)

    monkeypatch.setattr(sys, "stdout", out)
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(reporting, "run_step", run_after_line)
    assert cli.main(["run", "--lesson", "welcome"]) == 0


@pytest.mark.parametrize("command", [["run", "--lesson", "welcome"], ["goto", "welcome"]])
def test_wait_for_a_slow_node_is_shown(monkeypatch, command):
    out = io.StringIO()

    async def wait_for_line(lab):
        await until(lambda: " s: Connecting to the nodes\n" in out.getvalue())

    monkeypatch.setattr(sys, "stdout", out)
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(LocalLab, "wait_for_connections", wait_for_line)
    assert cli.main(command) == 0


@pytest.mark.parametrize(("option", "first"), [("--json", "{"), ("--prove", "TAP version 14")])
def test_output_for_programs_has_no_activity(monkeypatch, capsys, option, first):
    monkeypatch.setattr("pghalab.lab.wait.MAX_SILENCE_SECONDS", 0.0)
    assert cli.main(["run", "--lesson", "welcome", option]) == 0
    printed = capsys.readouterr().out
    assert printed.startswith(first) and " s: " not in printed


def test_goto_shows_why_it_waits(monkeypatch, capsys):
    cause = Diagnosis("server-not-starting", "The lock file is empty.", "Correct the cause.", explains=("leader",))

    async def wait_for_cause(preparation):
        for progress in ("Waiting for etcd", "Waiting for the leader"):
            preparation._publish_wait(WaitStatus(progress, (cause,)))

    monkeypatch.setattr(Preparation, "prepare", wait_for_cause)
    assert cli.main(["goto", "welcome"]) == 0
    assert capsys.readouterr().out.count("why: The lock file is empty.\n    Correct the cause.\n") == 1


def test_steps_that_prepare_a_lesson_are_not_counted(monkeypatch, capsys):
    run_steps = reporting.run_steps
    prerequisites = ids("welcome")[:2]

    async def prepare_and_run(runner, steps, reporter, reports, without):
        for step in prerequisites:
            reports.append(await reporting.run_step(runner, runner.course.step(step), reporter))
        await run_steps(runner, steps, reporter, reports, without)

    monkeypatch.setattr(reporting, "run_steps", prepare_and_run)
    assert cli.main(["run", "--lesson", "quorum"]) == 0
    printed = capsys.readouterr().out
    total = len(ids("quorum"))
    assert re.findall(r"^ *(\d+/\d+) ", printed, re.MULTILINE) == [f"{n}/{total}" for n in range(1, total + 1)]
    assert all(step in printed for step in prerequisites)


def test_step_that_a_proof_skips_is_skipped_in_the_junit_report(tmp_path, capsys):
    file = tmp_path / "junit.xml"
    assert cli.main(["run", "--to", ids("welcome")[0]]) == 0
    assert cli.main(["run", "--lesson", "welcome", "--prove", "--junit", str(file)]) == 0
    assert capsys.readouterr().out.count("# SKIP") == 1
    (suite,) = ElementTree.parse(file).getroot()
    assert (suite.get("failures"), suite.get("skipped")) == ("0", "1")
    assert [skipped.get("message") for skipped in suite.iter("skipped")] == ["already done before the test"]
    assert suite[0].find("skipped") is not None
