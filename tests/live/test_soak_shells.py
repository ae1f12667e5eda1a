"""Shells of the console under load for PGHALAB_SOAK_MINUTES: large outputs, resizes, failovers.

No process may be left behind, and memory must not grow.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import random
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from pghalab.app import PghalabApp
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import save_settings
from pghalab.screens.lesson.shells import ShellArea
from pghalab.session.events import CommandTyped, NoticePosted
from tests.support.live.cluster import START_PATRONI, start_cluster
from tests.support.live.limits import MAX_PROOF_SECONDS
from tests.support.waiting import until

MINUTES = float(os.environ.get("PGHALAB_SOAK_MINUTES", "60"))
FILLED = 200
"""Rounds until the scrollback of five screens and Textual's caches are full."""
FEWEST = 20
"""Rounds for one measurement. Its lowest value counts, because the scrollback varies by tens of megabytes."""
GROWTH = 25e6
"""Allowed growth in bytes between the first and the last third."""
FLOODS = (
    "seq 1 100000",
    "head -c 300000 /dev/urandom",
    r"for i in $(seq 2000); do printf '\e]0;title\a\e]52;c;aGk=\a\e[%d;%dH\e[?1049h\e[2J\e[?1049l' $i $i; done",
    "head -c 200000 /dev/zero | tr '\\0' x",
    "cat /etc/services",
)
SIZES = ((80, 24), (120, 40), (200, 50), (60, 15), (160, 30))


class ConsoleTester:
    """The console with shells on each node of a lab."""

    def __init__(self, app, pilot, settings, engine):
        self.app = app
        self.pilot = pilot
        self.settings = settings
        self.engine = engine
        self.typed: list[tuple[str, str]] = []
        """Pairs of node and command."""
        self.errors: list[str] = []
        app.session.bus.listen(self._hear)

    def _hear(self, event):
        # The memory of the console is measured, and the event of a command has its whole output.
        if isinstance(event, CommandTyped):
            self.typed.append((event.run.node, event.run.command))
        elif isinstance(event, NoticePosted) and event.severity == "error":
            self.errors.append(event.text)

    @property
    def area(self):
        return self.app.screen.query_one(ShellArea)

    @property
    def lab(self):
        backend = self.app.session.state.backend
        assert backend is not None and isinstance(backend.lab, LocalLab)
        return backend.lab

    async def enter(self, shell, line, limit=60.0):
        """Type a command and wait until its end is reported."""
        view = self.area._views[shell.number]
        await until(lambda: shell.state == "open" and shell._parser._mark_parser.at_prompt and not view.backlog, limit)
        before = len(self.typed)
        # As in any terminal, what a binary asks the terminal is answered at the prompt: a search that such an answer
        # has begun is left (Ctrl+G), which would take the Enter, and what it has typed is taken away (Ctrl+U).
        shell.write(f"\x07\x15{line}\r".encode())

        def typed():
            return [command for node, command in self.typed[before:] if node == shell.node]

        try:
            await until(lambda: line in typed(), limit)
        except TimeoutError as error:
            terminal = view.terminal
            shown = "" if terminal is None else terminal.screen.text
            raise AssertionError(
                f"the end of {line!r} on {shell.node} was not told but {typed()};"
                f" {view.backlog} bytes wait, {shell.state}, {shell.untracked_reason or 'marked'}; it shows:\n{shown}"
            ) from error

    async def flood(self, chance):
        """Print large outputs in all shells at the same time, while the size changes."""
        shells = self.app.session.shells.all
        work = [asyncio.ensure_future(self.enter(shell, chance.choice(FLOODS))) for shell in shells]
        while not all(one.done() for one in work):
            self.area.select_next(1)
            await self.pilot.resize_terminal(*chance.choice(SIZES))
            await asyncio.wait(work, timeout=0.5)
        await asyncio.gather(*work)
        # Binary output may have changed the terminal's modes.
        for shell in shells:
            await self.enter(shell, "reset -I; stty sane")

    async def reopen(self, chance):
        """Close a shell with a running program, and open another one."""
        shell = chance.choice(self.app.session.shells.all)
        shell.write(b"vi\r")
        await shell.close()
        again = await self.area.open(shell.node, shell.user)
        await until(lambda: again.state == "open" and again._parser._mark_parser.at_prompt)

    async def failover(self, chance):
        """Kill and restart the leader while the shells print."""
        patroni = self.app.session.state.cluster.patroni.value
        leader = patroni.leader if patroni is not None else None
        if leader is None:
            return
        node = self.lab.nodes[leader]
        await node.run("pkill -9 -x patroni; pkill -9 -x postgres", user="root")
        await self.flood(chance)
        await node.run(START_PATRONI, user="postgres")


@contextlib.asynccontextmanager
async def open_console(settings, engine):
    """Open the console at a lesson, with a shell on each node."""
    save_settings(settings)
    lab = LocalLab(settings)
    await lab.open()
    await lab.up()
    await until(lambda: all(node.link == "up" for node in lab.nodes.values()), 60)
    await start_cluster(lab)
    await lab.close()
    app = PghalabApp(settings.name)
    async with app.run_test(size=(120, 40)) as pilot:
        tester = ConsoleTester(app, pilot, settings, engine)
        await until(lambda: app.session.state.backend is not None, 60)
        app.open_step("etcd-yaml-pgha1")
        await until(lambda: bool(app.screen.query(ShellArea)))
        tester.app.screen.focus_manager.set_shell(is_shown=True)
        for name in settings.node_names:
            shell = await tester.area.open(name, "postgres")
            await until(lambda shell=shell: shell._parser._mark_parser.at_prompt, 60)  # type: ignore[misc]
        yield tester


def resident():
    """Return the memory of this process in bytes."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def shell_tasks():
    """Return the names of running tasks of shells."""
    return [task.get_name() for task in asyncio.all_tasks() if task.get_name().startswith("a shell on")]


@pytest.mark.soak
@pytest.mark.timeout(60 * MINUTES + MAX_PROOF_SECONDS)
@pytest.mark.usefixtures("no_garbage")
async def test_shells_bear_everything_for_long(make_settings, engine, chance, caplog):
    caplog.set_level(logging.ERROR)
    async with open_console(await make_settings(3), engine) as tester:
        acts: list[Callable[[random.Random], Awaitable[None]]] = [tester.flood, tester.failover, tester.reopen]
        end = time.monotonic() + 60 * MINUTES
        turn = 0
        held: list[int] = []
        while turn < len(acts) or time.monotonic() < end:
            act = acts[turn] if turn < len(acts) else chance.choice(acts)
            await act(chance)
            turn += 1
            held.append(resident())
            if turn % 10 == 0:
                print(f"{turn} rounds, {held[-1] / 1e6:.0f} MB", flush=True)
        for shell in tester.app.session.shells.all:
            await tester.enter(shell, "true")
            await shell.close()
        await until(lambda: not shell_tasks() and tester.app.session.shells.all == [])
        filled = held[FILLED:]
        third = len(filled) // 3
        assert third >= FEWEST, f"{turn} rounds are too few to tell whether memory grows"
        more = min(filled[-third:]) - min(filled[:third])
        print(f"held least in each third: {[f'{min(filled[i * third :][:third]) / 1e6:.0f} MB' for i in range(3)]}")
        assert more < GROWTH, f"{more / 1e6:.0f} MB more after {turn} rounds"
        for node in tester.lab.nodes.values():
            left = (await node.run("ps -eo tty,args | grep -c '^pts/' || true", user="root")).stdout.strip()
            assert left == "0", f"{node.name} still has {left} programs on terminals"
        assert tester.errors == [] and caplog.records == []
