"""The console on a lab in memory, and functions that wait for its text."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from pathlib import Path

from textual.command import CommandPalette
from textual.widgets import OptionList, Static

from pghalab.app import PghalabApp
from pghalab.lab.types import CommandResult, Output
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.widgets.lesson.key_hints import KeyHints
from tests.support import waiting
from tests.support.fake_lab.backend import SessionHarness
from tests.support.ui import screen_text

COURSE = Path(__file__).parent / "course"
DATA_NODES = ("pgha1", "pgha2", "pgha3")


@dataclass
class Console(SessionHarness):
    """A console on a lab in memory, by default with the small course of the tests."""

    lessons: Path = COURSE
    kind: type[PghalabApp] = PghalabApp

    def __post_init__(self):
        self.app = self.kind(connect=self.connect, lessons=self.lessons)
        shutdown = self.app._shutdown

        async def close():
            # The end of a test closes the console as a user does.
            if not self.app._is_exiting:
                await self.app.session.close()
            await shutdown()

        self.app._shutdown = close

    async def connect(self, lab_name, course):
        """Connect to nodes that run the commands of the small course."""
        for node in self.lab.nodes.values():
            node.script = node.script or self._run_command
        return await super().connect(lab_name, course)

    def _run_command(self, node, command):
        if "etcd --config-file" in command:
            self.start_etcd()
        return [Output("stdout", "started\n"), CommandResult("exited", 0, 0.2)]

    def start_etcd(self, *names):
        """Run etcd on some nodes, by default on those that the lesson asks for."""
        for name in names or DATA_NODES:
            self.lab.nodes[name].processes["etcd"] = "postgres"

    def end_etcd(self, *names):
        """End etcd on some nodes, by default on those that the lesson asks for."""
        for name in names or DATA_NODES:
            self.lab.nodes[name].processes.pop("etcd", None)


async def until(pilot, condition, seconds=60.0):
    """Wait until a condition holds, and everything is drawn."""
    try:
        await waiting.until(condition, seconds)
    except TimeoutError as error:
        error.add_note(painted(pilot))
        raise
    await pilot.pause()


async def opened(console, pilot):
    """Wait until the session is open and has evaluated the checks."""
    await until(pilot, lambda: console.opened)


def shown(console):
    """Return the text of every visible Static on the screen."""
    return "\n".join(str(part.content) for part in console.app.screen.query(Static) if part.display)


def painted(console):
    """Return the text that the terminal shows."""
    return screen_text.text(console.app)


def offered(console):
    """Return the keys in the last line of a lesson."""
    return str(console.app.screen.query_one(KeyHints).content)


def alerts(console):
    """Return the alerts of a lesson."""
    return str(console.app.screen.query_one("#alerts", Static).content)


def notified(console):
    """Return all notices so far."""
    return "\n".join(note.message for note in console.app._notifications)


async def at_step(console, pilot, step):
    """Open a step, wait until it is on the screen, and return the screen."""
    await opened(console, pilot)
    console.app.open_step(step)
    await until(pilot, lambda: isinstance(console.app.screen, LessonScreen) and console.app.screen.has_parts)
    await until(pilot, lambda: offered(console))
    return console.app.screen


def held_back(function):
    """Return an event, and the coroutine function, which now waits for the event."""
    gate = asyncio.Event()

    async def late(*args, **options):
        await gate.wait()
        return await function(*args, **options)

    return gate, late


async def open_first_hit(console, pilot, words, title):
    """Search for some words, and open the first hit once it has this title."""
    await pilot.press("slash")
    await until(pilot, lambda: isinstance(console.app.screen, CommandPalette))
    await pilot.press(*words)
    found = console.app.screen.query_one(OptionList)
    await until(pilot, lambda: found.option_count and title in str(found.options[0].prompt))
    await pilot.press("enter")
