"""The server of a class from its saved files, with labs in memory: HTTPS, restarts, and a class of release 0.9.0."""

import asyncio
import shutil
import ssl
from contextlib import asynccontextmanager
from dataclasses import replace

import aiohttp
import pytest

from pghalab.classroom import server, store
from pghalab.classroom.address import SELF_SIGNED_NOTE, board_address, join_address
from pghalab.classroom.board_server import read_board
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.server_process import end_server
from pghalab.presenter.audience.address import open_socket
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.class_labs import FakeLabs
from tests.support.paths import RECORDINGS

pytestmark = pytest.mark.usefixtures("own_state")


def save_on_loopback(classroom):
    with open_socket("127.0.0.1", 0) as free:
        store.save_classroom(replace(classroom, listen="127.0.0.1", port=free.getsockname()[1]))
    return store.load_classroom()


@asynccontextmanager
async def serve():
    """Serve the saved class, and yield its board."""
    serving = asyncio.create_task(server.serve_class(store.load_classroom(), shipped_course(), FakeLabs()))
    try:
        while (board := await read_board(store.class_folder())) is None:
            assert not serving.done(), serving.result()
            await asyncio.sleep(0.05)
        yield board
    finally:
        await end_server()
        await serving


@pytest.fixture
async def client():
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True), raise_for_status=True) as made:
        yield made


async def test_generated_certificate_and_board_cookie_survive_a_restart(client):
    path = store.certificate_file()
    place = Participant(1, "class-a1", "pppppppp")
    classroom = save_on_loopback(
        Classroom((place,), "quorum", 0, "", "jjjjjjjj", "bbbbbbbb", cert=str(path), key=str(path))
    )
    async with serve() as board:
        assert board.address.startswith("https://") and board.address_note == SELF_SIGNED_NOTE
        assert path.stat().st_mode & 0o777 == 0o600
        first_certificate = ssl.create_default_context(cafile=path)
        async with client.get(board_address(classroom), ssl=first_certificate) as page:
            assert page.url.path == "/board/"
    async with serve(), client.get(page.url, ssl=first_certificate) as again:
        assert "board.js" in await again.text()
    store.delete_classroom()
    assert not path.exists()


async def test_class_of_release_0_9_continues_as_it_is(client):
    """One of two participants was removed after both had voted. The recording has other codes than the real class."""
    shutil.copytree(RECORDINGS / "class-0.9.0", store.class_folder())
    classroom = save_on_loopback(store.load_classroom())
    async with serve() as board:
        assert board.address == join_address(classroom) == f"http://127.0.0.1:{classroom.port}/jjjjjjjj/"
        assert [(row.name, row.lab) for row in board.rows] == [("Team Lisbon", "class-a1")]
        assert [poll.answered for poll in board.polls] == [2]
        for code, script in (("jjjjjjjj", "join.js"), ("pppppppp", "console.js"), ("bbbbbbbb", "board.js")):
            async with client.get(f"http://127.0.0.1:{classroom.port}/{code}/") as page:
                assert script in await page.text()
    assert [result.name for result in store.load_results()] == ["Team Oslo"]
    assert store.load_classroom() == classroom and not store.certificate_file().exists()
