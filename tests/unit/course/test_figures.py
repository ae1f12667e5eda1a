"""The figures of a measuring step are read from its node, and saved in the progress and the journal."""

import json

import pytest

from pghalab.course.figures import READ, Figures, fetch_figures
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.runner import Runner
from pghalab.lab.types import CommandResult, Output
from tests.support.course.journal_entries import read_runs
from tests.support.fake_lab.lab import FakeLab

SAVED = json.dumps({"lost rows 7": {"lost": 7}, "longest gap 2.5 s": {"outage": 2.5}})
REPORT = "lost rows 7\nlongest gap 2.5 s\n"
DEFINITION = """id: acme
title: Ours
credit: Acme
failures:
  A crash: {measured_by: count, setting: ttl}
"""
LESSON = """---
id: crash
title: A crash
---
## Count

```yaml step
id: count
kind: command
node: pgha4
command: writer report
checks:
  - output: {contains: [lost rows]}
```
"""


@pytest.mark.parametrize(
    ("saved", "output", "figures"),
    [
        (SAVED, REPORT, Figures(2.5, 7)),
        (SAVED, "lost rows 7\r\n", Figures(lost=7)),
        (SAVED, "lost rows 79\n", Figures()),
        ("", REPORT, Figures()),
        ("[1]", REPORT, Figures()),
        ('{"lost rows 7": {"lost": "many"}}', REPORT, Figures()),
    ],
)
async def test_only_valid_figures_of_printed_lines_count(saved, output, figures):
    node = FakeLab().nodes["pgha4"]
    node.answers[READ] = saved
    assert await fetch_figures(node, "postgres", output) == figures


@pytest.mark.parametrize("is_typed", [False, True])
async def test_figures_of_a_step_are_saved(tmp_path, is_typed):
    (tmp_path / "course.yaml").write_text(DEFINITION)
    (tmp_path / "01-crash.md").write_text(LESSON)
    lab = FakeLab()
    ended = CommandResult("exited", 0, 0.1)
    lab.nodes["pgha4"].answers[READ] = SAVED
    lab.nodes["pgha4"].script = lambda node, command: [Output("stdout", REPORT), ended]
    runner = Runner.open(lab, tmp_path / "state", course=load_course(tmp_path))
    (step,) = runner.course.steps
    if is_typed:
        assert [event async for event in runner.judge(step.id, ended, REPORT, waited=0.0)][-1].outcome == "done"
    else:
        assert (await run_step(runner, step, SilentReporter())).ok
        assert [run.figures for run in read_runs(runner.journal)] == [Figures(2.5, 7)]
    record = Progress.load(runner.progress.path).record(step.id)
    assert (record.outage, record.lost) == (2.5, 7)
