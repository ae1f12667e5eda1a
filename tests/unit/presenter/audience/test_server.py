"""The web server of the audience's page, also with bad requests."""

import asyncio
import json
import re
from contextlib import asynccontextmanager

import aiohttp
import pytest

from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.presenter.audience import address, page_state, server
from pghalab.presenter.audience.address import MAX_OLD_CODES, Address, load_address, new_code, open_socket, save_address
from pghalab.presenter.audience.download import HandoutDownload, HandoutOffer
from pghalab.presenter.audience.entries import PageEntry, PageEstimate, PageQuestion
from pghalab.presenter.audience.feed import Estimates, PageStatus, Votes
from pghalab.presenter.audience.page_state import CLOSED, AudiencePageState, Ballot
from pghalab.presenter.audience.redaction import AudienceRedactor
from pghalab.presenter.audience.secret_code_server import MAX_WRONG_CODES, WINDOW_SECONDS, GuessRateLimiter
from pghalab.presenter.audience.server import PageServer
from tests.support.course.sample_steps import START
from tests.support.fake_lab.course import write_course

CODE = "abcd2345"
OTHER = "abcd2346"
OLD = "abcd2347"
QUESTION = PageQuestion("How many?", ("1", "2"), open=True, asked_at=1.0)


class Served:
    def __init__(self):
        self.now = 0.0
        self.page = AudiencePageState()
        self.ballot = Ballot()
        self.server = PageServer(self.page, self.ballot, CODE, GuessRateLimiter(lambda: self.now), old_codes=(OLD,))
        self.socket = open_socket("127.0.0.1", 0)
        self.base = f"http://127.0.0.1:{self.socket.getsockname()[1]}"
        self.url = f"{self.base}/{CODE}/"


@pytest.fixture
async def served():
    made = Served()
    await made.server.start(made.socket)
    yield made
    await made.server.stop()


@pytest.fixture
async def client():
    # By default, aiohttp ignores cookies of IP addresses.
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as made:
        yield made


@asynccontextmanager
async def stream(client, served):
    """Yield a function that returns the data of the next event with a name."""
    async with client.get(served.url + "stream") as answer:
        assert answer.status == 200

        async def event(name):
            async with asyncio.timeout(5):
                while line := await answer.content.readline():
                    if line == f"event: {name}\n".encode():
                        return json.loads((await answer.content.readline()).removeprefix(b"data: "))
            raise AssertionError("the stream has ended")

        yield event


async def status(client, url, **options):
    async with client.get(url, **options) as answer:
        return answer.status


async def test_page_and_its_files_are_served_under_the_code(served, client):
    async with client.get(served.url) as answer:
        assert answer.status == 200 and "default-src 'none'" in answer.headers["Content-Security-Policy"]
    for name in ("page.js", "map.js", "page.css", "icon.svg"):
        assert await status(client, served.url + name) == 200
    assert await status(client, served.url.rstrip("/")) == 200
    assert await status(client, served.url.upper().replace("HTTP", "http")) == 200
    assert await status(client, served.url + "server.py") == 404
    for path in ("", OTHER, f"{OTHER}/stream", "favicon.ico"):
        assert await status(client, f"{served.base}/{path}") in (403, 404)


async def test_handout_has_only_the_offered_lessons(served, client):
    url = f"{served.url}handout.html"
    assert await status(client, url) == 404
    served.page.set_handout(HandoutOffer(str(LESSONS_FOLDER), ("quorum",)))
    async with stream(client, served) as event:
        header = await event("status")
    assert header["handout_lessons"] == 1 and str(LESSONS_FOLDER) not in json.dumps(header)
    async with client.get(url) as answer:
        html = await answer.text()
        assert answer.headers["Content-Disposition"].startswith("attachment")
    assert re.findall('<h2 id="(.*?)">', html) == ["quorum"] and "<details" in html and "Say:" not in html
    assert await status(client, f"{served.base}/{OTHER}/handout.html") == 403
    served.page.set_handout(HandoutOffer(str(LESSONS_FOLDER), ("failover", "quorum")))
    async with client.get(url) as answer:
        assert re.findall('<h2 id="(.*?)">', await answer.text()) == ["failover", "quorum"]


async def test_handout_of_a_removed_course_names_no_folder(served, client, tmp_path):
    served.page.set_handout(HandoutOffer(str(tmp_path / "gone"), ("one",)))
    async with client.get(f"{served.url}handout.html") as answer:
        assert (answer.status, await answer.text()) == (503, "The lessons cannot be read. Ask the presenter.")


async def test_handout_is_redacted_like_the_page(tmp_path):
    write_course(tmp_path, START.replace("start etcd", "login s3cret-word") + "\nexpect: hello s3cret-word")
    download = HandoutDownload(AudienceRedactor(("s3cret-word",), {"Prose": "(this machine)"}).redact)
    html = (await download.get(HandoutOffer(str(tmp_path), ("one",)))).decode()
    assert "login " in html and "(this machine)" in html and "s3cret-word" not in html and "Prose" not in html


async def test_wrong_guesses_block_new_viewers_for_a_minute(served, client):
    async with aiohttp.ClientSession() as guesser:
        for _ in range(MAX_WRONG_CODES):
            assert await status(guesser, f"{served.base}/{new_code()}/") == 403
        assert await status(guesser, served.url) == 429
        served.now += WINDOW_SECONDS
        assert await status(guesser, served.url) == 200


async def test_viewers_stay_in_while_someone_guesses(served, client):
    assert await status(client, served.url) == 200
    async with aiohttp.ClientSession() as guesser:
        for _ in range(MAX_WRONG_CODES + 1):
            await status(guesser, f"{served.base}/{OTHER}/")
        assert await status(guesser, served.url, cookies={"viewer": "a" * 64}) == 429
    assert await status(client, served.url) == 200


async def test_tabs_with_an_old_address_do_not_block_new_viewers(served, client):
    for _ in range(MAX_WRONG_CODES + 1):
        assert await status(client, f"{served.base}/{OLD}/stream") == 410
    async with client.get(f"{served.base}/{OLD.upper()}/") as answer:
        assert "The address has changed" in await answer.text()
    assert await status(client, served.url) == 200


def test_old_codes_are_saved_with_the_address(tmp_path, monkeypatch):
    codes = [new_code() for _ in range(MAX_OLD_CODES + 2)]
    for code in codes:
        save_address(tmp_path, Address(8080, code))
    assert save_address(tmp_path, Address(8081, codes[-1])).old_codes == tuple(codes[1:-1])
    # The next day, the address is not used again, but its code is still known.
    monkeypatch.setattr(address, "ADDRESS_SECONDS", -1.0)
    assert load_address(tmp_path) is None
    assert save_address(tmp_path, Address(8081, CODE)).old_codes == tuple(codes[2:])


def test_address_of_an_older_release_is_read(tmp_path):
    (tmp_path / "viewers.json").write_text(f'{{"port": 8080, "code": "{OLD}"}}')
    assert load_address(tmp_path) == Address(8080, OLD)
    assert save_address(tmp_path, Address(8080, CODE)).old_codes == (OLD,)


def test_addresses_of_one_ipv6_network_count_together():
    limit = GuessRateLimiter(lambda: 0.0)
    for number in range(MAX_WRONG_CODES):
        limit.add(f"2001:db8::{number:x}")
    assert limit.blocks("2001:db8::ffff") and not limit.blocks("2001:db8:1::1")


async def test_stream_sends_the_page_and_then_only_changes(served, client):
    served.page.set_status(PageStatus("pgha", "leader pgha1", "one"))
    served.page.set_entry(PageEntry("one", 0, "1 First", "Title", "Some `code`."))
    async with stream(client, served) as event:
        assert (await event("status"))["cluster"] == "leader pgha1"
        assert (await event("entry"))["text"] == [["p", "Some ", ["code", "code"], "."]]
        served.page.set_entry(PageEntry("two", 1, "1 First", "Next", ""))
        assert (await event("entry"))["step"] == "two"
        assert served.page.viewers == 1
        served.page.disconnect()
        assert (await event("status"))["notice"] == CLOSED


async def test_each_viewer_has_one_vote_and_can_change_it(served, client, monkeypatch):
    served.ballot.set_question("quorum", QUESTION)
    assert await status(client, served.url) == 200
    url = served.url + "answer"
    async with client.post(url, json={"step": "quorum", "answer": 1}) as response:
        assert response.status == 403, "only viewers vote"
    async with stream(client, served):
        # The time between two answers is limited.
        for option, seconds, expected in ((0, 0.0, 200), (1, 0.0, 200), (0, 3600.0, 429)):
            monkeypatch.setattr(server, "MIN_ANSWER_INTERVAL_SECONDS", seconds)
            async with client.post(url, json={"step": "quorum", "answer": option}) as response:
                assert response.status == expected
        monkeypatch.setattr(server, "MIN_ANSWER_INTERVAL_SECONDS", 0.0)
        assert served.ballot.result == Votes("quorum", (0, 1))
        async with stream(client, served) as other_tab:
            assert await other_tab("answered") == {"step": "quorum", "answer": 1}
        served.ballot.set_question("quorum", None)
        async with client.post(url, json={"step": "quorum", "answer": 0}) as response:
            assert response.status == 409


async def test_estimate_is_a_number_in_the_unit_of_the_question(served, client, monkeypatch):
    monkeypatch.setattr(server, "MIN_ANSWER_INTERVAL_SECONDS", 0.0)
    served.ballot.set_question("outage", PageEstimate("How long?", "seconds", open=True, asked_at=1.0))
    assert await status(client, served.url) == 200
    async with stream(client, served):
        for typed, expected in (("five", 400), ("-5", 400), ("1e9", 400), (5, 400), ("9" * 500, 400), (" 2,50 ", 200)):
            async with client.post(served.url + "answer", json={"step": "outage", "answer": typed}) as response:
                assert response.status == expected
        assert served.ballot.result == Estimates("outage", (2.5,))
        async with stream(client, served) as other_tab:
            assert await other_tab("answered") == {"step": "outage", "answer": "2.5 s"}


@pytest.mark.parametrize(
    ("data", "headers", "expected"),
    [
        (b"{", {}, 400),
        (b"[" * 1000, {}, 400),
        (b'{"step": "quorum"}', {}, 400),
        (b'{"step": "quorum", "answer": true}', {}, 400),
        (b'{"step": "quorum", "answer": 9}', {}, 400),
        (b'{"step": "quorum", "answer": "1"}', {}, 400),
        (b'{"step": "", "answer": 1}', {}, 409),
        (b'{"step": "quorum", "answer": 1}', {"Origin": "http://example.org"}, 403),
        (b'{"step": "quorum", "answer": 1}', {"Content-Type": "text/plain"}, 403),
        (b" " * 5000, {}, 413),
    ],
)
async def test_bad_answers_are_refused(served, client, data, headers, expected):
    served.ballot.set_question("quorum", QUESTION)
    assert await status(client, served.url) == 200
    headers = {"Content-Type": "application/json", **headers}
    async with stream(client, served), client.post(served.url + "answer", data=data, headers=headers) as response:
        assert response.status == expected
    assert served.ballot.result == Votes("quorum", (0, 0))


def test_votes_survive_a_reconnect_but_not_a_new_question():
    ballot = Ballot()
    ballot.set_question("quorum", QUESTION)
    assert ballot.add("viewer", 1)
    ballot.set_question("", None)
    assert ballot.get_viewer_answer("viewer") is None and ballot.result is None
    ballot.set_question("quorum", QUESTION)
    assert ballot.result == Votes("quorum", (0, 1))
    ballot.set_question("quorum", PageQuestion("How many?", ("1", "2"), open=True, asked_at=2.0))
    assert ballot.result == Votes("quorum", (0, 0))


def test_number_of_answers_is_limited(monkeypatch):
    monkeypatch.setattr(page_state, "MAX_ANSWERS", 2)
    ballot = Ballot()
    ballot.set_question("quorum", QUESTION)
    assert [ballot.add(viewer, 1) for viewer in ("one", "two", "three", "one")] == [True, True, False, True]
