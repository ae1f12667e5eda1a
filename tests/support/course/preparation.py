"""Prepare the lab in memory for a step, and steps to prepare it with."""

from pghalab.course.running.preparation import Preparation, StepFailedError
from pghalab.course.running.repair import find_repair_step
from pghalab.course.running.reporting import SilentReporter, run_step
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.types import CommandResult, DeclinedError, LabError

READ = "id: a\nkind: read"


def starts(name):
    return f"""id: {name}
kind: command
node: {name}
command: start etcd
silent: true
checks:
  - process: {{on: [{name}], name: etcd}}
    within: 0.1"""


def starts_etcd(node, command):
    if command == "start etcd":
        node.processes["etcd"] = "postgres"
    return [CommandResult("exited", 0, 0.1)]


async def prepare(runner, place, **options):
    """Return whether the lab is ready, the steps that ran, and what was reported."""
    ran = []
    lines = []

    async def run(step, again):
        report = await run_step(runner, step, SilentReporter(), RunOptions(again=again, concurrent=True))
        ran.append(step.id)
        return report.ok

    try:
        await Preparation(runner, place, run, lines.append, **options).prepare()
    except DeclinedError:
        raise
    except LabError as error:
        return False, ran, lines if isinstance(error, StepFailedError) else [*lines, str(error)]
    return True, ran, lines


async def repair(runner, place="", *, has_run=False, **options):
    """Repair the lab for a step, and return the preparation and what it reported; raises LabError."""
    lines = []

    async def run(step, again):
        report = await run_step(runner, step, SilentReporter(), RunOptions(again=again, concurrent=True))
        return report.ok

    preparation = Preparation(runner, place or find_repair_step(runner).id, run, lines.append, **options)
    await preparation.repair(has_run=has_run)
    return preparation, lines
