"""Take the manual's pictures of the console, and the recording of a failover, on a real lab.

`python -m tests.recorders.console_pictures --lab NAME` writes `home.png`, `console.png` and `failover.gif` in `docs`.
It needs a lab on which `pghalab goto failover-kill` was run, Chromium and Pillow (`pip install pillow`). It kills the
leader. The README promises a failover in under half a minute, so check the gap in the last frame.
"""

import argparse
import asyncio
import io
import time
from pathlib import Path

from PIL import Image
from playwright.async_api import async_playwright
from textual import events

from pghalab.screens.lesson import LessonScreen
from pghalab.widgets.outline import Outline
from tests.bench.console import open_console
from tests.browser import chromium
from tests.ui.night import see
from tests.waiting import until

DOCS = Path(__file__).parents[2] / "docs"
STEP = "failover-kill"
COLUMNS, ROWS = 120, 41
FRAME_SECONDS = 0.8
LAST_FRAME = 6.0
"""Seconds for which the last frame stays."""
GIF_COLOURS, PNG_COLOURS = 48, 64


async def take_home_and_console(lab):
    """Return pictures of the home screen, and of a lesson with a shell, as SVG."""
    async with open_console(lab, (COLUMNS, ROWS)) as (app, pilot):
        await pilot.pause(3)
        await until(lambda: "part:nights" in [option.id for option in app.screen.query_one(Outline).options])
        # The nights are at the end of the list.
        await pilot.resize_terminal(COLUMNS, ROWS + app.screen.query_one(Outline).max_scroll_y)
        await pilot.pause(1)
        home = app.export_screenshot(title="pghalab")
        await pilot.resize_terminal(COLUMNS, ROWS)
        app.open_step(STEP)
        await until(lambda: isinstance(app.screen, LessonScreen), 60)
        await pilot.press("s")
        await until(lambda: any(shell.prompts for shell in app.session.shells.all), 60)
        app.screen.focused.post_message(events.Paste("patronictl list"))
        await pilot.press("enter")
        await see(app, "| Leader ", seconds=60)
        await pilot.pause(4)
        return home, app.export_screenshot(title="pghalab")


async def film_failover(lab):
    """Run the step that kills the leader; return each changed picture with the seconds for which it was shown."""
    frames = []
    async with open_console(lab, (COLUMNS, 34)) as (app, pilot):
        app.open_step(STEP)
        await until(lambda: isinstance(app.screen, LessonScreen), 60)
        await pilot.pause(2)
        frames.append((app.export_screenshot(title="pghalab"), time.monotonic()))
        await pilot.press("r")
        await pilot.pause(0.3)
        while app.session.task_runner.busy:
            frames.append((app.export_screenshot(title="pghalab"), time.monotonic()))
            await asyncio.sleep(FRAME_SECONDS)
        await pilot.pause(4)
        frames.append((app.export_screenshot(title="pghalab"), time.monotonic()))
    ends = [at for _, at in frames[1:]] + [frames[-1][1] + LAST_FRAME]
    return [(picture, end - at) for (picture, at), end in zip(frames, ends, strict=True)]


async def draw(pictures, width):
    """Return SVG pictures as PNG."""
    drawn = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        page = await browser.new_page(viewport={"width": width, "height": width})
        for picture in pictures:
            await page.set_content(f"<style>body {{ margin: 0 }} svg {{ width: {width}px }}</style>{picture}")
            drawn.append(await page.locator("svg").screenshot())
        await browser.close()
    return drawn


def write_png(name, png):
    """Write a picture of the manual."""
    # With few colours, the file has a third of the size. The default method turns a rare colour grey.
    image = Image.open(io.BytesIO(png)).convert("RGB").quantize(PNG_COLOURS, Image.Quantize.FASTOCTREE)
    image.save(DOCS / f"{name}.png", optimize=True)


def parse_lab(description):
    """Return the lab that the command line names."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--lab", default="pgha")
    return parser.parse_args().lab


def write_gif(path, frames):
    """Write PNG frames with their seconds as an animated GIF."""
    # All frames share the colours of the first one and of a later one, or they would flicker.
    images = [Image.open(io.BytesIO(png)).convert("RGB") for png, _ in frames]
    both = Image.new("RGB", (images[0].width, 2 * images[0].height))
    both.paste(images[0], (0, 0))
    both.paste(images[len(images) // 2], (0, images[0].height))
    palette = both.quantize(GIF_COLOURS)
    images = [image.quantize(palette=palette, dither=Image.Dither.NONE) for image in images]
    images[0].save(
        path, save_all=True, append_images=images[1:], duration=[int(seconds * 1000) for _, seconds in frames], loop=0,
        optimize=True,
    )  # fmt: skip


async def main():
    lab = parse_lab(__doc__)
    home, console = await take_home_and_console(lab)
    for name, picture in zip(("home", "console"), await draw([home, console], 1300), strict=True):
        write_png(name, picture)
    film = await film_failover(lab)
    pictures = await draw([picture for picture, _ in film], 1000)
    write_gif(DOCS / "failover.gif", list(zip(pictures, (seconds for _, seconds in film), strict=True)))


if __name__ == "__main__":
    asyncio.run(main())
