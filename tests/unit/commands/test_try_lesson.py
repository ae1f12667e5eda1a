"""`course try` passes a step only if its command has run and worked."""

from contextlib import asynccontextmanager
from unittest.mock import AsyncMock

import pytest

from pghalab.commands import try_lesson as module
from pghalab.course.parsing.course_folder import parse_course
from pghalab.lab.types import CommandResult, LabError, Output
from pghalab.session.lab_owner import LabOwner
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources

ERROR = 'ERROR:  column "sync_stat" does not exist'
STEP = "id: {0}\nkind: command\nnode: pgha1\ncommand: {0}\nexpect: x\n"
NO_CHECK = "no_check: It only reads."
ETCD_RUNS = "checks:\n  - process: {on: [pgha1], name: etcd}\n    within: 0.1"
LIST = STEP.format("list") + NO_CHECK


def script(node, command):
    if "start" in command:
        node.processes["etcd"] = "postgres"
    if "broken" in command:
        return [Output("stderr", f"{ERROR}\n"), CommandResult("exited", 1, 0.1)]
    if "secret" in command:
        return [Output("stdout", f"{FakeLab().password}\n"), CommandResult("exited", 0, 0.1)]
    return [Output("stdout", "one\ntwo\n"), CommandResult("exited", 0, 0.1)]


@pytest.fixture
def attempt(tmp_path, own_state, monkeypatch, capsys):
    """Return a function that tries some steps, and returns the exit status, the report and their expected outputs."""

    async def run(*steps, lab=None, done=()):
        lab = lab or FakeLab()
        lab.nodes[f"{lab.prefix}1"].script = script
        course = write_course(tmp_path / "lessons", *steps)
        runner = runner_on(lab, FakeSources(), tmp_path / "state", course)
        for step in done:
            runner.tracker.mark_done(step)

        @asynccontextmanager
        async def open_lab(name, claim):
            await claim(lab)
            yield lab

        monkeypatch.setattr(module, "open_lab_for_course", open_lab)
        monkeypatch.setattr(module.Runner, "open", lambda *arguments, **options: runner)
        status = await module.try_lesson(course, course.lessons[0], lab.name)
        return status, capsys.readouterr().out, [step.expect for step in parse_course(tmp_path / "lessons").steps]

    monkeypatch.setattr(module, "return_to_start", AsyncMock())
    monkeypatch.setattr(LabOwner, "may_wipe", AsyncMock(return_value=False))
    return run


async def test_first_recording_is_quoted(attempt):
    status, printed, outputs = await attempt(LIST)
    assert (status, outputs) == (0, ["one\ntwo"])
    assert "list updated\n    | one\n    | two\n" in printed
    assert "expected" not in printed and "differs" not in printed


async def test_changed_recording_names_the_new_lines(attempt):
    status, printed, _ = await attempt(LIST.replace("expect: x", "expect: one"))
    assert status == 0 and "added: `two`" in printed and "unexpected" not in printed


async def test_step_whose_checks_pass_before_it_fails(attempt):
    status, printed, outputs = await attempt(STEP.format("start") + ETCD_RUNS, STEP.format("broken") + ETCD_RUNS, LIST)
    assert (status, outputs) == (1, ["one\ntwo", "x", "x"])
    assert "2/3  FAILED" in printed and "replace `checks` with `no_check`" in printed
    assert "1 of 3 steps done" in printed


async def test_failed_command_shows_its_error(attempt):
    status, printed, _ = await attempt("id: intro\nkind: read", STEP.format("broken") + NO_CHECK)
    assert status == 1 and f"    | {ERROR}\n" in printed and "1 of 2 steps done" in printed


async def test_failed_command_fails_although_its_checks_pass(attempt):
    status, printed, outputs = await attempt(STEP.format("start-broken") + ETCD_RUNS)
    assert (status, outputs) == (1, ["x"])
    assert "1/1  FAILED" in printed and ERROR in printed and "`fails: true`" in printed


async def test_intended_failure_is_recorded(attempt):
    status, _, outputs = await attempt(STEP.format("broken") + "fails: true\n" + NO_CHECK)
    assert (status, outputs) == (0, [ERROR])


async def test_step_that_was_done_on_the_lab_fails(attempt):
    status, printed, _ = await attempt(STEP.format("broken") + NO_CHECK, done=["broken"])
    assert status == 1 and "the command did not run" in printed


@pytest.mark.parametrize(
    ("step", "reason"),
    [
        (LIST + "\nonly_if: [process: {on: [pgha1], name: etcd}]", "list not recorded: its command was not needed"),
        (STEP.format("secret") + NO_CHECK, "secret not recorded: its output contains a secret"),
    ],
)
async def test_output_that_is_not_recorded_is_named(attempt, step, reason):
    _, printed, outputs = await attempt(step)
    assert outputs == ["x"] and reason in printed


async def test_lab_with_short_names_is_refused_first(attempt):
    with pytest.raises(LabError, match="must be as long as") as raised:
        await attempt(LIST, lab=FakeLab(name="ins", prefix="ins"))
    assert "Leave out `--lab`" in raised.value.fix
    module.return_to_start.assert_not_awaited()
