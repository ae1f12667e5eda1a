"""A refusal of `patronictl` fails its step at once. The steps run in a real bash, with messages of Patroni 4.1.6."""

import os
import subprocess

import pytest

from pghalab.course.events import ChecksEvaluated, CommandStarted, OutputPrinted
from pghalab.lab.types import CommandResult, Output
from tests.support.course.patronictl_refusals import NEVER_PASSES, NO_CANDIDATE, RESTART, RESTART_FAILED, SWITCHOVER
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course

NOT_SATISFIED = "Failed: restart for member pgha2, status code=503, (restart conditions are not satisfied)"
UNKNOWN = "Switchover failed, details: 503, Switchover status unknown"
IS_LEADER = "Error: Member pgha1 is already the leader of cluster pgha_patroni_cluster"
RESTARTED = "Success: restart on member pgha3"
NO_CHECK = "no_check: it is a test"


@pytest.fixture
def run_step(tmp_path, lab, sources):
    """Run a step in which `patronictl` prints a text. Return its events and its output."""

    async def run(command, printed, *, status=0, keys=NO_CHECK):
        def run_in_bash(node, script):
            program = f'patronictl() {{ [ -z "$PRINTED" ] || echo "$PRINTED"; return {status}; }}\n'
            environment = {"PATH": os.environ["PATH"], "PRINTED": printed}
            argv = ["bash", "-c", program + script]
            done = subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)
            return [Output("stdout", done.stdout + done.stderr), CommandResult("exited", done.returncode, 0.1)]

        lab.nodes["pgha1"].script = run_in_bash
        lines = command.replace("\n", "\n  ")
        step = f"id: act\nkind: command\nnode: pgha1\ncommand: |\n  {lines}\n{keys}"
        runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "lessons", step))
        events = [event async for event in runner.run("act")]
        return events, "".join(event.output.text for event in events if isinstance(event, OutputPrinted))

    return run


@pytest.mark.parametrize(
    ("command", "refusal", "status"),
    [
        (RESTART, RESTART_FAILED, 0),
        ("patronictl -c /pgha/config/patroni.yaml restart pgha_patroni_cluster \\\n  --force", RESTART_FAILED, 0),
        (f"{RESTART} --pg-version 9.5.2", NOT_SATISFIED, 0),
        (SWITCHOVER, NO_CANDIDATE, 0),
        (SWITCHOVER, IS_LEADER, 1),
    ],
)
@pytest.mark.parametrize("later", ["", "\necho later"])
async def test_refusal_fails_the_step_before_its_checks_and_later_commands(run_step, command, refusal, status, later):
    events, output = await run_step(command + later, refusal, status=status, keys=NEVER_PASSES)
    assert (events[-1].outcome, events[-1].code) == ("failed", "command")
    assert refusal in events[-1].reason
    assert output == f"{refusal}\n"
    assert not any(isinstance(event, ChecksEvaluated) for event in events)
    assert [event.command.strip() for event in events if isinstance(event, CommandStarted)] == [command + later]


async def test_success_of_another_member_does_not_hide_a_refusal(run_step):
    events, output = await run_step(f"{RESTART}\necho later", f"{RESTART_FAILED}\n{RESTARTED}")
    assert events[-1].outcome == "failed"
    assert output == f"{RESTART_FAILED}\n{RESTARTED}\n"


async def test_other_error_of_patronictl_stops_the_later_commands(run_step):
    events, output = await run_step(f"{RESTART}\necho later", "Aborted!", status=1)
    assert (events[-1].reason, output) == ("the command exited with status 1", "Aborted!\n")


@pytest.mark.parametrize(
    ("command", "printed"),
    [
        (RESTART, RESTARTED),
        (f"{RESTART} --pending", ""),
        (f"{RESTART} --pending", f"{NOT_SATISFIED}\n{RESTARTED}"),
        (SWITCHOVER, UNKNOWN),
        (f"{RESTART} | grep Success", f"{RESTART_FAILED}\n{RESTARTED}"),
        (f"for attempt in 1 2; do\n{RESTART}\ndone", RESTART_FAILED),
        ("patronictl flush pgha_patroni_cluster restart", RESTART_FAILED),
    ],
)
async def test_harmless_or_handled_message_does_not_stop_the_step(run_step, command, printed):
    events, output = await run_step(f"word=later\n{command}\necho $word", printed)
    assert events[-1].outcome == "done"
    assert output.endswith("later\n")


@pytest.mark.parametrize(
    ("keys", "printed", "status"),
    [
        (f"fails: true\n{NO_CHECK}", IS_LEADER, 1),
        (f"expect: |\n  {NO_CANDIDATE}\n{NO_CHECK}", NO_CANDIDATE, 0),
        ("checks:\n  - output: {contains: [no good candidates]}", NO_CANDIDATE, 0),
    ],
)
async def test_step_may_show_a_refusal_on_purpose(run_step, keys, printed, status):
    events, _ = await run_step(SWITCHOVER, printed, status=status, keys=keys)
    assert events[-1].outcome == "done"
