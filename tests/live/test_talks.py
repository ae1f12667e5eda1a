"""The talks that the manual offers, presented with a remote on a new lab."""

import operator
import re
import shlex
from collections import Counter
from contextlib import asynccontextmanager
from functools import reduce

import pytest
from playwright.async_api import expect

from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.settings import save_settings
from pghalab.presenter.audience.process import PageProcess
from pghalab.presenter.warnings import PAUSED
from tests.recorders.drawing import open_browser
from tests.support.live.talk import (
    BACK,
    ESCAPE,
    MAX_STEP_SECONDS,
    NEXT,
    Speaker,
    awaits_click,
    measure_waits,
    open_projector,
)
from tests.support.paths import ROOT

MANUAL = (ROOT / "docs/presenting.md").read_text(encoding="utf-8")
MAX_CLICKS_PER_MINUTE = 3
SIZE = (100, 28)
LEAVE_SHELL = "\x1d"
KEY_SECONDS = 60.0


@pytest.fixture
async def lab(make_settings):
    settings = await make_settings(5)
    save_settings(settings)
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text("[demo]\nspeed = 8\n", encoding="utf-8")
    return settings.name


async def give_talk(lab, minutes, interrupt=None):
    """Present a talk of the manual, which `interrupt` may begin, and return its projector."""
    arguments, planned = re.search(rf"`pghalab demo ([^`]* --minutes {minutes})` \| (\d+) ", MANUAL).groups()
    async with open_projector(lab, *shlex.split(arguments), size=SIZE) as projector:
        speaker = Speaker(projector)
        if interrupt is not None:
            await interrupt(speaker)
        await speaker.present()
        projector.screen.until(lambda screen: "Thank you" in screen, "the end")
    first = projector.received[0]
    assert speaker.pages[0][0].phase == "title" and "Jorge" in speaker.pages[0][1]
    assert round(first.planned / 60) == int(planned) < minutes == first.slot.seconds / 60
    assert len(speaker.pages) <= MAX_CLICKS_PER_MINUTE * int(planned)
    assert not [status.step for status in projector.received if status.is_left_out]
    print(f"\n{minutes} minutes: {len(speaker.pages)} clicks; waits: {measure_waits(projector.timeline)[:20]}")
    return projector


def list_findings(projector):
    return {(status.step, finding.problem) for status in projector.received for finding in status.findings}


async def test_talk_of_the_manual_fits_its_slot(lab):
    assert not list_findings(await give_talk(lab, 20))


async def begin_detour(projector, lesson):
    projector.screen.press("j")
    projector.screen.until(lambda text: "Select a lesson" in text, "the lessons")
    projector.screen.press(f"{lesson}\r")
    return await projector.until(lambda now: now.detour, KEY_SECONDS)


async def end_detour(projector):
    projector.screen.press(ESCAPE)
    return await projector.until(lambda now: not now.detour, KEY_SECONDS)


@asynccontextmanager
async def open_audience_page(lab):
    page_process = PageProcess(lab)
    url, *_ = await page_process.start("127.0.0.1")
    try:
        async with open_browser() as browser:
            page = await browser.new_page()
            await page.goto(url)
            yield page
    finally:
        await page_process.stop()


@pytest.mark.soak
@pytest.mark.timeout(3600)
async def test_detours_repeat_no_command_and_keep_the_votes(lab):
    async def leave_switchover(speaker):
        projector = speaker.projector
        speaker.click(await speaker.present_until("switchover-pgha2", "ready"))
        await projector.until(lambda now: now.phase == "running", KEY_SECONDS)
        assert "still running" in (await begin_detour(projector, 2)).detour
        assert (await end_detour(projector)).step == "switchover-pgha2"
        await speaker.present_until("switchover-pgha2", "result")

    async def leave_vote(speaker):
        projector = speaker.projector
        status = await projector.until(lambda now: now.confirmation or awaits_click(now), MAX_STEP_SECONDS)
        if status.confirmation:
            projector.screen.press(BACK + BACK)
        async with open_audience_page(lab) as page:
            await speaker.present_until("failover-question", "text")
            await page.locator("article[aria-current] .question button").nth(1).click()
            await projector.until(lambda now: now.question.votes == (0, 1, 0), KEY_SECONDS)
            detour = await begin_detour(projector, 2)
            await expect(page.locator("article[aria-current]")).to_contain_text(detour.title)
            question = (await end_detour(projector)).question
            assert (question.votes, question.revealed) == ((0, 1, 0), False)
            projector.screen.until(lambda text: "1 vote" in text, "the open vote")
            await expect(page.locator("article[aria-current] .question button")).to_have_count(3)

    for interrupt in (leave_switchover, leave_vote):
        projector = await give_talk(lab, 45, interrupt)
        assert not list_findings(projector)
        # A status has only the last commands.
        windows = [Counter(command.step for command in status.commands) for status in projector.received]
        entered = reduce(operator.or_, windows)
        assert entered["switchover-pgha2"] == 1 == max(entered.values()), entered


async def vote(speaker, lab):
    projector = speaker.projector
    await speaker.wait_for_page()
    async with open_audience_page(lab) as page:
        current = page.locator("article[aria-current]")
        await expect(current).to_contain_text("Jorge Torralba")
        projector.screen.until(lambda screen: page.url.rstrip("/") in screen, "the address on the title page")
        await speaker.present_until("failover-question", "text")
        await current.locator(".question button").nth(1).click()
        await projector.until(lambda now: now.question.votes == (0, 1, 0), KEY_SECONDS)
        await speaker.present_until("failover-measure", "result")
        await expect(current).to_contain_text("longest gap")


async def forget_pause(speaker):
    """Pause Patroni in the presenter's shell, so that the old leader cannot return, and repair that."""
    projector = speaker.projector
    screen = projector.screen
    await speaker.present_until("failover-list", "result")
    screen.press("s")
    screen.until(lambda text: ":~$" in text and "patronictl" not in text, "the presenter's shell")
    screen.press("patronictl pause\r")
    screen.until(lambda text: "Success" in text, "the pause", KEY_SECONDS)
    screen.press(LEAVE_SHELL)
    await projector.until(lambda now: PAUSED in now.warnings and not now.switches.own_shell, KEY_SECONDS)
    speaker.click(await speaker.present_until("failover-return", "ready"))
    await projector.until(lambda now: any("patronictl" in finding.fix for finding in now.findings), MAX_STEP_SECONDS)
    screen.press("m")
    status = await projector.until(lambda now: now.phase == "result" or now.confirmation, MAX_STEP_SECONDS)
    assert (status.step, status.confirmation) == ("failover-return", None)
    assert [command.step for command in status.commands].count("failover-kill") == 1


async def take_detour(speaker):
    projector = speaker.projector
    place = await speaker.wait_for_page()
    await begin_detour(projector, 14)
    while not (status := await speaker.wait_for_page()).confirmation:
        speaker.click(status)
    assert "is unfinished" in status.confirmation.question and status.commands == place.commands
    projector.screen.press(NEXT)
    await projector.until(lambda now: not now.confirmation, KEY_SECONDS)
    status = await end_detour(projector)
    assert (status.step, status.phase) == (place.step, place.phase)


async def turn_back(speaker):
    """Go back until the old leader is dead again, although it has returned."""
    screen = speaker.projector.screen
    await speaker.present_until("failover-compare", "text")
    pages = []
    for _ in range(10):
        shown = screen.screen
        screen.press(BACK)
        screen.until(lambda text, shown=shown: text != shown and "EARLIER" in text, "an earlier page")
        status = await speaker.wait_for_page()
        pages.append((status.title, screen.screen))
    assert any(title == "Start the old leader" and "stopped" in text for title, text in pages)
    screen.press(ESCAPE)
    await speaker.projector.until(lambda now: not now.looking, KEY_SECONDS)


@pytest.mark.soak
@pytest.mark.timeout(7200)
async def test_talks_follow_each_other_on_one_lab(lab):
    async def interrupt(speaker):
        await vote(speaker, lab)
        await forget_pause(speaker)
        await take_detour(speaker)
        await turn_back(speaker)

    async def go_back(speaker):
        projector = speaker.projector
        status = await projector.until(lambda now: now.confirmation, MAX_STEP_SECONDS)
        assert status.phase == "title" and "past the start of lesson 7" in status.confirmation.question
        projector.screen.until(lambda text: "twice is yes" in text, "the question")
        projector.screen.press(BACK + BACK)
        await projector.until(lambda now: not now.confirmation, KEY_SECONDS)

    first = await give_talk(lab, 90)
    await give_talk(lab, 20, interrupt)
    second = await give_talk(lab, 90, go_back)
    assert not list_findings(first) and not list_findings(second)
    entered = [{command.step for command in talk.received[-1].commands} for talk in (first, second)]
    assert entered[0] == entered[1]
