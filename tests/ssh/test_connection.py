"""The SSH connection to a node: loss, reconnection and refusal."""

import asyncio
import itertools
import os
import signal
import sys

import asyncssh
import pytest

from pghalab.lab.ssh.connection import ConnectionTimeouts
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.types import CommandResult, LabError, Output
from tests.support.host.processes import is_alive
from tests.support.waiting import until

QUICK = ConnectionTimeouts(keepalive=0.2, unanswered=2, connect=3.0, backoff_first=0.05, backoff_last=0.2)


def test_paused_node_is_detected_within_six_seconds():
    timeouts = ConnectionTimeouts()
    # The silence, then each question and the wait after it.
    assert timeouts.keepalive * (timeouts.unanswered + 1) <= 6
    assert timeouts.connect <= 6
    assert (timeouts.backoff_first, timeouts.backoff_last) == (0.3, 3.0)


async def test_each_state_is_reported_once(world, machine, seen):
    node = world.node(machine, seen, QUICK)
    assert node.link == "connecting"
    await seen.until("up")
    assert (node.link, node.link_reason) == ("up", "")
    await machine.stop()
    down = await seen.until("down")
    assert (down.link, node.link_reason) == ("down", down.reason)
    assert "lost" in down.reason
    changes_before = len(seen)
    await machine.start()
    await seen.until("up", after=changes_before)
    assert all(first != second for first, second in itertools.pairwise(seen))
    assert seen[0].link == "connecting"
    assert [change.link for change in seen].count("up") == 2


async def test_reconnects_on_another_port(world, machine, seen):
    node = world.node(machine, seen, QUICK)
    await seen.until("up")
    before = machine.port
    changes_before = len(seen)
    await machine.stop()
    await seen.until("down", after=changes_before)
    with pytest.raises(LabError) as error:
        await node.run("true")
    assert error.value.node == node.name
    await machine.start()
    await seen.until("up", after=changes_before)
    assert machine.port != before
    assert (await node.run("echo back")).stdout == "back\n"


async def test_stopped_container_is_reported_and_retried_on_demand(world, seen):
    machine = await world.machine()
    await machine.stop()
    node = world.node(machine, seen, ConnectionTimeouts(backoff_first=3600, backoff_last=3600))
    down = await seen.until("down")
    assert "container is not running" in down.reason
    assert "pghalab start" in down.reason
    await machine.start()
    node.retry_now()
    await seen.until("up")
    assert (await node.run("true")).exit_status == 0


async def test_attempt_during_another_one_waits_for_it(world, machine):
    asked = []

    def pin():
        # In the middle of the first attempt.
        asked.append(asyncio.create_task(node.attempt(3600)))
        return machine.pin

    node = world.node(machine, timeouts=QUICK, pin=pin)
    await until(lambda: asked)
    await asked[0]
    assert (node.link, len(asked)) == ("up", 1)


async def test_paused_node_ends_a_waiting_command(world, machine, seen):
    node = world.node(machine, seen, QUICK)
    events = node.stream("echo begun; sleep 1000")
    assert await anext(events) == Output("stdout", "begun\n")
    assert machine.proxy
    machine.proxy.freeze()
    last = [event async for event in events][-1]
    assert isinstance(last, CommandResult)
    assert (last.how, last.exit_status) == ("lost", None)
    down = await seen.until("down")
    assert "stopped answering" in down.reason
    with pytest.raises(LabError, match="stopped answering"):
        await node.run("true")
    changes_before = len(seen)
    machine.proxy.thaw()
    await seen.until("up", after=changes_before)


async def test_lost_connection_fails_a_running_command(world, machine):
    node = world.node(machine, timeouts=QUICK)
    await node.run("true")
    task = asyncio.create_task(node.run("sleep 1000"))
    async with asyncio.timeout(60):
        while machine.running == 0:
            await asyncio.sleep(0.01)
    assert machine.proxy
    machine.proxy.drop()
    with pytest.raises(LabError, match=r"pgha1: .*lost"):
        await task


async def test_command_stopped_during_a_pause_ends_after_it(world, machine, seen):
    node = world.node(machine, seen, QUICK)
    events = node.stream("echo $$; exec sleep 1000")
    first = await anext(events)
    assert isinstance(first, Output)
    pid = int(first.text)
    assert machine.proxy
    machine.proxy.freeze()
    await events.aclose()
    assert is_alive(pid)
    changes_before = len(seen)
    machine.proxy.drop()
    machine.proxy.thaw()
    await seen.until("up", after=changes_before)
    async with asyncio.timeout(60):
        while is_alive(pid):
            await asyncio.sleep(0.05)


async def frozen_until_lost(machine, events):
    assert machine.proxy
    machine.proxy.freeze()
    last = [event async for event in events][-1]
    assert isinstance(last, CommandResult) and last.how == "lost"


async def test_lost_command_is_ended_after_the_reconnect(world, machine, seen):
    node = world.node(machine, seen, QUICK)
    events = node.stream("echo $$; exec sleep 1000", user="postgres")
    first = await anext(events)
    assert isinstance(first, Output)
    pid = int(first.text)
    await frozen_until_lost(machine, events)
    assert is_alive(pid)
    assert machine.proxy
    machine.proxy.drop()
    machine.proxy.thaw()
    async with asyncio.timeout(60):
        while is_alive(pid):
            await asyncio.sleep(0.05)


async def test_background_process_of_a_lost_command_survives(world, machine, seen, tmp_path):
    node = world.node(machine, seen, QUICK)
    gate = tmp_path / "gate"
    events = node.stream(
        f"nohup sleep 1000 > /dev/null 2>&1 & echo $!; until [ -e {gate} ]; do sleep 0.05; done; echo > {gate}2"
    )
    first = await anext(events)
    assert isinstance(first, Output)
    pid = int(first.text)
    try:
        await frozen_until_lost(machine, events)
        gate.touch()
        async with asyncio.timeout(60):
            while machine.running:
                await asyncio.sleep(0.05)
        changes_before = len(seen)
        commands_before = len(machine.environments)
        assert machine.proxy
        machine.proxy.drop()
        machine.proxy.thaw()
        await seen.until("up", after=changes_before)
        async with asyncio.timeout(60):
            while len(machine.environments) == commands_before or machine.running:
                await asyncio.sleep(0.05)
        await node.close()
        assert is_alive(pid)
    finally:
        os.kill(pid, signal.SIGKILL)


async def test_refused_key_is_reported(world, machine, seen):
    other = asyncssh.generate_private_key("ssh-ed25519")
    machine.authorized.write_bytes(other.export_public_key())
    node = world.node(machine, seen, QUICK)
    refused = await seen.until("refused")
    assert "does not accept this console's SSH key" in refused.reason
    assert "pghalab rm" not in refused.reason
    with pytest.raises(LabError) as error:
        await node.run("true")
    assert "pghalab up" in error.value.fix and error.value.kind == "refused"
    machine.authorized.write_text(world.public + "\n")
    await seen.until("up")


async def test_changed_host_key_prevents_the_login(world, machine, seen):
    world.node(machine, seen, QUICK)
    await seen.until("up")
    changes_before = len(seen)
    logins = machine.logins
    await machine.stop()
    machine.host_key = asyncssh.generate_private_key("ssh-ed25519")
    await machine.start()
    refused = await seen.until("refused", after=changes_before)
    assert "host key differs" in refused.reason
    assert "keeps their data" in refused.reason
    assert machine.logins == logins


async def test_host_key_of_another_type_counts_as_changed(world, machine, seen):
    world.node(machine, seen, QUICK)
    await seen.until("up")
    changes_before = len(seen)
    await machine.stop()
    machine.host_key = asyncssh.generate_private_key("ecdsa-sha2-nistp256")
    await machine.start()
    assert "host key" in (await seen.until("refused", after=changes_before)).reason


async def test_refused_login_is_repaired(world, machine, seen, tmp_path):
    key = tmp_path / "made-when-it-is-missed"
    pins = [asyncssh.generate_private_key("ssh-ed25519").export_public_key().decode()]
    machine.authorized.write_bytes(asyncssh.generate_private_key("ssh-ed25519").export_public_key())
    repaired = []

    async def repair_login(cause):
        repaired.append(cause)
        if cause == "key-file":
            key.write_bytes(world.key.read_bytes())
        elif cause == "host-key":
            pins[:] = [machine.pin]
        else:
            machine.authorized.write_text(world.public + "\n")
        return True

    world.node(machine, seen, QUICK, key=key, repair_login=repair_login, pin=lambda: pins[0])
    await seen.until("up")
    assert repaired == ["key-file", "host-key", "key"]
    assert "refused" not in {change.link for change in seen}


async def test_failed_repair_is_not_repeated(world, machine, seen):
    machine.authorized.write_bytes(asyncssh.generate_private_key("ssh-ed25519").export_public_key())
    repaired = []

    async def repair_login(cause):
        repaired.append(cause)
        return True

    world.node(machine, seen, QUICK, repair_login=repair_login)
    await seen.until("refused")
    machine.authorized.write_text(world.public + "\n")
    await seen.until("up")
    assert repaired == ["key"]


async def test_missing_or_damaged_key_file_is_reported(world, machine, seen, tmp_path):
    key = tmp_path / "gone"
    world.node(machine, seen, QUICK, key=key)
    refused = await seen.until("refused")
    assert "has no SSH key" in refused.reason and "pghalab rm" not in refused.reason
    changes_before = len(seen)
    key.write_text("not a key")
    assert "is damaged" in (await seen.until("refused", after=changes_before)).reason
    key.write_bytes(world.key.read_bytes())
    await seen.until("up")


async def test_unknown_host_key_is_never_trusted(world, machine, seen):
    pins = []

    async def endpoint():
        return machine.port

    node = SshNode(
        "pgha1",
        "127.0.0.1",
        endpoint=endpoint,
        key=world.key,
        pin=lambda: pins[0] if pins else None,
        all_nodes=lambda: world.nodes,
        changed=seen,
        timeouts=QUICK,
    )
    world.nodes.append(node)
    node.start()
    with pytest.raises(LabError, match="host key is not known"):
        await node.run("true")
    assert machine.logins == 0
    pins.append(machine.pin)
    await seen.until("up")


async def test_failing_listener_or_engine_does_not_stop_reconnecting(world, machine):
    answers = [LabError("the engine does not answer.", fix="Start it."), ValueError("unexpected"), None]
    changes = []

    async def endpoint():
        if answers and (answer := answers.pop(0)):
            raise answer
        return machine.port

    def changed(change):
        changes.append(change)
        raise RuntimeError("a listener that fails")

    node = SshNode(
        "pgha1",
        "127.0.0.1",
        endpoint=endpoint,
        key=world.key,
        pin=lambda: machine.pin,
        all_nodes=lambda: [],
        changed=changed,
        timeouts=QUICK,
    )
    world.nodes.append(node)
    node.start()
    async with asyncio.timeout(60):
        while node.link != "up":
            await asyncio.sleep(0.02)
    assert [change.link for change in changes] == ["connecting", "down", "down", "up"]
    assert changes[1].reason == "the engine does not answer. Start it."


async def test_commands_wait_for_the_first_connection(world, machine):
    node = world.node(machine)
    assert node.link == "connecting"
    assert (await node.run("echo there")).stdout == "there\n"


async def test_calls_to_a_stopped_node_fail_at_once(world, seen):
    machine = await world.machine()
    await machine.stop()
    node = world.node(machine, seen, ConnectionTimeouts(connect=3600))
    await seen.until("down")
    async with asyncio.timeout(60):
        for call in (node.run("true", timeout=3600), node.tunnel(1), node.shell("root", (80, 24))):
            with pytest.raises(LabError, match="is not running"):
                await call


async def test_close_leaves_no_task(world, machine):
    before = {task for task in asyncio.all_tasks() if "asyncssh" not in repr(task)}
    node = world.node(machine)
    await node.run("true")
    await node.tunnel(22)
    await node.close()
    assert node.link == "down"
    async with asyncio.timeout(60):
        while {t for t in asyncio.all_tasks() if "pghalab" in repr(t) and "test" not in repr(t)} - before:
            await asyncio.sleep(0.01)
    with pytest.raises(LabError, match="closed"):
        await node.run("true")


async def test_user_ssh_settings_are_ignored(world, machine, seen, tmp_path, monkeypatch):
    home = tmp_path / "learner"
    (home / ".ssh").mkdir(parents=True)
    (home / ".ssh" / "config").write_text("Host *\n  Port 1\n  User nobody\n  SendEnv SECRET\n")
    (home / ".ssh" / "known_hosts").write_text("broken")
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("SECRET", "x")
    monkeypatch.setenv("SSH_AUTH_SOCK", str(tmp_path / "socket"))
    node = world.node(machine, seen, QUICK)
    await seen.until("up")
    await node.run("true")
    assert machine.environments == [{}]


async def test_importing_the_modules_does_not_load_asyncssh():
    code = (
        "import sys, pghalab.lab.ssh.node, pghalab.lab.ssh.connection, pghalab.lab.ssh.keys, "
        "pghalab.lab.ssh.remote_process, "
        "pghalab.lab.ssh.tunnel; sys.exit('asyncssh' in sys.modules)"
    )
    process = await asyncio.create_subprocess_exec(sys.executable, "-c", code)
    assert await process.wait() == 0


@pytest.mark.parametrize(
    "use",
    [
        lambda node: node.run("true"),
        lambda node: anext(node.follow("true"), None),
        lambda node: node.shell("root", (80, 24)),
        lambda node: node.sample_slowdown(),
    ],
    ids=["run", "follow", "shell", "reserved"],
)
async def test_node_may_close_at_any_moment_while_a_session_opens(world, machine, use):
    for turns in range(25):
        node = world.node(machine)
        await node.run("true")
        using = asyncio.ensure_future(use(node))
        for _ in range(turns):
            await asyncio.sleep(0)
        await node.close()
        (result,) = await asyncio.gather(using, return_exceptions=True)
        assert isinstance(result, LabError) or not isinstance(result, Exception), turns
