"""The screen of a night on a lab in memory."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager
from functools import partial

from pghalab.commands import night_launcher
from pghalab.course import figures
from pghalab.course.checks import probe
from pghalab.course.parsing.loader import load_course
from pghalab.lab.types import CommandResult, Output, ProgressLine
from pghalab.oncall import session
from pghalab.oncall.night import list_nights
from pghalab.screens.oncall.app import NightApp
from tests.support import waiting
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.shell import EchoTerminal
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.fake_lab.wired import Wired

MINUTES = 7
STEP = """## {1}

{2}

```yaml step
id: {0}
kind: command
node: pgha4
command: night {0}{4}
hints: [Ask who leads., Look at `pgha2`., Copy the replica again.]
checks:
  - output: {{contains: [{3}]}}
    within: 0.1
```
"""
STEPS = (
    ("prepare", "Prepare the night", "", "ready", ""),
    (
        "begin", "23:00. No replica has the latest orders",
        "The phone wakes you. The shop sells, but if its server dies now, the orders of this evening are gone.\n\n"
        "- You are on pgha4, and `ssh` reaches every server.\n- When all is safe, go back to bed: type `exit`.",
        "begun", "",
    ),
    ("solution", "One way to save the orders", "A new copy has every order.", "solved", " {{leader}}"),
    ("ending", "The machine of the leader dies", "", "sells", ""),
    ("count", "The morning after", "Never write a server's name into a **runbook**.", "0 orders lost", ""),
)  # fmt: skip
NIGHT = f"""---
id: dark
title: No replica has the latest orders
minutes: {MINUTES}
moments:
  'patronictl.* list': Here you could see *who* leads.
---
""" + "\n".join(STEP.format(*step) for step in STEPS)


class Player:
    """A night whose preparation, ending and stop last until the test lets them end."""

    def __init__(self, folder, monkeypatch):
        (folder / "course.yaml").write_text("id: acme\ntitle: Ours\ncredit: Acme\n")
        (folder / "01-dark.md").write_text(NIGHT)
        course = load_course(folder)
        self.lab = FakeLab()
        sources = FakeSources()
        monkeypatch.setattr(probe, "ProbeSources", lambda: sources)
        Wired(self.lab, sources, monkeypatch)
        self.node = self.lab.nodes["pgha4"]
        self.node.script = self._run
        self.node.opens = EchoTerminal
        self.node.answers |= {
            "postgres/note": "17:20  I took [bold]pgha3[/] out.\x1b[31m\n",
            "postgres/runbook": "A REPLICA IS BEHIND\n1. Delete its data.\n2. Wait.\n",
        }
        self.initial_state_ready = asyncio.Event()
        self.can_stop = asyncio.Event()
        self.can_stop.set()
        self.ending = asyncio.Queue()
        """The lines of the ending; None ends it."""
        self.count = "0 orders lost, 31 s without the shop"
        self.node.answers[figures.READ] = json.dumps({self.count: {"outage": 31, "lost": 0}})
        self._limits = []
        self.is_built = False
        """The lab has the night's snapshot."""
        stop = self.lab.stop
        timeout = asyncio.timeout

        @asynccontextmanager
        async def open_lab(*arguments):
            self.lab.put("running")
            cluster_of_three(self.lab, sources)
            # Without a leader key, the solution keeps its placeholder.
            sources.dcs.clear()
            yield self.lab

        async def restore_initial_state(lab, runner, night, report, *, wipe):
            report(ProgressLine("", 1, 4, "starting the nodes"))
            report("pgha2 is behind\n")
            report(ProgressLine("", 4, 4, ""))
            await self.initial_state_ready.wait()
            self.is_built = True

        async def has_initial_snapshot(lab, runner, night):
            return self.is_built

        async def stop_slowly():
            await self.can_stop.wait()
            await stop()

        def note_limit(seconds):
            limit = timeout(seconds)
            if seconds == 60 * MINUTES:
                self._limits.append(limit)
            return limit

        self.lab.stop = stop_slowly
        monkeypatch.setattr(night_launcher, "open_lab_for_course", open_lab)
        monkeypatch.setattr(session, "restore_initial_state", restore_initial_state)
        monkeypatch.setattr(session, "has_initial_snapshot", has_initial_snapshot)
        monkeypatch.setattr(asyncio, "timeout", note_limit)
        self.app = NightApp(*list_nights(course), partial(night_launcher.open_night_lab, course))

    async def _run(self, node, command):
        if command == "night ending":
            while (line := await self.ending.get()) is not None:
                yield Output("stdout", f"{line}\n")
        elif command.startswith("night "):
            yield Output("stdout", f"{self.count if command == 'night count' else 'begun'}\n")
        elif "writer" in command:
            await asyncio.Event().wait()
        yield CommandResult("exited", 0, 0.1)

    @property
    def attempt(self):
        """The current attempt."""
        return self.app.session.attempt

    def reach_deadline(self):
        """Let the player's time end now."""
        self._limits[-1].reschedule(asyncio.get_running_loop().time())

    def end(self, *lines):
        """Let the ending print its last lines."""
        for line in (*lines, None):
            self.ending.put_nowait(line)

    async def wake(self):
        """End the preparation, and wait for the prompt."""
        self.initial_state_ready.set()
        await begin_night(self.app)
        await see(self.app, " left", "$ ")


async def begin_night(app, seconds=30.0):
    """Wait for the lab, and press Enter if the night waits after its build."""
    await waiting.until(lambda: app.error or app.session.is_waiting or app.session.shell is not None, seconds)
    if app.session.is_waiting:
        await see(app, "Begin the night", seconds=seconds)
        app.simulate_key("enter")


def read_screen(app):
    """Return the text that is painted."""
    return "\n".join(strip.text for strip in app.screen._compositor.render_strips())


async def see(app, *texts, seconds=30.0):
    """Wait until all texts are painted."""

    def is_painted():
        if error := getattr(app, "error", None):
            raise error
        return all(text in read_screen(app) for text in texts)

    try:
        await waiting.until(is_painted, seconds)
    except (AssertionError, TimeoutError):
        raise AssertionError(f"{texts} are not on the screen:\n{read_screen(app)}") from None
