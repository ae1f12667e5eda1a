"""The second start of `pghalab play`, compared with a restore of the same snapshot."""

import os
import signal
import statistics

from pghalab.session.scratch_lab import PLAY
from tests.bench.figure import compare
from tests.bench.lab import bench_lab
from tests.support.live.play_lab import SHOP_IS_RUNNING, build_command
from tests.support.terminal.program import Terminal

ROUNDS = 5
"""The engine needs three to six seconds to recreate the nodes, so two slow rounds must not decide the median."""
MAX_START_SECONDS = 600
MAX_RATIO = 1.9


def measure_start():
    """Return the figure. Starts and restores alternate, so that a change of the machine's load affects both."""
    starts = []
    restores = []
    with bench_lab(os.environ["PGHALAB_STATE_DIR"]) as lab:
        _start(lab)
        for _ in range(ROUNDS):
            starts.append(_start(lab))
            restores.append(_restore(lab))
    start = statistics.median(starts)
    restore = statistics.median(restores)
    return compare("second start of play / restore", start, restore, "s", limit=MAX_RATIO)


def _start(lab):
    """Return the seconds until the map shows the shop's orders."""
    with Terminal([*build_command(lab.name), "play"]) as terminal:
        seconds = terminal.wait_for(SHOP_IS_RUNNING, MAX_START_SECONDS)
        terminal.signal(signal.SIGTERM)
    return seconds


def _restore(lab):
    """Return the seconds of `pghalab restore`. Like a start, it begins and ends with stopped nodes."""
    seconds = lab.pghalab("restore", PLAY.start.snapshot)
    lab.pghalab("stop")
    return seconds
