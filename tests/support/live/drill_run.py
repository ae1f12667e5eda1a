"""Run a drill in this process, on the cluster of a test."""

import time
from contextlib import closing

from pghalab.course.node_files import NodeFiles
from pghalab.drill.drill import run_drill
from pghalab.drill.output_file import OutputFile
from pghalab.drill.program import open_program
from pghalab.drill.report import format_report
from pghalab.drill.settings import read_user_settings


class Recorder:
    """A display that stores each trial, and when its measurement ended."""

    def __init__(self):
        self.trials = []
        self.ends = []

    def show_activity(self, text):
        print(f"{time.strftime('%X')} {text}", flush=True)

    def show_trial(self, trial):
        self.trials.append(trial)

    def show_outcome(self, outcome):
        self.ends.append(time.time())
        self.show_activity(outcome)


def write_asynchronous(folder):
    """Save Patroni's default settings in a folder, and return them as `--config` reads them."""
    file = folder / "settings.yaml"
    file.write_text("synchronous_mode: false\n")
    return read_user_settings(str(file))


async def drill_on(runner, spec, plan, output, settings=None, recorder=None):
    """Return the result of a drill. `output` is the file for the program's output."""
    with closing(NodeFiles(runner.course, runner.lab)) as files:
        await files.copy(runner.names)
    async with open_program(spec, runner.lab, OutputFile(output)) as program:
        result = await run_drill(runner.lab, plan, program, settings, recorder or Recorder())
    print(format_report(result))
    return result
