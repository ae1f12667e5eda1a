"""A class of four on one machine: how soon its labs are ready, and what its participants wait for."""

import asyncio
import itertools
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from playwright.async_api import async_playwright

from tests.browser import Browser, chromium

PLACES = 4
LETTERS = 40
IDLE_SECONDS = 20
CLOCK = os.sysconf("SC_CLK_TCK")


def run_class(*words):
    """Run `pghalab class`, and return its output and the seconds that it took."""
    began = time.perf_counter()
    argv = [sys.executable, "-m", "pghalab", "class", *words]
    done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    if done.returncode:
        raise RuntimeError(f"pghalab class {' '.join(words)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout, time.perf_counter() - began


def measure_class(instructor_lab):
    """Return the seconds for each further lab, the seconds from keys to their display, and for each console the share
    of a processor and the bytes of memory."""
    options = ("--lesson", "8", "--listen", "127.0.0.1", "--lab", instructor_lab.name, "--force")
    printed, _ = run_class("start", "1", *options)
    try:
        # The figures are those of the participants alone.
        instructor_lab.pghalab("down")
        _, seconds = run_class("add", str(PLACES - 1), "--force")
        address = re.search(r"http://\S+", printed)[0]
        return seconds / (PLACES - 1), *asyncio.run(_measure_consoles(address))
    finally:
        run_class("stop", "--yes")


async def _measure_consoles(address):
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        participants = [await _join(browser, address, f"Participant {number}") for number in range(PLACES)]
        latencies = list(itertools.chain(*await asyncio.gather(*(_type(*each) for each in participants))))
        consoles = _find_consoles()
        before = [_processor_time(each) for each in consoles]
        await asyncio.sleep(IDLE_SECONDS)
        used = sum(_processor_time(each) for each in consoles) - sum(before)
        memory = sum(int(re.search(r"VmRSS:\s+(\d+)", (each / "status").read_text())[1]) for each in consoles)
        await browser.close()
    return latencies, used / IDLE_SECONDS / PLACES, memory * 1024 / PLACES


async def _join(browser, address, name):
    """Join, and run the first step of the lesson."""
    page, shown = await Browser(await browser.new_context(viewport={"width": 1280, "height": 800}), []).open(address)
    await page.get_by_label("Your name").fill(name)
    await page.get_by_role("button", name="Join").click()
    await shown.until_shown("5 of 5 nodes up")
    await shown.until_shown("Start etcd on pgha1")
    await page.keyboard.press("r")
    await shown.until(lambda: "✓ done" in shown.text, 60)
    return page, shown


async def _type(page, shown):
    """Type into a shell on a node, and return the seconds from each key to its display."""
    await page.keyboard.press("s")
    await shown.until(lambda: re.search(r"@pgha1\S*[$#]", shown.text))
    latencies = []
    for number in range(1, LETTERS + 1):
        # As fast as a person types.
        await asyncio.sleep(0.2)
        pressed = time.perf_counter()
        await page.keyboard.press("x")
        await shown.until(lambda number=number: "x" * number in shown.text)
        latencies.append(time.perf_counter() - pressed)
    return latencies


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
