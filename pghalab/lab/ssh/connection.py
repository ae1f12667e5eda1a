"""An SSH connection to a node that reconnects automatically, with exponential backoff."""

from __future__ import annotations

import asyncio
import importlib
import logging
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from pghalab.lab.host.files import read_text
from pghalab.lab.polling import wait_for_event
from pghalab.lab.types import ErrorKind, LabError, LinkState
from pghalab.suggested_commands import complete_commands

if TYPE_CHECKING:
    import asyncssh

CIPHERS = ("aes128-gcm@openssh.com", "aes256-gcm@openssh.com", "chacha20-poly1305@openssh.com", "aes128-ctr")
"""The accepted ciphers, the fastest first."""
LoginFailureCause = Literal["", "key", "key-file", "host-key"]
"""The cause of a refused login, if it can be repaired: the console's key, its key file or the node's host key."""
SilenceCheck = Callable[[float], Awaitable[bool]]
"""A callback that gets the seconds for which a node has been unresponsive, and returns whether to keep waiting."""
MAX_CONNECT_FACTOR = 4
"""The connect timeout doubles after each attempt that times out, up to this multiple of its initial value."""
RECREATE = (
    "As a last resort, recreate the nodes: `pghalab rm`, then `pghalab up`. This stops everything that runs on them, "
    "but keeps their data."
)

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ConnectionTimeouts:
    """The timeouts of a connection, in seconds."""

    keepalive: float = 1.5
    """Time without data after which a keepalive message is sent."""
    unanswered: int = 2
    """Unanswered keepalives after which the connection counts as lost, unless a `SilenceCheck` says to wait."""
    connect: float = 5.0
    """Time to connect and log in."""
    backoff_first: float = 0.3
    backoff_last: float = 3.0


@dataclass(frozen=True, slots=True)
class ConnectionFailure:
    """Why there is no connection, and how the user can fix it."""

    state: LinkState
    what: str
    fix: str = ""
    kind: ErrorKind = "unreachable"
    cause: LoginFailureCause = ""

    @property
    def reason(self) -> str:
        """The cause and the fix in one line."""
        return f"{self.what} {complete_commands(self.fix)}".strip()


CONNECTING = ConnectionFailure("connecting", "the console is connecting.", kind="connecting")
NOT_STARTED = ConnectionFailure("down", "not connected yet.", kind="connecting")
CLOSED = ConnectionFailure("down", "the console closed the connection.")
NOT_RUNNING = ConnectionFailure(
    "down", "the container is not running.", "Start it with `pghalab start`.", "not-running"
)
NO_PIN = ConnectionFailure("connecting", "the host key is not known yet.", kind="connecting")
FROZEN = ConnectionFailure("down", "the node stopped answering. It is paused or disconnected.")
LOST = ConnectionFailure("down", "the SSH connection was lost.")
NO_SSHD = ConnectionFailure("down", "connection refused on the SSH port.")
NO_ANSWER = ConnectionFailure("down", "no answer on the SSH port. The node is paused, disconnected or still starting.")
NO_AUTH = ConnectionFailure(
    "refused",
    "the node does not accept this console's SSH key.",
    "Run `pghalab up` to install the key. Running programs are not affected.",
    "refused",
    "key",
)
OTHER_HOST_KEY = ConnectionFailure(
    "refused",
    "the host key differs from the one in the container. Another server may be answering on this port.",
    f"Check the node's port with `pghalab ls`. {RECREATE}",
    "refused",
    "host-key",
)
NO_KEY = ConnectionFailure(
    "refused",
    "this console has no SSH key yet.",
    "Run `pghalab up` to create and install one. Running programs are not affected.",
    "refused",
    "key-file",
)


class SshConnection:
    """Keep a connection to a node open until `close` is called.

    `endpoint` returns the node's SSH port on 127.0.0.1, or None if it is not running. `key` is the private key's file,
    and `pin` returns the expected host key. `changed` is called with each new state and its reason.
    """

    def __init__(
        self,
        name: str,
        *,
        endpoint: Callable[[], Awaitable[int | None]],
        key: Path,
        pin: Callable[[], str | None],
        changed: Callable[[LinkState, str], None],
        timeouts: ConnectionTimeouts,
        repair_login: Callable[[LoginFailureCause], Awaitable[bool]] | None = None,
        expects_answer: SilenceCheck | None = None,
    ) -> None:
        self._name = name
        self._endpoint = endpoint
        self._key = key
        self._pin = pin
        self._changed = changed
        self._timeouts = timeouts
        self._repair_login = repair_login
        self._expects_answer = expects_answer
        self._connect_factor = 1
        self._repaired: set[LoginFailureCause] = set()
        """The causes that were repaired since the last connection; each is repaired only once."""
        self._failure: ConnectionFailure | None = NOT_STARTED
        self._connection: asyncssh.SSHClientConnection | None = None
        self._attempt_ended = asyncio.Event()
        self._retry_requested = asyncio.Event()
        self._waiters: list[asyncio.Future[None]] = []
        """The callers of `attempt` that wait for the running attempt."""
        self._next_waiters: list[asyncio.Future[None]] = []
        """The callers of `attempt` that wait for the next attempt."""
        self._task: asyncio.Task[None] | None = None
        self.port: int | None = None
        """The port on 127.0.0.1 of the current connection, or None."""
        self.on_connected: Callable[[], None] = lambda: None
        """Called after each new connection."""

    @property
    def state(self) -> LinkState:
        """The current state."""
        return self._failure.state if self._failure else "up"

    @property
    def reason(self) -> str:
        """Why the connection is not up; empty if it is."""
        return self._failure.reason if self._failure else ""

    def start(self) -> None:
        """Start a background task that connects and reconnects."""
        if self._task is None:
            self._set_failure(CONNECTING)
            self._task = asyncio.create_task(self._reconnect_forever(), name=f"link to {self._name}")

    def retry_now(self) -> None:
        """Try to connect now, instead of at the next scheduled attempt."""
        self._repaired.clear()
        self._retry_requested.set()

    async def attempt(self) -> None:
        """Try to connect now, unless the connection is up, and wait for the result of the attempt."""
        if self.state != "up" and self._task is not None:
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._next_waiters.append(waiter)
            self.retry_now()
            await waiter

    def _notify_waiters(self) -> None:
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)
        self._waiters.clear()

    def _notify_all_waiters(self) -> None:
        self._waiters += self._next_waiters
        self._next_waiters.clear()
        self._notify_waiters()

    async def close(self) -> None:
        """Close the connection and stop reconnecting."""
        task = self._task
        self._task = None
        if task is None:
            return
        connection = self._connection
        task.cancel()
        await asyncio.wait({task})
        if connection is not None:
            await connection.wait_closed()
        self._set_failure(CLOSED)

    async def connection(self, wait: float) -> asyncssh.SSHClientConnection:
        """Return the connection; waits up to `wait` seconds for a running attempt; raises LabError if there is none."""
        if self.state == "connecting":
            await wait_for_event(self._attempt_ended, wait)
        if self._failure is not None or self._connection is None:
            raise self.error()
        return self._connection

    def error(self, otherwise: ConnectionFailure = LOST) -> LabError:
        """Return the error that explains why there is no connection."""
        failure = self._failure or otherwise
        return LabError(failure.what, node=self._name, fix=failure.fix, kind=failure.kind)

    async def _open(self) -> asyncssh.SSHClientConnection:
        """Open a connection and log in; raises ConnectionAttemptFailed with the cause, or LabError."""
        # The import takes 0.3 s, which would block the event loop.
        ssh = await asyncio.to_thread(importlib.import_module, "asyncssh")
        logging.getLogger("asyncssh").setLevel(logging.WARNING)
        port = await self._endpoint()
        if port is None:
            raise ConnectionAttemptFailed(NOT_RUNNING)
        pinned = self._load_host_key()
        key = self._load_private_key()
        try:
            async with asyncio.timeout(self._connect_factor * self._timeouts.connect):
                return await ssh.connect(  # type: ignore[no-any-return]
                    "127.0.0.1",
                    port,
                    username="root",
                    config=None,
                    agent_path=None,
                    client_keys=[key],
                    preferred_auth=["publickey"],
                    encryption_algs=CIPHERS,
                    known_hosts=([pinned], [], []),
                    keepalive_interval=self._timeouts.keepalive,
                    # `_wait_until_frozen` decides when the connection is lost.
                    keepalive_count_max=sys.maxsize,
                )
        except ssh.HostKeyNotVerifiable as error:
            raise ConnectionAttemptFailed(OTHER_HOST_KEY) from error
        except ssh.KeyExchangeFailed as error:
            if "host key" in str(error):
                raise ConnectionAttemptFailed(OTHER_HOST_KEY) from error
            raise ConnectionAttemptFailed(ConnectionFailure("down", f"SSH key exchange failed: {error}.")) from error
        except ssh.PermissionDenied as error:
            raise ConnectionAttemptFailed(NO_AUTH) from error
        except TimeoutError as error:
            self._connect_factor = min(2 * self._connect_factor, MAX_CONNECT_FACTOR)
            raise ConnectionAttemptFailed(NO_ANSWER) from error
        except (OSError, ssh.Error) as error:
            raise ConnectionAttemptFailed(NO_SSHD) from error

    def _load_host_key(self) -> asyncssh.SSHKey:
        import asyncssh

        text = self._pin()
        if text is None:
            raise ConnectionAttemptFailed(NO_PIN)
        try:
            return asyncssh.import_public_key(text)
        except (asyncssh.KeyImportError, ValueError) as error:
            what = "the stored host key is damaged."
            raise ConnectionAttemptFailed(
                ConnectionFailure("refused", what, OTHER_HOST_KEY.fix, "refused", "host-key")
            ) from error

    def _load_private_key(self) -> asyncssh.SSHKey:
        import asyncssh

        try:
            return asyncssh.import_private_key(read_text(self._key))
        except FileNotFoundError as error:
            raise ConnectionAttemptFailed(NO_KEY) from error
        except (asyncssh.KeyImportError, asyncssh.KeyEncryptionError, ValueError) as error:
            what = f"the console's key file {self._key} is damaged."
            raise ConnectionAttemptFailed(
                ConnectionFailure("refused", what, NO_KEY.fix, "refused", "key-file")
            ) from error
        except OSError as error:
            what = f"cannot read the console's key file {self._key}: {error.strerror}."
            raise ConnectionAttemptFailed(
                ConnectionFailure("refused", what, f"Allow yourself access: chmod u+r {self._key}", "refused")
            ) from error

    async def _reconnect_forever(self) -> None:
        delay = self._timeouts.backoff_first
        try:
            while True:
                self._retry_requested.clear()
                self._waiters = self._next_waiters
                self._next_waiters = []
                try:
                    self._set_failure(await self._connect_until_lost())
                    delay = self._timeouts.backoff_first
                except ConnectionAttemptFailed as attempt:
                    if await self._repair(attempt.failure):
                        self._next_waiters += self._waiters
                        continue
                    self._set_failure(attempt.failure)
                except LabError as error:
                    self._set_failure(ConnectionFailure("down", error.what, error.fix, error.kind))
                except Exception:
                    _log.exception("%s: the connection failed unexpectedly", self._name)
                    self._set_failure(ConnectionFailure("down", "the connection failed unexpectedly; see the log."))
                self._notify_waiters()
                await wait_for_event(self._retry_requested, delay)
                delay = min(delay * 2, self._timeouts.backoff_last)
                if self._retry_requested.is_set() and self.state == "down":
                    delay = self._timeouts.backoff_first
                    self._set_failure(CONNECTING)
        finally:
            self._connection = None
            self._notify_all_waiters()

    async def _repair(self, failure: ConnectionFailure) -> bool:
        """Try to repair a refused login, and return whether to reconnect at once.

        The callback `repair_login` does the repair, such as installing the SSH key on the node. It is not repeated for
        a cause that was already tried.
        """
        if not failure.cause or self._repair_login is None or failure.cause in self._repaired:
            return False
        self._repaired.add(failure.cause)
        try:
            return await self._repair_login(failure.cause)
        except LabError as error:
            _log.warning("%s: %s Repair failed: %s", self._name, failure.what, error)
            return False

    async def _connect_until_lost(self) -> ConnectionFailure:
        """Connect, wait until the connection is lost, and return the reason."""
        connection = await self._open()
        self._connect_factor = 1
        closed = asyncio.create_task(connection.wait_closed())
        frozen = asyncio.create_task(self._wait_until_frozen(connection), name=f"silence of {self._name}")
        try:
            self.port = connection.get_extra_info("peername")[1]
            self._connection = connection
            self._repaired.clear()
            self._set_failure(None)
            # Callers of `attempt` that came during this attempt are satisfied as well.
            self._notify_all_waiters()
            self.on_connected()
            ended, _ = await asyncio.wait({closed, frozen}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            closed.cancel()
            frozen.cancel()
            self._connection = None
            self.port = None
            connection.close()
            connection.abort()
        if closed in ended:
            return LOST
        frozen.result()
        return FROZEN

    async def _wait_until_frozen(self, connection: asyncssh.SSHClientConnection) -> None:
        """Return when the node has stopped answering, and is not expected to answer again.

        A false alarm is costly, because closing the connection ends the user's shells. So keepalive intervals are
        counted instead of wall-clock time, which also passes while a busy machine stalls this process.
        """
        received = _watch_input(connection)
        intervals = 0
        while True:
            received.clear()
            await wait_for_event(received, self._timeouts.keepalive)
            intervals = 0 if received.is_set() else intervals + 1
            if intervals <= self._timeouts.unanswered:
                continue
            seconds = intervals * self._timeouts.keepalive
            is_expected = self._expects_answer is not None and await self._expects_answer(seconds)
            if received.is_set():
                intervals = 0
            elif not is_expected:
                return

    def _set_failure(self, failure: ConnectionFailure | None) -> None:
        if failure == self._failure:
            return
        self._failure = failure
        if self.state == "connecting":
            self._attempt_ended.clear()
        else:
            self._attempt_ended.set()
        try:
            self._changed(self.state, self.reason)
        except Exception:
            _log.exception("%s: a listener failed on link state %s", self._name, self.state)


def _watch_input(connection: asyncssh.SSHClientConnection) -> asyncio.Event:
    """Return an event that is set whenever data arrives. asyncssh has no callback for the answer to a keepalive."""
    received = asyncio.Event()
    process = connection.data_received

    def data_received(data: bytes, datatype: int | None = None) -> None:
        received.set()
        process(data, datatype)

    connection.data_received = data_received  # type: ignore[method-assign]
    return received


class ConnectionAttemptFailed(Exception):
    """An attempt to connect failed; `failure` has the cause."""

    def __init__(self, failure: ConnectionFailure) -> None:
        super().__init__(failure.what)
        self.failure = failure
