"""The server of a class without an engine: `python -m tests.support.fake_lab.class_server`.

It serves the saved class. Its consoles show labs in memory.
"""

from __future__ import annotations

import asyncio
import sys

from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.consoles.console_process import ConsoleProcess
from pghalab.classroom.server import serve_class
from pghalab.classroom.server_process import lock_server
from pghalab.classroom.store import load_classroom
from pghalab.lab.host.log_file import setup_logging
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.class_labs import FakeLabs


def fake_console(lab):
    """Return a console on a lab in memory."""
    return ConsoleProcess(lab, (sys.executable, "-m", "tests.support.fake_lab.participant", lab))


async def main():
    """Serve the class."""
    setup_logging()
    with lock_server():
        await serve_class(load_classroom(), shipped_course(), FakeLabs(), ParticipantConsoles(fake_console))


if __name__ == "__main__":
    asyncio.run(main())
