"""A shell whose output ends just as its listener finishes."""

import subprocess
import sys

from tests.support.paths import ROOT

# In a process of its own, because a loop that never yields cannot be cancelled.
SCRIPT = """
import asyncio, resource
from unittest.mock import MagicMock
from pghalab.lab.ssh.shell import ShellSession

async def main():
    shell, shown = ShellSession(lambda: None), asyncio.get_running_loop().create_future()
    shell.connection_made(MagicMock())
    shell.data_received(b"logout", None)
    shell.eof_received()

    def show(data):
        shown.set_result(None)
        return shown

    await shell.listen(show)

resource.setrlimit(resource.RLIMIT_CPU, (5, 5))
asyncio.run(main())
"""


def test_listening_ends_with_the_last_output():
    assert subprocess.run([sys.executable, "-c", SCRIPT], cwd=ROOT).returncode == 0
