"""However "What if?" is opened and ended, its nodes stop, and its next start works."""

import asyncio
import signal
import subprocess

from pghalab.lab.settings import save_settings
from tests.support.live.course_lab import PGHALAB
from tests.support.live.play_lab import SHOP_IS_RUNNING, build_command
from tests.support.paths import ROOT
from tests.support.terminal.program import Terminal

MAX_START_SECONDS = 600
CTRL_C = "\x03"
PAGE = "how many etcd members?"


def open_terminal(lab, *arguments):
    return Terminal([*build_command(lab), *arguments], env={"PYTHONPATH": str(ROOT)})


def run(lab, *arguments):
    subprocess.run([*PGHALAB, "--lab", lab, *arguments], stdin=subprocess.DEVNULL, check=True)


def kill_and_close_command(lab):
    with open_terminal(lab, "play") as terminal:
        terminal.wait_for(SHOP_IS_RUNNING, MAX_START_SECONDS)
        run(lab, "status")
        with open_terminal(lab, "play") as second:
            assert second.wait_for_exit() == 1
            assert b"is already open" in second.seen
        terminal.signal(signal.SIGKILL)
    with open_terminal(lab, "play") as terminal:
        terminal.wait_for("recreating the nodes", MAX_START_SECONDS)
        terminal.hang_up()
        assert terminal.wait_for_exit() == 128 + signal.SIGHUP


def return_home(lab):
    with open_terminal(lab, "--lab", f"{lab}own") as terminal:
        terminal.wait_for("A night on call")
        terminal.press("Gk\r")
        terminal.wait_for(SHOP_IS_RUNNING, MAX_START_SECONDS)
        terminal.seen.clear()
        terminal.press("q")
        terminal.wait_for("stop this cluster?")
        terminal.press("y")
        terminal.wait_for("Ask a question")


def return_to_presentation_and_end_it(lab):
    with open_terminal(lab, "--lab", f"{lab}own", "demo", "quorum") as terminal:
        terminal.wait_for("postgressolutions.com")
        terminal.press(" ")
        terminal.wait_for(PAGE)
        terminal.press("i")
        terminal.wait_for("recreating the nodes", MAX_START_SECONDS)
        terminal.seen.clear()
        terminal.press(CTRL_C)
        terminal.wait_for(PAGE)
        terminal.press("i")
        terminal.wait_for(SHOP_IS_RUNNING, MAX_START_SECONDS)
        assert terminal.signal(signal.SIGTERM) == 128 + signal.SIGTERM
        assert terminal.echoes


async def test_nodes_stop_after_each_way_in(engine, make_settings):
    settings = await make_settings(5)
    save_settings(settings)
    for visit in (kill_and_close_command, return_home, return_to_presentation_and_end_it):
        await asyncio.to_thread(visit, settings.name)
        states = {container.state for container in await engine.lab_containers(settings.name)}
        assert "running" not in states, visit.__name__
