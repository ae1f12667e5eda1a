"""The instructor's board in a real browser."""

from contextlib import asynccontextmanager
from dataclasses import replace

from playwright.async_api import async_playwright, expect

from pghalab.classroom.board import Board, BoardRow, Poll, PollOption
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.status.messages import RecentCommand, ShownGoal
from tests.support.web.browser import chromium
from tests.support.web.recorded_class import BOARD, RecordedClass


@asynccontextmanager
async def open_board(made):
    expect.set_options(timeout=20_000)
    base = await made.start()
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page()
        await page.goto(f"{base}/{BOARD}/")
        await expect(page.locator("#title")).to_contain_text("participant")
        try:
            yield page
        finally:
            await browser.close()
            await made.stop()


async def test_secret_is_neither_in_the_address_bar_nor_in_the_history_of_a_tab():
    made = RecordedClass()
    made.board = Board("https://class/", rows=(BoardRow(2, "Ada", "class-a2"),), address_note="The browser warns.")
    async with open_board(made) as page:
        base = page.url.removesuffix("/board/")
        # As from a mail: after a link on another site, browsers withhold some cookies.
        await page.context.clear_cookies()
        await page.goto(f'data:text/html,<a href="{base}/{BOARD}">Board</a>')
        await page.get_by_role("link").click()
        await expect(page.locator("#address-note")).to_have_text("The browser warns.")
        await page.get_by_role("button", name="Ada").click()
        await expect(page.locator("#watch")).to_have_js_property("href", f"{base}/board/watch?number=2")
        session = await page.context.new_cdp_session(page)
        history = await session.send("Page.getNavigationHistory")
        assert [entry["url"] for entry in history["entries"] if entry["url"].startswith(base)] == [f"{base}/board/"] * 2
        assert BOARD not in await page.content() and await page.evaluate("document.cookie") == ""


async def test_list_of_lessons_takes_numbers():
    made = RecordedClass()
    made.list_lessons = lambda: [(f"lesson-{number}", f"{number} Title") for number in (36, *range(1, 16))]
    async with open_board(made) as page:
        await page.get_by_role("button", name="All to a lesson").click()
        await page.keyboard.type("711")
        await page.keyboard.press("Enter")
        await expect(page.locator("#answer")).to_have_text("lesson: done")
        assert made.orders == [BoardCommand("lesson", (), "lesson-11")]


async def test_question_shows_code_without_backticks():
    made = RecordedClass()
    options = (PollOption("`<b>on</b>`", 1, True),)
    made.board = Board(polls=(Poll("format", "7 etcd", "You forget `-y`. What happens?", 1, options),))
    async with open_board(made) as page:
        await expect(page.locator("#polls h2")).to_have_text("You forget -y. What happens?")
        await expect(page.locator("#polls code")).to_have_text(["-y", "<b>on</b>"])


async def test_goals_and_commands_of_a_participant_stay_text():
    made = RecordedClass()
    goals = ShownGoal("✓", "The name is right"), ShownGoal("✗", "It listens", ("<b>The address</b> is wrong.",))
    commands = RecentCommand("root@pgha4", "echo <b>x</b>", 1), RecentCommand("root@pgha4", "nano", running=True)
    made.board = Board(rows=(BoardRow(2, "Ada", "class-a2", goals=goals, commands=commands),))
    async with open_board(made) as page:
        await page.get_by_role("button", name="Ada").click()
        await expect(page.locator("#goals li")).to_have_text(
            ["✓The name is right", "✗It listens<b>The address</b> is wrong."]
        )
        await expect(page.locator("#commands li")).to_have_text(
            ["root@pgha4$ echo <b>x</b> · exit status 1", "root@pgha4$ nano · running"]
        )
        made.board = Board(rows=(BoardRow(2, "Ada", "class-a2"),))
        await expect(page.locator("#goals")).to_be_hidden()


async def test_board_removes_old_messages_and_reports_the_end():
    expect.set_options(timeout=20_000)
    made = RecordedClass()
    made.board = Board(rows=(BoardRow(2, "Ada", "class-a2"),), forecast="At this pace, the group will be in lesson 15.")
    base = await made.start()
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page()
        errors = []
        page.on("pageerror", lambda error: errors.append(str(error)))
        await page.clock.install()
        await page.goto(f"{base}/{BOARD}/")
        await expect(page.locator("#forecast")).to_have_text(made.board.forecast)

        await page.get_by_role("button", name="All to a lesson").click()
        await page.get_by_role("button", name="Move", exact=True).click()
        assert made.orders == [], "no lesson is chosen at first"
        await page.locator("#lesson").select_option("failover")
        await page.get_by_role("button", name="Move", exact=True).click()
        await expect(page.locator("#answer")).to_have_text("lesson: done")
        await page.clock.fast_forward(60_000)
        await expect(page.locator("#answer")).to_be_empty()

        await page.get_by_role("button", name="Ada").click()
        await page.get_by_role("button", name="Diagnose").click()
        await expect(page.locator("#diagnosis")).to_contain_text("diagnose: done")
        made.board = replace(made.board, rows=(replace(made.board.rows[0], activity="moving to lesson 15"),))
        await expect(page.locator("#diagnosis")).to_be_hidden()

        made.board = replace(made.board, ended=True)
        await made.stop()
        await expect(page.locator("#problem")).to_have_text("The class has ended. You can close this page.")
        await page.clock.fast_forward(60_000)
        await expect(page.locator("#problem")).to_have_text("The class has ended. You can close this page.")
        assert errors == []
        await browser.close()
