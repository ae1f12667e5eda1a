"""Turn the screens that Textual exports as SVG into the manual's PNG and GIF files."""

import io
from contextlib import asynccontextmanager

import pytest
from PIL import Image
from playwright.async_api import async_playwright

from tests.recorders.labs import RecordingFailed
from tests.support.web.browser import chromium

WIDTH = 1300
GIF_WIDTH = 1000
"""In pixels."""
GIF_COLOURS = 64
PNG_COLOURS = 64
_HAS_FONT = """() => new FontFace("probe", 'local("FiraCode-Regular")').load().then(() => true, () => false)"""


@asynccontextmanager
async def open_browser():
    """Yield a Chromium; raises RecordingFailed if there is none."""
    try:
        path = chromium()
    except pytest.skip.Exception:
        raise RecordingFailed("The pictures need Chromium. Install it, or set PGHALAB_CHROMIUM to its path.") from None
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=path, args=["--no-sandbox"])
        try:
            yield browser
        finally:
            await browser.close()


async def require_font():
    """Raise RecordingFailed unless a browser has the font of Textual's pictures. Another one would shift the text."""
    async with open_browser() as browser:
        page = await browser.new_page()
        if not await page.evaluate(_HAS_FONT):
            raise RecordingFailed(
                "The pictures need the font Fira Code. Install it: "
                "`apt-get install fonts-firacode`, or `brew install --cask font-fira-code`"
            )


async def draw(screens, width=WIDTH):
    """Return SVG pictures as PNG."""
    drawn = []
    async with open_browser() as browser:
        page = await browser.new_page(viewport={"width": width, "height": width}, offline=True)
        for screen in screens:
            await page.set_content(f"<style>body {{ margin: 0 }} svg {{ width: {width}px }}</style>{screen}")
            await page.evaluate("document.fonts.ready")
            drawn.append(await page.locator("svg").screenshot())
    return drawn


async def to_png(screen):
    """Return an SVG picture as a small PNG file."""
    return shrink(*await draw([screen]))


def shrink(png):
    """Return a PNG file with few colours, which has a third of the size."""
    # The default method turns a rare colour grey.
    image = _read(png).quantize(PNG_COLOURS, Image.Quantize.FASTOCTREE)
    image.save(file := io.BytesIO(), "PNG", optimize=True)
    return file.getvalue()


async def to_gif(frames):
    """Return SVG pictures, each with the seconds for which it is shown, as an animated GIF file."""
    images = [_read(png) for png in await draw([screen for screen, _ in frames], GIF_WIDTH)]
    # All frames share their colours, or they would flicker.
    width, height = images[0].size
    sheet = Image.new("RGB", (width, height * len(images)))
    for number, image in enumerate(images):
        sheet.paste(image, (0, number * height))
    palette = sheet.quantize(GIF_COLOURS, Image.Quantize.FASTOCTREE)
    first, *others = (image.quantize(palette=palette, dither=Image.Dither.NONE) for image in images)
    durations = [round(seconds * 1000) for _, seconds in frames]
    first.save(
        file := io.BytesIO(), "GIF", save_all=True, append_images=others, duration=durations, loop=0, optimize=True
    )
    return file.getvalue()


def _read(png):
    return Image.open(io.BytesIO(png)).convert("RGB")
