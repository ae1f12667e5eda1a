"""Messages on the control socket, with another end that is slow, faulty or gone."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from pghalab.lab.host import ipc, json_lines
from pghalab.lab.host.json_lines import JsonLines, keep_connected


@pytest.fixture(autouse=True)
def quick_reconnection(monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.01)


@asynccontextmanager
async def connected(folder, handler, on_disconnected=lambda: None):
    task = asyncio.ensure_future(keep_connected(folder, handler, on_disconnected))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait({task})


async def test_client_reconnects_to_the_next_console(tmp_path):
    received = asyncio.Queue()
    without_console = asyncio.Event()

    async def console(reader, writer):
        connection = JsonLines(reader, writer)
        connection.send({"text": "grün \ud83d"})
        await received.put(await anext(connection))
        connection.close()

    async def client(connection):
        async for message in connection:
            await received.put(message)
            connection.send("thanks")

    async with asyncio.timeout(10), connected(tmp_path, client, without_console.set):
        await without_console.wait()
        for _ in range(2):
            async with ipc.serve(tmp_path, console):
                assert [await received.get() for _ in range(2)] == [{"text": "grün \ud83d"}, "thanks"]


@pytest.mark.parametrize(
    "line", [b"hello\n", b"[" * 100_000 + b"\n", b"x" * (2 * ipc.MAX_LINE_BYTES)], ids=["no JSON", "deep", "endless"]
)
async def test_invalid_line_ends_the_connection(tmp_path, line):
    connections = asyncio.Queue()

    async def faulty(reader, writer):
        writer.write(line)
        await connections.put(1)

    async def client(connection):
        async for _ in connection:
            pytest.fail("an invalid line is no message")

    async with asyncio.timeout(10), ipc.serve(tmp_path, faulty), connected(tmp_path, client):
        for _ in range(2):
            await connections.get()


async def test_client_reconnects_after_an_unexpected_error(tmp_path, caplog):
    connections = asyncio.Queue()

    async def console(reader, writer):
        await connections.put(1)

    async def client(connection):
        raise ZeroDivisionError

    async with asyncio.timeout(10), ipc.serve(tmp_path, console), connected(tmp_path, client):
        for _ in range(2):
            await connections.get()
    assert "connection failed" in caplog.text


async def test_client_that_reads_nothing_is_disconnected(tmp_path):
    disconnected = asyncio.Event()

    async def console(reader, writer):
        connection = JsonLines(reader, writer)
        while connection.send("x" * 100_000):
            pass
        disconnected.set()

    async with asyncio.timeout(10), ipc.serve(tmp_path, console):
        assert await ipc.connect(tmp_path)
        await disconnected.wait()
