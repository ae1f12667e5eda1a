"""A class on real labs, from the first lesson of the day to the handouts, with a night in between.

Four teams do lessons 8 to 10. One has only a touch screen, one is helped, and one leaves early. The others move to
lesson 15. In the evening, the machine loses power. In the morning, another class begins beside this one.
"""

import asyncio
import itertools
import os
import re
import signal
from pathlib import Path

import pytest
from playwright.async_api import async_playwright, expect

from pghalab.classroom.labs.engine_labs import list_class_labs, list_other_labs
from pghalab.classroom.store import class_folder
from pghalab.session.steps.setup_steps import ENTER_PAUSE_SECONDS
from tests.support.live.course_lab import run_class
from tests.support.terminal.lesson_screen import shows_empty_nodes
from tests.support.web.browser import Browser, chromium

pytestmark = pytest.mark.soak

TEAMS = ("Team Lisbon", "Team Malmö", "Team Oslo", "Team Porto")
BREAK = "sed -i 's/^name: /name /' /pgha/config/etcd.yaml"
REPAIR = "sed -i 's/^name /name: /' /pgha/config/etcd.yaml"
LESSONS_SECONDS = 3600
PHONE = {"viewport": {"width": 1024, "height": 768}, "has_touch": True, "is_mobile": True}


@pytest.fixture
async def instructor_lab(make_settings):
    """The name of the lab in which the instructor presents, which is removed afterwards."""
    return (await make_settings(5)).name


@pytest.fixture
async def class_addresses(instructor_lab):
    """The participants' address and that of the board; the class and its labs are removed afterwards."""
    words = ("start", str(len(TEAMS)), "--lesson", "8", "--listen", "127.0.0.1", "--lab", instructor_lab, "--force")
    printed = await asyncio.to_thread(run_class, *words)
    yield re.findall(r"https://\S+", printed)[:2]
    await asyncio.to_thread(run_class, "stop", "--yes", "--force")


async def join(browser, errors, address, name, **options):
    """Join, and open the first lesson."""
    participant = Browser(await browser.new_context(ignore_https_errors=True, **options), errors)
    page, shown = await participant.open(address)
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()
    await shown.until(lambda: shows_empty_nodes(shown.text))
    await shown.until_shown("Start etcd on pgha1")
    return page, shown


async def type_in_shell(page, shown, command):
    """Run a command in a shell on the step's node, and return to the lesson."""
    await page.keyboard.press("s")
    await shown.until(lambda: re.search(r"@pgha1\S*[$#]", shown.text), 120)
    await page.keyboard.type(f"{command}\n", delay=30)
    await page.keyboard.press("Control+]")


async def tap(page, shown, pattern):
    """Tap on a text of the console, if it is there."""
    lines = shown.text.splitlines()
    screen = await page.locator("#terminal .xterm-screen").bounding_box()
    for row, line in enumerate(lines):
        if found := re.search(pattern, line):
            x = (found.start() + 1.5) * screen["width"] / shown.size[0]
            await page.touchscreen.tap(screen["x"] + x, screen["y"] + (row + 0.5) * screen["height"] / len(lines))
            return


async def press(page, shown, choice):
    """Choose an answer, type an estimate, or continue."""
    is_question = "skip the question" in shown.text
    if "Type a number" in shown.text:
        await page.keyboard.type("30\n")
    elif "Run the solution" in shown.text:
        await page.keyboard.press("y")
    else:
        await page.keyboard.press(choice if is_question else "Enter")


async def press_by_touch(page, shown, choice):
    """Do the same with a finger."""
    if "Type a number" in shown.text:
        # The device has a keyboard for it.
        await page.keyboard.type("30\n")
    elif "Run the solution" in shown.text:
        await tap(page, shown, "Run the solution")
    else:
        await tap(page, shown, rf"\b{choice}  \w" if "skip the question" in shown.text else "Enter: |Solution  r")


async def do_lessons(page, shown, until, press=press):
    """Run each step and answer each question until a lesson is open."""
    choices = itertools.cycle("abcd")
    async with asyncio.timeout(LESSONS_SECONDS):
        while until not in shown.text:
            if "x: stop" not in shown.text:
                await press(page, shown, next(choices))
            # After a setup step, Enter counts only after a pause.
            await asyncio.sleep(2 * ENTER_PAUSE_SECONDS if "read the step" in shown.text else 1)


async def help_team(instructor, page, shown):
    """Let a team break its configuration and ask for help, and repair it in their console."""
    await type_in_shell(page, shown, BREAK)
    await page.keyboard.press("r")
    await shown.until_shown("✗ failed", 120)
    await page.keyboard.press("?")
    await shown.until_shown("Ask for help")
    await page.keyboard.press("a")
    await instructor.get_by_role("button", name="? Team Malmö").click()
    async with instructor.expect_popup() as opened:
        await instructor.get_by_text("Watch the console").click()
    watching = await opened.value
    await watching.get_by_role("button", name="Ask to type").click()
    await page.get_by_role("button", name="Allow").click()
    await expect(watching.locator("#who")).to_contain_text("may type")
    await type_in_shell(watching, shown, REPAIR)
    await watching.keyboard.press("r")
    await shown.until_shown("✓ done", 120)
    await page.get_by_role("button", name="End the instructor's access").click()
    await instructor.get_by_role("button", name="Helped").click()
    await expect(instructor.get_by_role("button", name="? Team Malmö")).to_be_hidden()


async def remove_team(instructor, page, name):
    """Let a team leave early, and return its handout."""
    await instructor.get_by_role("button", name=name).click()
    await instructor.get_by_role("button", name="Remove", exact=True).click()
    await instructor.locator("#yes").click()
    return await save_handout(page)


async def save_handout(page):
    """Return the handout that a team saves in its browser."""
    link = page.get_by_role("link", name="Save your handout")
    await expect(link).to_be_visible(timeout=180_000)
    async with page.expect_download() as download:
        await link.click()
    return (await (await download.value).path()).read_text()


async def move_all(instructor, lesson, count):
    """Move all labs to a lesson, and wait until they are there."""
    await instructor.get_by_role("button", name="All to a lesson").click()
    await instructor.locator("#lesson").select_option(lesson)
    await instructor.get_by_role("button", name="Move", exact=True).click()
    lines = instructor.locator("#rows tr", has_text="Failover: the leader dies")
    await expect(lines).to_have_count(count, timeout=1_800_000)


async def lose_power(engine):
    """End the server and all nodes of the class at once."""
    os.kill(int((class_folder() / "server.lock").read_text()), signal.SIGKILL)
    labs = await list_class_labs(None)
    for container in engine.client.containers.list(filters={"label": "pghalab.lab"}):
        if container.labels["pghalab.lab"] in labs:
            container.kill()


async def test_class_from_morning_to_handouts(class_addresses, instructor_lab, engine, tmp_path, monkeypatch):
    expect.set_options(timeout=60_000)
    address, board = class_addresses
    errors = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        instructor = await browser.new_page(ignore_https_errors=True)
        await instructor.goto(board)
        *typing, touching = [{"viewport": {"width": 1280, "height": 800}}] * 3 + [PHONE]
        options = dict(zip(TEAMS, (*typing, touching), strict=True))
        teams = dict(
            zip(
                TEAMS,
                await asyncio.gather(*(join(browser, errors, address, name, **options[name]) for name in TEAMS)),
                strict=True,
            )
        )
        ways = {name: press_by_touch if name == TEAMS[-1] else press for name in TEAMS}
        await help_team(instructor, *teams["Team Malmö"])
        await asyncio.gather(*(do_lessons(*teams[name], until="· 11th of", press=ways[name]) for name in TEAMS))

        page, _ = teams.pop("Team Oslo")
        assert "Team Oslo" in await remove_team(instructor, page, "Team Oslo")
        await page.close()
        await move_all(instructor, "failover", len(teams))
        await asyncio.gather(*(do_lessons(*team, until="· 16th of", press=ways[name]) for name, team in teams.items()))

        for page, _ in teams.values():
            # The browser reports each failed attempt to connect.
            page.remove_listener("console", page.report)
        await lose_power(engine)
        for page, _ in teams.values():
            await expect(page.locator("#notice")).to_contain_text("Trying again")
        await asyncio.to_thread(run_class, "--json")
        for page, shown in teams.values():
            await expect(page.locator("#notice")).to_be_hidden()
            await shown.until_shown("quorum, can lose 2", 300)

        own = {lab for lab in await list_class_labs(None) if re.fullmatch(r"class-[a-z]\d", lab)}
        with monkeypatch.context() as other:
            other.setenv("PGHALAB_STATE_DIR", str(tmp_path / "other"))
            words = ("start", "1", "--lesson", "1", "--listen", "127.0.0.1", "--lab", instructor_lab, "--force")
            await asyncio.to_thread(run_class, *words)
            assert not own & set(await list_class_labs(None))
            await asyncio.to_thread(run_class, "stop", "--yes", "--force")
            assert own <= set(await list_other_labs()), "the labs of the first class are still there"

        saving = [asyncio.ensure_future(save_handout(page)) for page, _ in teams.values()]
        stopped = await asyncio.to_thread(run_class, "stop", "--yes")
        for name, handout in zip(teams, await asyncio.gather(*saving), strict=True):
            assert name in handout and "30 s" in handout, "its name and its estimate"
        await browser.close()
    assert await list_class_labs(None) == []
    folder = Path(re.search(r"\S*/handouts\S*", stopped)[0])
    assert len(list(folder.rglob("*.html"))) >= len(TEAMS)
    assert errors == []
