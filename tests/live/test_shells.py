"""The console's shells on real nodes: marks of nested shells, and nodes that stop and return."""

from __future__ import annotations

import asyncio
import time

import pytest

from pghalab.lab.settings import save_settings
from pghalab.session.events import ShellLost, ShellOpened, ShellTrackingChanged
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.course import write_course
from tests.support.live.labs import ids
from tests.support.live.shells import ShellTester
from tests.support.waiting import until

SAYS = """id: says
kind: command
node: pgha1
command: cat /etc/hostname
checks:
  - output: {contains: [pgha1]}"""

PASTED = """cat <<'END'
the first
END
echo the second"""
BOTH = """id: both
kind: command
node: pgha1
command: |
  cat <<'END'
  the first
  END
  echo the second
checks:
  - output: {contains: [the first], matches: '^the second$', words: both}"""


@pytest.fixture
async def tester(make_settings, engine, tmp_path):
    settings = await make_settings(2)
    save_settings(settings)
    write_course(tmp_path / "lessons", SAYS, BOTH)
    session = Session(SessionState(settings.name), lessons=tmp_path / "lessons")
    made = ShellTester(session, settings, engine)
    await session.open()
    try:
        from pghalab.lab.local_lab import LocalLab

        lab = made.backend.lab
        assert isinstance(lab, LocalLab)
        await lab.up()
        yield made
    finally:
        await session.close()


async def test_shells_report_commands_and_return_with_their_nodes(tester):
    await _report_commands_of_all_shells(tester)
    await _complete_steps(tester)
    await _keep_background_processes(tester)
    await _return_with_their_nodes(tester)


async def _report_commands_of_all_shells(tester):
    one, two = tester.settings.node_names
    root = f"root@{one}"
    ours = f"postgres@{one}"
    far = f"postgres@{two}"
    shell = await tester.open(one, "root")
    assert tester.who(shell) == root
    assert await tester.enter(shell, "(exit 7)") == (root, "(exit 7)", 7)
    await tester.go(shell, "su - postgres", ours)
    assert await tester.enter(shell, "id -un") == (ours, "id -un", 0)
    await tester.go(shell, f"ssh {two}", far)
    assert await tester.enter(shell, "false") == (far, "false", 1)
    await tester.leave(shell)
    assert await tester.enter(shell, "true") == (ours, "true", 0)
    await tester.leave(shell)
    assert tester.who(shell) == root
    for line in ("sudo -E -u postgres /bin/bash -l", "sudo -E -u postgres bash", "cd / && sudo -u postgres -i"):
        await tester.go(shell, line, ours)
        assert await tester.enter(shell, "true") == (ours, "true", 0)
        await tester.leave(shell)
    await shell.close()


async def _complete_steps(tester):
    one, two = tester.settings.node_names
    node = tester.backend.lab.nodes[one]
    assert (await node.run(f"sudo -u postgres ssh {two} echo plain")).stdout == "plain\n", "marks in an output"
    tester.session.progress_actions.open_step("says")
    ours = await tester.open(one, "postgres")
    far = await tester.open(two, "postgres")
    far.write(b"sleep 1; hostname\r")
    await tester.enter(ours, "echo nothing")
    assert tester.session.state.steps["says"] == "todo"
    began = time.monotonic()
    await tester.enter(ours, "tr a-z a-z </etc/hostname")
    await until(lambda: bool(tester.session.state.describe_completion("says")))
    assert time.monotonic() - began < 2
    assert tester.session.state.describe_completion("says").startswith(f"done by your command in postgres@{one}, ")
    await until(lambda: (f"postgres@{two}", "sleep 1; hostname", 0) in tester.typed())
    # A step of several lines, pasted as its card has it.
    tester.session.progress_actions.open_step("both")
    ours.write(f"\x1b[200~{PASTED}\x1b[201~".encode())
    await until(lambda: b"second" in tester.drawn[ours.number][-200:])
    ours.write(b"\r")
    await until(lambda: bool(tester.session.state.describe_completion("both")))
    assert tester.session.task_runner.runs["both"].command == PASTED
    await ours.close()
    await far.close()


async def _keep_background_processes(tester):
    one = tester.settings.node_names[0]
    node = tester.backend.lab.nodes[one]
    takes = "python3 -c 'import signal, time; signal.signal(signal.SIGHUP, signal.SIG_DFL); time.sleep({})'"
    shell = await tester.open(one, "postgres")
    for line in (f"nohup {takes.format(901)} >nohup.out 2>&1 &", f"{takes.format(902)} &", "true; sleep 903 & kept=$!"):
        await tester.enter(shell, line)
    assert (await tester.enter(shell, "[[ $kept == $! ]]"))[2] == 0, "the shell's last job has changed"

    async def alive():
        return set((await node.run("ps -eo args= | grep -o '[s]leep.90[123]'")).stdout.splitlines())

    assert await alive() == {"sleep(901", "sleep(902", "sleep 903"}
    await shell.close()
    async with asyncio.timeout(10):
        while len(await alive()) > 1:
            await asyncio.sleep(0.05)
    assert await alive() == {"sleep(901"}


async def _return_with_their_nodes(tester):
    one, two = tester.settings.node_names
    containers = await ids(tester.engine, tester.settings)
    frozen = await tester.open(one, "postgres")
    stopped = await tester.open(two, "root")
    frozen.write(b"vi\r")
    await until(lambda: b"VIM" in tester.drawn[frozen.number])
    await asyncio.to_thread(tester.engine.pause_container, containers[one])
    began = time.monotonic()
    frozen.write(b"ihello")
    try:
        await until(lambda: frozen.state == "lost")
        noticed = time.monotonic() - began
    finally:
        await asyncio.to_thread(tester.engine.api.unpause, containers[one])
    assert noticed < 6
    (lost,) = [event for event in tester.events if isinstance(event, ShellLost)]
    assert lost.number == frozen.number and "stopped answering" in lost.reason and lost.unsure == 6
    await until(lambda: frozen.state == "open" and bool(tester.who(frozen)))
    assert await tester.enter(frozen, "true") == (f"postgres@{one}", "true", 0)
    await asyncio.to_thread(tester.engine.api.stop, containers[two], timeout=5)
    await until(lambda: stopped.state == "lost")
    stopped.write(b"into nothing")
    assert any("not sent" in str(event) for event in tester.events)
    await asyncio.to_thread(tester.engine.api.start, containers[two])
    await until(lambda: stopped.state == "open" and bool(tester.who(stopped)))
    assert await tester.enter(stopped, "true") == (f"root@{two}", "true", 0)
    again = [event for event in tester.events if isinstance(event, ShellOpened) and event.again]
    assert {event.number for event in again} == {frozen.number, stopped.number}
    assert not [
        event
        for event in tester.events
        if isinstance(event, ShellTrackingChanged) and "does not report" in event.reason
    ]
