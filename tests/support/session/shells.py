"""Type into the console's shells on the lab in memory."""

import asyncio
from contextlib import asynccontextmanager

from pghalab.lab.types import LinkChanged
from pghalab.session.events import CommandTyped, ShellClosed, ShellLost, ShellOpened, ShellTrackingChanged
from tests.support.session.lifecycle import opened

SHELL = (ShellOpened, ShellLost, ShellClosed, ShellTrackingChanged)


class ShellTester:
    def __init__(self, harness, session, published):
        self.harness = harness
        self.session = session
        self.published = published
        self.drawn = b""

    def draw(self, data):
        self.drawn += data

    async def open(self, node="pgha2", user="postgres"):
        assert user in ("root", "postgres")
        shells = self.harness.lab.nodes[node].shells
        before = len(shells)
        shell = self.session.shells.open(node, "root" if user == "root" else "postgres", (80, 24), self.draw)
        await self.published.until(lambda: shell.state == "open")
        terminal = shells[before]
        terminal.prompt()
        await self.published.until(lambda: b"$ " in self.drawn)
        return shell, terminal

    def link(self, node, link, reason=""):
        found = self.harness.lab.nodes[node]
        found.link = link
        found.link_reason = reason
        self.harness.lab.tell(LinkChanged(node, link, reason))

    def shell_events(self):
        return [event for event in self.published.events if isinstance(event, SHELL)]

    async def wait_for_checks(self):
        await self.published.until(
            lambda: not any(task.get_name() == "checking a typed command" for task in asyncio.all_tasks())
        )

    async def type(self, terminal, command, printed="", status=0):
        before = len(self.typed)
        terminal.ran(command, printed, status)
        await self.published.until(lambda: len(self.typed) > before)
        await self.wait_for_checks()
        return self.typed[-1]

    @property
    def typed(self):
        return [event.run for event in self.published.events if isinstance(event, CommandTyped)]


@asynccontextmanager
async def shell_tester(harness, *steps):
    async with opened(harness, *steps) as (session, published):
        yield ShellTester(harness, session, published)
