"""A step whose result comes late is done in the end, wherever the user is then."""

import pytest

from pghalab.course.running import evaluator, step_execution
from tests.fake_lab.backend import Bench
from tests.unit.session.test_session import READ, opened
from tests.waiting import until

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
    bench = Bench(tmp_path / "state")
    bench.lab.slowdown = slowdown
    node = bench.lab.nodes["pgha1"]
    node.slow = late_answers
    async with opened(bench, START, READ) as (session, _):
        session.progress_actions.open_step("read")
        assert session.task_runner.run_step("start")
        await session.task_runner.wait()
        assert session.task_runner.runs["start"].outcome == "failed"
        node.slow = 0
        node.processes["etcd"] = "postgres"
        await until(lambda: session.state.is_done("start"))
