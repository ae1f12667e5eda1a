"""The manual's pictures of a presentation."""

import asyncio

from playwright.async_api import expect

from pghalab.lab.host.paths import lab_folder
from pghalab.presenter.playlist import create_playlist
from pghalab.presenter.position import STOPS
from pghalab.presenter.screens.notes import NotesApp
from tests.bench.console import open_console
from tests.recorders.drawing import open_browser, shrink, to_png
from tests.recorders.labs import RecordingFailed, run_pghalab
from tests.recorders.screens import MAX_WAIT_SECONDS, export_screen, settle
from tests.support.ui.night import see
from tests.support.waiting import until

LESSON = "first-failure"
ESTIMATES = ("10", "5", "5", "60")
"""One for each viewer. The picture shows the page of the first one."""
PHONE = {"width": 667, "height": 375}
"""Held sideways, so that the output's longest line fits."""
DOWN_FOR = 2.0
"""Seconds without a write after which the notes are opened. The dead leader holds its key for about twenty more."""
PROJECTOR_SIZE = (100, 28)
SECONDS = 300.0


async def continue_to(presentation, step, phase):
    """Continue a presentation until a step is in this phase; raises RecordingFailed if it ends before."""
    async with asyncio.timeout(SECONDS):
        while (presentation.position.step.id, presentation.position.phase) != (step, phase):
            if presentation.position.phase in (*STOPS, "ended"):
                raise RecordingFailed(f"The presentation has not reached {step}. {presentation.position.problem}")
            # Earlier pictures have begun the lesson, so the presentation offers to go back. Their shop can stay open.
            presentation.confirmations.answer(False)
            presentation.press("next")
            await asyncio.sleep(0.2)


async def send_estimate(browser, url, estimate):
    """Return the page of a new viewer who has sent this estimate."""
    page = await browser.new_page(viewport=PHONE, device_scale_factor=2)
    await page.goto(url)
    await page.locator(".question input").fill(estimate)
    await page.keyboard.press("Enter")
    await expect(page.locator(".hint")).to_contain_text("You said")
    return page


async def take_notes(lab, title):
    """Return the notes of the step with this title, as SVG."""
    app = NotesApp(lab, lab_folder(lab))
    async with app.run_test(size=(100, 24)):
        await see(app, title, seconds=MAX_WAIT_SECONDS)
        await settle(app)
        return export_screen(app, lab, "pghalab notes")


async def take_page(page):
    """Return the page's header and its current step, once that compares the estimates, as PNG."""
    step = page.locator("article[aria-current]")
    await expect(step.locator(".values .value")).to_be_visible()
    # A short page has another layout, so measure on a tall one.
    await page.set_viewport_size({**PHONE, "height": 2 * PHONE["width"]})
    header = await page.locator("header").bounding_box()
    article = await step.bounding_box()
    margin = 12
    await page.set_viewport_size({**PHONE, "height": int(header["height"] + article["height"]) + 2 * margin})
    await step.evaluate("(step, top) => scrollBy(0, step.getBoundingClientRect().top - top)", header["height"] + margin)
    return await page.screenshot()


async def take_presentation(lab):
    """The projector, the notes and the audience's page, while a lesson is presented to a few viewers."""
    await run_pghalab(lab, "goto", LESSON)
    async with open_console(lab, PROJECTOR_SIZE) as (app, _), open_browser() as browser:
        playlist = create_playlist(app.session.state.course, [LESSON])
        app.present(playlist, start=playlist.steps[0])
        await until(lambda: app.presentation is not None)
        presentation = app.presentation
        await continue_to(presentation, "first-estimate", "text")
        url, *_ = await app.page_process.start("127.0.0.1")
        pages = [await send_estimate(browser, url, estimate) for estimate in ESTIMATES]
        await until(lambda: len(presentation.status.estimates_by_step.get("first-estimate", ())) == len(ESTIMATES))
        await continue_to(presentation, "first-kill", "running")
        state = app.session.state
        await until(
            lambda: any(writer.silent >= DOWN_FOR for writer in state.cluster.writes.value or ()), MAX_WAIT_SECONDS
        )
        await see(app, "expires in", "key was still valid", seconds=MAX_WAIT_SECONDS)
        projector = export_screen(app, lab, "pghalab demo")
        notes = await take_notes(lab, presentation.position.step.title)
        await continue_to(presentation, "first-measure", "result")
        phone = await take_page(pages[0])
        await app.page_process.stop()
        await continue_to(presentation, "first-onward", "text")
    return {"projector.png": await to_png(projector), "notes.png": await to_png(notes), "phone.png": shrink(phone)}
