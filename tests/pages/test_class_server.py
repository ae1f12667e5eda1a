"""The server of a class as a program: two participants and the instructor in real browsers, and a killed server."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import sys
import time
from pathlib import Path

import pytest
from playwright.async_api import async_playwright, expect

from pghalab import cli
from pghalab.classroom import server_process
from pghalab.classroom.address import board_address, join_address
from pghalab.classroom.models import Classroom, Participant
from pghalab.classroom.server_process import end_server, ensure_server
from pghalab.classroom.service import ENDED
from pghalab.classroom.store import certificate_file, class_folder, load_classroom, save_classroom
from pghalab.commands import classroom as verb
from tests.support.web.browser import chromium


@pytest.fixture(autouse=True)
def fake_server(monkeypatch):
    """Start a server whose labs are in memory."""
    monkeypatch.setattr(server_process, "COMMAND", (sys.executable, "-m", "tests.support.fake_lab.class_server"))
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))


@pytest.fixture
async def classroom(fake_server):
    """A class of two labs, whose server ends with the test."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    participants = Participant(2, "class-a2", "pppppp22"), Participant(3, "class-a3", "pppppp33", "<b>Ben</b>")
    cert = str(certificate_file())
    classroom = Classroom(
        participants, "welcome", port, "127.0.0.1", "jjjjjjjj", "bbbbbbbb", started=time.time(), cert=cert, key=cert
    )
    save_classroom(classroom)
    yield classroom
    await end_server()


def server_pid():
    return int((class_folder() / "server.lock").read_text())


async def join(browser, classroom, name):
    page = await (await browser.new_context(ignore_https_errors=True)).new_page()
    await page.goto(join_address(classroom))
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()
    return page


def test_start_waits_for_the_labs_and_others_are_added(monkeypatch, capsys):
    async def engine_info():
        return {"MemTotal": 16 * 2**30, "NCPU": 4}

    async def group():
        return "a"

    async def no_lab(classroom):
        pass

    monkeypatch.setattr(verb, "choose_group", group)
    monkeypatch.setattr(verb, "_fetch_engine_info", engine_info)
    monkeypatch.setattr(verb, "_set_up_instructor_lab", no_lab)
    try:
        assert cli.main(["class", "start", "2", "--lesson", "8", "--listen", "127.0.0.1", "--allow-no-isolation"]) == 0
        printed = capsys.readouterr().out
        assert join_address(load_classroom()) in printed and "2 labs are ready." in printed
        assert cli.main(["class", "add", "1"]) == 0
        assert "3 labs are ready." in capsys.readouterr().out
        assert cli.main(["class", "--json"]) == 0
        board = json.loads(capsys.readouterr().out)
        assert (board["free"], board["ready"]) == (3, 3)
    finally:
        asyncio.run(end_server())


@pytest.fixture
async def browser():
    expect.set_options(timeout=30_000)
    async with async_playwright() as playwright:
        launched = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        yield launched
        await launched.close()


@pytest.fixture
async def instructor(classroom, browser):
    """The board's web page."""
    await ensure_server()
    page = await browser.new_page(ignore_https_errors=True)
    await page.goto(board_address(classroom))
    return page


async def test_instructor_gives_a_lab_back_and_a_name_does_not(classroom, browser, instructor):
    name = "<i>Ada</i>"
    laptop = await join(browser, classroom, name)
    await expect(laptop.locator("#who")).to_have_text(name)
    tablet = await join(browser, classroom, name)
    await expect(tablet.locator("#problem")).to_contain_text("for your personal address")

    await instructor.get_by_role("button", name=name).click()
    await instructor.get_by_role("button", name="Show personal address").click()
    answer = instructor.locator("#personal-address")
    await expect(answer).to_contain_text(f"only to {name}.")
    await tablet.goto((await answer.inner_text()).split()[0])
    await expect(tablet.locator("#who")).to_have_text(name)
    await expect(laptop.locator("#notice")).to_contain_text("on another device")


async def test_page_warns_before_a_pause(instructor):
    await instructor.get_by_role("button", name="Ben").click()
    question = instructor.get_by_role("dialog")
    for button, answer in (("Pause all", "Cancel"), ("Pause", "Pause")):
        await instructor.get_by_role("button", name=button, exact=True).click()
        await expect(question).to_contain_text("closes their shells")
        await question.get_by_role("button", name=answer).click()
    await expect(instructor.locator("#rows")).to_contain_text("‖ paused")
    assert [participant.paused for participant in load_classroom().participants] == [False, True]
    await instructor.get_by_role("button", name="Resume all").click()
    await expect(instructor.locator("#rows")).not_to_contain_text("‖ paused")


async def test_class_continues_after_its_server_was_killed(classroom):
    expect.set_options(timeout=30_000)
    board = await ensure_server()
    assert board.address == join_address(classroom)
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        errors = []
        instructor = await browser.new_page(ignore_https_errors=True)
        instructor.on("pageerror", lambda error: errors.append(str(error)))
        await instructor.goto(board_address(classroom))
        ada = await join(browser, classroom, "Ada")
        await expect(instructor.get_by_role("button", name="<b>Ben</b>")).to_be_visible()
        await instructor.get_by_role("button", name="Ada").click()
        # Her console is open once its lesson is on the board.
        await expect(instructor.locator("#rows")).to_contain_text("Welcome")
        for key in ("]", "]", "]", "]", "r"):
            await ada.keyboard.press(key)
        async with asyncio.timeout(30):
            while not (await ada.request.get(f"{ada.url}runbook")).ok:
                await asyncio.sleep(0.2)
        await expect(instructor.locator("#cluster")).to_have_text("reading…")
        await ada.keyboard.press("?")
        await ada.keyboard.press("a")
        await expect(instructor.get_by_role("button", name="? Ada")).to_be_visible()
        await ada.get_by_role("button", name="I no longer need help").click()
        await expect(instructor.get_by_role("button", name="? Ada")).to_be_hidden()
        await ada.get_by_role("button", name="Ask for help").click()
        await expect(instructor.get_by_role("button", name="? Ada")).to_be_visible()
        await instructor.get_by_role("button", name="Helped").click()
        await expect(instructor.get_by_role("button", name="? Ada")).to_be_hidden()

        async with instructor.expect_popup() as popup:
            await instructor.get_by_role("link", name="Watch the console").click()
        await expect((await popup.value).locator("#who")).to_have_text("Ada: you are watching")
        await expect(instructor.locator("#diagnosis")).to_contain_text("KeyError: 'data_dir'")
        await expect(instructor.locator("#diagnosis")).to_contain_text("patroni.yaml, line 62")
        await (await popup.value).close()

        await instructor.get_by_role("button", name="Message to all").click()
        await instructor.get_by_label("Message to all participants").fill("We continue at two")
        await instructor.get_by_role("button", name="Send").click()
        await expect(instructor.locator("#answer")).to_have_text("The message was sent to 2 participants.")

        await instructor.locator("#participant").get_by_role("button", name="Move to a lesson").click()
        await instructor.locator("#lesson").select_option("failover")
        await instructor.get_by_role("button", name="Move", exact=True).click()
        await expect(instructor.locator("#answer")).to_have_text("Moving Ada to lesson 15.")

        os.kill(server_pid(), signal.SIGKILL)
        await expect(instructor.locator("#problem")).to_contain_text("No connection to the class")
        await ensure_server()
        assert [each.name for each in load_classroom().participants] == ["Ada", "<b>Ben</b>"]
        # Both pages reconnect by themselves.
        await expect(instructor.locator("#problem")).to_be_empty()
        await expect(instructor.locator("#place")).to_have_text("class-a2")
        await expect(ada.locator("#notice")).to_be_hidden()

        await instructor.close()
        await end_server()
        # The reason stays, and not only a lost connection.
        await expect(ada.locator("#reason")).to_have_text(ENDED)
        async with ada.expect_download() as started:
            await ada.get_by_role("link", name="Save your handout").click()
        assert "Ada" in Path(await (await started.value).path()).read_text()
        assert errors == []
        await browser.close()
