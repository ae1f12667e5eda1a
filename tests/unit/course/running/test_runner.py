import asyncio
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.course import node_files
from pghalab.course.events import (
    ChecksEvaluated,
    CommandEnded,
    CommandStarted,
    ConfirmNeeded,
    OutputPrinted,
    StepEnded,
    StepStarted,
)
from pghalab.course.running.run_options import RunOptions
from pghalab.course.running.runner import Runner
from pghalab.course.steps.types import EDIT
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.waiting import until

START = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd, user: postgres}
    within: 0.3"""
SHOW = "id: show\nkind: command\nnode: pgha1\ncommand: show it\nno_check: only shows"
Make = Callable[..., Runner]


@pytest.fixture
def make(tmp_path, lab, sources):
    def runner(*steps):
        return runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", *steps))

    return runner


async def run(runner, step, **options):
    return [event async for event in runner.run(step, RunOptions(**options))]


def end(events):
    assert isinstance(events[-1], StepEnded)
    assert sum(isinstance(event, StepEnded) for event in events) == 1
    return events[-1]


def starts_etcd(node, command):
    if command == "start etcd":
        node.processes["etcd"] = "postgres"
    return [Output("stdout", "starting\n"), CommandResult("exited", 0, 0.1)]


def ends(status, how="exited", text=""):
    return lambda node, command: [Output("stderr", text), CommandResult(how, status, 0.1)]


async def test_command_runs_and_is_logged(make, lab):
    lab.nodes["pgha1"].script = starts_etcd
    runner = make(START)
    events = await run(runner, "start")
    kinds = [StepStarted, CommandStarted, OutputPrinted, CommandEnded, ChecksEvaluated, StepEnded]
    assert [type(event) for event in events] == kinds
    assert end(events).outcome == "done"
    started = next(event for event in events if isinstance(event, CommandStarted))
    assert (started.node, started.user, started.command) == ("pgha1", "postgres", "start etcd")
    assert started.log.read_text() == "starting\n"
    assert runner.statuses["start"].state == "done"
    stored_names = [entry["event"] for entry in runner.journal.entries()]
    assert stored_names == ["StepStarted", "CommandStarted", "CommandEnded", "ChecksSeen", "StepEnded"]
    lab.nodes["pgha1"].processes.clear()
    assert make(START).statuses["start"].done, "it stays done"


async def test_password_is_not_written_to_logs(make, lab):
    lab.settings = replace(lab.settings, password="Tr0ub4dor")
    lab.nodes["pgha1"].script = ends(0, text="it is Tr0ub4dor\n")
    runner = make(START)
    events = await run(runner, "start", command="echo Tr0ub4dor")
    assert [event.output.text for event in events if isinstance(event, OutputPrinted)] == ["it is Tr0ub4dor\n"]
    started = next(event for event in events if isinstance(event, CommandStarted))
    assert (started.command, started.log.read_text()) == ("echo Tr0ub4dor", "it is (removed)\n")
    assert "Tr0ub4dor" not in runner.journal.commands_file.path.read_text()


async def test_finished_step_runs_only_on_demand(make, lab):
    lab.nodes["pgha1"].script = starts_etcd
    runner = make(START)
    await run(runner, "start")
    assert end(await run(runner, "start")).outcome == "already"
    assert lab.nodes["pgha1"].ran.count("start etcd") == 1
    assert end(await run(runner, "start", again=True)).outcome == "done"
    assert lab.nodes["pgha1"].ran.count("start etcd") == 2
    assert end(await run(runner, "start", command="start etcd # mine")).outcome == "done"
    assert lab.nodes["pgha1"].ran.count("start etcd # mine") == 1
    assert lab.nodes["pgha1"].ran.count("start etcd") == 2, "the step's own command is not run beside the learner's"


async def test_failed_check_is_explained(make, lab):
    events = await run(make(START), "start")
    ended = end(events)
    assert ended.outcome == "failed"
    assert ended.reason == "etcd is not running on pgha1 (expected etcd is running: running as postgres)"
    looks = [event for event in events if isinstance(event, ChecksEvaluated)]
    assert [look.final for look in looks] == [False, True], "an unchanged evaluation is not published"


async def test_checks_repeat_until_they_pass(make, lab, monkeypatch):
    node = lab.nodes["pgha1"]
    looks = 0
    original = node.run

    async def later(command, **options):
        nonlocal looks
        if command.startswith("ps ") and "\n" not in command and "start etcd" in node.ran:
            looks += 1
            if looks == 3:
                node.processes["etcd"] = "postgres"
        return await original(command, **options)

    monkeypatch.setattr(node, "run", later)
    events = await run(make(START.replace("within: 0.3", "within: 60")), "start")
    assert end(events).outcome == "done"
    assert looks == 3
    assert [event.final for event in events if isinstance(event, ChecksEvaluated)] == [False, True]


async def test_node_that_dies_ends_the_wait_for_checks(make, lab):
    async with asyncio.timeout(30):
        async for event in make(START.replace("within: 0.3", "within: 60")).run("start"):
            if isinstance(event, ChecksEvaluated) and not event.final:
                lab.put("exited", "pgha1")
    assert isinstance(event, StepEnded)
    assert (event.outcome, event.code) == ("failed", "checks") and "pgha1 is stopped" in event.reason


@pytest.mark.parametrize(
    ("script", "outcome", "reason"),
    [
        (ends(0), "done", ""),
        (ends(2), "failed", "the command exited with status 2"),
        (ends(None, "timeout"), "failed", "timed out after 60 s"),
        (ends(None, "lost"), "failed", "the connection was lost"),
        (ends(None, "stopped"), "stopped", "it was stopped"),
    ],
)
async def test_exit_status_counts_without_checks(make, lab, script, outcome, reason):
    lab.nodes["pgha1"].script = script
    runner = make(SHOW)
    ended = end(await run(runner, "show"))
    assert ended.outcome == outcome
    assert reason in ended.reason
    assert (await runner.evaluate("show")).done == (outcome == "done")


async def test_passing_checks_win_over_exit_status(make, lab):
    def script(node, command):
        node.processes["etcd"] = "postgres"
        return [CommandResult("exited", 7, 0.1)]

    lab.nodes["pgha1"].script = script
    ended = end(await run(make(START), "start"))
    assert ended.outcome == "done"
    assert ended.reason == "the command exited with status 7, but all checks pass"


async def test_finished_step_stays_done(make, lab):
    lab.nodes["pgha1"].script = starts_etcd
    runner = make(START)
    await run(runner, "start")
    assert await runner.find_lost_result("start") == ""
    lab.nodes["pgha1"].processes.clear()
    status = await runner.evaluate("start")
    assert status.done and status.results[0].actual == "etcd is not running on pgha1"
    assert "etcd is not running on pgha1" in await runner.find_lost_result("start")
    assert end(await run(runner, "start")).outcome == "already", "it runs again only on demand"
    runner.tracker.reset(["start"])
    assert not (await runner.evaluate("start")).done


async def test_guard_refuses_a_run(make, lab):
    guarded = START + "\nguard:\n  - process: {on: [pgha1], name: postgres, running: false}\nguard_reason: No."
    lab.nodes["pgha1"].processes["postgres"] = "postgres"
    ended = end(await run(make(guarded), "start"))
    assert ended.outcome == "refused"
    assert ended.reason.startswith("No. Found: PostgreSQL is running on pgha1")
    assert "start etcd" not in lab.nodes["pgha1"].ran


async def test_placeholders_come_from_the_cluster(make, lab, sources):
    runner = make(SHOW.replace("pgha1", '"{{replica}}"').replace("show it", '"ask {{leader}}"'))
    step = runner.course.step("show")
    assert runner.fill_target(step, {}).node == "{{replica}}"
    ended = end(await run(runner, "show"))
    assert (ended.outcome, ended.reason) == ("failed", "etcd is not running on any node")
    cluster_of_three(lab, sources)
    sources.dcs["leader"] = "pgha3"
    assert end(await run(runner, "show")).outcome == "done"
    assert "ask pgha3" in lab.nodes["pgha2"].ran
    saved = runner.progress.record("show")
    assert (saved.ran_by, saved.ran) == ("postgres@pgha2", "ask pgha3")
    sources.dcs["leader"] = "pgha1"
    await run(runner, "show", command="{{auth_method}} {{ leader }}")
    assert "scram-sha-256 pgha1" in lab.nodes["pgha2"].ran


async def test_command_uses_the_names_of_the_lab(tmp_path, sources):
    lab = FakeLab(name="other", prefix="cr", subnet="10.9.8")
    lab.nodes["cr1"].script = starts_etcd
    step = START.replace("command: start etcd", "command: ssh pgha2 ping 192.168.50.12")
    runner = Runner.open(lab, tmp_path / "state", course=write_course(tmp_path / "l", step))
    assert runner.fill_target(runner.course.step("start"), {}).command == "ssh cr2 ping 10.9.8.12"
    await run(runner, "start")
    assert "ssh cr2 ping 10.9.8.12" in lab.nodes["cr1"].ran


async def test_current_and_skipped_steps_are_saved(make, tmp_path):
    runner = make(SHOW, "id: other\nkind: read")
    runner.set_last_step("other")
    runner.progress.record("show").skipped = True
    runner.progress.save()
    again = make(SHOW, "id: other\nkind: read")
    assert (again.progress.last, again.progress.record("show").skipped) == ("other", True)
    again.tracker.reset(["show", "other"])
    assert (again.progress.last, again.progress.record("show").skipped) == ("", False)


EDIT_STEP = """id: edit
kind: edit
edit: {ttl: 31}
checks:
  - config: {values: {ttl: 31}}
    within: 0.2"""
DIFF = "--- \n+++ \n@@ -1 +1 @@\n-ttl: 30\n+ttl: 31\n"


@pytest.fixture
def patroni(lab, sources):
    cluster_of_three(lab, sources)
    node = lab.nodes["pgha1"]
    node.answers[EDIT] = f"{DIFF}Use --force option to apply changes\n"

    def applies(node, command):
        sources.dcs["config"] = '{"ttl": 31}'
        return [Output("stdout", "Configuration changed\n"), CommandResult("exited", 0, 0.1)]

    node.script = applies
    return node


async def test_edit_asks_for_confirmation(make, patroni):
    asked = []

    async def confirm(diff):
        asked.append(diff)
        return True

    events = await run(make(EDIT_STEP), "edit", confirm=confirm)
    assert end(events).outcome == "done"
    assert asked == [DIFF.rstrip("\n")]
    assert [event.diff for event in events if isinstance(event, ConfirmNeeded)] == asked
    assert any(command.startswith(f"{EDIT} --force <<'PATCH'\nttl: 31\nPATCH") for command in patroni.ran)


async def test_declined_edit_changes_nothing(make, patroni):
    async def confirm(diff):
        return False

    ended = end(await run(make(EDIT_STEP), "edit", confirm=confirm))
    assert ended.outcome == "stopped"
    assert not any("--force" in command for command in patroni.ran)


async def test_action_step_runs_on_the_lab(make, lab):
    runner = make("id: build\nkind: action\naction: build\nchecks: [{image: {}}]")
    events = await run(runner, "build")
    assert end(events).outcome == "done"
    assert lab.acted == ["build"]
    assert next(event.command for event in events if isinstance(event, CommandStarted)) == "pghalab build"
    assert end(await run(runner, "build")).outcome == "already"


async def test_read_question_and_wait(make, lab):
    question = """id: q
kind: question
question: {text: Q, choices: [{text: A, explain: a}, {text: B, explain: b, right: true}]}"""
    runner = make("id: r\nkind: read", question, "id: w\nkind: wait\nchecks: [{containers: {}}]")
    assert (await runner.evaluate("q")).state == "todo"
    runner.tracker.complete("q")
    assert (await runner.evaluate("q")).state == "done"
    assert end(await run(runner, "r")).outcome == "done"
    assert end(await run(runner, "r")).outcome == "already"
    assert end(await run(runner, "w", again=True)).outcome == "done"
    runner.tracker.reset(["r", "q"])
    assert (runner.statuses["r"].state, runner.statuses["q"].state) == ("todo", "todo")
    assert (await runner.evaluate("q")).state == "todo"


async def test_output_is_saved_for_its_check(make, lab):
    lab.nodes["pgha1"].script = ends(0, text="value 42\n")
    runner = make(SHOW.replace("no_check: only shows", "checks: [{output: {matches: 'value \\d+'}}]"))
    assert (await runner.evaluate("show")).state == "todo"
    assert end(await run(runner, "show")).outcome == "done"
    assert end(await run(runner, "show")).outcome == "already"


async def test_slow_checks_do_not_replace_the_results_of_a_typed_command(make, monkeypatch):
    runner = make(SHOW.replace("no_check: only shows", "checks: [{output: {contains: [value]}}]"))
    check = runner.check

    async def check_while_the_user_types(steps):
        results = await check(steps)
        monkeypatch.setattr(runner, "check", check)
        typed = runner.judge("show", CommandResult("exited", 0, 0.1), "value 42\n", waited=0)
        assert end([event async for event in typed]).outcome == "done"
        return results

    monkeypatch.setattr(runner, "check", check_while_the_user_types)
    status = await runner.evaluate("show")
    assert [result.ok for result in status.results] == [True]


async def test_closing_a_run_stops_the_command(make, lab):
    node = lab.nodes["pgha1"]
    node.script = lambda node, command: [Output("stdout", "x")] * 1000
    runner = make(START)
    events = runner.run("start")
    async for event in events:
        if isinstance(event, OutputPrinted):
            break
    assert list(runner.running) == ["start"]
    refused = end(await run(runner, "start"))
    assert (refused.outcome, refused.reason) == ("refused", "step start is still running")
    await events.aclose()
    assert node.closed == 1
    assert not runner.running
    last = list(runner.journal.entries())[-1]
    assert (last["event"], last["outcome"]) == ("StepEnded", "stopped")


async def test_lab_error_fails_the_step(make, lab):
    def gone(node, command):
        raise LabError("is unreachable", node=node.name, fix="start it")

    lab.nodes["pgha1"].script = gone
    ended = end(await run(make(START), "start"))
    assert (ended.outcome, ended.reason) == ("failed", "pgha1: is unreachable\nstart it")


async def test_internal_error_fails_the_step(make, lab):
    def bug(node, command):
        raise ZeroDivisionError("oops")

    lab.nodes["pgha1"].script = bug
    runner = make(START)
    assert "ZeroDivisionError: oops" in end(await run(runner, "start")).reason
    assert not runner.running


async def test_failures_have_codes(make, lab):
    guarded = START.replace("id: start", "id: guarded")
    guarded += "\nguard:\n  - process: {on: [pgha1], name: postgres, running: false}\nguard_reason: No."
    lab.nodes["pgha1"].processes["postgres"] = "postgres"
    runner = make(START, SHOW, guarded, SHOW.replace("id: show", "id: nowhere").replace("pgha1", '"{{leader}}"'))
    assert end(await run(runner, "start")).code == "checks"
    assert end(await run(runner, "guarded")).code == "guard"
    assert end(await run(runner, "nowhere")).code == "lab"
    lab.nodes["pgha1"].script = ends(2)
    assert end(await run(runner, "show")).code == "command"
    lab.nodes["pgha1"].script = ends(0)
    assert end(await run(runner, "show")).code == ""


FAILS = "id: refused\nkind: command\nnode: pgha1\ncommand: try it\nfails: true\nno_check: shows a refusal"
STARTS = """id: start
kind: command
node: pgha1
command: start etcd
guard:
  - process: {on: [pgha1], name: etcd, running: false}
guard_reason: It runs already.
checks:
  - service: {on: [pgha1], name: etcd, user: postgres}
    within: 0.3"""
UP = "id: up\nkind: action\naction: up\nchecks:\n  - containers: {}"


def runner(tmp_path, lab, *steps):
    return runner_on(lab, FakeSources(), tmp_path / "state", write_course(tmp_path / "lessons", *steps))


async def ended(made, step, **options):
    events = [event async for event in made.run(step, RunOptions(**options))]
    assert isinstance(events[-1], StepEnded)
    return events[-1]


def prints(lab, status):
    lab.nodes["pgha1"].script = lambda node, command: [CommandResult("exited", status, 0.1)]


async def test_new_nodes_get_the_files_of_the_course_without_a_further_step(tmp_path, monkeypatch):
    lab = FakeLab()
    node = lab.nodes["pgha1"]
    node.link = "down"
    lab.states["pgha1"] = lab.container("pgha1", "absent")
    create_nodes = lab.up

    async def up(*arguments, **options):
        await create_nodes(*arguments, **options)
        node.link = "up"

    monkeypatch.setattr(lab, "up", up)
    monkeypatch.setattr(node_files, "list_course_files", lambda course: {"etc/motd": Path(__file__)})
    assert (await ended(runner(tmp_path, lab, UP), "up")).outcome == "done"
    assert any("tar -x" in command for command in node.ran)


async def test_expected_failure_completes_a_step(tmp_path):
    lab = FakeLab()
    made = runner(tmp_path, lab, FAILS)
    prints(lab, 0)
    end = await ended(made, "refused")
    assert (end.outcome, end.reason) == ("failed", "the command was expected to fail, but exited with status 0")
    assert (await made.evaluate("refused")).state == "todo"
    prints(lab, 2)
    assert (await ended(made, "refused")).outcome == "done"
    assert (await made.evaluate("refused")).state == "done"


async def test_nodes_can_use_another_subnet(tmp_path):
    lab = FakeLab()
    made = runner(tmp_path, lab, UP)
    await ended(made, "up", again=True)
    await ended(made, "up", again=True, free_subnet=True)
    assert lab.acted == ["up", "up auto"]


async def test_evaluation_overtaken_by_a_run_is_repeated(tmp_path, monkeypatch):
    lab = FakeLab()
    made = runner(tmp_path, lab, FAILS)
    prints(lab, 2)
    real = made.evaluator.check_steps
    checked = asyncio.Event()
    gate = asyncio.Event()
    times = 0

    async def slow(steps):
        nonlocal times
        times += 1
        results = await real(steps)
        if times == 1:
            checked.set()
            await gate.wait()
        return results

    monkeypatch.setattr(made.evaluator, "check_steps", slow)
    evaluation = asyncio.create_task(made.evaluate("refused"))
    await checked.wait()
    assert (await ended(made, "refused", again=True)).outcome == "done"
    gate.set()
    assert (await evaluation).done and made.statuses["refused"].done


async def test_listed_processes_are_published(tmp_path):
    lab = FakeLab()
    checked = "checks:\n  - process: {on: [pgha1], name: etcd}"
    made = runner(tmp_path, lab, f"id: one\nkind: command\nnode: pgha1\ncommand: x\n{checked}")
    told = []
    made.evaluator.on_processes = lambda node, processes: told.append((node, frozenset(processes)))
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    await made.check(["one"])
    assert told == [("pgha1", frozenset({"tini", "sshd", "etcd"}))]


async def test_starting_service_is_waited_for(tmp_path):
    lab = FakeLab()
    sources = FakeSources()
    cluster_of_three(lab, sources)
    sources.silent = {"pgha1"}
    node = lab.nodes["pgha1"]
    node.ages["etcd"] = 0
    course = write_course(tmp_path / "lessons", STARTS)
    going = asyncio.create_task(ended(runner_on(lab, sources, tmp_path / "state", course), "start"))
    await until(lambda: node.ran)
    node.ages["etcd"] = 3
    assert (await going).outcome == "already"
    assert len(node.ran) > 1 and "start etcd" not in node.ran
    # This problem does not disappear by itself.
    node.processes["etcd"] = "root"
    node.ages["etcd"] = 0
    assert (await ended(runner_on(lab, sources, tmp_path / "other", course), "start")).outcome == "refused"
