"""A class in a real browser. Most tests have a small app in place of the console."""

import sys
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest
import pytest_asyncio
from aiohttp import ClientSession, web
from playwright.async_api import async_playwright, expect

from pghalab.classroom.address import generate_certificate, load_certificate
from pghalab.presenter.audience.secret_code_server import COOKIE
from tests.support.paths import ROOT
from tests.support.web.browser import LAPTOP, Browser, chromium
from tests.support.web.recorded_class import BOARD, JOIN, RecordedClass

pytestmark = pytest.mark.asyncio(loop_scope="module")

APP = (sys.executable, str(ROOT / "tests/support/fake_lab/browser_app.py"))
HOST = "class.test"
TABLET = {"width": 820, "height": 1180}


@pytest_asyncio.fixture(loop_scope="module")
async def classes():
    """Starts classes, and stops them after the browsers."""
    made = []

    async def start(context=None, **options):
        made.append(RecordedClass(**options))
        return made[-1], await made[-1].start(context=context)

    yield start
    for each in made:
        await each.stop()


@pytest_asyncio.fixture(loop_scope="module")
async def small(classes):
    """A class with a small app for each place."""
    return await classes(command=APP)


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def launched():
    """The browser program, which all tests share."""
    expect.set_options(timeout=20_000)
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(
            executable_path=chromium(),
            args=["--no-sandbox", f"--host-resolver-rules=MAP {HOST} 127.0.0.1", "--no-proxy-server"],
        )
        yield browser
        await browser.close()


@pytest_asyncio.fixture(loop_scope="module")
async def browsers(launched):
    """Returns browsers, and fails if one reported an error."""
    errors = []

    async def open_browser(**options):
        return Browser(await launched.new_context(viewport=LAPTOP, **options), errors)

    yield open_browser
    for context in launched.contexts:
        await context.close()
    assert errors == []


async def submit_name(page, name):
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()


async def join(browser, base, name, expected="typed <"):
    page, shown = await browser.open(f"{base}/{JOIN}/")
    await submit_name(page, name)
    await shown.until_shown(expected)
    return page, shown


async def test_console_continues_after_reload_and_moves_to_a_second_tab(small, browsers):
    made, base = small
    browser = await browsers(permissions=["clipboard-read", "clipboard-write"])
    first, shown = await join(browser, base, "Ada")
    address = first.url
    assert address == f"{base}/{made.classroom.participants[0].code}/"
    await first.keyboard.type("abc")
    await shown.until_shown("typed <abc>")
    await expect(first.locator("#who")).to_have_text("Ada")
    assert await first.evaluate("navigator.clipboard.readText()") == "copied text, ä"

    async def leave(dialog):
        asked.append(dialog.type)
        await dialog.accept()

    asked = []
    first.on("dialog", leave)
    await first.reload()
    await shown.until_shown("typed <abc>")
    assert asked == ["beforeunload"], "Ctrl+W closes the tab, too"

    second, there = await browser.open(address)
    await there.until_shown("typed <abc>")
    notice = first.locator("#notice")
    await expect(notice).to_contain_text("open in another tab")
    await second.keyboard.type("x")
    await there.until_shown("typed <abcx>")
    await notice.get_by_role("button", name="Use it here").click()
    await shown.until_shown("typed <abcx>")
    await expect(second.locator("#notice")).to_contain_text("open in another tab")

    page, _ = await browser.open(f"{base}/{JOIN}/")
    await expect(page.get_by_role("link", name="Continue as Ada")).to_have_attribute(
        "href", address.replace(base, "..")
    )
    await expect(page.get_by_text("Ask the instructor for your personal address")).to_be_visible()


async def test_personal_address_replaces_the_place_that_a_browser_remembers(small, browsers):
    made, base = small
    first, _ = await join(await browsers(), base, "Ada")
    browser = await browsers()
    await join(browser, base, "Ada (2)")
    _, shown = await browser.open(first.url)
    await shown.until_shown("typed <")
    # An instructor's view of another console is not a place.
    _, shown = await browser.open(f"{base}/{BOARD}/watch?number={made.classroom.participants[1].number}")
    await shown.until_shown("typed <")
    page, _ = await browser.open(f"{base}/{JOIN}/")
    await expect(page.locator("#continue")).to_have_text("Continue as Ada")
    await expect(page.locator("#continue")).to_have_attribute("href", first.url.replace(base, ".."))
    assert JOIN not in await first.content(), "a personal address gives no other place"


WITHOUT = """
Object.defineProperty(navigator, 'clipboard', {value: undefined});
const getContext = HTMLCanvasElement.prototype.getContext;
HTMLCanvasElement.prototype.getContext = function (kind, options) {
  return kind.startsWith('webgl') ? null : getContext.call(this, kind, options);
};
"""


async def test_console_works_without_https_and_webgl(small, browsers):
    _, base = small
    browser = await browsers()
    await browser.context.add_init_script(WITHOUT)
    page, shown = await join(browser, base, "Ada")
    await page.evaluate("document.addEventListener('copy', () => { window.copied = String(getSelection()); })")
    await page.keyboard.type("c")
    await shown.until_shown("typed <c>")
    await page.wait_for_function("window.copied === 'copied text, ä'")
    # The terminal then draws with elements. Their styles must not be refused.
    row = page.locator(".xterm-rows > div").first
    await expect(row).to_contain_text("typed <c>")
    await expect(row.locator("span").first).to_have_css("background-color", "rgb(18, 18, 18)")


async def test_lost_connection_returns_unless_another_tab_took_over(small, browsers):
    _, base = small
    browser = await browsers()
    await browser.context.clock.install()
    laptop, shown = await join(browser, base, "Ada")
    laptop.remove_listener("console", laptop.report)
    notice = laptop.locator("#notice")

    async def lose_connection():
        await browser.context.set_offline(True)
        await laptop.clock.fast_forward(60_000)
        await expect(notice).to_contain_text("Trying again")

    async def return_online():
        await browser.context.set_offline(False)
        await laptop.clock.fast_forward(60_000)

    await lose_connection()
    await return_online()
    await expect(notice).to_be_hidden()
    await laptop.keyboard.type("a")
    await shown.until_shown("typed <a>")

    await lose_connection()
    there = await browsers()
    tablet, there = await there.open(laptop.url)
    await there.until_shown("typed <a>")
    await return_online()
    await expect(notice).to_contain_text("on another device")
    await tablet.keyboard.type("x")
    await there.until_shown("typed <ax>")


@asynccontextmanager
async def plain_proxy(target):
    """A proxy that forwards pages but no WebSockets."""

    async def forward(request):
        headers = {name: value for name, value in request.headers.items() if name not in ("Connection", "Upgrade")}
        async with client.request(
            request.method, target + request.path_qs, headers=headers, data=await request.read(), allow_redirects=False
        ) as answer:
            kept = {
                name: value
                for name, value in answer.headers.items()
                if name in ("Content-Type", "Set-Cookie", "Location")
            }
            return web.Response(status=answer.status, headers=kept, body=await answer.read())

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", forward)
    runner = web.AppRunner(app)
    async with ClientSession() as client:
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            yield f"http://127.0.0.1:{runner.addresses[0][1]}"
        finally:
            await runner.cleanup()


async def test_proxy_without_websockets_is_named(small, browsers):
    _, base = small
    browser = await browsers()
    async with plain_proxy(base) as address:
        page, _ = await browser.open(f"{address}/{JOIN}/")
        page.remove_listener("console", page.report)
        await submit_name(page, "Ada")
        await expect(page.locator("#notice")).to_contain_text("Does a proxy block WebSockets?")


async def test_browser_without_cookies_is_named(small, browsers):
    _, base = small
    browser = await browsers()
    await browser.context.add_init_script("Object.defineProperty(navigator, 'cookieEnabled', {value: false})")
    page, _ = await browser.open(f"{base}/{JOIN}/")
    page.remove_listener("console", page.report)
    await browser.context.clear_cookies()
    await submit_name(page, "Ada")
    await expect(page.locator("#problem")).to_have_text("Allow cookies for this page, then reload it.")


async def test_join_page_without_its_script_asks_for_a_reload(small, browsers):
    _, base = small
    browser = await browsers()
    page = await browser.context.new_page()
    await page.route("**/join.js", lambda route: route.abort(), times=1)
    await page.goto(f"{base}/{JOIN}/")
    advice = page.get_by_text("reload the page")
    button = page.get_by_role("button", name="Join")
    await expect(advice).to_be_visible()
    await expect(button).to_be_disabled()
    await page.reload()
    await expect(advice).to_be_hidden()
    await expect(button).to_be_enabled()


async def test_page_shows_why_a_console_is_closed(small, browsers):
    made, base = small
    page, shown = await join(await browsers(), base, "Ada")
    await page.keyboard.type("ab")
    await shown.until_shown("typed <ab>")
    lab = made.classroom.participants[0].lab
    await made.consoles.close(lab, "Your lab is being reset.")
    await expect(page.locator("#notice")).to_have_text("Your lab is being reset.", use_inner_text=True)
    await made.consoles.reopen(lab)
    await expect(page.locator("#notice")).to_be_hidden()
    await shown.until_shown("typed <>")
    await page.keyboard.type("e")
    await page.get_by_role("button", name="Open it again").click()
    await shown.until_shown("typed <>")


async def test_participant_asks_for_help_in_the_top_bar(small, browsers):
    made, base = small
    page, shown = await join(await browsers(), base, "Ada")
    await expect(page.locator("#course")).to_have_text(made.title)
    await page.get_by_role("button", name="Ask for help").click()
    await page.get_by_role("button", name="I no longer need help").click()
    await expect(page.get_by_role("button", name="Ask for help")).to_be_visible()
    assert made.orders == [("Ada", True), ("Ada", False)]
    await page.keyboard.type("a")
    await shown.until_shown("typed <a>")


async def test_handout_is_saved_after_the_server_has_ended(small, browsers):
    made, base = small
    browser = await browsers()
    page, _ = await join(browser, base, "Ada")
    page.remove_listener("console", page.report)
    lab = made.classroom.participants[0].lab
    text = f"<h1>Ada's handout</h1>{'ä' * 2_000_000}"
    made.consoles.send(lab, "handout", text)
    await made.consoles.close(lab, "The class has ended.")
    await made.server.stop()
    await expect(page.locator("#reason")).to_have_text("The class has ended.")
    async with page.expect_download() as started:
        await page.get_by_role("link", name="Save your handout").click()
    saved = await started.value
    assert saved.suggested_filename == "pghalab-handout.html"
    assert Path(await saved.path()).read_text() == text


async def test_instructor_watches_and_types_only_if_allowed(small, browsers):
    made, base = small
    page, shown = await join(await browsers(), base, "Ada")
    board, watched = await (await browsers()).open(
        f"{base}/{BOARD}/watch?number={made.classroom.participants[0].number}"
    )
    await watched.until_shown("typed <>")
    await board.keyboard.type("n")
    await board.get_by_role("button", name="Ask to type").click()
    await page.get_by_role("button", name="Allow").click()
    await expect(board.locator("#who")).to_contain_text("may type")
    await expect(board.get_by_role("button", name="Ask to type")).to_be_hidden()
    await board.keyboard.type("y")
    await shown.until_shown("typed <y>")
    await page.get_by_role("button", name="End the instructor's access").click()
    await expect(board.locator("#who")).to_have_text("Ada: you are watching")
    await page.keyboard.type("z")
    await shown.until_shown("typed <yz>")


async def test_tablet_has_the_missing_keys(small, browsers):
    _, base = small
    browser = await browsers(has_touch=True, is_mobile=True)
    page, shown = await join(browser, base, "Ada")
    await page.set_viewport_size(TABLET)
    keys = page.get_by_role("toolbar", name="Keys")
    await keys.get_by_role("button", name="Esc").tap()
    await keys.get_by_role("button", name="Ctrl", exact=True).tap()
    await page.keyboard.type("w")
    await keys.get_by_role("button", name="Enter").tap()
    await shown.until_shown("typed <escapectrl+wenter>")


async def test_tap_continues_in_the_lesson(classes, browsers):
    _, base = await classes(places=1)
    page, shown = await join(await browsers(has_touch=True, is_mobile=True), base, "Ada", "Enter: continue")
    screen = await page.locator("#terminal .xterm-screen").bounding_box()
    row = next(at for at, line in enumerate(shown.text.splitlines()) if "Enter: continue" in line)
    height = screen["height"] / len(shown.text.splitlines())
    await page.touchscreen.tap(screen["x"] + 50, screen["y"] + (row + 0.5) * height)
    await shown.until_shown("step 2 of")
    enter = page.get_by_role("toolbar").get_by_role("button", name="Enter")
    assert (await enter.bounding_box())["height"] >= 44, "large enough for a finger"


def create_context(folder):
    """Return a TLS context with a new certificate."""
    path = folder / "certificate.pem"
    generate_certificate(path, "127.0.0.1")
    return load_certificate(str(path), str(path))


async def test_https_class_does_not_lock_the_browser_out_of_http_servers(classes, browsers, tmp_path):
    """Browsers treat 127.0.0.1 as secure, so this needs a host name."""
    _, secure = await classes(command=APP, context=create_context(tmp_path))
    later, plain = await classes(command=APP)
    later.classroom = replace(later.classroom, started=1.0)
    browser = await browsers(ignore_https_errors=True)
    page = await browser.context.new_page()
    for base in (secure.replace("127.0.0.1", HOST), plain.replace("127.0.0.1", HOST)):
        await page.goto(f"{base}/{BOARD}/")
        await expect(page.locator("#title")).to_contain_text("participant")
        await page.goto(f"{base}/{JOIN}/")
        await submit_name(page, "Ada")
        await expect(page.locator("#who")).to_have_text("Ada")
    assert COOKIE not in {cookie["name"] for cookie in await browser.context.cookies()}, "`pghalab serve` needs it"


async def test_participant_follows_the_recorded_course_over_https(classes, browsers, tmp_path):
    _, base = await classes(places=1, context=create_context(tmp_path))
    browser = await browsers(permissions=["clipboard-read", "clipboard-write"], ignore_https_errors=True)
    page, shown = await join(browser, base, "Ada", "step 1 of")
    (cookie,) = await browser.context.cookies()
    assert cookie["secure"] and cookie["httpOnly"]
    await page.keyboard.press("?")
    await shown.until_shown("Ask for help")
    await page.keyboard.press("a")
    await shown.until_shown("The instructor sees that you need help.")
    for _ in range(4):
        await page.keyboard.press("]")
    await shown.until_shown("Names and addresses · 5th of")
    await page.keyboard.press("y")
    await shown.until_shown("Copied the command.")
    assert (await page.evaluate("navigator.clipboard.readText()")).startswith("getent hosts pgha1")
    await page.keyboard.press("r")
    await shown.until_shown("✓ done")
    await page.keyboard.press("Control+p")
    await shown.until_shown("Search for commands")
    await page.keyboard.type("screenshot")
    await shown.until_shown("Save an SVG")
    async with page.expect_download() as started:
        await page.keyboard.press("Enter")
    picture = await started.value
    assert picture.suggested_filename.endswith(".svg")
    assert "getent" in Path(await picture.path()).read_text()
    async with page.expect_download() as started:
        await page.get_by_role("link", name="Handout").click()
    assert "Runbook of Ada" in Path(await (await started.value).path()).read_text()
