"""Questions outside the console get an answer that is not UTF-8."""

import sys

import pytest

from tests.support.paths import ROOT
from tests.support.terminal.program import Terminal

ENV = {"PYTHONPATH": str(ROOT), "PYTHONIOENCODING": "utf-8:strict"}
"""Standard input is strict in locales such as en_US.UTF-8."""
START = """
import asyncio, fcntl, sys, termios
from pghalab import cli, out
from pghalab.commands.lab_context import confirm
fcntl.ioctl(0, termios.TIOCSCTTY, 0)  # for /dev/tty
out.configure_encoding()
"""
PASSWORD = "cli.main(['up', '-p', '-'])"


@pytest.mark.parametrize(
    ("call", "typed", "result"),
    [
        ("asyncio.run(confirm('Delete:'))", b"y\xfc\n", "False"),
        ("out.read_key('Choose:', ['1'])", b"\xfc1", "1"),
        (PASSWORD, b"f\xfcr\n", "1"),
        (PASSWORD, b"\x04", "1"),
    ],
)
def test_invalid_answer_is_not_a_crash(call, typed, result):
    with Terminal([sys.executable, "-c", f"{START}print('result', {call})"], env=ENV) as terminal:
        terminal.wait_for(":")
        terminal.send(typed)
        assert terminal.wait_for_exit(limit=20) == 0
    assert f"result {result}\r".encode() in terminal.seen
