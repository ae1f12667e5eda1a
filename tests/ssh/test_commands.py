"""Commands over SSH: output, exit status and cancellation."""

import asyncio
import contextlib
import os
import secrets
import select
import shlex
import shutil
import signal
import subprocess
import tracemalloc

import pytest

from pghalab.lab.speed import SpeedMeter
from pghalab.lab.ssh.node import COMMANDS, MAX_CAPTURED_CHARACTERS, PROBES
from pghalab.lab.ssh.remote_process import (
    MAX_BUFFERED_BYTES,
    WINDOW_BYTES,
    CommandSession,
    build_list_orphans_command,
    command_line,
    controller_run_prefix,
)
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.host.processes import is_alive
from tests.support.waiting import until

MIB = 1024 * 1024


async def appears(path):
    await until(lambda: path.exists() and path.read_text().endswith("\n"), 60)
    return path.read_text()


async def test_run_gives_status_and_both_streams(node):
    result = await node.run("echo out; echo err >&2; exit 3")
    assert (result.exit_status, result.stdout, result.stderr) == (3, "out\n", "err\n")
    assert result.seconds > 0


async def test_quotes_reach_the_shell_as_written(node):
    command = """printf '%s|' "it's" '$HOME' "a\\"b" 'x
y'; echo "$(printf "%s" 'deep '"'"'quote'"'"'')" """
    for user in ("root", "postgres"):
        result = await node.run(command, user=user)
        assert result.stdout == "it's|$HOME|a\"b|x\ny|deep 'quote'\n"


async def test_postgres_commands_run_as_postgres(node):
    seen = await node.run("echo $SET_TO $USER $LOGNAME; pwd", user="postgres")
    assert seen.stdout == "postgres postgres postgres\n/\n"
    assert (await node.run("echo $SET_TO")).stdout == "\n"


async def test_commands_run_in_a_login_shell_with_the_run_id(node):
    ids = set()
    for user in ("root", "postgres"):
        shell, run = (await node.run("shopt -q login_shell && echo login; echo $PGHALAB_RUN", user=user)).stdout.split()
        assert shell == "login"
        assert run.startswith("l.") and len(run) == 34
        ids.add(run)
    assert len(ids) == 2


async def test_stdin_is_sent_and_closed(node):
    text = "zeile ü\n" * 100_000
    assert (await node.run("sha256sum | cut -c1-8; cat", stdin=text)).exit_status == 0
    assert (await node.run("wc -c", stdin=text)).stdout.strip() == str(len(text.encode()))
    assert (await node.run("cat")).stdout == ""


async def test_invalid_and_split_characters_are_decoded(node):
    result = await node.run(r"printf 'a\xff\xfeb\0c\033[1m'; printf '\xe2\x82'; sleep 0.2; printf '\xac\xe2\x82'")
    assert result.stdout == "a\ufffd\ufffdb\0c\033[1m€\ufffd"


async def test_output_is_streamed(node, tmp_path):
    gate = tmp_path / "gate"
    events = node.stream(f"echo first; until [ -e {gate} ]; do sleep 0.05; done; echo second; exit 4")
    assert await anext(events) == Output("stdout", "first\n")
    gate.touch()
    rest = [event async for event in events]
    assert rest[0] == Output("stdout", "second\n")
    assert isinstance(rest[-1], CommandResult)
    assert (rest[-1].how, rest[-1].exit_status) == ("exited", 4)
    assert len(rest) == 2


async def test_signal_gives_the_exit_status_of_a_shell(node):
    assert (await node.run("kill -KILL $$")).exit_status == 137


async def test_large_output_is_not_buffered(node):
    total = 40 * MIB
    events = node.stream(f"head -c {total} /dev/zero | tr '\\0' x")
    await anext(events)
    tracemalloc.start()
    try:
        count = 0
        async for event in events:
            if isinstance(event, Output):
                count += len(event.text)
                assert len(event.text) <= MIB
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert total - MIB < count < total
    assert peak < 16 * MIB


async def test_slow_consumer_pauses_the_node(node, tmp_path):
    progress = tmp_path / "progress"
    block = 256 * 1024
    blocks = 200
    command = f"for i in $(seq {blocks}); do head -c {block} /dev/zero | tr '\\0' x; echo $i >> {progress}; done"
    events = node.stream(command)
    await anext(events)
    written = -1
    while written != (now := progress.stat().st_size if progress.exists() else 0) or now == 0:
        written = now
        await asyncio.sleep(0.5)
    assert len(progress.read_text().split()) < blocks // 2
    count = 0
    async for event in events:
        if isinstance(event, Output):
            count += len(event.text)
    assert len(progress.read_text().split()) == blocks
    assert count > (blocks - 1) * block


def test_session_buffer_is_limited():
    class Channel:
        paused = False

        def pause_reading(self):
            self.paused = True

        def resume_reading(self):
            self.paused = False

    session = CommandSession()
    channel = Channel()
    session.connection_made(channel)
    packet = b"x" * 32768
    while not channel.paused:
        session.data_received(packet, None)
    assert session.buffered <= MAX_BUFFERED_BYTES + len(packet)
    while channel.paused:
        list(session.read())
    assert 0 < session.buffered < MAX_BUFFERED_BYTES
    assert MAX_BUFFERED_BYTES + WINDOW_BYTES <= MIB


async def test_run_keeps_one_mib_of_each_stream(node):
    result = await node.run(
        "head -c 3000000 /dev/zero | tr '\\0' a; head -c 3000000 /dev/zero | tr '\\0' b >&2; exit 7"
    )
    assert result.exit_status == 7
    assert result.stdout == "a" * MAX_CAPTURED_CHARACTERS
    assert result.stderr == "b" * MAX_CAPTURED_CHARACTERS


async def test_sessions_on_a_node_are_bounded(node, machine, tmp_path):
    gate = tmp_path / "gate"
    running = [asyncio.create_task(node.run(f"until [ -e {gate} ]; do sleep 0.1; done")) for _ in range(3 * PROBES)]
    try:
        await until(lambda: machine.running == PROBES, 60)
    finally:
        # Otherwise the loops outlive a failed test.
        gate.touch()
    assert all(result.exit_status == 0 for result in await asyncio.gather(*running))
    assert machine.most_running == PROBES


async def test_waiting_for_a_session_times_out(node, machine, tmp_path):
    gate = tmp_path / "gate"
    busy = [asyncio.create_task(node.run(f"until [ -e {gate} ]; do sleep 0.1; done")) for _ in range(PROBES)]
    try:
        await until(lambda: machine.running == PROBES, 60)
        with pytest.raises(LabError, match="5 commands are already running on this node"):
            await node.run("true", timeout=0.3)
    finally:
        # Otherwise the loops outlive a failed test.
        gate.touch()
    await asyncio.gather(*busy)
    assert (await node.run("true")).exit_status == 0


STUBBORN = """trap '' TERM HUP
(trap '' TERM HUP; echo $BASHPID; exec setsid sleep 1000) & sleep 0.1; sleep 1000 & echo $$ $! > {path}; wait; wait"""


@pytest.mark.parametrize("user", ["root", "postgres"])
async def test_cancelling_ends_every_process(node, tmp_path, user):
    path = tmp_path / "pids"
    task = asyncio.create_task(node.run(STUBBORN.format(path=path), user=user, timeout=600))
    pids = (await appears(path)).split()
    assert all(is_alive(pid) for pid in pids)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    await node.close()
    assert [pid for pid in pids if is_alive(pid)] == []


async def test_abandoned_and_late_probes_end_by_themselves(node, machine, tmp_path, monkeypatch):
    monkeypatch.setattr("pghalab.lab.ssh.node.ABANDONED_SECONDS", 60.0)
    path = tmp_path / "seen"
    task = asyncio.create_task(node.run(f"echo begun > {path}; sleep 0.2; echo done >> {path}"))
    await appears(path)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    with pytest.raises(LabError):
        await node.run(f"sleep 1; echo late >> {path}", timeout=0.5)
    async with asyncio.timeout(30):
        # A command has written its last line before its end is known, and `close` stops what still runs.
        while path.read_text() != "begun\ndone\nlate\n" or node._background:
            await asyncio.sleep(0.05)
    await node.close()
    assert len(machine.environments) == 2, "no node was searched"


async def test_closing_the_generator_ends_every_process(node):
    events = node.stream("setsid sleep 1000 & echo $! $$; wait")
    first = await anext(events)
    assert isinstance(first, Output)
    await events.aclose()
    assert [pid for pid in first.text.split() if is_alive(pid)] == []


async def test_timeout_ends_every_process(node):
    events = [event async for event in node.stream("setsid sleep 1000 & echo $! $$; wait", timeout=1)]
    assert isinstance(events[0], Output)
    assert isinstance(events[-1], CommandResult)
    assert (events[-1].how, events[-1].exit_status) == ("timeout", None)
    assert [pid for pid in events[0].text.split() if is_alive(pid)] == []
    with pytest.raises(LabError, match=r"did not finish within 0\.5 s: sleep 1000"):
        await node.run("sleep  1000", timeout=0.5)


async def test_endless_output_can_be_stopped(node):
    events = node.stream("echo $$; exec yes")
    first = await anext(events)
    assert isinstance(first, Output)
    await events.aclose()
    assert not is_alive(first.text.split()[0])
    assert (await node.run("echo still here")).stdout == "still here\n"


async def test_second_cancellation_does_not_stop_the_cleanup(node, tmp_path):
    path = tmp_path / "pids"
    task = asyncio.create_task(node.run(STUBBORN.format(path=path), timeout=600))
    pids = (await appears(path)).split()
    task.cancel()
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    await node.close()
    assert [pid for pid in pids if is_alive(pid)] == []


async def test_command_cancelled_before_its_start_leaves_nothing(node, tmp_path):
    await node.run("true")
    for turns in range(0, 12, 3):
        path = tmp_path / f"pid{turns}"
        task = asyncio.create_task(node.run(f"echo $$ > {path}; exec sleep 1000"))
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
        assert not path.exists() or not is_alive(path.read_text() or "0")


async def test_command_is_ended_on_other_nodes_too(world, node):
    other = world.node(await world.machine())
    reached = await other.run("true")
    assert reached.exit_status == 0
    before = [len(machine.environments) for machine in world.machines]
    events = node.stream("echo on; sleep 1000")
    await anext(events)
    await events.aclose()
    after = [len(machine.environments) for machine in world.machines]
    assert after[0] - before[0] >= 2  # the command, and its end
    assert after[1] - before[1] == 1


async def test_abandoned_probes_cost_no_connections_and_no_other_node(world, node, machine):
    other = world.node(await world.machine())
    await other.run("true")
    probes = [node.run("sleep 1000", timeout=0.5) for _ in range(PROBES)]
    results = await asyncio.gather(*probes, return_exceptions=True)
    assert {type(result) for result in results} == {LabError}
    assert machine.logins == 1
    assert len(world.machines[1].environments) == 1


async def test_hanging_probes_free_their_sessions_on_a_quiet_machine(node, monkeypatch):
    monkeypatch.setattr("pghalab.lab.ssh.node.ABANDONED_SECONDS", 0.1)
    monkeypatch.setattr("pghalab.lab.speed.MIN_SLOWDOWN", float("inf"))
    probes = [node.run("sleep 1000", timeout=0.5) for _ in range(PROBES)]
    await asyncio.gather(*probes, return_exceptions=True)
    assert (await node.run("echo free")).stdout == "free\n"


async def test_psql_is_interrupted_before_it_is_terminated(node, machine, tmp_path):
    # The program is found by its name, so a shell of that name records the signals.
    shutil.copy("/bin/bash", machine.bin / "psql")
    told = tmp_path / "told"
    script = (
        f"trap 'echo INT >>{told}; exit 1' INT; trap 'echo TERM >>{told}' TERM; echo runs; while :; do sleep 0.05; done"
    )
    events = node.stream(f"{machine.bin}/psql -c {shlex.quote(script)}; echo after >>{told}; sleep 60")
    assert isinstance(await anext(events), Output)
    await events.aclose()
    assert told.read_text().split() == ["INT", "after"]


async def test_next_console_ends_orphaned_commands_only(world, machine, tmp_path):
    def begun(mark, command):
        line = command_line(command, "root", f"{mark}.{secrets.token_hex(6)}")
        # A login shell would read the profile of the user who runs the tests.
        env = os.environ | {"HOME": str(tmp_path)}
        return subprocess.Popen(["/bin/bash", "-c", line], start_new_session=True, env=env)

    # A name of its own: in /proc of this machine are the processes of other tests' nodes too.
    lab = f"t{secrets.token_hex(6)}"
    dead = controller_run_prefix(lab, "0a")
    mine = controller_run_prefix(lab, "0b")
    pid = tmp_path / "server"
    server = begun(dead, f"nohup sleep 300 >/dev/null 2>&1 & echo $! >{pid}")
    server.wait()
    killed = begun(dead, "sleep 301; true")
    looks = begun("l", "sleep 302; true")
    own = begun(mine, "sleep 303")
    try:
        node = world.node(machine, run_prefix=mine)
        assert await node.run("true")
        assert await node.end_orphans() == ["sleep 301; true"]
        killed.wait(10)
        assert looks.poll() is None and own.poll() is None
        assert is_alive(pid.read_text())
        assert await node.end_orphans() == []
    finally:
        for one in (killed, looks, own):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(one.pid, signal.SIGKILL)
            one.wait()
        os.kill(int(pid.read_text()), signal.SIGKILL)


@pytest.mark.linux_only("/proc")
def test_process_that_ends_during_the_search_is_ignored(tmp_path):
    lab = f"t{secrets.token_hex(6)}"
    # The process ends, and is gone, after its run has been read and before its command is.
    ends = tmp_path / "grep"
    ends.write_text(
        "#!/bin/bash\n"
        'case "$*" in *PGHALAB_COMMAND=*)\n'
        "    pid=${@: -1}; pid=${pid%/environ}; pid=${pid#/proc/}; kill -9 $pid\n"
        "    while [ -e /proc/$pid ]; do :; done ;;\n"
        f'esac\nexec {shutil.which("grep")} "$@"\n'
    )
    ends.chmod(0o755)
    child = f"PGHALAB_RUN={controller_run_prefix(lab, '0a')}.1 PGHALAB_COMMAND=999999999 sleep 304"
    parent = subprocess.Popen(
        ["/bin/bash", "-c", f"{child}; echo; sleep 305"], stdout=subprocess.PIPE, start_new_session=True
    )
    try:
        path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        line = ["/bin/bash", "-c", build_list_orphans_command(controller_run_prefix(lab, "0b"))]
        assert parent.stdout is not None
        # It may not have begun yet.
        while not select.select([parent.stdout.fileno()], [], [], 0.1)[0]:
            looked = subprocess.run(line, env=path, capture_output=True, text=True, check=True, timeout=30)
            assert looked.stdout == ""
    finally:
        os.killpg(parent.pid, signal.SIGKILL)
        parent.wait()


async def test_background_process_survives_its_command(node, tmp_path):
    result = await node.run(f"nohup sleep 1000 > {tmp_path}/log 2>&1 & echo $!")
    assert is_alive(result.stdout)
    with pytest.raises(LabError):
        await node.run("sleep 1000", timeout=0.3)
    assert is_alive(result.stdout)
    await node.run(f"kill {result.stdout}")


async def test_console_environment_is_not_sent(node, machine, monkeypatch):
    monkeypatch.setenv("LC_ALL", "de_DE.UTF-8")
    await node.run("true")
    assert machine.environments == [{}]


async def test_command_outlasts_its_timeout_on_a_slow_machine(world, machine, tmp_path):
    gate = tmp_path / "gate"

    async def sample():
        gate.touch()
        return 10.0

    speed = SpeedMeter(sample, lambda: 0.0)
    node = world.node(machine, speed=speed)
    await node.run("true")
    events = node.stream(f"echo begun; until [ -e {gate} ]; do sleep 0.05; done", timeout=1.0)
    await anext(events)
    speed.clock = lambda: 2.0
    assert [event.how async for event in events] == ["exited"]


async def test_probe_outlasts_its_timeout_on_a_slow_machine(world, machine, tmp_path):
    begun = tmp_path / "begun"
    gate = tmp_path / "gate"

    async def sample():
        gate.touch()
        return 10.0

    node = world.node(machine, speed=SpeedMeter(sample, lambda: 2.0 if begun.exists() else 0.0))
    await node.run("true")
    output = await node.run(f"touch {begun}; until [ -e {gate} ]; do sleep 0.05; done", timeout=1.0)
    assert output.exit_status == 0


async def test_node_measures_its_speed(node):
    await node.run("true")
    assert await node.sample_slowdown() > 0


async def test_followed_processes_leave_commands_their_sessions_and_end_with_their_readers(node):
    async with contextlib.AsyncExitStack() as stack:
        pids = []
        for _ in range(COMMANDS):
            pieces = await stack.enter_async_context(contextlib.aclosing(node.follow("echo $$; exec sleep 600")))
            pids.append(await anext(pieces))
        (result,) = [piece async for piece in node.stream("true", timeout=60)]
        assert result.exit_status == 0
        assert all(map(is_alive, pids))
    await until(lambda: not any(map(is_alive, pids)), 60)
