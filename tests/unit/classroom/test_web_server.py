"""The web server of a class, without browsers and consoles."""

import json
from dataclasses import replace

import aiohttp
import pytest

from pghalab.classroom.board import Board
from pghalab.classroom.board_server import BoardCommand
from pghalab.presenter.audience.address import new_code
from pghalab.presenter.audience.secret_code_server import MAX_WRONG_CODES
from tests.support.web.recorded_class import BOARD, JOIN, RecordedClass


@pytest.fixture
async def served():
    made = RecordedClass(places=1)
    yield made, await made.start()
    await made.stop()


@pytest.fixture
async def client():
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as made:
        yield made


async def status(client, url, method="GET", **options):
    async with client.request(method, url, **options) as answer:
        return answer.status


async def join(client, base, name, **options):
    async with client.post(f"{base}/{JOIN}/join", json={"name": name}, **options) as answer:
        return answer.status, await answer.json() if answer.content_type == "application/json" else {}


async def test_participant_joins_once_and_a_full_class_says_so(served, client):
    made, base = served
    assert (await join(client, base, "Ada"))[0] == 403, "only the page joins"
    async with client.get(f"{base}/{JOIN}/") as page:
        assert page.status == 200 and f"<h1>{made.title}</h1>" in await page.text()
    code = made.classroom.participants[0].code
    # A form that is sent twice takes one place.
    for _ in range(2):
        assert await join(client, base, "Ada") == (200, {"code": code})
    assert (await join(client, base, "Bob"))[0] == 409
    assert (await join(client, base, "Eve", headers={"Origin": "http://example.org"}))[0] == 403
    async with client.get(f"{base}/{code}/") as page:
        policy = page.headers["Content-Security-Policy"]
        assert page.status == 200 and "default-src 'none'" in policy and "script-src 'self';" in policy
        assert "http" not in (await page.text()), "nothing is loaded from the internet"


async def test_each_code_opens_its_own_pages_only(served, client):
    made, base = served
    code = made.classroom.participants[0].code
    # The board's cookie gives no rights under the other codes.
    assert await status(client, f"{base}/{BOARD}/") == 200
    own = {"watch?number=2": 404, "events": 404, "runbook": 200, "download/abc": 404, "console.html": 404}
    for path, expected in own.items():
        assert await status(client, f"{base}/{code}/{path}") == expected
    assert await status(client, f"{base}/{code}/order", "POST", json={}) == 404
    for path in ("runbook", "terminal?width=80&height=24", "download/abc"):
        assert await status(client, f"{base}/{JOIN}/{path}") == 404
    assert await status(client, f"{base}/{BOARD}/watch?number=2") == 200
    assert await status(client, f"{base}/board/order", "POST", json={"action": "notice"}) == 200
    assert await status(client, f"{base}/board/order", "POST", json={"action": "end"}) == 400
    assert made.orders == [BoardCommand("notice")]
    async with client.get(f"{base}/board/events") as events:
        assert json.loads((await events.content.readline()).removeprefix(b"data: "))["rows"] == []
    for name in ("textual.js", "xterm.css", "mono.ttf", "class.css", "console.js", "icon.svg"):
        assert await status(client, f"{base}/{code}/{name}") == 200


@pytest.mark.parametrize(("public_url", "is_secure"), [("", False), ("https://class.example.org/", True)])
async def test_code_of_the_board_is_exchanged_for_a_cookie(served, client, public_url, is_secure):
    made, base = served
    made.classroom = replace(made.classroom, public_url=public_url)
    for page in ("", "watch?number=2"):
        async with client.get(f"{base}/{BOARD}/{page}", allow_redirects=False) as answer:
            assert (answer.status, answer.headers["Location"]) == (303, f"../board/{page}")
            assert answer.headers["Cache-Control"] == "no-store"
            (cookie,) = answer.cookies.values()
        assert cookie["httponly"] and cookie["samesite"] == "Lax" and bool(cookie["secure"]) == is_secure
        assert BOARD not in cookie.value


async def test_board_is_refused_without_its_cookie(served, client):
    made, base = served
    async with client.get(f"{base}/{BOARD}/", allow_redirects=False) as answer:
        (name,) = answer.cookies
    client.cookie_jar.clear()
    await status(client, f"{base}/{JOIN}/")
    for cookies in ({}, {name: ""}, {name: BOARD}):
        for path in ("", "events", "watch?number=2", "terminal?number=2&width=80&height=24", "board.js"):
            assert await status(client, f"{base}/board/{path}", cookies=cookies) == 403
        assert await status(client, f"{base}/board/order", "POST", json={"action": "notice"}, cookies=cookies) == 403
    async with client.get(f"{base}/board/") as answer:
        assert "Run <code>pghalab class</code>, press" in await answer.text()
    assert made.orders == []


async def test_other_sites_cannot_use_the_cookie_of_the_board(served, client):
    made, base = served
    assert await status(client, f"{base}/{BOARD}/") == 200
    # Another port of the same host is the same site, so a browser sends the cookie from there.
    for origin in ("http://example.org", "http://127.0.0.1:1", "null"):
        options = {"json": {"action": "notice"}, "headers": {"Origin": origin}}
        assert await status(client, f"{base}/board/order", "POST", **options) == 403
        with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
            await client.ws_connect(f"{base}/board/terminal?number=2&width=80&height=24", origin=origin)
    assert await status(client, f"{base}/board/order", "POST", data='{"action": "notice"}') == 400, "as from a form"
    assert made.orders == []


async def test_last_event_of_a_board_reports_the_end(served, client):
    made, base = served
    await status(client, f"{base}/{BOARD}/")
    async with client.get(f"{base}/board/events") as received:
        assert b'"ended": false' in await received.content.readline()
        made.board = Board(ended=True)
        await made.server.stop()
        assert b'"ended": true' in await received.content.read()


async def test_terminal_is_refused_to_other_sites(served, client):
    made, base = served
    address = f"{base}/{made.classroom.participants[0].code}/terminal"
    for query, origin in (("?width=80&height=24", "http://example.org"), ("?width=x&height=24", base), ("", base)):
        with pytest.raises(aiohttp.WSServerHandshakeError) as refused:
            await client.ws_connect(address + query, origin=origin)
        assert refused.value.status == (403 if "example" in origin else 400)


async def test_participant_has_one_connection(served, client):
    made, base = served
    address = f"{base}/{made.classroom.participants[0].code}/terminal?width=80&height=24&tab="
    made.consoles.find("class-a2").reason = "The lab is being created."
    async with client.ws_connect(f"{address}a") as first, client.ws_connect(f"{address}b") as second:
        messages = [message.json()[0] async for message in first if message.type is aiohttp.WSMsgType.TEXT]
        assert messages[-1] == "moved" and first.closed
        async with client.ws_connect(f"{address}a&returns=1") as back:
            assert [message.json() async for message in back] == [["moved", None]]
        assert not second.closed


async def test_wrong_guesses_block_one_browser_behind_a_proxy(served, client):
    made, base = served
    made.classroom = replace(made.classroom, public_url="https://class.example.org/")
    for _ in range(MAX_WRONG_CODES):
        assert await status(client, f"{base}/{new_code()}/", headers={"X-Forwarded-For": "192.0.2.1"}) == 403
    assert await status(client, f"{base}/{JOIN}/", headers={"X-Forwarded-For": "192.0.2.1"}) == 429
    assert await status(client, f"{base}/{JOIN}/", headers={"X-Forwarded-For": "192.0.2.2"}) == 200
    made.classroom = replace(made.classroom, public_url="https://Class.Example.org:443/")
    options = {"headers": {"Origin": "https://class.example.org"}}
    assert (await join(client, base, "Ada", **options))[0] == 200
