"""`pghalab drill` reports the finished failures, however it ends."""

import asyncio
import json
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from pghalab import cli
from pghalab.commands import drill
from pghalab.drill.models import DrillResult, Outcome
from pghalab.failures import DRILL_FAILURES
from pghalab.lab.host.paths import state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.types import LabError

pytestmark = pytest.mark.usefixtures("own_state")

ERROR = LabError("Not tested: shop ended.\n\x1b[31mpostgresql://app:hunter2@db/app")
OPTIONS = ("drill", "--only", "switchover", "--only", "power-cut")


def end_with(monkeypatch, error, *, after_switchover):
    async def run(name, plan, spec, settings, on_result):
        if after_switchover:
            outcome = Outcome("switchover", 3, None, 10, 0, "pgdr3", "synchronous")
            on_result(replace(DrillResult.begin(plan, ""), outcomes=(outcome,), not_tested=("power-cut",)))
        raise error

    monkeypatch.setattr(drill, "_run", run)


@pytest.mark.parametrize("error", [ERROR, asyncio.CancelledError()], ids=["error", "signal"])
@pytest.mark.parametrize("finished", [[], ["switchover"]])
def test_json_and_junit_tell_what_was_not_tested(monkeypatch, capsys, tmp_path, error, finished):
    end_with(monkeypatch, error, after_switchover=bool(finished))
    assert cli.main([*OPTIONS, "--json", "--junit", str(tmp_path / "drill.xml")]) == 1
    report = json.loads(capsys.readouterr().out)
    assert not report["passed"] and [row["failure"] for row in report["failures"]] == finished
    assert finished + report["not_tested"] == ["switchover", "power-cut"]
    assert report["error"] and "hunter2" not in report["error"]
    junit = ElementTree.parse(tmp_path / "drill.xml")
    assert [case.get("name") for case in junit.iterfind(".//testcase[error]")] == report["not_tested"]
    assert junit.find(".//failure") is None


def test_text_has_the_finished_failures(monkeypatch, capsys):
    end_with(monkeypatch, ERROR, after_switchover=True)
    assert cli.main(list(OPTIONS)) == 1
    printed = capsys.readouterr()
    assert "1 of 2 passed with synchronous replication, 1 not tested" in " ".join(printed.out.split())
    assert "Not tested: power cut." in printed.out
    assert "Not tested: shop" in printed.err


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        (["--restart"], "--restart needs a program"),
        (["--network", "shop_default", "--", "shop"], "--network needs --image"),
        (["--setup", "echo 'a", "--", "shop"], "--setup is not a command"),
        (["--check", "empty.sql", "--", "shop"], "empty.sql is empty"),
    ],
)
def test_option_that_cannot_work_is_refused_at_once(monkeypatch, capsys, tmp_path, words, problem):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "empty.sql").write_text("\n")
    end_with(monkeypatch, ERROR, after_switchover=False)
    assert cli.main(["drill", *words]) != 0 and problem in capsys.readouterr().err


@pytest.mark.parametrize("words", [[], ["--", "shop"], ["--init", "missing.sql", "--", "shop"]])
def test_files_of_an_earlier_drill_do_not_outlast_a_failed_start(monkeypatch, tmp_path, words):
    output = state_dir("pgdr") / drill.OUTPUT_NAME
    junit = tmp_path / "drill.xml"
    output.write_text("yesterday")
    junit.write_text("yesterday")
    end_with(monkeypatch, ERROR, after_switchover=False)
    assert cli.main(["drill", "--junit", str(junit), *words]) != 0
    assert output.read_text() == "" and "yesterday" not in junit.read_text()


CUSTOM_HEADER = b"PGDMP\x01\x10\x00\x04\x08\x01\x01"
RESTORE = "pg_restore --no-owner --no-privileges -f -"


@pytest.mark.parametrize(
    ("file", "header", "problem", "command"),
    [
        ("my dump", CUSTOM_HEADER, "custom format", RESTORE),
        ("my dump", b"toc.dat\0\0\0\0\0", "tar format", RESTORE),
        ("my dump/toc.dat", b"PGDMP\x01\x10\x00\x04\x08\x03\x01", "directory format", RESTORE),
        ("my dump", b"\x1f\x8b\x08\x00", "compressed with gzip", "gzip -dc <"),
    ],
    ids=["custom", "tar", "directory", "gzip"],
)
def test_dump_gets_the_command_that_converts_it(monkeypatch, capsys, tmp_path, file, header, problem, command):
    monkeypatch.chdir(tmp_path)
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_bytes(header)
    (tmp_path / "init.sql").write_text("-- must not be overwritten")
    end_with(monkeypatch, ERROR, after_switchover=False)
    assert cli.main(["drill", "--init", "my dump", "--", "shop"]) == 1
    printed = capsys.readouterr().err
    assert problem in printed and f"{command} 'my dump' > init-2.sql\n" in printed


def test_output_of_a_running_drill_stays(monkeypatch):
    output = state_dir("pgdr") / drill.OUTPUT_NAME
    output.write_text("running")
    end_with(monkeypatch, ERROR, after_switchover=False)
    with LabLock("pgdr"):
        assert cli.main(["drill"]) == 1
    assert output.read_text() == "running"


def test_default_plan_tests_for_loss_and_allows_none():
    plan = drill._read_plan(cli.parse_arguments(["drill"]))
    assert "replica-lag" in plan.failures and plan.limits.lost == 0


def test_only_offers_the_failures_of_the_table(capsys):
    # The arguments repeat the names, because the help imports no other module.
    with pytest.raises(SystemExit):
        cli.parse_arguments(["drill", "--help"])
    assert f"onlythis:{','.join(DRILL_FAILURES)}--" in "".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(
    ("option", "largest", "wrong"),
    [("--answer-timeout", 50, ["0", "51"]), ("--max-outage", 999999, ["1000000", "1.5"])],
)
def test_numbers_have_limits(capsys, option, largest, wrong):
    assert largest in vars(cli.parse_arguments(["drill", option, str(largest)])).values()
    for value in wrong:
        with pytest.raises(SystemExit):
            cli.parse_arguments(["drill", option, value])
        assert f"to {largest}" in capsys.readouterr().err
