"""The server of the presenter's notes: clients follow and control a presentation, and reconnect after restarts."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import pytest

from pghalab.course.events import CheckResult
from pghalab.lab.host import ipc, json_lines
from pghalab.presenter.notes import PresenterNotes, QuestionStatus
from pghalab.presenter.notes_server import (
    MAX_CLIENTS,
    MAX_TEXT_CHARACTERS,
    NAME,
    NotesClient,
    NotesServer,
    NotesUpdate,
)
from pghalab.presenter.status import CommandStatus
from pghalab.presenter.switches import KEYS
from tests.support.course.sample_steps import READ
from tests.support.fake_lab.backend import SessionHarness
from tests.support.session.notes_host import notes_host
from tests.support.session.presentation import presentation
from tests.support.waiting import until

STATUS = PresenterNotes(
    "The first leader",
    "leader-start",
    "Start Patroni on pgha1",
    2,
    9,
    "ready",
    "Enter",
    command=CommandStatus("leader-start", "postgres@pgha1", "nohup patroni &"),
    elapsed=61.0,
    planned=600.0,
    remaining=540.0,
    headline="lab pgha",
    checks=(CheckResult("patroni runs", False, "it does not run", "", "pgha1"),),
    notes="Say: a word.",
)


@pytest.fixture(autouse=True)
def quick_reconnection(monkeypatch):
    monkeypatch.setattr(json_lines, "RECONNECT_SECONDS", 0.02)


@asynccontextmanager
async def reads(folder):
    updates: list[NotesUpdate] = []
    client = NotesClient(folder, updates.append)
    task = asyncio.ensure_future(client.follow())
    try:
        yield client, updates
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


@asynccontextmanager
async def visits(folder):
    async with asyncio.timeout(5):
        while (found := await ipc.connect(folder)) is None:
            await asyncio.sleep(0.01)
    found[1].write(json.dumps({"iam": NAME}).encode() + b"\n")
    try:
        yield found
    finally:
        found[1].close()


async def read_status(reader):
    async with asyncio.timeout(5):
        return json.loads(await reader.readline())["notes"]


async def gone(reader):
    async with asyncio.timeout(5):
        with suppress(ConnectionError):
            while await reader.read(65536):
                pass


async def test_notes_follow_a_presentation_from_start_to_end(tmp_path):
    async with notes_host(tmp_path) as host, reads(tmp_path) as (_, updates):
        await until(lambda: NotesUpdate("idle") in updates)
        host.shows(STATUS)
        await until(lambda: updates[-1] == NotesUpdate("presenting", STATUS))
        moved = replace(STATUS, phase="running", elapsed=62.0)
        host.shows(moved)
        await until(lambda: updates[-1] == NotesUpdate("presenting", moved))
        host.notes_server.set_presentation(None)
        await until(lambda: updates[-1] == NotesUpdate("idle"))


async def test_commands_reach_the_presentation(tmp_path):
    async with notes_host(tmp_path) as host, reads(tmp_path) as (client, updates):
        await until(lambda: NotesUpdate("idle") in updates)
        async with visits(tmp_path) as (early, writer):
            assert await read_status(early) is None
            writer.writelines([b'{"do": "next"}\n', b"bye\n"])
            await gone(early)
        host.shows(STATUS)
        await until(lambda: updates[-1].console == "presenting")
        for key in KEYS:
            assert client.press(key)
        await until(lambda: len(host.presentation.done) == len(KEYS))
        assert host.presentation.done == list(KEYS)


@pytest.mark.parametrize(
    "line",
    [
        b"next\n",
        b'{"do": "close"}\n',
        b"[" * 100_000 + b"\n",
        b"x" * (ipc.MAX_LINE_BYTES + 10),
    ],
    ids=["no JSON", "no command", "deep", "endless"],
)
async def test_invalid_message_disconnects_only_its_sender(tmp_path, line):
    async with notes_host(tmp_path) as host, reads(tmp_path) as (_, updates):
        host.shows(STATUS)
        await until(lambda: updates and updates[-1].console == "presenting")
        async with visits(tmp_path) as (reader, writer):
            await read_status(reader)
            writer.write(line)
            await gone(reader)
        assert host.presentation.done == []
        moved = replace(STATUS, elapsed=99.0)
        host.shows(moved)
        await until(lambda: updates[-1] == NotesUpdate("presenting", moved))


async def test_number_of_clients_is_limited(tmp_path):
    async with notes_host(tmp_path) as host:
        host.shows(STATUS)
        async with visits(tmp_path) as one, visits(tmp_path) as two, visits(tmp_path) as three:
            async with visits(tmp_path) as four, visits(tmp_path) as five:
                for reader, _ in (one, two, three, four):
                    await read_status(reader)
                assert MAX_CLIENTS == 4
                await gone(five[0])
            async with visits(tmp_path) as (again, _):
                assert await read_status(again), "a closed connection makes room for another"


async def test_client_reconnects_to_the_next_console(tmp_path):
    async with reads(tmp_path) as (client, updates):
        await until(lambda: NotesUpdate("offline") in updates)
        assert not client.press("next")
        async with notes_host(tmp_path) as host:
            host.shows(STATUS)
            await until(lambda: updates[-1] == NotesUpdate("presenting", STATUS))
        await until(lambda: updates[-1] == NotesUpdate("offline", STATUS))
        assert not client.press("next"), "an order without a listener is reported as lost"
        async with notes_host(tmp_path) as host:
            await until(lambda: updates[-1] == NotesUpdate("idle"))
            host.shows(STATUS)
            await until(lambda: updates[-1] == NotesUpdate("presenting", STATUS))
            client.press("next")
            await until(lambda: host.presentation.done == ["next"])


@pytest.mark.parametrize(
    "line",
    [
        b'{"notes": 7}\n',
        b'{"notes": {"lesson": "x"}}\n',
        json.dumps({"notes": {**{"lesson": 3}}}).encode() + b"\n",
        json.dumps({"show": "aGk="}).encode() + b"\n",
    ],
)
async def test_client_reports_an_unreadable_message(tmp_path, line):
    lines = [line, b'{"notes": null}\n']

    async def strange(reader, writer):
        writer.writelines(lines)
        await reader.read()
        writer.close()

    async with ipc.serve(tmp_path, strange), reads(tmp_path) as (_, updates):
        await until(lambda: NotesUpdate("idle") in updates)
        assert [one.console for one in updates[:2]] == ["unreadable", "idle"], "the next line is understood"


HUGE = "\U0001f600" * 90_000


@pytest.mark.parametrize(
    "status",
    [
        replace(STATUS, commands=tuple(CommandStatus("s", "postgres@pgha1", HUGE) for _ in range(100))),
        replace(STATUS, warnings=(HUGE,) * 100, question=QuestionStatus((HUGE,) * 4, 0, False)),
        replace(STATUS, notes="half a pair \ud83d, an escape \x1b[31m"),
    ],
    ids=["commands", "warnings", "half a pair"],
)
async def test_long_status_is_shortened(tmp_path, status):
    async with notes_host(tmp_path) as host, reads(tmp_path) as (_, updates):
        host.shows(status)
        await until(lambda: updates and updates[-1].console in ("presenting", "unreadable"))
        (now,) = (one.notes for one in updates[-1:])
        assert now is not None and updates[-1].console == "presenting"
        assert (now.step, now.phase, now.title) == (STATUS.step, STATUS.phase, STATUS.title)
        assert len(now.notes) <= MAX_TEXT_CHARACTERS and status.notes.startswith(now.notes)


async def test_client_controls_a_real_presentation(tmp_path, lab, sources):
    harness = SessionHarness(tmp_path / "state", lab, sources)
    async with (
        presentation(harness, READ, READ.replace("id: read", "id: more")) as tester,
        reads(harness.folder) as (reader, updates),
    ):
        notes_server = NotesServer(tester.session.bus)
        tester.session.ipc_server.add_handler(NAME, notes_server.serve_client)
        notes_server.set_presentation(tester.presentation)
        await tester.wait_for("text")
        await until(lambda: updates and updates[-1].console == "presenting")
        first = updates[-1].notes
        assert first.step == "read" and 0 < first.for_step < first.planned
        reader.press("next")
        await until(lambda: updates[-1].notes is not None and updates[-1].notes.step == "more")
        assert tester.presentation.position.step.id == "more"
        reader.press("black")
        await until(lambda: updates[-1].notes is not None and updates[-1].notes.switches.black)
        notes_server.set_presentation(None)
        await until(lambda: updates[-1] == NotesUpdate("idle"))
