"""The interfaces and data types through which other packages use the lab.

A node's *link* is pghalab's SSH connection to it. A *task* is a long operation, such as a restore, that reports lines
of progress to a callback.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Literal, Protocol

from pghalab.codec import STORED_NAME, TRANSIENT
from pghalab.suggested_commands import complete_commands

if TYPE_CHECKING:
    from pghalab.lab.speed import SpeedMeter

User = Literal["root", "postgres"]
LinkState = Literal["up", "connecting", "down", "refused"]
HowEnded = Literal["exited", "timeout", "stopped", "lost"]
ContainerState = Literal["absent", "created", "running", "paused", "exited", "foreign"]


ErrorKind = Literal[
    "unspecified",
    # The engine
    "no-engine",
    "no-permission",
    "engine-settings",
    "engine-refused",
    "ulimit-refused",
    "engine-timeout",
    # The lab on it
    "no-lab",
    "taken",
    "subnet-taken",
    "not-found",
    # A node and the connection to it
    "not-running",
    "paused",
    "no-network",
    "no-port",
    "connecting",
    "unreachable",
    "refused",
    "busy",
    "timeout",
    # A service on a node
    "no-answer",
    # A task
    "reported",
]
"""The kind of an error. Code must decide by the kind, never by the text of the message.

An error needs a kind only if some code handles it differently from others.

- `no-engine`: no engine answers at its address; `no-permission`: the user may not use it; `engine-settings`: the docker
  client's settings are invalid; `engine-refused`: the engine returned an error; `engine-timeout`: the engine timed out.
- `no-lab`: the lab does not exist; `taken`: a name, address or subnet is in use outside the lab; `not-found`: the
  object does not exist.
- `subnet-taken`: another network has got the subnet since pghalab listed the networks.
- `connecting`: the connection is being opened; `unreachable`: the node does not answer; `refused`: the node refuses
  the login or has another host key; `busy`: all sessions are in use.
- `ulimit-refused`: a container cannot start, because one of its ulimits exceeds the engine's own.
- `no-port`: the engine has not published a running node's SSH port, or that port does not lead to its sshd.
- `no-answer`: a service on a node accepted the connection, but did not answer.
- `reported`: the task has reported the cause already, so a caller that shows its output need not show the error.
"""


class LabError(Exception):
    """An error with a message for the user: what happened, on which node, and what to do next."""

    kind: ErrorKind = "unspecified"

    def __init__(self, what: str, *, node: str | None = None, fix: str = "", kind: ErrorKind | None = None) -> None:
        super().__init__(what)
        self.what = what
        self.node = node
        self.fix = complete_commands(fix)
        if kind is not None:
            self.kind = kind

    def __str__(self) -> str:
        """Return `node: what`, and on a second line what to do."""
        head = f"{self.node}: {self.what}" if self.node else self.what
        return f"{head}\n{self.fix}" if self.fix else head


class DeclinedError(LabError):
    """A task has ended, because the user has answered its question with no."""


@dataclass(frozen=True, slots=True)
class ProgressLine:
    """A progress message: a task has reached part `number` of `of` parts."""

    text: str
    """The line to print; may be empty."""
    number: int
    of: int
    words: str
    """A short description of the current activity, for a progress bar."""
    is_step: bool = False
    """Whether `words` is the title of a lesson step, which makes little sense to a user outside that lesson."""

    def __str__(self) -> str:
        """Return the line to print."""
        return self.text


@dataclass(frozen=True, slots=True)
class StallReason:
    """A message that explains why a task is currently stalled."""

    text: str
    """The line to print; empty once the task continues."""

    def __str__(self) -> str:
        """Return the line to print."""
        return self.text


@dataclass(frozen=True, slots=True)
class Conclusion:
    """A message about the result of a task, which the user has to see even if the other output is hidden."""

    text: str
    """A sentence, without a line break at its end."""

    def __str__(self) -> str:
        """Return the line to print."""
        return f"{self.text}\n"


ReportLine = str | ProgressLine | StallReason | Conclusion
"""A message of a task; `str` returns its text."""

Report = Callable[[ReportLine], object]
"""Receives the messages of a task, for the user."""

ReportText = Callable[[str], object]
"""Receives the messages of a task that reports only plain text."""

Confirm = Callable[[str], Awaitable[bool]]
"""Asks the user a question on behalf of a task, and returns whether they agree."""


def report_nothing(_: ReportLine) -> None:
    """Discard a message."""


class ProgressReporter:
    """Report the progress of a task with a known number of parts."""

    def __init__(self, report: Report, of: int) -> None:
        self._report = report
        self._of = of
        self._number = 0

    def next(self, words: str, text: str = "") -> None:
        """Report that the next part begins. `words` describes it for a progress bar, and `text` is a line to print."""
        self._number = min(self._number + 1, self._of)
        self._report(ProgressLine(text, self._number, self._of, words))


@dataclass(frozen=True, slots=True)
class Output:
    """A chunk of a command's output, decoded, with control characters."""

    stream: Literal["stdout", "stderr"]
    text: str
    progress: ProgressLine | None = field(default=None, metadata={TRANSIENT: True})
    """The progress that came with this chunk, if it is the output of a lab command such as `up`."""


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The result of a command; `exit_status` is None unless the command exited."""

    how: HowEnded
    exit_status: int | None
    seconds: float


CommandStream = AsyncGenerator[Output | CommandResult, None]
"""The output of a command, followed by its result."""


@dataclass(frozen=True, slots=True)
class CommandOutput:
    """The result of a finished command with its output, at most 1 MiB for each stream."""

    exit_status: int
    stdout: str
    stderr: str
    seconds: float


@dataclass(frozen=True, slots=True)
class DoctorFinding:
    """The result of one check of `pghalab doctor`."""

    check: str
    ok: bool
    found: str
    fix: str = field(default="", metadata={STORED_NAME: "todo"})
    """Advice for the user; empty if the check passed."""
    command: str = ""
    """The command that fixes the problem."""

    def __post_init__(self) -> None:
        """Add the program's path and `--lab` to the pghalab commands in the texts, so that they can be pasted."""
        object.__setattr__(self, "found", complete_commands(self.found))
        object.__setattr__(self, "fix", complete_commands(self.fix))
        object.__setattr__(self, "command", complete_commands(self.command))


@dataclass(frozen=True, slots=True)
class Container:
    """A node's container as listed by the engine."""

    name: str
    state: ContainerState
    address: str
    """Its address on the lab's network, empty if not connected; for an absent container, the planned address."""
    ssh_port: int | None
    """The port on 127.0.0.1 that is forwarded to its sshd; None unless it is running."""
    id: str = ""
    """The container's ID, empty if it is absent. A recreated container has a new ID."""
    outdated: bool = False
    """Whether it was created from an image of another pghalab release."""


@dataclass(frozen=True, slots=True)
class LinkChanged:
    """The state of the SSH connection to a node changed; `reason` explains a failure."""

    node: str
    link: LinkState
    reason: str


Listener = Callable[[bytes], Awaitable[object] | None]
"""A callback for the output of a shell. If it returns an awaitable, further output is held back until that is done."""


class Terminal(Protocol):
    """An interactive shell on a node; it counts as open until `close` is called."""

    def write(self, data: bytes) -> None:
        """Send input to the shell; ignored after the shell has ended."""

    def resize(self, columns: int, rows: int) -> None:
        """Set the size of the terminal; ignored after the shell has ended."""

    async def listen(self, listener: Listener) -> None:
        """Pass the output to `listener` until the shell ends or the connection is lost; raises its exceptions."""

    async def wait(self) -> int | None:
        """Wait for the end of the shell and return its exit status, or None if it was closed or the connection lost."""

    async def close(self) -> None:
        """Close the terminal; the shell gets SIGHUP."""


class Tunnel(Protocol):
    """A Unix socket on this machine whose connections lead to a service on a node.

    The socket accepts every connection, and closes it if the service cannot be reached.
    """

    @property
    def socket(self) -> Path:
        """The path of the socket, which only the user can reach. libpq finds the socket by its folder and suffix."""

    @property
    def failure(self) -> Exception | None:
        """Why the last connection failed: ConnectionRefusedError, another OSError or LabError. None if it succeeded."""


class Node(Protocol):
    """A node of the lab, over an SSH connection that reconnects automatically."""

    @property
    def name(self) -> str:
        """The node's host name, such as `pgha1`."""

    @property
    def address(self) -> str:
        """Its address on the lab's network, `192.168.50.10`."""

    @property
    def link(self) -> LinkState:
        """The current state of the SSH connection."""

    @property
    def link_reason(self) -> str:
        """Why the connection is down or refused, as a message; empty if it is up."""

    @property
    def speed(self) -> SpeedMeter:
        """The meter that detects CPU overload, so that timeouts can be extended. All nodes of a lab share it."""

    async def run(
        self, command: str, *, user: User = "root", timeout: float = 30.0, stdin: str | None = None
    ) -> CommandOutput:
        """Run a short command that starts nothing on other nodes, and return its output.

        Raises LabError if the node does not answer, or at the timeout, which is extended on an overloaded machine.
        """

    def stream(
        self, command: str, *, user: User = "root", timeout: float | None = None, stdin: str | None = None
    ) -> CommandStream:
        """Run a shell command and yield its output, then one `CommandResult`.

        Closing the generator, or cancelling its consumer, stops the command and every process that it started, on this
        node and, over SSH, on others. On an overloaded machine, `timeout` is extended.
        """

    def follow(self, command: str) -> AsyncGenerator[str, None]:
        """Run a long-lived process such as `tail -F` as root and yield its output; raises LabError if it cannot start.

        The process ends with the generator or the connection, even if pghalab is killed.
        """

    async def shell(self, user: User, size: tuple[int, int], term: str = "xterm-256color") -> Terminal:
        """Open a login shell in a terminal of `size` (columns, rows); raises LabError."""

    async def tunnel(self, port: int, host: str = "", *, tls: bool = False) -> Tunnel:
        """Open (once) a tunnel from this node to a port of `host`, which is resolved on the node; raises LabError.

        Without a host, the tunnel leads to the node's own service, on whichever of its addresses that listens. A host
        that begins with a slash is the directory of PostgreSQL's Unix socket, which is opened as the user postgres.
        With `tls`, the tunnel encrypts the connection to the service, for clients that cannot do so on a Unix socket.
        """


LabAction = Literal["build", "up", "start"]
"""A lab command that a lesson step can run."""


class SnapshotSummary(Protocol):
    """The part of a snapshot's metadata that shows whether it has a cluster."""

    @property
    def name(self) -> str:
        """The name by which it is restored."""

    @property
    def leader(self) -> str:
        """The node that was the leader; empty if there was none."""

    @property
    def undo(self) -> str:
        """The operation before which it was saved for an undo, or empty."""


class Lab(Protocol):
    """The lab as the course and the cluster monitor use it."""

    @property
    def name(self) -> str:
        """The lab's name, `pgha` unless `--lab` says otherwise."""

    @property
    def prefix(self) -> str:
        """The prefix of node names, `pgha`."""

    @property
    def subnet(self) -> str:
        """The first three octets of the subnet, `192.168.50`."""

    @property
    def network(self) -> str:
        """The name of the nodes' network: `pghanet`."""

    @property
    def auth_method(self) -> Literal["scram-sha-256", "md5"]:
        """The password method of PostgreSQL."""

    @property
    def password(self) -> str:
        """The password of the postgres superuser."""

    @property
    def nodes(self) -> Mapping[str, Node]:
        """Every node by name, in order, including nodes without a container."""

    @property
    def speed(self) -> SpeedMeter:
        """The meter that detects CPU overload on the nodes, so that timeouts can be extended."""

    @property
    def outdated_notice(self) -> str:
        """A message that names the nodes of another pghalab release, and the fix; empty if there are none."""

    async def containers(self) -> Sequence[Container]:
        """Return the lab's containers in node order, including absent ones; raises LabError without an engine."""

    def subscribe(self, callback: Callable[[LinkChanged | Container], None]) -> Callable[[], None]:
        """Call back in the event loop when a link or a container changes; return a function that unsubscribes."""

    async def data_created(self) -> str:
        """Return when the engine created the lab's oldest volume; empty if there is none. Raises LabError."""

    async def snapshots(self) -> Sequence[SnapshotSummary]:
        """Return the snapshots, oldest first; raises LabError."""

    async def image_versions(self) -> Mapping[str, str] | None:
        """Return the programs in the image, `{"postgresql": "17.11", "etcd": …}`, or None if it does not exist."""

    async def build(self, report: Report = ...) -> None:
        """Build the image; raises LabError."""

    async def up(self, report: Report = ..., *, auto: bool = False) -> None:
        """Create and start the nodes, with `auto` on a free subnet; raises LabError."""

    async def start(self, report: Report = ...) -> None:
        """Start or resume the existing nodes; raises LabError."""

    async def restart(self, report: Report = ..., *, nodes: Collection[str] = ...) -> None:
        """Restart some nodes, by default all; raises LabError."""

    async def remove_firewall_rules(self, report: Report) -> None:
        """Remove the firewall rules that were added to the running nodes; raises LabError with those that are left."""
