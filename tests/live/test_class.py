"""A class on real labs: each participant works on a cluster of their own, and takes a handout home.

The participants have no browser, because Chromium drops its requests whenever the network of another lab appears.
`tests/pages` has the browsers, and `test_class_day.py` a whole day with them.
"""

import asyncio
import contextlib
import json
import re
from pathlib import Path

import aiohttp
import pytest
from yarl import URL

from pghalab.classroom.labs.engine_labs import list_class_labs
from tests.console_view import ConsoleView
from tests.live.course_lab import run_class

SIZE = (120, 40)
MAX_WAIT_SECONDS = 180


@pytest.fixture
async def address(make_settings):
    """The address of a class of two, which is removed afterwards."""
    instructor = (await make_settings(5)).name
    words = ("start", "2", "--lesson", "replication", "--listen", "127.0.0.1", "--lab", instructor, "--force")
    try:
        yield URL(re.search(r"http://\S+", await asyncio.to_thread(run_class, *words))[0].rstrip("/") + "/")
    finally:
        if await list_class_labs(None):
            await asyncio.to_thread(run_class, "stop", "--yes", "--force")


@contextlib.asynccontextmanager
async def join(address, name):
    """Join as the page does, and yield the console's screen and a function that types."""
    cookies = aiohttp.CookieJar(unsafe=True)
    headers = {"Origin": str(address.origin())}
    async with aiohttp.ClientSession(cookie_jar=cookies, headers=headers, raise_for_status=True) as session:
        await (await session.get(address)).read()
        code = (await (await session.post(address / "join", json={"name": name})).json())["code"]
        terminal = address.origin() / code / "terminal" % {"width": SIZE[0], "height": SIZE[1]}
        async with session.ws_connect(terminal) as socket:
            shown = ConsoleView(SIZE)

            async def receive():
                async for message in socket:
                    if message.type is aiohttp.WSMsgType.BINARY:
                        shown.write(message.data)

            receiving = asyncio.create_task(receive())
            try:
                yield shown, lambda keys: socket.send_json(["stdin", keys])
            finally:
                receiving.cancel()


def list_databases(engine, lab):
    (node,) = engine.client.containers.list(filters={"label": [f"pghalab.lab={lab}", "pghalab.node=1"]})
    return node.exec_run(["psql", "-Atc", "select datname from pg_database"], user="postgres").output.decode().split()


async def test_participants_have_labs_of_their_own_and_get_handouts(address, engine):
    async with join(address, "Team Lisbon") as (shown, press), join(address, "Team Oslo") as (other, _):
        for console in (shown, other):
            await console.until_shown("accepts writes", MAX_WAIT_SECONDS)
            # The home screen has the step's title, too, but `r` does not run it there.
            await console.until_shown("▶ Run", MAX_WAIT_SECONDS)
            await console.until_shown("○ A replica lists its databases", MAX_WAIT_SECONDS)
        await press("n")
        await shown.until_shown("○ The database foobar", MAX_WAIT_SECONDS)
        await press("r")
        await shown.until_shown("✓ done", MAX_WAIT_SECONDS)
        labs = {row["name"]: row["lab"] for row in json.loads(await asyncio.to_thread(run_class, "--json"))["rows"]}
        assert "foobar" in list_databases(engine, labs["Team Lisbon"])
        assert "foobar" not in list_databases(engine, labs["Team Oslo"])

    stopped = await asyncio.to_thread(run_class, "stop", "--yes")
    assert await list_class_labs(None) == []
    handouts = [path.read_text() for path in Path(re.search(r"\S*/handouts\S*", stopped)[0]).rglob("*.html")]
    assert sum("Team Lisbon" in text and "create database foobar" in text for text in handouts) == 1
