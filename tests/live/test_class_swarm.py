"""A class on two machines: participants go to the one with more room, and the second machine is killed once."""

import asyncio
import json
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import pytest
from playwright.async_api import async_playwright, expect

from pghalab.classroom.swarm.image import IMAGE, build_class_image
from pghalab.lab.settings import DEFAULT_IMAGE
from tests.support.live.swarm_machines import swarm_of_two
from tests.support.terminal.lesson_screen import shows_empty_nodes
from tests.support.web.browser import Browser, chromium

pytestmark = pytest.mark.soak
# A course with one node a lab, so that two labs and two engines fit on a small machine.
COURSE = Path(__file__).parents[2] / "examples/acme-backup/src/acme_backup"


@pytest.fixture
def machines(engine):
    if not shutil.which("dockerd") or not shutil.which("docker"):
        pytest.skip("dockerd or docker is not installed")
    # Not in pytest's folder: it would keep the engines' data.
    with (
        tempfile.TemporaryDirectory(prefix="pghalab-swarm-") as folder,
        swarm_of_two(Path(folder), engine.api.info()["Driver"]) as made,
    ):
        yield made


def copy_images(image, machine):
    """Do what `pghalab class start` suggests, without ssh."""
    with subprocess.Popen(["docker", "save", IMAGE, image], stdout=subprocess.PIPE) as save:
        machine.run("docker", "load", stdin=save.stdout, check=True)
    machine.api.tag(image, DEFAULT_IMAGE)


async def join(browser, errors, address, name):
    """Join the class, wait for the console, and return the host that serves it."""
    page, shown = await Browser(await browser.new_context(), errors).open(address)
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()
    await shown.until(lambda: "1 of 1 nodes up" in shown.text or shows_empty_nodes(shown.text), 120)
    return re.split("[/:]+", page.url)[1]


async def test_class_on_two_machines(engine, image, machines, tmp_path):
    expect.set_options(timeout=60_000)
    one, two = machines
    await build_class_image(engine, image, COURSE, print)
    await asyncio.to_thread(copy_images, image, one)
    course = ("--course", str(COURSE))
    started = await asyncio.to_thread(one.pghalab, *course, "class", "start", "2", "--swarm", "--http", "--force")
    assert f"docker save {IMAGE} {DEFAULT_IMAGE} | ssh two docker load" in started.stderr
    await asyncio.to_thread(copy_images, image, two)
    async with asyncio.timeout(600):
        while json.loads((await asyncio.to_thread(one.pghalab, "class", "--json")).stdout)["ready"] < 2:
            await asyncio.sleep(2)
    address, board = re.findall(r"http://\S+", started.stdout)[:2]

    browser_on_one = tmp_path / "browser"
    browser_on_one.write_text(f'#!/bin/sh\nexec nsenter -t {one.pid} -n {chromium()} "$@"\n')
    browser_on_one.chmod(0o755)
    errors = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=browser_on_one, args=["--no-sandbox"])
        instructor = await browser.new_page()
        await instructor.goto(board)
        joined = {await join(browser, errors, address, name): name for name in ("Ada", "Ben")}
        assert joined.keys() == {one.address, two.address}
        for name in ("Ada", "Ben"):
            await expect(instructor.get_by_role("button", name=name)).to_be_visible()

        await instructor.get_by_role("button", name=joined[two.address]).click()
        async with instructor.expect_popup() as opened:
            await instructor.get_by_role("link", name="Watch the console").click()
        watching = await opened.value
        await expect(watching.locator("#who")).to_contain_text("you are watching")
        assert re.fullmatch(rf"http://{two.address}:\d+/board/watch\?number=\d", watching.url)
        await watching.close()

        (server,) = two.api.containers(filters={"label": "pghalab.class"})
        two.api.kill(server["Id"])
        await expect(instructor.locator("#problem")).to_contain_text("two")
        await expect(instructor.locator("#problem")).to_be_empty()
        # The next server controls the labs of the killed one.
        await instructor.get_by_role("button", name=joined[two.address]).click()
        await instructor.get_by_role("button", name="Pause", exact=True).click()
        await instructor.locator("#yes").click()
        await expect(instructor.locator("#rows")).to_contain_text("‖ paused")
        await browser.close()

    stopped = await asyncio.to_thread(one.pghalab, "class", "stop", "--yes")
    assert stopped.returncode == 0
    folder = Path(re.search(r"\S*/handouts\S*", stopped.stdout)[0])
    assert list(folder.glob(f"* {joined[two.address]}.html"))
    assert f"{joined[two.address]}: The lab was on another machine, two." in (folder / "results.html").read_text()
    assert not one.api.services() and not one.api.secrets()
    until = time.monotonic() + 30
    while left := two.api.containers(all=True):
        assert time.monotonic() < until, left
        await asyncio.sleep(0.5)
