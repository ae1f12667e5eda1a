"""A node that prints faster than pghalab processes its output has to wait."""

import asyncio

import pytest

from pghalab.lab.ssh.remote_process import MAX_BUFFERED_BYTES, WINDOW_BYTES

PIECE = 4096
"""Bytes that a terminal passes on at once."""
PIECES = 200
MAX_BUFFERED = MAX_BUFFERED_BYTES + 4 * WINDOW_BYTES


class EndlessProgram:
    """Prints one endless line, as fast as the connection allows, until another command ends it."""

    def __init__(self):
        self.printed = 0
        self.ended = False

    async def run(self, process):
        self.ended = self.printed > 0
        while not self.ended:
            process.stdout.write(b"x" * PIECE)
            self.printed += PIECE
            await process.stdout.drain()
        process.exit(0)


@pytest.fixture
def program(machine, monkeypatch):
    made = EndlessProgram()
    monkeypatch.setattr(machine, "_run", made.run)
    return made


async def let_others_run():
    for _ in range(50):
        await asyncio.sleep(0)


async def test_shell_buffers_a_limited_amount_of_output(node, program):
    shell = await node.shell("root", (80, 24))
    buffered = []
    taken = 0
    done = asyncio.Event()

    async def draw(data):
        nonlocal taken
        await let_others_run()
        taken += len(data)
        buffered.append(program.printed - taken)
        if taken > PIECES * PIECE:
            done.set()

    listening = asyncio.create_task(shell.listen(draw))
    await done.wait()
    listening.cancel()
    await shell.close()
    assert max(buffered) < MAX_BUFFERED


async def test_command_buffers_a_limited_amount_of_output(node, program):
    taken = 0
    events = node.stream("endless")
    async for output in events:
        await let_others_run()
        taken += len(output.text)
        assert program.printed - taken < MAX_BUFFERED
        if taken > 20 * MAX_BUFFERED_BYTES:
            break
    await events.aclose()
