"""A class on real labs: each participant works on a cluster of their own, and takes a handout home.

The participants have no browser, because Chromium drops its requests whenever the network of another lab appears.
`tests/pages` has the browsers, and `test_class_day.py` a whole day with them.
"""

import asyncio
import contextlib
import json
import os
import re
import signal
import ssl
from pathlib import Path

import aiohttp
import pytest
from yarl import URL

from pghalab.classroom.board_server import BoardCommand, read_board
from pghalab.classroom.labs.engine_labs import list_class_labs
from pghalab.classroom.server_process import send_command
from pghalab.classroom.store import certificate_file, class_folder, load_classroom
from tests.support.live.course_lab import PGHALAB, run_class
from tests.support.paths import ROOT
from tests.support.terminal.program import Terminal
from tests.support.waiting import until
from tests.support.web.console_view import ConsoleView

# The labs of a class have fixed names, so an engine has only one class at a time.
pytestmark = pytest.mark.xdist_group("class")

SIZE = (120, 40)
MAX_WAIT_SECONDS = 180
F10 = "\x1b[21~"
NIGHT_SECONDS = 40
"""Longer than Patroni's `ttl`, so that the leader's lease expires as in a real night."""


@pytest.fixture
def places():
    """The number of labs in the class."""
    return 2


@pytest.fixture
async def address(make_settings, places):
    """The address of a class, which is removed afterwards."""
    instructor = (await make_settings(5)).name
    words = ("start", str(places), "--lesson", "replication", "--listen", "127.0.0.1", "--lab", instructor, "--force")
    try:
        yield URL(re.search(r"https://\S+", await asyncio.to_thread(run_class, *words))[0].rstrip("/") + "/")
    finally:
        if await list_class_labs(None):
            await asyncio.to_thread(run_class, "stop", "--yes", "--force")


@contextlib.asynccontextmanager
async def join(address, name, code=""):
    """Join as the page does, or return with a code, and yield the console's screen and a function that types."""
    cookies = aiohttp.CookieJar(unsafe=True)
    headers = {"Origin": str(address.origin())}
    connector = aiohttp.TCPConnector(ssl=ssl.create_default_context(cafile=certificate_file()))
    async with aiohttp.ClientSession(
        connector=connector, cookie_jar=cookies, headers=headers, raise_for_status=True
    ) as session:
        await (await session.get(address)).read()
        if not code:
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


def read_overnight_steps():
    """Return the command and the keys of each step in the manual that has some."""
    section = (ROOT / "docs/class.md").read_text().partition("To stop overnight")[2].partition("\n## ")[0]
    return [re.findall(r"`(.+?)`", step) for step in re.findall(r"^\d\. .*`.*", section, re.MULTILINE)]


def use_board(step, answers):
    """Run the command of a step, and wait for a text after each of its keys."""
    command, *keys = step
    with Terminal([*PGHALAB, *command.removeprefix("pghalab ").split()]) as board:
        board.wait_for("Team Lisbon", MAX_WAIT_SECONDS)
        for key, answer in zip(keys, answers, strict=True):
            board.press(key)
            board.wait_for(answer)


async def wait_for_board(condition):
    async with asyncio.timeout(MAX_WAIT_SECONDS):
        while not condition(await read_board(class_folder())):
            await asyncio.sleep(0.2)


@pytest.mark.parametrize("places", [1])
async def test_board_shows_a_stuck_participant_who_votes_from_their_shell(address):
    async with join(address, "Team Lisbon") as (shown, press):
        await shown.until_shown("○ A replica lists its databases", MAX_WAIT_SECONDS)
        await press("n")
        await shown.until_shown("○ The database foobar", MAX_WAIT_SECONDS)
        await press("s")
        await shown.until_shown(":~$", MAX_WAIT_SECONDS)
        await press("PGPASSWORD=hunter2 createdb fubar\r")
        await wait_for_board(
            lambda board: board.rows[0].commands and any(goal.messages for goal in board.rows[0].goals)
        )
        (row,) = (await read_board(class_folder())).rows
        assert row.commands[-1].text == "PGPASSWORD=(removed) createdb fubar"
        assert row.goals[0].text.startswith("The database foobar")
        assert (await send_command(BoardCommand("diagnose", (row.number,)))).startswith("The step is not done")

        await press("echo half")
        await send_command(BoardCommand("question", text="quorum-question-three"))
        await shown.until_shown("Press F10 to answer", MAX_WAIT_SECONDS)
        await press(f"{F10}dway")
        await shown.until_shown("echo halfway", MAX_WAIT_SECONDS)
        await wait_for_board(lambda board: board.polls and board.polls[0].options[3].votes == 1)
        await send_command(BoardCommand("question"))
        await shown.until(lambda: "instructor's question" not in shown.text, MAX_WAIT_SECONDS)
        assert (await read_board(class_folder())).rows[0].lesson == row.lesson


async def shut_down(nodes):
    """End the server and the nodes, as a machine does that shuts down."""
    os.kill(int((class_folder() / "server.lock").read_text()), signal.SIGTERM)
    await wait_for_board(lambda board: board is None)
    await asyncio.gather(*(asyncio.to_thread(node.stop) for node in nodes))


@pytest.mark.parametrize("places", [1])
async def test_class_stops_overnight_as_in_the_manual(address, engine):
    evening, morning = read_overnight_steps()
    async with join(address, "Team Lisbon") as (shown, press):
        await shown.until_shown("▶ Run", MAX_WAIT_SECONDS)
        await shown.until_shown("○ A replica lists its databases", MAX_WAIT_SECONDS)
        await press("n")
        await shown.until_shown("○ The database foobar", MAX_WAIT_SECONDS)
        await press("r")
        await shown.until_shown("✓ done", MAX_WAIT_SECONDS)
    (participant,) = load_classroom().participants

    for stays_on in (True, False):
        await asyncio.to_thread(use_board, evening, ("closes their shells", "Pausing Team Lisbon."))
        await wait_for_board(lambda board: all(row.paused and not row.activity for row in board.rows))
        nodes = engine.client.containers.list(filters={"label": f"pghalab.lab={participant.lab}"})
        assert {node.status for node in nodes} == {"paused"}
        if stays_on:
            await asyncio.sleep(NIGHT_SECONDS)
        else:
            await shut_down(nodes)
        await asyncio.to_thread(use_board, morning, ("Resuming Team Lisbon.",))
        async with join(address, participant.name, participant.code) as (shown, _):
            await shown.until_shown("accepts writes", MAX_WAIT_SECONDS)
            await shown.until_shown("Create a database  ✓ done", MAX_WAIT_SECONDS)
            await wait_for_board(lambda board: board.rows[0].health == "healthy")
        # The board can still have the health of the evening, while the first node is starting as a replica.
        await until(lambda: "foobar" in list_databases(engine, participant.lab), MAX_WAIT_SECONDS)
