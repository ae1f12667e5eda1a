"""The processor time of a console with a shell on an unfinished step, including what it causes on the nodes."""

import sys
import time
from contextlib import closing
from typing import NamedTuple

from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import list_containers
from tests.support.terminal.program import Terminal

STEPS = ("hba-edit", "week-setting")
"""At the first one, only the monitor polls. At the second one, the checks are repeated, and the shop is running."""
SETTLE_SECONDS = 30
"""The console polls less often after `IDLE_AFTER_SECONDS`, and the lab has finished its last step."""
MEASURED_SECONDS = 60
LIMITS_BY_COMMAND = {"ls": 1.5, "date": 5}
"""pghalab knows that the first command changes nothing. After the second, it watches for errors of the programs."""
COMMAND_SECONDS = 5
"""The checks that directly follow a typed command are not measured."""
TYPED_MEASURED_SECONDS = 30
CLEAR_LINE = "\x15"


class Load(NamedTuple):
    """Shares of a core."""

    idle_lab: float
    console: float
    nodes: float
    """With the console."""

    @property
    def cost(self):
        return self.console + self.nodes - self.idle_lab


class NodeClock:
    """Reads the processor time of a lab's containers from the engine."""

    def __init__(self, engine, lab_name):
        self._api = engine.api
        self._containers = [node.id for node in list_containers(engine.client, lab_name) if node.state == "running"]

    def measure(self, wait, seconds):
        """Return the result of `wait`, and the share of a core that the nodes have used meanwhile."""
        before = self._read_seconds()
        began = time.perf_counter()
        result = wait(seconds)
        elapsed = time.perf_counter() - began
        return result, (self._read_seconds() - before) / elapsed

    def _read_seconds(self):
        stats = [self._api.stats(container, stream=False, one_shot=True) for container in self._containers]
        return sum(node["cpu_stats"]["cpu_usage"]["total_usage"] for node in stats) / 1e9


def measure_open_step(lab, step_id):
    """Prepare the lab for a step, and return its loads with a console: idle, and by typed command."""
    lab.pghalab("goto", step_id)
    with closing(Engine.connect()) as engine:
        clock = NodeClock(engine, lab.name)
        time.sleep(SETTLE_SECONDS)
        _, idle_lab = clock.measure(time.sleep, MEASURED_SECONDS)
        with Terminal([sys.executable, "-m", "pghalab", "--lab", lab.name]) as terminal:
            terminal.wait_for("5 of 5 nodes up")
            terminal.press("\r")
            terminal.wait_for("edit-config")
            terminal.press("s")
            terminal.wait_for(f"postgres@{lab.name}1:")
            # A shell that the step has opened itself gets the key as text.
            terminal.press(f"{CLEAR_LINE}\r")
            terminal.idle(SETTLE_SECONDS)
            idle = Load(idle_lab, *clock.measure(terminal.idle, MEASURED_SECONDS))
            loads_by_command = {}
            for command in LIMITS_BY_COMMAND:
                terminal.press(f"{command}\r")
                terminal.idle(COMMAND_SECONDS)
                loads_by_command[command] = Load(idle_lab, *clock.measure(terminal.idle, TYPED_MEASURED_SECONDS))
    return idle, loads_by_command
