"""A step that edits the dynamic configuration does not pass after it has deleted other settings."""

import json

import pytest

from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.sources import cluster_of_three

STEP = """id: edit
kind: command
node: pgha1
command: {command}
checks:
  - config: {{values: {{ttl: 30}}}}
    within: 0.01"""


@pytest.fixture
def run(tmp_path, lab, sources):
    cluster_of_three(lab, sources)
    created = sources.dcs["config"]

    async def run(change, command="patronictl edit-config", *, had_settings=True):
        config = json.loads(created)
        change(config)
        sources.dcs["config"] = json.dumps(config)
        earlier = f"7 {created}\n" if had_settings else ""
        lab.nodes["pgha1"].answers["--rev="] = f"12 {sources.dcs['config']}\n{earlier}"
        runner = runner_on(lab, sources, tmp_path / "state", write_course(tmp_path / "c", STEP.format(command=command)))
        return runner, await run_step(runner, runner.course.step("edit"), SilentReporter(), RunOptions(again=True))

    return run


def delete_section(config):
    config["pg_hba"] = ["local all all peer"]
    del config["postgresql"]


async def test_step_names_the_loss_and_the_version_before_it(run):
    runner, report = await run(delete_section)
    assert not report.ok
    (failure,) = (result for result in (await runner.check(["edit"]))["edit"] if not result.ok)
    assert failure.actual.startswith("The dynamic configuration has lost")
    (diagnosis,) = await runner.diagnostician.find_wait_causes(runner.course.step("edit"), is_typed=True)
    assert "--rev=7 " in diagnosis.fix


async def test_single_setting_may_be_removed(run):
    _, report = await run(lambda config: config["postgresql"]["parameters"].pop("log_lock_waits"))
    assert report.ok


async def test_cluster_that_never_had_the_settings_has_not_lost_them(run):
    _, report = await run(delete_section, had_settings=False)
    assert report.ok


async def test_step_that_makes_no_edit_is_not_held_back(run):
    _, report = await run(delete_section, "patronictl list")
    assert report.ok
