"""The sheet to keep, printed by a real browser."""

import re

from playwright.async_api import async_playwright

from pghalab.course.journal.sheet import format_sheet
from tests.support.course.shipped import shipped_course
from tests.support.web.browser import chromium


async def test_sheet_of_the_whole_course_fits_both_sides_of_one_sheet():
    course = shipped_course()
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page()
        await page.set_content(format_sheet(course, course.lessons))
        for paper in ("A4", "Letter"):
            assert len(re.findall(rb"/Type /Page\b", await page.pdf(format=paper))) <= 2, paper
