"""`pghalab serve` as a child process of the console."""

import asyncio
import signal
import subprocess
import sys
from urllib.parse import urlsplit

import aiohttp
import pytest

from pghalab.lab.types import LabError
from pghalab.presenter.audience.process import PageProcess

STARTS = """
import asyncio
from pghalab.presenter.audience.process import PageProcess

async def main():
    print(*await PageProcess("pgha").start("127.0.0.1"), flush=True)
    await asyncio.Event().wait()

asyncio.run(main())
"""


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    return tmp_path / "state"


@pytest.fixture
async def serving():
    made = PageProcess("pgha")
    yield made
    await made.stop()


async def is_open(url):
    """Return whether the address accepts connections."""
    where = urlsplit(url)
    try:
        _, writer = await asyncio.open_connection(where.hostname, where.port)
    except OSError:
        return False
    writer.close()
    return True


async def test_server_starts_and_stops(serving):
    assert not serving.addresses
    (url,) = await serving.start("127.0.0.1")
    assert serving.addresses == (url,)
    async with aiohttp.ClientSession() as client, client.get(url) as page:
        assert page.status == 200
    await serving.stop()
    assert not serving.addresses and not await is_open(url)
    assert await serving.start("127.0.0.1") == (url,), "the audience can reload the page"


async def test_cancelled_start_has_no_address(serving):
    await serving.start("127.0.0.1")
    first = serving._process
    starting = asyncio.create_task(serving.start("127.0.0.1"))
    async with asyncio.timeout(20):
        while serving._process in (first, None):
            await asyncio.sleep(0.01)
    starting.cancel()
    await asyncio.wait({starting})
    assert not serving.addresses, "the address is that of the first server"


async def test_failed_start_has_a_reason(serving, tmp_path, monkeypatch):
    with pytest.raises(LabError, match="does not have the address"):
        await serving.start("192.0.2.7")
    assert not serving.addresses
    (tmp_path / "file").touch()
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "file"))
    with pytest.raises(LabError, match="Cannot write"):
        await serving.start("127.0.0.1")


async def test_server_ends_with_a_killed_console():
    with subprocess.Popen([sys.executable, "-c", STARTS], stdout=subprocess.PIPE, text=True) as console:
        assert console.stdout is not None
        url = (await asyncio.to_thread(console.stdout.readline)).strip()
        assert await is_open(url)
        console.send_signal(signal.SIGKILL)
        console.wait()
    async with asyncio.timeout(20):
        while await is_open(url):
            await asyncio.sleep(0.02)
