"""A class whose labs are the recorded course: `python -m tests.support.web.recorded_class PORT`."""

import asyncio
import sys

from pghalab.classroom.board import Board
from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.consoles.console_process import ConsoleProcess
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.web_server import ClassServer
from pghalab.presenter.audience.address import open_socket
from tests.support.web.recorded_participant import COMMAND

JOIN = "jjjjjjjj"
BOARD = "bbbbbbbb"


class RecordedClass:
    """The service of a class with a few places."""

    def __init__(self, places=2, command=COMMAND):
        self.consoles = ParticipantConsoles(lambda lab: ConsoleProcess(lab, (*command, lab)))
        participants = tuple(Participant(n, f"class-a{n}", f"pppppp{n}{n}") for n in range(2, 2 + places))
        self.classroom = Classroom(participants, "", 0, "127.0.0.1", JOIN, BOARD)
        self.server = None
        self.board = Board()
        self.orders = []

    async def start(self, port=0, context=None):
        """Serve on this machine, and return the beginning of all addresses."""
        self.server = ClassServer(self, self.consoles)
        listening = open_socket("127.0.0.1", port)
        await self.server.start(listening, context)
        scheme = "http" if context is None else "https"
        return f"{scheme}://127.0.0.1:{listening.getsockname()[1]}"

    title = "The runbook of Acme"

    async def stop(self):
        await self.server.stop()
        for participant in self.classroom.participants:
            await self.consoles.close(participant.lab, "The class has ended.")

    async def join(self, name):
        free = next((each for each in self.classroom.participants if each.free), None)
        if free is None:
            return None
        joined = Participant(free.number, free.lab, free.code, name)
        self.classroom = self.classroom.with_participant(joined)
        return joined

    def set_help(self, participant, *, needed):
        self.orders.append((participant.name, needed))
        self.consoles.send(participant.lab, "help", needed)

    async def build_handout(self, participant):
        return f"<h1>Runbook of {participant.name}</h1>"

    def build_board(self):
        return self.board

    def list_lessons(self):
        return [("welcome", "1 Welcome"), ("failover", "15 The leader dies")]

    async def run_command(self, command):
        self.orders.append(command)
        return f"{command.action}: done"


async def main():
    recorded = RecordedClass()
    print(f"{await recorded.start(int(sys.argv[1]))}/{JOIN}/", flush=True)
    try:
        await asyncio.Event().wait()
    finally:
        await recorded.stop()


if __name__ == "__main__":
    asyncio.run(main())
