"""A node over SSH: commands, shells and tunnels.

A *probe* is a short internal command, such as a status query, that starts nothing on other nodes. Probes have their own
quota of SSH sessions, so that long commands cannot block them.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
import uuid
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from pghalab.lab.polling import wait_for_event
from pghalab.lab.speed import SAMPLE_COMMAND, Deadline, SpeedMeter, parse_slowdown
from pghalab.lab.ssh.connection import ConnectionTimeouts, LoginFailureCause, SilenceCheck, SshConnection
from pghalab.lab.ssh.remote_process import (
    WINDOW_BYTES,
    CommandSession,
    build_is_running_command,
    build_kill_command,
    build_kill_on_disconnect_command,
    build_list_orphans_command,
    build_login_shell_command,
    command_line,
)
from pghalab.lab.ssh.tunnel import Connection, SshTunnel, Tunnels, open_channel, wait_for_channel
from pghalab.lab.types import (
    CommandOutput,
    CommandResult,
    CommandStream,
    HowEnded,
    LabError,
    LinkChanged,
    LinkState,
    Output,
    User,
)
from pghalab.text import truncate

if TYPE_CHECKING:
    import asyncssh

    from pghalab.lab.ssh.shell import ShellSession

COMMANDS = 3
"""Parallel commands on a node; sshd's default limit is 10 sessions (MaxSessions in sshd_config(5))."""
PROBES = 5
"""The number of probes that can run in parallel on a node."""
RESERVED_SESSIONS = 2
"""Additional SSH sessions, reserved for stopping commands and for measuring CPU overload."""
MAX_SHELLS = 10
"""Parallel shells on a node; the image's sshd allows 64 sessions for a connection."""
MAX_CAPTURED_CHARACTERS = 1024 * 1024
"""Characters of each stream that `run` returns."""
STOP_TIMEOUT_SECONDS = 20.0
"""Timeout in seconds for stopping a command: up to 1 s to cancel a query, then SIGTERM, and after 20 checks SIGKILL.
The checks take 2 s on an idle machine and longer on a busy one."""
MAX_STOP_ATTEMPTS = 3
MAX_QUOTED_CHARACTERS = 80
"""Characters of a command that a message quotes."""
ABANDONED_SECONDS = 2.0
"""The grace period in seconds before a cancelled or timed-out probe is killed, so that its session is free again."""
MAX_ABANDONED_SECONDS = 60.0
"""The same on an overloaded machine.

Most probes finish within 10 ms. On an overloaded machine they time out, and killing each would cost far more than the
probe itself, because the node must scan all of its processes. A probe keeps its SSH session during the grace period,
which limits how many can pile up.
"""

_log = logging.getLogger(__name__)


class SshNode:
    """A node of the lab over SSH. It implements the `Node` protocol."""

    def __init__(
        self,
        name: str,
        address: str,
        *,
        endpoint: Callable[[], Awaitable[int | None]],
        key: Path,
        pin: Callable[[], str | None],
        all_nodes: Callable[[], Iterable[SshNode]],
        changed: Callable[[LinkChanged], None],
        timeouts: ConnectionTimeouts | None = None,
        repair_login: Callable[[LoginFailureCause], Awaitable[bool]] | None = None,
        run_prefix: str = "l",
        speed: SpeedMeter | None = None,
        expects_answer: SilenceCheck | None = None,
    ) -> None:
        """`run_prefix` starts each run ID, and identifies the console (pghalab process) that owns the run.

        The console that holds the lab's lock passes the result of `controller_run_prefix`, and a read-only one `l`.

        `all_nodes` returns the lab's nodes, on which a stopped command's processes are killed, too. `SshConnection`
        explains the connection's arguments.
        """
        self._run_prefix = run_prefix
        self.speed = speed or SpeedMeter()
        """The meter that detects CPU overload, so that timeouts can be extended."""
        self._sampling: asyncio.Task[float | None] | None = None
        self.name = name
        """The node's host name, such as `pgha1`."""
        self.address = address
        """Its address on the lab's network."""
        self._all_nodes = all_nodes
        self._timeouts = timeouts or ConnectionTimeouts()
        self._link = SshConnection(
            name,
            endpoint=endpoint,
            key=key,
            pin=pin,
            changed=lambda state, reason: changed(LinkChanged(name, state, reason)),
            timeouts=self._timeouts,
            repair_login=repair_login,
            expects_answer=expects_answer,
        )
        self._link.on_connected = self._end_lost_runs
        self._command_slots = asyncio.Semaphore(COMMANDS)
        self._probe_slots = asyncio.Semaphore(PROBES)
        self._reserved = asyncio.Semaphore(RESERVED_SESSIONS)
        self._shells = asyncio.Semaphore(MAX_SHELLS)
        self._tunnels = Tunnels(self._open_channel, address)
        self._background: set[asyncio.Task[None]] = set()
        self._closing = asyncio.Event()
        self._runs_to_end: dict[str, bool] = {}
        """The IDs of the runs that must be killed. True means: only if the run's main process is still running."""

    @property
    def link(self) -> LinkState:
        """The current state of the SSH connection."""
        return self._link.state

    @property
    def link_reason(self) -> str:
        """Why the connection is not up, as a message; empty if it is."""
        return self._link.reason

    @property
    def link_error(self) -> LabError:
        """The error that explains why the node is not connected."""
        return self._link.error()

    @property
    def port(self) -> int | None:
        """The port on 127.0.0.1 of the current connection, or None."""
        return self._link.port

    def start(self) -> None:
        """Connect and reconnect in the background; returns at once."""
        self._link.start()

    async def attempt(self, limit: float) -> None:
        """Try to connect now, unless connected, and wait at most `limit` seconds for the result."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(limit):
                await self._link.attempt()

    def retry_now(self) -> None:
        """Try to connect now, for example because the container has just started."""
        self._link.retry_now()

    async def close(self) -> None:
        """Close the tunnels, wait for commands that are being stopped, then close the connection."""
        self._closing.set()
        await self._tunnels.close()
        if self._background:
            await asyncio.wait(self._background, timeout=STOP_TIMEOUT_SECONDS)
        await self._link.close()
        if self._sampling is not None:
            await asyncio.wait([self._sampling])

    async def run(
        self, command: str, *, user: User = "root", timeout: float = 30.0, stdin: str | None = None
    ) -> CommandOutput:
        """Run a probe and return its output; raises LabError if the node does not answer or at the timeout.

        A probe is a short command of the console that starts nothing on other nodes.
        """
        output: dict[str, list[str]] = {"stdout": [], "stderr": []}
        space_left = {"stdout": MAX_CAPTURED_CHARACTERS, "stderr": MAX_CAPTURED_CHARACTERS}
        async with contextlib.aclosing(
            self.stream(command, user=user, timeout=timeout, stdin=stdin, probe=True)
        ) as events:
            async for event in events:
                if isinstance(event, Output):
                    if space_left[event.stream]:
                        text = event.text[: space_left[event.stream]]
                        space_left[event.stream] -= len(text)
                        output[event.stream].append(text)
                elif event.how == "timeout":
                    limit = self.speed.stretch_timeout(timeout)
                    raise LabError(
                        f"a command did not finish within {limit:g} s: {truncate(command, MAX_QUOTED_CHARACTERS)}",
                        node=self.name,
                        kind="timeout",
                    )
                elif event.exit_status is None:
                    raise self._link.error()
                else:
                    stdout = "".join(output["stdout"])
                    stderr = "".join(output["stderr"])
                    return CommandOutput(event.exit_status, stdout, stderr, event.seconds)
        raise self._link.error()

    async def stream(
        self,
        command: str,
        *,
        user: User = "root",
        timeout: float | None = None,
        stdin: str | None = None,
        probe: bool = False,
    ) -> CommandStream:
        """Run a shell command and yield its output, then one `CommandResult`; raises LabError if it cannot start.

        The command and all its processes, here and on nodes that it reached over SSH, are stopped at the timeout, and
        if the generator is closed or its consumer cancelled. A `probe` first gets a grace period to finish, in the
        background.
        If the connection is lost, the command is stopped after the reconnect. Background processes of a command that
        has exited keep running. On an overloaded machine, the timeout is extended.
        """
        began = time.monotonic()
        deadline = Deadline(math.inf if timeout is None else timeout, self.speed)
        connection = await self._link.connection(min(self._timeouts.connect, timeout or self._timeouts.connect))
        # Imported late: it is not needed without a connection, and its import fails on a full disk.
        import asyncssh

        try:
            await deadline.wait_for(self._get_slots(probe=probe).acquire)
        except TimeoutError as error:
            raise LabError(
                f"{PROBES if probe else COMMANDS} commands are already running on this node.",
                node=self.name,
                fix="Wait until one has finished.",
                kind="busy",
            ) from error
        run = f"{self._run_prefix}.{uuid.uuid4().hex}"
        session = CommandSession()
        line = command_line(command, user, run)
        opening = asyncio.ensure_future(_open_session(connection, lambda: session, line))
        how: HowEnded = "stopped"
        try:
            await deadline.wait_for(lambda: asyncio.shield(opening))
            session.feed(stdin)
            while await deadline.wait_for(session.readable):
                deadline.note_progress()
                for piece in session.read():
                    yield piece
                if await deadline.is_over():
                    raise TimeoutError
            for piece in session.read_rest():
                yield piece
            how = "lost" if session.exit_status is None else "exited"
        except TimeoutError:
            how = "timeout"
        except (asyncssh.Error, OSError) as error:
            how = "lost"
            raise self._cannot_open(error) from error
        finally:
            if how in ("exited", "lost"):
                session.close()
                self._get_slots(probe=probe).release()
                if how == "lost":
                    self._runs_to_end[run] = True
                    if self.link == "up":
                        self._end_lost_runs()
            else:
                ending = self._start_task(
                    self._end(run, session, opening, probe=probe), f"ending a command on {self.name}"
                )
                if not probe:
                    await asyncio.shield(ending)
        yield CommandResult(how, session.exit_status if how == "exited" else None, time.monotonic() - began)

    async def follow(self, command: str) -> AsyncGenerator[str, None]:
        """Run a long-lived process such as `tail -F` as root and yield its output; raises LabError if it cannot start.

        Unlike `stream`, it does not count against the limit of parallel commands, and closing it never waits for the
        node.
        """
        import asyncssh

        connection = await self._link.connection(self._timeouts.connect)
        session = CommandSession()
        opening = asyncio.ensure_future(
            _open_session(connection, lambda: session, build_kill_on_disconnect_command(command))
        )

        def close(_: object) -> None:
            if not opening.cancelled() and opening.exception() is None:
                session.close()

        try:
            # A session that is cancelled while it opens is never closed.
            await asyncio.shield(opening)
            while await session.readable():
                for piece in session.read():
                    if piece.stream == "stdout":
                        yield piece.text
        except (asyncssh.Error, OSError) as error:
            raise self._cannot_open(error) from error
        finally:
            opening.add_done_callback(close)

    async def shell(self, user: User, size: tuple[int, int], term: str = "xterm-256color") -> ShellSession:
        """Open a login shell in a terminal of `size` (columns, rows); raises LabError."""
        import asyncssh

        from pghalab.lab.ssh.shell import ShellSession

        connection = await self._link.connection(self._timeouts.connect)
        if self._shells.locked():
            raise LabError(
                f"{MAX_SHELLS} shells are already open on this node.", node=self.name, fix="Close one.", kind="busy"
            )
        await self._shells.acquire()
        try:
            async with Deadline(self._timeouts.connect, self.speed).enforce():
                session = await _open_session(
                    connection,
                    lambda: ShellSession(self._shells.release),
                    build_login_shell_command(user),
                    request_pty=True,
                    term_type=term,
                    term_size=size,
                )
        except TimeoutError as error:
            self._shells.release()
            raise LabError("the shell did not open in time.", node=self.name, kind="timeout") from error
        except (asyncssh.Error, OSError) as error:
            self._shells.release()
            raise self._cannot_open(error) from error
        except BaseException:
            self._shells.release()
            raise
        return cast("ShellSession", session)

    async def tunnel(self, port: int, host: str = "", *, tls: bool = False) -> SshTunnel:
        """Return the tunnel from this node to a port of `host`, and open it first if necessary; raises LabError.

        Its socket stays the same after a reconnect. With `tls`, it encrypts the connection to the service.
        """
        await self._link.connection(self._timeouts.connect)
        return await self._tunnels.open(host, port, tls=tls)

    async def _open_channel(self, host: str, port: int) -> Connection:
        return await open_channel(await self._link.connection(0), host, port)

    async def sample_slowdown(self) -> float | None:
        """Return how many times longer a computation takes than on an idle machine; None without a connection."""

        async def sample() -> float | None:
            result = await self._run_line(SAMPLE_COMMAND)
            if result is None:
                return None
            return parse_slowdown(cast(bytes, result.stderr).decode(errors="replace"))

        # It outlives its caller, because a session that is cancelled while it opens is never closed.
        if self._sampling is None or self._sampling.done():
            self._sampling = asyncio.create_task(sample(), name=f"measuring the speed of {self.name}")
        return await asyncio.shield(self._sampling)

    async def end_run(self, run: str) -> bool:
        """Stop every process of a run on this node; return whether that succeeded."""
        status = await self._run_reserved(build_kill_command(run))
        if status != 0:
            _log.warning("%s: cannot stop run %s: %s", self.name, run, status)
        return status == 0

    async def end_orphans(self) -> list[str]:
        """Stop the commands that killed consoles left running on this node, and return their command lines.

        Processes that these commands have started on other nodes are stopped, too.
        """
        result = await self._run_line(build_list_orphans_command(self._run_prefix))
        if result is None:
            return []
        commands_by_run: dict[str, str] = {}
        for line in cast(bytes, result.stdout).decode(errors="replace").splitlines():
            run, _, command = line.partition(" ")
            command = command.removeprefix("/bin/bash -lc ").strip()
            # The process with the longest command line is the shell with the complete command.
            commands_by_run[run] = max(commands_by_run.get(run, ""), command, key=len)
        for run in commands_by_run:
            await self.end_run(run)
            await self._end_on_others(run)
        return [truncate(command, MAX_QUOTED_CHARACTERS) for command in commands_by_run.values()]

    def _get_slots(self, *, probe: bool) -> asyncio.Semaphore:
        return self._probe_slots if probe else self._command_slots

    async def _run_reserved(self, line: str) -> int | None:
        """Run a shell command in a reserved SSH session and return its exit status, or None if it could not run."""
        result = await self._run_line(line)
        return result.exit_status if result else None

    async def _run_line(self, line: str) -> asyncssh.SSHCompletedProcess | None:
        import asyncssh

        if self.link != "up":
            return None
        try:
            # Opening extra connections instead would load a busy node so much that further commands time out.
            async with self._reserved:
                connection = await self._link.connection(0)
                return await wait_for_channel(connection, connection.run(line, encoding=None))
        except (LabError, asyncssh.Error, OSError) as error:
            _log.warning("%s: %s", self.name, error)
            return None

    async def _end(self, run: str, session: CommandSession, opening: asyncio.Future[Any], *, probe: bool) -> None:
        """Kill a run's processes here and, unless it is a probe, on the other nodes; then release its session."""
        self._runs_to_end[run] = False
        try:
            if probe and await self._finishes(session, opening):
                self._runs_to_end.pop(run, None)
                return
            async with asyncio.timeout(STOP_TIMEOUT_SECONDS):
                # Before the command has started, it has no processes that could be stopped.
                await asyncio.wait({opening})
                session.discard()
                for _ in range(MAX_STOP_ATTEMPTS):
                    if not await self.end_run(run):
                        break
                    self._runs_to_end.pop(run, None)
                    if not opening.done() or opening.exception():
                        break
                    if await wait_for_event(session.closed, 1.0):
                        break
                if not probe:
                    await self._end_on_others(run)
        except TimeoutError:
            _log.warning("%s: run %s did not stop within %g s", self.name, run, STOP_TIMEOUT_SECONDS)
        finally:
            if opening.done() and not opening.cancelled():
                opening.exception()
            opening.cancel()
            session.close()
            self._get_slots(probe=probe).release()

    async def _finishes(self, session: CommandSession, opening: asyncio.Future[Any]) -> bool:
        """Return whether a probe finishes within its grace period. The wait ends early if `close` is called."""

        async def finish() -> None:
            await asyncio.wait({opening})
            if opening.exception() is None:
                await session.closed.wait()

        session.discard()
        tasks = [asyncio.ensure_future(awaitable) for awaitable in (finish(), self._closing.wait())]
        ended, _ = await asyncio.wait(tasks, timeout=ABANDONED_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        if not ended and await self.speed.is_slow():
            await asyncio.wait(tasks, timeout=MAX_ABANDONED_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        for task in tasks:
            task.cancel()
        # Without an exit status, the connection is lost.
        return session.exit_status is not None

    async def _end_on_others(self, run: str) -> None:
        await asyncio.gather(*(node.end_run(run) for node in self._all_nodes() if node is not self))

    def _end_lost_runs(self) -> None:
        """Kill the runs that could not be stopped earlier, because the connection was down."""

        async def end() -> None:
            for run, only_if_running in list(self._runs_to_end.items()):
                status = await self._run_reserved(build_is_running_command(run)) if only_if_running else 0
                if status == 1:
                    self._runs_to_end.pop(run, None)
                elif status == 0 and await self.end_run(run):
                    self._runs_to_end.pop(run, None)
                    await self._end_on_others(run)

        if self._runs_to_end:
            self._start_task(end(), f"ending what was left on {self.name}")

    def _start_task(self, work: Any, name: str) -> asyncio.Task[None]:
        task: asyncio.Task[None] = asyncio.create_task(work, name=name)
        self._background.add(task)
        task.add_done_callback(self._background.discard)
        return task

    def _cannot_open(self, error: Exception) -> LabError:
        if self.link != "up" or "closed" in str(error):
            return self._link.error()
        return LabError(f"cannot open another SSH session: {error}.", node=self.name, kind="busy")


async def _open_session(
    connection: asyncssh.SSHClientConnection, create: Callable[[], Any], line: str, **terminal: Any
) -> object:
    """Run a shell command in a new SSH session, and return the session; raises asyncssh.Error or OSError."""
    opening = connection.create_session(create, line, encoding=None, window=WINDOW_BYTES, **terminal)
    _, session = await wait_for_channel(connection, opening)
    return session
