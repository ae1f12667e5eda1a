"""Both copies of the whole course in a real browser, on a phone and on paper."""

import re

import pytest
from playwright.async_api import async_playwright

from pghalab.commands.lesson_selection import select_lessons
from pghalab.presenter.handout import to_instructors_copy, to_participants_copy
from pghalab.presenter.playlist import create_playlist
from tests.support.course.sample_steps import ASKS, READ, REPAIR
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.course import write_course
from tests.support.web.browser import PHONE, chromium

PAPER = {"width": 672, "height": 1000}
"""The pixels of an A4 page within its margins."""
LIST_CUT_OFF = """selector => [...document.querySelectorAll(selector)]
    .filter(block => block.scrollWidth > block.clientWidth + 1).map(block => block.textContent.slice(0, 200))"""
LIST_KEPT_WITH_NEXT = """selector => [...document.querySelectorAll(selector)]
    .filter(block => getComputedStyle(block).breakAfter == "avoid").map(block => block.textContent.slice(0, 200))"""
PDF_PAGE = re.compile(rb"/Type /Page\b")
PLAYLIST = select_lessons(shipped_course(), (), has_optional=True)


@pytest.fixture
async def page():
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        yield await browser.new_page(viewport=PHONE)
        await browser.close()


@pytest.mark.parametrize("copy", [to_participants_copy, lambda playlist: to_instructors_copy(playlist, 0)])
async def test_nothing_is_cut_off(page, copy):
    await page.set_content(copy(PLAYLIST))
    await page.evaluate("document.querySelectorAll('details').forEach(fold => fold.open = true)")
    # On a screen, a wide table scrolls by itself.
    assert await page.evaluate(LIST_CUT_OFF, "html, pre:not(.table)") == []
    await page.set_viewport_size(PAPER)
    await page.emulate_media(media="print")
    assert await page.evaluate(LIST_CUT_OFF, "html, section, pre, table") == []


async def test_solution_is_folded_on_a_screen_and_after_the_lesson_on_paper(page, tmp_path):
    await page.set_content(to_participants_copy(create_playlist(write_course(tmp_path, REPAIR), ())))
    solution = "start etcd"
    on_screen = await page.inner_text("body")
    assert solution not in on_screen and "*" not in on_screen
    await page.locator("summary", has_text="Solution").click()
    assert (await page.inner_text("body")).count(solution) == 1
    await page.emulate_media(media="print")
    lesson, _, answers = (await page.inner_text("body")).partition("\nAnswers to lesson 1\n")
    assert "Step 1*" in lesson and solution not in lesson and solution in answers


async def test_question_ends_its_page_in_the_participants_copy(page, tmp_path):
    playlist = create_playlist(write_course(tmp_path, ASKS, READ), ())
    # After the contents come the question, the next step and the answers.
    await page.set_content(to_participants_copy(playlist))
    assert len(PDF_PAGE.findall(await page.pdf())) == 4
    await page.set_content(to_instructors_copy(playlist, 0))
    assert len(PDF_PAGE.findall(await page.pdf())) == 2


async def test_page_can_end_after_each_step(page):
    """Otherwise, Chromium breaks the next step between its heading and its note."""
    await page.set_content(to_instructors_copy(PLAYLIST, 0))
    await page.emulate_media(media="print")
    assert await page.evaluate(LIST_KEPT_WITH_NEXT, "section :last-child") == []
