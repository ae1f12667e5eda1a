"""The console and the notes in a real terminal that sends signals or is closed."""

from __future__ import annotations

import asyncio
import os
import pty
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from pghalab import cli
from pghalab.lab.host.paths import lab_folder
from tests.support.session.notes_host import notes_host
from tests.support.terminal.program import Terminal
from tests.support.ui.presenter_notes import STATUS

ROOT = Path(__file__).parents[2]


def console_with(folder, code=""):
    """Return the command of a console on a lab in memory. `code` changes it before it starts."""
    start = f"""
import asyncio, sys, threading
from pathlib import Path
from tests.support.ui.console import Console
console = Console(Path({str(folder)!r}))"""
    return [sys.executable, "-c", f"{start}\n{code}\nconsole.app.run()\nsys.exit(console.app.return_code)"]


HANGING_CLOSE = """
import pghalab.app
from pghalab.lab.docker.client import finish_uncancelled

async def close():
    await finish_uncancelled(asyncio.to_thread(threading.Event().wait))

pghalab.app.CLOSE_SECONDS = 0.1
console.app.session.close = close
"""
PAINTS_WHILE_CLOSING = """
async def close():
    # More than the queue of Textual's writer thread can hold.
    for _ in range(100):
        console.app.bell()
        await asyncio.sleep(0.01)

console.app.session.close = close
"""


@pytest.mark.parametrize("code", ["", HANGING_CLOSE], ids=["closes", "hangs"])
def test_signal_ends_the_console_and_restores_the_terminal(tmp_path, code):
    with Terminal(console_with(tmp_path, code), env={"PYTHONPATH": str(ROOT)}) as terminal:
        terminal.wait_for("First things")
        assert terminal.signal(signal.SIGTERM) == 128 + signal.SIGTERM
        assert b"\x1b[?1049l" in terminal.seen and b"Traceback" not in terminal.seen


OPENS_AS_COMMAND = """
from pghalab.commands.console import console as open_console

def create_app(lab, on_forced_exit=None, **options):
    console.app._on_forced_exit = on_forced_exit
    return console.app

pghalab.app.PghalabApp = create_app
sys.exit(open_console("pgha"))
"""


def test_console_that_closes_slowly_prints_how_to_continue(tmp_path):
    with Terminal(console_with(tmp_path, HANGING_CLOSE + OPENS_AS_COMMAND), env={"PYTHONPATH": str(ROOT)}) as terminal:
        terminal.wait_for("First things")
        terminal.press("Q")
        terminal.wait_for("To continue where you left off")


def test_console_ends_when_its_terminal_is_closed_without_a_signal(tmp_path):
    master, slave = pty.openpty()
    process = subprocess.Popen(
        console_with(tmp_path, PAINTS_WHILE_CLOSING),
        stdin=slave,
        stdout=slave,
        stderr=slave,
        start_new_session=True,
        env={**os.environ, "TERM": "xterm-256color", "PYTHONPATH": str(ROOT)},
    )
    os.close(slave)
    try:
        printed = b""
        while b"First things" not in printed:
            assert select.select([master], [], [], 60)[0], "the console printed nothing for a minute"
            printed += os.read(master, 65536)
        os.close(master)
        assert process.wait(timeout=60) == 128 + signal.SIGHUP
    finally:
        process.kill()
        process.wait()


async def test_notes_can_be_killed_and_opened_again():
    argv = [sys.executable, "-m", "pghalab", "notes"]
    env = {"PYTHONPATH": str(ROOT)}
    async with notes_host(lab_folder("pgha")) as host:
        host.shows(STATUS)
        with Terminal(argv, columns=80, rows=24, env=env) as first:
            await asyncio.to_thread(first.wait_for, "Start Patroni on pgha1")
            assert await asyncio.to_thread(first.signal, signal.SIGKILL) == -signal.SIGKILL
        with Terminal(argv, columns=80, rows=24, env=env) as second:
            await asyncio.to_thread(second.wait_for, "Start Patroni on pgha1")
            second.press(" ")
            async with asyncio.timeout(10):
                while host.presentation.done != ["next"]:
                    await asyncio.sleep(0.02)
            second.hang_up()
            assert await asyncio.to_thread(second.signal, signal.SIGHUP) == 128 + signal.SIGHUP
    assert not (lab_folder("pgha") / "settings.json").exists(), "the notes are read-only"


def test_notes_need_a_terminal(capsys):
    assert cli.main(["notes"]) == 1
    assert "needs a terminal" in capsys.readouterr().err
    assert not lab_folder("pgha").exists()


def test_dumb_terminal_gets_a_refusal_or_plain_text():
    env = {"PYTHONPATH": str(ROOT), "TERM": "dumb"}
    with Terminal([sys.executable, "-m", "pghalab", "replay"], env=env) as terminal:
        terminal.wait_for("needs a terminal with cursor control")
        assert b"\x1b" not in terminal.seen
    code = (
        "from pghalab import out\nout.clear()\nout.say_markdown('# A')\n"
        "with out.ProgressBar(1), out.LiveLines(lambda _: '') as lines: print('drawn:', lines.is_shown)"
    )
    with Terminal([sys.executable, "-c", code], env=env) as terminal:
        terminal.wait_for("drawn: False")
        assert b"\x1b" not in terminal.seen
