"""Tunnels that keep their socket, and interactive shells."""

import asyncio
import fcntl
import os
import pty
import stat
import struct
import sys
import termios
from pathlib import Path

import pytest

from pghalab.lab.ssh.connection import ConnectionTimeouts
from pghalab.lab.ssh.node import MAX_SHELLS
from pghalab.lab.ssh.shell import LEAVE_KEY
from pghalab.lab.types import LabError, Output
from tests.support.host.children import ON_ITS_TERMINAL

QUICK = ConnectionTimeouts(keepalive=0.2, unanswered=2, connect=3.0, backoff_first=0.05, backoff_last=0.2)


@pytest.fixture
async def echo():
    """The port of a service that repeats what it gets."""

    async def answer(reader, writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
        writer.close()

    server = await asyncio.start_server(answer, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1]
    server.close()


async def ask(tunnel, data):
    """Return as many bytes as are sent, or fewer if the connection ends."""
    reader, writer = await asyncio.open_unix_connection(tunnel.socket)
    try:
        writer.write(data)
        return await reader.readexactly(len(data))
    except asyncio.IncompleteReadError as error:
        return error.partial
    except ConnectionError:
        return b""
    finally:
        writer.close()


async def test_tunnel_is_opened_once(node, echo):
    first, again = await asyncio.gather(node.tunnel(echo, "127.0.0.1"), node.tunnel(echo, "127.0.0.1"))
    assert first is again
    assert await node.tunnel(echo) is not first, "the node itself is another tunnel"
    data = os.urandom(3_000_000)
    answers = await asyncio.gather(*(ask(first, data) for _ in range(4)))
    assert all(answer == data for answer in answers)


async def test_only_the_user_reaches_a_tunnel(node, echo):
    tunnel = await node.tunnel(echo, "127.0.0.1")
    assert stat.S_IMODE(tunnel.socket.parent.stat().st_mode) == 0o700
    await node.close()
    assert not tunnel.socket.exists()


async def test_tunnel_keeps_its_socket_after_a_reconnect(world, machine, seen, echo):
    node = world.node(machine, seen, QUICK)
    tunnel = await node.tunnel(echo, "127.0.0.1")
    assert await ask(tunnel, b"before") == b"before"
    told = len(seen)
    await machine.stop()
    await seen.until("down", after=told)
    assert await ask(tunnel, b"meanwhile") == b""
    assert isinstance(tunnel.failure, LabError)
    await machine.start()
    await seen.until("up", after=told)
    assert await ask(tunnel, b"after") == b"after"
    assert tunnel.failure is None
    assert await node.tunnel(echo, "127.0.0.1") is tunnel


async def test_open_connection_ends_with_the_node(world, machine, seen, echo):
    node = world.node(machine, seen, QUICK)
    reader, writer = await asyncio.open_unix_connection((await node.tunnel(echo, "127.0.0.1")).socket)
    writer.write(b"one")
    assert await reader.readexactly(3) == b"one"
    await machine.stop()
    async with asyncio.timeout(60):
        assert await reader.read() == b""
    writer.close()


async def test_tunnel_has_the_reason_of_a_failed_connection(node, echo):
    closed = await node.tunnel(1, "127.0.0.1")
    nowhere = await node.tunnel(echo, "no-such-name.invalid")
    assert closed.failure is None
    async with asyncio.timeout(60):
        assert (await ask(closed, b"x"), await ask(nowhere, b"x")) == (b"", b"")
    assert isinstance(closed.failure, ConnectionRefusedError)
    assert not isinstance(nowhere.failure, ConnectionRefusedError) and nowhere.failure.strerror


class Screen:
    def __init__(self, shell):
        self.text = ""
        self._more = asyncio.Event()
        self._listening = asyncio.create_task(shell.listen(self._take))

    def _take(self, data):
        self.text += data.decode()
        self._more.set()

    async def until(self, expected):
        async with asyncio.timeout(60):
            while expected not in self.text:
                self._more.clear()
                await self._more.wait()


async def test_shell_has_the_given_terminal_size(node, machine):
    shell = await node.shell("postgres", (101, 37), "xterm-256color")
    screen = Screen(shell)
    shell.write(b"stty size; echo user=$LOGGED_IN tty=$(tty)\n")
    await screen.until("37 101")
    await screen.until("user=postgres tty=/dev/")
    assert machine.terminal == "xterm-256color"
    shell.resize(70, 20)
    shell.write(b"stty size\n")
    await screen.until("20 70")
    shell.write(b"exit 5\n")
    assert await shell.wait() == 5
    await shell.close()
    shell.write(b"too late")
    shell.resize(80, 24)


async def test_shells_have_their_own_sessions(node):
    shells = [await node.shell("root", (80, 24)) for _ in range(MAX_SHELLS)]
    with pytest.raises(LabError, match=f"{MAX_SHELLS} shells are already open"):
        await node.shell("root", (80, 24))
    # A stop works beside them.
    events = node.stream("echo $$; exec sleep 1000")
    first = await anext(events)
    assert isinstance(first, Output)
    pid = first.text.strip()
    await events.aclose()
    assert not Path(f"/proc/{pid}").exists()
    for shell in shells:
        await shell.close()
        await shell.close()
    again = await node.shell("root", (80, 24))
    await again.close()


async def test_shell_ends_with_the_connection(world, machine):
    node = world.node(machine, timeouts=QUICK)
    shell = await node.shell("root", (80, 24))
    assert machine.proxy
    machine.proxy.freeze()
    async with asyncio.timeout(60):
        await shell.listen(lambda data: None)
        assert await shell.wait() is None
    await shell.close()


FULL_SCREEN = """
import asyncio, signal, sys
from pathlib import Path
from pghalab.lab.ssh.connection import ConnectionTimeouts
from pghalab.lab.ssh.node import SshNode
from pghalab.lab.ssh.shell import run_shell

async def main():
    async def endpoint():
        return {port}
    node = SshNode("pgha1", "127.0.0.1", endpoint=endpoint, key=Path({key!r}), pin=lambda: {pin!r},
                   all_nodes=lambda: [], changed=lambda change: None, timeouts=ConnectionTimeouts(connect=60))
    node.start()
    if {own_handler}:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asyncio.current_task().cancel)
    try:
        return await run_shell(node, "root")
    except asyncio.CancelledError:
        return 3 if signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL else 4
    finally:
        await node.close()

sys.exit(asyncio.run(main()))
"""


class Terminal:
    def __init__(self, script):
        self.master, self._slave = pty.openpty()
        self.resize(90, 33)
        self.before = termios.tcgetattr(self._slave)
        self.text = ""
        self._script = script

    async def start(self):
        self.process = await asyncio.create_subprocess_exec(
            *ON_ITS_TERMINAL,
            sys.executable,
            "-c",
            self._script,
            stdin=self._slave,
            stdout=self._slave,
            stderr=self._slave,
            start_new_session=True,
        )
        os.set_blocking(self.master, False)
        return self.process

    def resize(self, columns, rows):
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def type(self, data):
        os.write(self.master, data)

    async def until(self, expected):
        async with asyncio.timeout(60):
            while expected not in self.text:
                try:
                    self.text += os.read(self.master, 65536).decode()
                except BlockingIOError:
                    await asyncio.sleep(0.02)

    def restored(self):
        return termios.tcgetattr(self._slave) == self.before

    def close(self):
        os.close(self.master)
        os.close(self._slave)


@pytest.fixture
def own_handler():
    return False


@pytest.fixture
async def terminal(world, machine, own_handler):
    script = FULL_SCREEN.format(port=machine.port, key=str(world.key), pin=machine.pin, own_handler=own_handler)
    made = Terminal(script)
    process = await made.start()
    yield made
    if process.returncode is None:
        process.kill()
        await process.wait()
    made.close()


async def test_interactive_shell_returns_the_exit_status(terminal):
    await terminal.until("Ctrl-]")
    terminal.type(b"stty size; echo $((6*7))ready\r")
    await terminal.until("33 90")
    await terminal.until("42ready")
    assert not terminal.restored()
    terminal.resize(66, 22)
    terminal.type(b"until [ \"$(stty size)\" = '22 66' ]; do sleep 0.1; done; echo $((6*8))resized\r")
    await terminal.until("48resized")
    terminal.type(b"exit 9\r")
    assert await terminal.process.wait() == 9
    assert terminal.restored()


async def test_leave_key_works_during_a_command(terminal):
    await terminal.until("Ctrl-]")
    terminal.type(b"echo $((6*7))ready; trap '' INT; sleep 1000\r")
    await terminal.until("42ready")
    terminal.type(LEAVE_KEY)
    assert await terminal.process.wait() == 0
    assert terminal.restored()


@pytest.mark.parametrize(("own_handler", "status"), [(False, 143), (True, 3)])
async def test_sigterm_restores_the_terminal(terminal, status):
    await terminal.until("Ctrl-]")
    terminal.type(b"echo $((6*7))ready\r")
    await terminal.until("42ready")
    terminal.process.terminate()
    assert await terminal.process.wait() == status
    assert terminal.restored()


async def test_shell_survives_an_expected_silence(world, machine):
    async def expects_answer(seconds):
        if seconds >= 2 * QUICK.keepalive * (QUICK.unanswered + 1):
            machine.proxy.thaw()
        return True

    node = world.node(machine, timeouts=QUICK, expects_answer=expects_answer)
    shell = await node.shell("root", (80, 24))
    machine.proxy.freeze()
    shell.write(b"exit 7\n")
    await shell.listen(lambda data: None)
    assert await shell.wait() == 7
    await shell.close()
