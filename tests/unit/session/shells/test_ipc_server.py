"""Shells in other terminals report their commands to the console that controls the lab."""

from __future__ import annotations

import asyncio
import stat
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from pghalab.lab.host import ipc, json_lines
from pghalab.session import session as session_module
from pghalab.session.events import CommandTyped, NoticePosted
from pghalab.session.shells.ipc_server import ShellReporter
from tests.support.course.sample_steps import LISTED, PRINTS
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.shell import FakeTerminal
from tests.support.session.shells import shell_tester


@pytest.fixture
def harness(tmp_path, lab, sources, monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)
    return SessionHarness(tmp_path / "state", lab, sources)


@asynccontextmanager
async def shell_in_another_terminal(folder):
    reporter = ShellReporter(folder)
    try:
        yield FakeTerminal("postgres", "pgha2", (80, 24), 7), reporter
    finally:
        await reporter.close()


async def type_member(terminal, reporter):
    terminal.prompt()
    terminal.ran("member", LISTED)
    terminal.end(0)
    await terminal.listen(reporter.feed)


async def connected(reporter):
    async with asyncio.timeout(5):
        while reporter.console is None:
            await asyncio.sleep(0.01)


@pytest.mark.parametrize("depth", [0, 120], ids=["near", "with a path that is too long for a socket"])
async def test_command_in_another_terminal_counts(harness, depth):
    harness.folder = harness.folder / ("x" * depth) if depth else harness.folder
    async with (
        shell_tester(harness, PRINTS) as tester,
        shell_in_another_terminal(harness.folder) as (terminal, reporter),
    ):
        tester.session.progress_actions.open_step("prints")
        await connected(reporter)
        await type_member(terminal, reporter)
        await tester.published.until(lambda: tester.session.state.describe_completion("prints"))
        assert tester.session.state.describe_completion("prints").startswith("done by your command in postgres@pgha2")
        events = [event for event in tester.published.events if isinstance(event, CommandTyped)]
        assert [(event.run.node, event.run.user, event.run.command, event.run.status) for event in events] == [
            ("pgha2", "postgres", "member", 0)
        ]
        kept = [entry["event"] for entry in harness.runner.journal.entries()]
        assert kept[:3] == ["CommandStarted", "CommandEnded", "StepSeen"]


async def test_reporter_reconnects(harness):
    async with shell_in_another_terminal(harness.folder) as (terminal, reporter):
        await type_member(terminal, reporter)
        assert reporter.console is None
        for _ in range(2):
            async with shell_tester(harness, PRINTS) as tester:
                tester.session.progress_actions.open_step("prints")
                await connected(reporter)
                await type_member(FakeTerminal("postgres", "pgha2", (80, 24), 7), reporter)
                await tester.published.until(partial(has_command, tester))
            async with asyncio.timeout(5):
                while reporter.console is not None:
                    await asyncio.sleep(0.01)


async def test_read_only_console_has_no_socket(harness):
    harness.driver = "another console"
    async with shell_tester(harness, PRINTS) as tester:
        assert tester.session.state.read_only
        assert await ipc.connect(harness.folder) is None and not (harness.folder / "door").exists()


async def test_socket_closes_when_another_console_has_control(harness, monkeypatch):
    monkeypatch.setattr(session_module, "RETRY_SECONDS", 0.01)
    answer: list[bool | None] = [None]

    def claim():
        harness.driver = "another console" if answer[0] is False else ""
        return answer[0]

    harness.claim = claim
    async with shell_tester(harness, PRINTS) as tester:
        reader, writer = await connect(harness.folder)
        answer[0] = False
        await tester.published.until(lambda: tester.session.state.read_only)
        async with asyncio.timeout(5):
            assert await is_closed(reader)
        writer.close()
        assert await ipc.connect(harness.folder) is None


@pytest.mark.parametrize(
    "message",
    [b"hello\n", b'{"iam": "nobody"}\n', b'{"enter": "?"}\n', b"[" * 100_000 + b"\n", b"x" * (ipc.MAX_LINE_BYTES + 10)],
)
async def test_invalid_message_disconnects_only_its_sender(harness, message):
    async with shell_tester(harness, PRINTS) as tester:
        found = await connect(harness.folder)
        found[1].write(message)
        async with asyncio.timeout(5):
            assert await is_closed(found[0])
        found[1].close()
        tester.session.progress_actions.open_step("prints")
        async with shell_in_another_terminal(harness.folder) as (terminal, reporter):
            await connected(reporter)
            await type_member(terminal, reporter)
            await tester.published.until(lambda: tester.session.state.steps["prints"] == "done")
        assert not any(
            isinstance(event, NoticePosted) and event.severity == "error" for event in tester.published.events
        )


async def test_named_client_reaches_its_handler(harness):
    heard = []
    left = asyncio.Event()

    async def host(client):
        heard.append(await anext(client))
        client.send("welcome")
        try:
            await asyncio.Event().wait()
        finally:
            left.set()

    async with shell_tester(harness, PRINTS) as tester:
        tester.session.ipc_server.add_handler("notes", host)
        reader, writer = await connect(harness.folder)
        writer.write(b'{"iam": "notes"}\n{"do": "next"}\n')
        async with asyncio.timeout(5):
            assert await reader.readline() == b'"welcome"\n'
        assert heard == [{"do": "next"}] and not left.is_set()
    async with asyncio.timeout(5):
        await left.wait()
        assert await is_closed(reader)
    writer.close()


async def test_blocked_console_does_not_block_the_shell(tmp_path, monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)

    async def stuck(reader, writer):
        await asyncio.Event().wait()

    async with ipc.serve(tmp_path, stuck), shell_in_another_terminal(tmp_path) as (_, reporter):
        await connected(reporter)
        for _ in range(100):
            reporter.feed(b"x" * 100_000)
        async with asyncio.timeout(5):
            while reporter.console is not None:
                await asyncio.sleep(0.01)


async def test_socket_is_private_and_removed(tmp_path):
    far = tmp_path / ("y" * 120)

    async def serve(reader, writer):
        writer.close()

    for folder in (tmp_path, far):
        async with ipc.serve(folder, serve):
            reader, writer = await connect(folder)
            socket = Path(str(writer.get_extra_info("peername")))
            for inside in (folder / "door", socket.parent):
                assert stat.S_IMODE(inside.stat().st_mode) == 0o700
            assert await is_closed(reader)
            writer.close()
        assert not list((folder / "door").iterdir()) and not socket.exists()
        assert folder in socket.parents or not socket.parent.exists()


async def test_remains_of_a_killed_console_are_replaced(tmp_path):
    async def serve(reader, writer):
        writer.close()

    first = ipc.serve(tmp_path, serve)
    await first.__aenter__()
    async with ipc.serve(tmp_path, serve):
        # The first server ends late. The socket already belongs to the second one, and stays.
        await first.__aexit__(None, None, None)
        reader, writer = await connect(tmp_path)
        assert await is_closed(reader)
        writer.close()


def has_command(tester):
    return any(isinstance(event, CommandTyped) for event in tester.published.events)


async def connect(folder):
    async with asyncio.timeout(5):
        while (found := await ipc.connect(folder)) is None:
            await asyncio.sleep(0.01)
    return found


async def is_closed(reader):
    try:
        return await reader.read() == b""
    except ConnectionError:
        return True
