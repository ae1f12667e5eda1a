"""When the console checks a step: again after a late result, and rarely while nothing happens."""

import math

import pytest

from pghalab.cluster.models import ClusterEvent
from pghalab.course.running import evaluator, step_execution
from pghalab.lab import polling
from pghalab.session.events import ClusterUpdated
from pghalab.session.steps import step_watcher
from tests.support.course.sample_steps import READ
from tests.support.fake_lab.backend import SessionHarness
from tests.support.session.lifecycle import opened
from tests.support.session.shells import shell_tester
from tests.support.waiting import until

START = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.01"""


@pytest.mark.parametrize(("late_answers", "slowdown"), [(100_000, 1), (0, 10)])
async def test_late_result_completes_a_step_that_the_user_has_left(tmp_path, monkeypatch, late_answers, slowdown):
    monkeypatch.setattr(evaluator, "CONNECT_TIMEOUT_SECONDS", 0.0)
    monkeypatch.setattr(step_execution, "CONNECT_TIMEOUT_SECONDS", 0.0)
    harness = SessionHarness(tmp_path / "state")
    harness.lab.slowdown = slowdown
    node = harness.lab.nodes["pgha1"]
    node.slow = late_answers
    async with opened(harness, START, READ) as (session, _):
        session.progress_actions.open_step("read")
        assert session.task_runner.run_step("start")
        await session.task_runner.wait()
        assert session.task_runner.runs["start"].outcome == "failed"
        node.slow = 0
        node.processes["etcd"] = "postgres"
        await until(lambda: session.state.is_done("start"))


@pytest.fixture
def idle_at_once(monkeypatch):
    """The console is idle unless the user is active, and then never checks the step."""
    monkeypatch.setattr(step_watcher, "OPEN_STEP_INTERVAL", 0.01)
    monkeypatch.setattr(step_watcher, "IDLE_FACTOR", math.inf)
    monkeypatch.setattr(polling, "IDLE_AFTER_SECONDS", 0.001)


async def wait_until_idle(tester, monkeypatch):
    """Return once ten intervals in a row have passed without a command on the step's node."""
    node = tester.harness.lab.nodes["pgha1"]
    get_factor = polling.Backoff.get_factor
    commands = []

    def count_commands(backoff):
        commands.append(len(node.ran))
        return get_factor(backoff)

    monkeypatch.setattr(polling.Backoff, "get_factor", count_commands)
    await until(lambda: len(commands) >= 10 and commands[-10] == commands[-1] > 0)


@pytest.mark.parametrize("activity", ["typing", "command", "event"])
async def test_idle_step_is_checked_again_when_something_happens(tmp_path, monkeypatch, idle_at_once, activity):
    harness = SessionHarness(tmp_path / "state")
    async with shell_tester(harness, START) as tester:
        session = tester.session
        shell, terminal = await tester.open()
        session.progress_actions.open_step("start")
        await wait_until_idle(tester, monkeypatch)
        harness.lab.nodes["pgha1"].processes["etcd"] = "postgres"
        await wait_until_idle(tester, monkeypatch)
        assert not session.state.is_done("start")
        if activity == "typing":
            shell.write(b"l")
        elif activity == "command":
            terminal.ran("ls", "", 0)
        else:
            event = ClusterEvent(0.0, "config", "ttl: 30 → 20", good=True)
            session.bus.publish(ClusterUpdated(session.state.cluster, event))
        await until(lambda: session.state.is_done("start"))
