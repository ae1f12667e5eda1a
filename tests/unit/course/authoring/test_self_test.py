import io
from dataclasses import replace

from pghalab.course.authoring import self_test as module
from pghalab.course.authoring.self_test import prove_steps, to_tap
from pghalab.course.running.junit import to_junit
from pghalab.course.running.reporting import SilentReporter, TextReporter, select_steps
from pghalab.lab.types import CommandResult, Output
from tests.support.course.sample_steps import READ, starts_etcd
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources

START = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.1"""


async def proofs(tmp_path, script, *steps):
    lab = FakeLab()
    lab.nodes["pgha1"].script = script
    runner = runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", *steps))
    return [proof async for proof in prove_steps(runner, select_steps(runner.course), SilentReporter())]


async def test_correct_step_passes(tmp_path):
    first, read = await proofs(tmp_path, starts_etcd, START, READ)
    assert first.ok and first.confirmed == ("fails before", "done", "passes after", "no change on the second run")
    assert read.ok and read.confirmed == ("done", "no change on the second run")
    assert to_tap(1, first) == "ok 1 - start: fails before, done, passes after, no change on the second run"


async def test_checks_that_pass_before_the_run_fail(tmp_path):
    (other, start) = await proofs(tmp_path, starts_etcd, START, START.replace("id: start", "id: again"))
    assert other.ok and not start.ok
    (fault,) = start.faults
    assert fault.startswith("already passes before the run, so its command never runs") and "`no_check`" in fault
    assert to_tap(2, start).splitlines()[1] == f"# {fault}"


async def test_finished_steps_are_skipped(tmp_path):
    lab = FakeLab()
    runner = runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", START, READ))
    runner.tracker.mark_done("start")
    runner.tracker.complete("read")
    found = [proof async for proof in prove_steps(runner, select_steps(runner.course), SilentReporter())]
    assert [to_tap(number, proof) for number, proof in enumerate(found, 1)] == [
        "ok 1 - start # SKIP already done before the test",
        "ok 2 - read # SKIP already done before the test",
    ]
    assert "start etcd" not in lab.nodes["pgha1"].ran


async def test_wrong_diagnosis_fails(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "REPAIR_TIMEOUT_SECONDS", 0.05)
    monkeypatch.setattr(module, "RETRY_EVERY", 0.01)
    knows = f"{START}\ndiagnoses: [etcd-root]"
    (proof,) = await proofs(tmp_path / "well", starts_etcd, knows)
    assert proof.ok and "no mistake" in proof.confirmed

    def as_root(node, command):
        node.processes["etcd"] = "root"
        return [CommandResult("exited", 0, 0.1)]

    (proof,) = await proofs(tmp_path / "root", as_root, knows)
    assert proof.faults[0].startswith(
        "reports a mistake that was not made: etcd-root: etcd is running as root on pgha1"
    )
    assert not proof.ok and to_tap(1, proof).startswith("not ok 1 - start: fails before, done, passes after")


async def test_unstable_result_fails(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "REPAIR_TIMEOUT_SECONDS", 0.0)

    def flickers(node, command):
        node.processes["etcd"] = "postgres"
        return [Output("stdout", "starting\n"), CommandResult("exited", 0, 0.1)]

    lab = FakeLab()
    lab.nodes["pgha1"].script = flickers
    runner = runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", START))

    class Ends(SilentReporter):
        def on_step_end(self, report):
            del lab.nodes["pgha1"].processes["etcd"]

    (proof,) = [proof async for proof in prove_steps(runner, select_steps(runner.course), Ends())]
    assert "does not pass after the run" in proof.faults
    assert replace(proof.report, faults=proof.faults).ok is False


async def test_goals_are_printed_with_their_states(tmp_path):
    goals = "\n    goal: etcd runs on pgha1\n  - command: {on: [pgha1], command: 'true'}\n    goal: pgha1 answers"

    def script(node, command):
        return starts_etcd(node, command) if "start etcd" in command else [CommandResult("exited", 0, 0.1)]

    (proof,) = await proofs(tmp_path, script, START + goals)
    assert proof.ok
    assert to_tap(1, proof).splitlines()[1:] == [
        "# goal: open -> reached: etcd runs on pgha1",
        "# goal: reached -> reached: pgha1 answers (already reached before the step)",
    ]


async def test_failure_quotes_the_error_of_the_command(tmp_path):
    def fails(node, command):
        rows = "".join(f"row {number}\n" for number in range(30))
        error = "FATAL: the password in password=hunter2 is wrong\n"
        return [Output("stdout", rows), Output("stderr", error), CommandResult("exited", 2, 0.1)]

    (proof,) = await proofs(tmp_path, fails, START)
    course = write_course(tmp_path / "lessons", START)
    text = io.StringIO()
    with TextReporter(1, text) as reporter:
        reporter.on_step_end(proof.report)
    for report in (text.getvalue(), to_tap(1, proof), to_junit(course, course.steps, [proof.report])):
        assert "| FATAL: the password" in report
        assert "| row 29" in report and "| row 20" not in report
        assert "hunter2" not in report
