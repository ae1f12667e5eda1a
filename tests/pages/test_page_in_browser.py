"""The audience's page in a real browser, with a console on the lab in memory."""

import os
import signal
import subprocess
import sys
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from playwright import async_api
from playwright.sync_api import expect, sync_playwright

from pghalab.cluster.models import ClusterState
from pghalab.course.audience_answers import ValueCount
from pghalab.course.conclusion import Conclusion, LearnerFigure
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.presenter.audience import server
from pghalab.presenter.audience.address import open_socket
from pghalab.presenter.audience.download import HandoutOffer
from pghalab.presenter.audience.entries import PageEntry, PageEstimate, PageMeasurement, PagePrediction, PageQuestion
from pghalab.presenter.audience.feed import PageStatus
from pghalab.presenter.audience.page_map import build_map
from pghalab.presenter.audience.page_state import WAITING, AudiencePageState, Ballot
from pghalab.presenter.audience.redaction import AudienceRedactor
from pghalab.presenter.audience.server import PageServer
from tests.support.cluster import views
from tests.support.terminal.program import Terminal
from tests.support.web.browser import LAPTOP, PHONE, chromium

ROOT = Path(__file__).parents[2]
CONSOLE = [sys.executable, "-m", "tests.support.fake_lab.console"]


@pytest.fixture
def console(tmp_path):
    """A console in a terminal that is read all the time: otherwise it would block."""
    env = {"PYTHONPATH": str(ROOT), "PGHALAB_STATE_DIR": str(tmp_path)}
    with Terminal(CONSOLE, columns=110, rows=32, env=env) as terminal:
        terminal.wait_for("Starting etcd")
        closed = threading.Event()

        def read():
            while not closed.is_set():
                terminal.read(0.05)

        reader = threading.Thread(target=read)
        reader.start()
        yield terminal
        closed.set()
        reader.join()


@pytest.fixture
def url(console, tmp_path):
    argv = [sys.executable, "-u", "-m", "pghalab", "serve"]
    env = {**os.environ, "PYTHONPATH": str(ROOT), "PGHALAB_STATE_DIR": str(tmp_path)}
    with subprocess.Popen(argv, cwd=ROOT, env=env, text=True, stdout=subprocess.PIPE) as server:
        yield next(line for line in server.stdout if "http://" in line).strip()
        server.terminate()


def test_audience_follows_copies_and_votes(console, url):
    expect.set_options(timeout=20_000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        errors = []
        pages = []
        for size in (PHONE, LAPTOP):
            context = browser.new_context(viewport=size, permissions=["clipboard-read", "clipboard-write"])
            page = context.new_page()
            page.on("pageerror", lambda error: errors.append(str(error)))
            page.on("console", lambda message: errors.append(message.text) if message.type == "error" else None)
            page.goto(url)
            pages.append(page)
        phone, laptop = pages

        console.press("\r")
        for page in pages:
            expect(page.get_by_role("heading", name="What is read")).to_be_in_viewport()

        os.kill(console.pid, signal.SIGUSR1)
        phone.get_by_role("button", name="five").click()
        expect(phone.get_by_role("button", name="five")).to_have_attribute("aria-pressed", "true")
        expect(laptop.get_by_role("button", name="five")).to_have_attribute("aria-pressed", "false")
        os.kill(console.pid, signal.SIGUSR2)
        expect(phone.get_by_role("button", name="five")).to_have_count(0)

        # The step that follows the three of the first lesson has a command.
        for title in ("A table to play with", "A question", "Start etcd on pgha1"):
            console.press("n")
            for page in pages:
                expect(page.locator("article[aria-current] h2")).to_have_text(title)
        console.press("r")
        for page in pages:
            current = page.locator("article[aria-current]")
            expect(current.locator(".output pre")).to_have_text("started")
            expect(current.locator(".checks")).to_contain_text("✓ etcd is running on pgha1")
            expect(current.locator(".checks")).to_be_in_viewport()
            current.get_by_role("button", name="Copy").click()
            assert page.evaluate("navigator.clipboard.readText()").startswith("nohup etcd --config-file")
            assert page.evaluate("document.documentElement.scrollWidth") == page.viewport_size["width"]

        phone.mouse.wheel(0, -5000)
        expect(phone.get_by_role("button", name="Go to the current step")).to_be_visible()
        console.press("n")
        expect(phone.locator("article[aria-current] h2")).to_have_text("Change the configuration")
        assert phone.evaluate("scrollY") == 0, "a reader who scrolled up stays there"
        phone.get_by_role("button", name="Go to the current step").click()
        expect(phone.locator("article[aria-current] h2")).to_be_in_viewport()
        browser.close()
        assert errors == []


async def test_map_stays_large_beside_the_current_step(served):
    content, _, url = served
    async_api.expect.set_options(timeout=20_000)
    _, writes = views.writes(1)
    writes = replace(writes, value=(replace(writes.value[0], name="<b>shop</b>"),))
    cluster = ClusterState(**dict([views.nodes(), views.etcd(), views.patroni()]), writes=writes)
    status = PageStatus("pgha", "down", "step-9", alarm=True, map=build_map(cluster, AudienceRedactor((), {})))
    content.set_status(status)
    for number in range(10):
        content.set_entry(PageEntry(f"step-{number}", number, "1 First", f"Step {number}", "Some text. " * 20))
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        for size in (PHONE, {"width": PHONE["height"], "height": PHONE["width"]}, LAPTOP):
            page = await browser.new_page(viewport=size)
            await page.goto(url)
            title = page.get_by_role("heading", name="Step 9")
            drawing = page.locator("#map svg:visible")
            await async_api.expect(title).to_be_in_viewport()
            await async_api.expect(drawing).to_be_in_viewport(ratio=1)
            await async_api.expect(drawing).to_contain_text("<b>shop</b>")
            assert "pgha1: leader" in await page.get_by_role("img").get_attribute("aria-label")
            assert not set("─│█") & set(await drawing.text_content()), "a font would leave gaps"
            box = await drawing.bounding_box()
            heading = await title.bounding_box()
            assert heading["x"] >= box["x"] + box["width"] or heading["y"] >= box["y"] + box["height"]
            assert (await drawing.get_by_text("pgha2").first.bounding_box())["height"] >= 12
            assert await page.evaluate("document.documentElement.scrollWidth") == size["width"]
        await drawing.evaluate("(svg) => { svg.dataset.first = 'yes' }")
        content.set_status(replace(status, setup_progress="◐ Open the shop…"))
        await async_api.expect(page.locator("#setup-progress")).to_have_text("◐ Open the shop…")
        assert await drawing.get_attribute("data-first") == "yes", "the same map is not drawn again"
        await browser.close()


async def test_answer_follows_the_experiment_and_the_conclusion_ends_the_lesson(served):
    content, _, url = served
    manual = "https://example.org/docs/17/warm-standby.html#SYNCHRONOUS-REPLICATION"
    question = PageQuestion("How long?", ("A moment.", "Half a minute."), votes=(7, 2))
    answer = PagePrediction("ask", replace(question, right=1), "That is the `ttl`.")
    conclusion = Conclusion("Wait for `ttl`.", (LearnerFigure("The leader crashes:", "27.2 s outage"),), manual)
    content.set_status(PageStatus("pgha", "up", "measure"))
    content.set_entry(PageEntry("ask", 0, "A crash", "Predict", "", question=replace(question, note="It is noted.")))
    content.set_entry(PageEntry("measure", 1, "A crash", "Measure", "", predictions=(answer,), conclusion=conclusion))
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page(viewport=PHONE)
        await page.goto(url)
        await async_api.expect(page.locator("#step-ask")).to_contain_text("It is noted.", timeout=20_000)
        assert await page.locator("#step-ask .right").count() == 0
        await async_api.expect(page.locator("#step-measure .right")).to_contain_text("Half a minute.")
        await async_api.expect(page.locator("#step-measure .predictions")).to_contain_text("That is the ttl.")
        block = page.locator("#step-measure .conclusion")
        await async_api.expect(block).to_contain_text("Wait for ttl.You measuredThe leader crashes: 27.2 s outage")
        await async_api.expect(block.get_by_role("link", name=manual)).to_have_attribute("href", manual)
        assert await page.evaluate("document.documentElement.scrollWidth") == PHONE["width"]
        await browser.close()


async def test_page_stops_asking_for_an_old_address():
    listening = open_socket("127.0.0.1", 0)
    port = listening.getsockname()[1]
    old_server = PageServer(AudiencePageState(), Ballot(), "abcd2345")
    await old_server.start(listening)
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        phone = await browser.new_page(viewport=PHONE)
        await phone.clock.install()
        await phone.goto(f"http://127.0.0.1:{port}/abcd2345/")
        await async_api.expect(phone.locator("#notice")).to_have_text(WAITING)
        await old_server.stop()
        new_server = PageServer(AudiencePageState(), Ballot(), "abcd2346")
        await new_server.start(open_socket("127.0.0.1", port))
        requests = []
        phone.on("request", lambda request: requests.append(request.url))
        changed = "The address of this page has changed. Ask the presenter for the new one."
        await async_api.expect(phone.locator("#notice")).to_have_text(changed, timeout=60_000)
        requests.clear()
        await phone.clock.run_for(60_000)
        assert requests == []
        await browser.close()
    await new_server.stop()


async def test_estimate_is_sent_and_compared(served, monkeypatch):
    content, ballot, url = served
    monkeypatch.setattr(server, "MIN_ANSWER_INTERVAL_SECONDS", 0.0)
    async_api.expect.set_options(timeout=20_000)
    asked = PageEstimate("How long is the `outage`?", "seconds", open=True, asked_at=1.0)
    content.set_status(PageStatus("pgha", "", "asks", "RECORDED 2026-01-02"))
    content.set_entry(PageEntry("asks", 0, "1 First", "Predict", "", estimate=asked))
    ballot.set_question("asks", asked)
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        phone = await browser.new_page(viewport=PHONE)
        await phone.goto(url)
        await async_api.expect(phone.locator("header")).to_contain_text("RECORDED 2026-01-02")
        field = phone.get_by_label("How long is the outage?")
        for typed, hint in (
            ("soon", "Type a number, such as 5 or 2.5."),
            ("30,0", "You said 30 s. You can change it."),
        ):
            await field.fill(typed)
            await field.press("Enter")
            await async_api.expect(phone.locator(".hint")).to_have_text(hint)
        values = (ValueCount("5 s", 3), ValueCount("30 s", 1), ValueCount("31 s", 0))
        measured = PageMeasurement("asks", "How long?", "It was 31 s.", values)
        content.set_entry(PageEntry("measures", 1, "1 First", "Measure", "", measurements=(measured,)))
        await async_api.expect(phone.locator(".values li")).to_have_text(["5 s ×3", "30 s you", "31 s"])
        await browser.close()


async def test_viewer_downloads_the_handout_once_it_is_offered(served):
    content, _, url = served
    content.set_status(PageStatus("pgha", "", ""))
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        phone = await browser.new_page(viewport=PHONE)
        await phone.goto(url)
        await async_api.expect(phone.locator("#cluster")).to_have_text("pghalab", timeout=20_000)
        await async_api.expect(phone.get_by_role("link")).to_have_count(0)
        content.set_handout(HandoutOffer(str(LESSONS_FOLDER), ("welcome", "quorum")))
        async with phone.expect_download() as download:
            await phone.get_by_role("link", name="Download the handout (2 lessons)").click()
        saved = await (await download.value).path()
        assert "Calculate the quorum" in saved.read_text(encoding="utf-8")
        await browser.close()
