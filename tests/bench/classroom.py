"""A class of four on one machine: how soon its labs are ready, and what its participants wait for."""

import asyncio
import itertools
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from playwright.async_api import async_playwright

from tests.support.terminal.lesson_screen import shows_empty_nodes
from tests.support.web.browser import Browser, chromium

PLACES = 4
LETTERS_PER_LINE = 25
LINES = 10
"""All participants together press 1,000 keys, so that a single one does not decide the 99th percentile."""
IDLE_SECONDS = 20
CLOCK = os.sysconf("SC_CLK_TCK")


class ConsoleFigures(NamedTuple):
    """The waits of all participants, and the average needs of one console."""

    opening_seconds: list[float]
    key_seconds: list[float]
    idle_core_share: float
    memory_bytes: float


def run_class(*words):
    """Run `pghalab class`, and return its output and the seconds that it took."""
    began = time.perf_counter()
    argv = [sys.executable, "-m", "pghalab", "class", *words]
    done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    if done.returncode:
        raise RuntimeError(f"pghalab class {' '.join(words)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout, time.perf_counter() - began


def measure_class(instructor_lab):
    """Return the seconds for each further lab, and the figures of the consoles."""
    options = ("--lesson", "8", "--listen", "127.0.0.1", "--lab", instructor_lab.name, "--force")
    printed, _ = run_class("start", "1", *options)
    try:
        # The figures are those of the participants alone.
        instructor_lab.pghalab("down")
        _, seconds = run_class("add", str(PLACES - 1), "--force")
        address = re.search(r"https://\S+", printed)[0]
        return seconds / (PLACES - 1), asyncio.run(_measure_consoles(address))
    finally:
        run_class("stop", "--yes")


async def _measure_consoles(address):
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        participants = [await _join(browser, address, f"Participant {number}") for number in range(PLACES)]
        openings = await asyncio.gather(*(_open_shell(page, shown) for page, shown in participants))
        latencies = await asyncio.gather(*(_type(page, shown) for page, shown in participants))
        consoles = _find_consoles()
        before = [_processor_time(each) for each in consoles]
        await asyncio.sleep(IDLE_SECONDS)
        used = sum(_processor_time(each) for each in consoles) - sum(before)
        memory = sum(int(re.search(r"VmRSS:\s+(\d+)", (each / "status").read_text())[1]) for each in consoles)
        await browser.close()
    return ConsoleFigures(
        opening_seconds=openings,
        key_seconds=list(itertools.chain.from_iterable(latencies)),
        idle_core_share=used / IDLE_SECONDS / PLACES,
        memory_bytes=memory * 1024 / PLACES,
    )


async def _join(browser, address, name):
    """Join, and run the first step of the lesson."""
    context = await browser.new_context(viewport={"width": 1280, "height": 800}, ignore_https_errors=True)
    page, shown = await Browser(context, []).open(address)
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()
    await shown.until(lambda: shows_empty_nodes(shown.text))
    await shown.until_shown("Start etcd on pgha1")
    await page.keyboard.press("r")
    await shown.until(lambda: "✓ done" in shown.text, 60)
    return page, shown


async def _open_shell(page, shown):
    """Open a shell on a node, and return the seconds until it has echoed a first key."""
    began = time.perf_counter()
    await page.keyboard.press("s")
    # The step's own command is shown behind a prompt too, so only an echo proves that the shell is open.
    await page.keyboard.press("x")
    await shown.until(lambda: _shows_letters(shown, 1))
    return time.perf_counter() - began


async def _type(page, shown):
    """Type into the open shell, and return the seconds from each key to its display."""
    latencies = []
    for _ in range(LINES):
        await page.keyboard.press("Control+u")
        await shown.until(lambda: not _shows_letters(shown, 1))
        for count in range(1, LETTERS_PER_LINE + 1):
            # As fast as a person types.
            await asyncio.sleep(0.2)
            pressed = time.perf_counter()
            await page.keyboard.press("x")
            await shown.until(lambda count=count: _shows_letters(shown, count))
            latencies.append(time.perf_counter() - pressed)
    return latencies


def _shows_letters(shown, count):
    return re.search(r"@pgha1\S*[$#] " + "x" * count, shown.text)


def _find_consoles():
    """Return the folders in /proc of the participants' consoles."""
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            words = (folder / "cmdline").read_bytes().split(b"\0")
        except OSError:
            continue  # the process has ended
        if b"pghalab.classroom.participant" in words:
            found.append(folder)
    return found


def _processor_time(process):
    fields = (process / "stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / CLOCK
