"""`make test` and `make prove` report failed, skipped, hanging and unfinished tests as what they are."""

import shutil
import subprocess
from textwrap import dedent
from types import SimpleNamespace

import pytest

from tests import prove, run
from tests.plugins import linux_only
from tests.support.host import tools
from tests.support.paths import ROOT
from tests.support.results import Outcome, Result, describe_commit, read_results, summarize
from tests.support.web.browser import chromium

PREAMBLE = """
import asyncio, contextlib, os, signal, threading
from pathlib import Path
import pytest
from tests.support.live.setup_retry import retry_set_up

def count(name):
    with open("calls", "a") as file:
        print(name, file=file)
    return Path("calls").read_text().split().count(name)
"""
SAMPLE = "tests/live/test_sample.py"


@pytest.fixture
def write_proofs(tmp_path, monkeypatch):
    """Return a function that writes the only proofs of a project with our settings."""
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (tmp_path / SAMPLE).parent.mkdir(parents=True)
    monkeypatch.setattr(prove, "ROOT", tmp_path)
    monkeypatch.setattr(prove, "RESULTS", tmp_path / "results.jsonl")
    monkeypatch.setattr(prove, "MAX_LABS", 1)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    # It takes longer to load than these proofs take to run.
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:textual-snapshot")
    return lambda source: (tmp_path / SAMPLE).write_text(PREAMBLE + dedent(source))


def read_summary():
    return summarize(read_results(prove.RESULTS).values())


@pytest.mark.parametrize(
    ("checks", "source", "status", "counts"),
    [
        ("true", "def test_good(): ...", 0, "1 passed, 0 failed, 0 skipped, 0 not run"),
        ("true", "def test_bad(): assert False", 1, "0 passed, 1 failed, 0 skipped, 0 not run"),
        ("true", "", 1, "0 passed, 0 failed, 0 skipped, 0 not run"),
        ("false", "def test_good(): ...", 1, "0 passed, 0 failed, 0 skipped, 0 not run"),
    ],
    ids=["passed", "failed", "no tests", "failed checks"],
)
def test_quick_run_ends_with_the_next_command_and_the_counts(
    write_proofs, tmp_path, monkeypatch, capfd, checks, source, status, counts
):
    write_proofs(source)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(run, "CHECKS", [checks])
    assert run.run_quick(run.Parts(tmp_path), ["-n0", SAMPLE]) == status
    *earlier, command, last = capfd.readouterr().out.splitlines()
    assert command.endswith(": make test-slow") and last == counts
    assert any(line.startswith("FAILED: the part") for line in earlier) == bool(status)


def test_linux_only_test_is_skipped_and_listed_on_a_mac(write_proofs, tmp_path, monkeypatch, capfd):
    write_proofs("""
        from types import SimpleNamespace
        from tests.plugins import linux_only

        linux_only.sys = SimpleNamespace(platform="darwin")

        @pytest.mark.linux_only("/proc")
        def test_process(): assert False

        def test_good(): ...
    """)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(run, "CHECKS", ["true"])
    assert run.run_quick(run.Parts(tmp_path), ["-n0", SAMPLE]) == 0
    reason, command, *_, counts = capfd.readouterr().out.partition("\nSKIPPED 1: ")[2].splitlines()
    assert reason == "needs Linux, for /proc" and SAMPLE in command
    assert counts == "1 passed, 0 failed, 1 skipped, 0 not run"


@pytest.mark.parametrize(
    ("program", "version", "reason"),
    [
        ("timeout", "timeout (GNU coreutils) 9.1", ""),
        ("timeout", "timeout (uutils coreutils) 0.2.2", "needs GNU's programs, for scripts"),
        ("sed", "This is not GNU sed version 4.0", "needs GNU's programs, for scripts"),
    ],
)
def test_scripts_for_gnu_are_skipped_with_other_programs(tmp_path, monkeypatch, program, version, reason):
    versions = dict.fromkeys(tools.GNU_PROGRAMS, "tool (GNU tools) 1.0") | {program: version}
    for name, text in versions.items():
        (tmp_path / name).write_text(f"#!/bin/sh\necho '{text}'\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(linux_only, "sys", SimpleNamespace(platform="linux"))
    monkeypatch.setattr(linux_only, "has_gnu", tools.has_gnu.__wrapped__)
    assert linux_only.find_skip_reason("scripts", gnu=True) == reason
    assert linux_only.find_skip_reason("scripts") == ""


def test_slow_run_has_the_folders_that_the_quick_one_lacks():
    assert run.list_slow_folders() == ["tests/programs", "tests/ui"]


def test_skipped_quick_test_is_repeated_with_the_quick_target():
    skipped = Result("tests/unit/test_sample.py::test_window", Outcome.SKIPPED, "needs tmux")
    assert summarize([skipped])[1] == '  To run: make test ARGS="tests/unit/test_sample.py"'


def test_results_need_no_git(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert describe_commit() == "unknown"


def test_each_proof_of_the_core_exists():
    assert sorted(prove.select_named(prove.collect_tests(), ["core"])) == sorted(prove.CORE.values())


def test_killed_run_continues_and_repeats_a_failure_only_on_request(write_proofs, tmp_path):
    write_proofs("""
        @pytest.mark.xdist_group("group")
        def test_good():
            count("good")

        def test_flaky():
            assert count("flaky") > 1

        def test_killed():
            if count("killed") == 1:
                while '"failed"' not in Path("results.jsonl").read_text():
                    os.sched_yield()
                os.kill(os.getppid(), signal.SIGKILL)
                os._exit(1)
    """)
    assert prove.main([]) == 1
    assert read_summary() == [f"FAILED: {SAMPLE}::test_flaky", "1 passed, 1 failed, 0 skipped, 1 not run"]
    assert prove.main(["--continue"]) == 1
    assert read_summary()[-1] == "2 passed, 1 failed, 0 skipped, 0 not run"
    assert prove.main(["--failed"]) == 0
    assert (tmp_path / "calls").read_text().split() == ["good", "flaky", "killed", "killed", "flaky"]


def test_proof_that_has_not_run_or_was_skipped_has_not_passed(write_proofs):
    write_proofs("def test_skipped(): pytest.skip('Podman is missing')")
    assert prove.main(["--failed"]) == 1
    assert prove.main([]) == 1
    assert read_summary() == [
        "SKIPPED 1: Podman is missing",
        f'  To run: make test-slow ARGS="{SAMPLE}"',
        "0 passed, 0 failed, 1 skipped, 0 not run",
    ]


def test_set_up_is_repeated_once_and_a_failed_teardown_counts(write_proofs):
    write_proofs("""
        async def fail(times):
            if count(str(times)) <= times:
                raise OSError("no download")

        @pytest.fixture
        async def lab(failures):
            await retry_set_up(fail, failures)
            yield
            assert failures, "the teardown fails"

        @pytest.mark.parametrize("failures", [0, 1, 2])
        def test_lab(lab): ...
    """)
    assert prove.main([]) == 1
    results = [(result.outcome, result.repeated_set_up) for result in read_results(prove.RESULTS).values()]
    assert results == [("failed", False), ("passed", True), ("failed", True)]
    assert sum(line.startswith("SET UP TWICE") for line in read_summary()) == 2


HANGS = {
    "in the test": """
        async def test_hang():
            await asyncio.Event().wait()
    """,
    "despite the exception": """
        def test_hang():
            with contextlib.suppress(BaseException):
                threading.Event().wait()
            threading.Event().wait()
    """,
    "in the teardown after a failure": """
        def test_hang(request):
            request.addfinalizer(threading.Event().wait)
            assert False
    """,
}


@pytest.mark.parametrize("source", HANGS.values(), ids=HANGS)
def test_hanging_test_fails_by_name(write_proofs, monkeypatch, capfd, source):
    write_proofs(source)
    monkeypatch.setenv("PYTEST_TIMEOUT", "1")
    assert not prove.run_proofs([f"{SAMPLE}::test_hang"])
    assert read_summary() == [f"FAILED: {SAMPLE}::test_hang", "0 passed, 1 failed, 0 skipped, 0 not run"]
    assert "Timeout" in "".join(capfd.readouterr())


@pytest.mark.parametrize(("required", "outcome"), [("", "skipped"), ("1", "failed")])
def test_tutorial_does_not_pass_without_an_engine(tmp_path, monkeypatch, no_engine, required, outcome):
    monkeypatch.setenv("PGHALAB_REQUIRE_ENGINE", required)
    path = tmp_path / "results.jsonl"
    options = [f"--results={path}", f"--basetemp={tmp_path / 'temp'}", "-p", "no:cacheprovider"]
    subprocess.run([*prove.PYTEST, *options, "tests/live/test_tutorial.py"], cwd=ROOT, check=False)
    assert {result.outcome for result in read_results(path).values()} == {outcome}


@pytest.mark.parametrize(("required", "expected"), [("", pytest.skip.Exception), ("1", pytest.fail.Exception)])
def test_missing_browser_fails_if_it_is_required(tmp_path, monkeypatch, required, expected):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("PGHALAB_CHROMIUM", "")
    monkeypatch.setenv("PGHALAB_REQUIRE_BROWSER", required)
    with pytest.raises((pytest.skip.Exception, pytest.fail.Exception)) as raised:
        chromium()
    assert raised.type is expected
