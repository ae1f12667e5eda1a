"""Take the manual's pictures of a class: `python -m tests.recorders.class_pictures`.

It writes `class.png` and `participant.png` in `docs`. The board shows the participants of the tests, and the console
the recorded course. It needs Chromium and Pillow (`pip install pillow`), but no lab.
"""

import asyncio
import tempfile
from pathlib import Path

from playwright.async_api import async_playwright

from tests.browser import chromium
from tests.recorded_class import JOIN, RecordedClass
from tests.recorders.console_pictures import draw, write_png
from tests.ui.console import until
from tests.ui.test_class_board import board_app, served, shown

STEP = ("Escape", "Tab", "G", "Enter")
"""The keys that open the last lesson."""


async def take_board():
    """Return a picture of the board in the terminal, as SVG."""
    with tempfile.TemporaryDirectory() as name:
        app = board_app(Path(name))
        async with served(Path(name)), app.run_test(size=(120, 26)) as pilot:
            await until(pilot, lambda: "Team Lisbon" in shown(app))
            return app.export_screenshot(title="pghalab class")


async def take_participant():
    """Return a picture of a participant's browser, as PNG."""
    recorded = RecordedClass(places=1)
    recorded.title = "PostgreSQL high availability"
    base = await recorded.start()
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page(viewport={"width": 1300, "height": 800})
        await page.goto(f"{base}/{JOIN}/")
        await page.get_by_label("Your name").fill("Team Oslo")
        await page.get_by_role("button", name="Join").click()
        await asyncio.sleep(8)
        for key in STEP:
            await page.keyboard.press(key)
            await asyncio.sleep(1)
        await asyncio.sleep(3)
        picture = await page.screenshot()
        await browser.close()
    await recorded.stop()
    return picture


async def main():
    (board,) = await draw([await take_board()], 1300)
    for name, picture in (("class", board), ("participant", await take_participant())):
        write_png(name, picture)


if __name__ == "__main__":
    asyncio.run(main())
