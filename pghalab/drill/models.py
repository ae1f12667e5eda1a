"""The data types of a drill: what is tested, what was observed, and the result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

from pghalab.failures import DRILL_FAILURES, Failure

Via = Literal["direct", "haproxy", "pgbouncer"]
Replication = Literal["synchronous", "asynchronous"]
PROXY_NAMES: Mapping[Via, str] = {"haproxy": "HAProxy", "pgbouncer": "PgBouncer"}
WRITES = "writes"
ANSWERS = "answers"
"""The names of two kinds of work. Each table's writes, inserts, updates and deletes are further kinds."""
SLOW_AFTER_SECONDS = 2.0
"""Seconds after which an answer is late."""
SLOW_SHARE = 0.6
"""Work below this share of its earlier rate counts as slow, or as not recovered if a connection also hangs."""


@dataclass(frozen=True, slots=True)
class ConnectionTarget:
    """How the program reaches its database."""

    hosts: tuple[str, ...]
    """The addresses of the three servers, or the address of a proxy."""
    port: int
    database: str
    user: str
    password: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class Socket:
    """An open or opening TCP connection of the program to a node."""

    address: str
    """The address of the node."""
    connecting: bool
    unsent: int
    """Bytes that the node has not acknowledged."""
    keepalive: float | None
    """Seconds until the next keepalive probe; None without such a timer."""
    local_port: int = 0
    """The program's port, which distinguishes this connection from a later one to the same node."""


@dataclass(frozen=True, slots=True)
class Probe:
    """A request that the program has to answer: a URL or a shell command. Both can contain secrets."""

    url: str = field(default="", repr=False)
    command: str = field(default="", repr=False)
    timeout: int = 10
    """The timeout of a request, in seconds."""


class Program(Protocol):
    """The user's program. It is started again for each failure. Methods raise LabError."""

    @property
    def name(self) -> str:
        """The image or the first word of the command. Arguments can contain secrets."""

    @property
    def address(self) -> str:
        """The IP address from which the program connects to the nodes."""

    async def start(self, target: ConnectionTarget, title: str, command: Sequence[str] = ()) -> None:
        """Start the program, or `command` instead, without waiting. `title` heads its output in the output file."""

    async def restart(self) -> None:
        """Start the program again after it has exited, as a supervisor does."""

    async def stop(self) -> None:
        """End all processes of the program, if it is running."""

    async def fetch_exit_status(self) -> int | None:
        """Return the program's exit status; None while it runs."""

    async def read_output(self) -> Sequence[str]:
        """Return the last lines of the program's output since its start, as clean text without passwords."""

    async def list_sockets(self) -> Sequence[Socket]:
        """Return the program's connections to its database."""

    async def probe(self, probe: Probe) -> str:
        """Send the probe's request as if from the program's machine; return why it failed, or an empty string."""

    async def describe(self) -> str:
        """Return lines with the program's command, settings and loaded libraries. They can contain secrets."""


@dataclass(frozen=True, slots=True)
class Rate:
    """The rate per second of one kind of the program's work, before and after a failure."""

    work: str
    """Such as `writes to orders`."""
    before: float
    after: float
    is_back: bool
    part_of: str = ""
    """The work that includes this one, as `writes to orders` includes `updates of orders`."""

    @property
    def has_fallen(self) -> bool:
        """Whether the work is much rarer than before."""
        # The rate of rare work depends on the moment at which it is measured.
        return self.before >= 1 and self.after < SLOW_SHARE * self.before


@dataclass(frozen=True, slots=True)
class WorkloadComparison:
    """The program's work at the end of a trial, compared with its work before the failure."""

    rates: tuple[Rate, ...]
    refused_by: tuple[str, ...] = ()
    """The replicas that still refuse the program's writes."""
    failed_requests: int = 0
    """The probe's failed requests in the last seconds, if they are more than before."""
    answer_time: float | None = None
    """The median response time of the probe's last requests, in seconds; None without a probe."""
    connections: tuple[int, int] = (0, 0)
    """The number of the program's open connections before and after the failure."""
    irregular_tables: tuple[str, ...] = ()
    """The tables that the program wrote to too rarely for a comparison."""
    irregular_operations: tuple[str, ...] = ()
    """The operations on the other tables that were too rare, such as `deletes from orders`."""

    @property
    def is_back(self) -> bool:
        """Whether the program does all its work again, without new errors."""
        return all(rate.is_back for rate in self.rates) and not self.refused_by and not self.failed_requests

    @property
    def is_slow(self) -> bool:
        """Whether the program's answers are late, or some work is much rarer than before."""
        return any(rate.has_fallen for rate in self.rates) or (self.answer_time or 0) > SLOW_AFTER_SECONDS

    @property
    def reads_only(self) -> bool:
        """Whether only the answers to the probe were compared, and no writes."""
        return all(rate.work == ANSWERS for rate in self.rates)


@dataclass(frozen=True, slots=True)
class Check:
    """The result of the user's `--check` queries, which return rows only if the data is wrong."""

    rows: int
    rows_before: int
    first_rows: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RecoveryEvidence:
    """What was observed when the program was back, or when the wait for it ended."""

    failure: Failure
    via: Via
    work: WorkloadComparison | None
    """None if the program has ended, or does nothing."""
    failed: str
    """The address of the server that was the leader before the failure."""
    leader: str
    """The address of the server that is the leader now."""
    names: Mapping[str, str]
    """The names of the nodes by address."""
    sockets: Sequence[Socket]
    exit_status: int | None
    output: Sequence[str]
    server_errors: Mapping[str, Sequence[str]]
    """By node: the last errors that its server or proxy has logged for the program since the failure."""
    probe_error: str = ""
    description: str = field(default="", repr=False)
    """The program's command, settings and libraries, from `Program.describe`."""


@dataclass(frozen=True, slots=True)
class DelayCause:
    """Why the program was not back in time."""

    code: str
    """A machine-readable identifier, such as `waits-for-dead-server`."""
    text: str
    quotes: tuple[str, ...] = ()
    """Lines of the program's output or of a server's log."""
    remedies: tuple[tuple[str, str], ...] = ()
    """Pairs of a driver or another component, such as HAProxy, and the fix for it that a test has proven."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The measurements of one failure. An outage is the longest time without a write, in seconds."""

    failure: Failure
    cluster_outage: float | None
    """None if no server accepted writes at the end."""
    program_outage: float | None
    """None if the program was not back at the end, or if the drill has no program."""
    waited: float
    """Seconds from the start of the outage to the end of the measurement."""
    lost: int | None
    """The number of confirmed commits that only the old leader has; None if unknown.

    These are the program's commits, or the drill's heartbeat commits if there is no program.
    """
    leader: str
    """The name of the leader afterwards; empty if there is none."""
    replication: Replication
    """Whether the old leader made commits wait for a replica, as it reported just before the failure."""
    unconfirmed: int = 0
    """Commits that only the old leader has, but that may have been in flight: up to one for each connection."""
    lost_heartbeats: int = 0
    """Like `lost`, for the drill's heartbeat commits."""
    cause: DelayCause | None = None
    """Set if the program was not back, was back much later than the cluster, or has connections that still wait."""
    work: WorkloadComparison | None = None
    """The program's work before and after the failure; None if `program_outage` is None."""
    restarts: int = 0
    """The restarts of the program since the failure."""
    check: Check | None = None

    @property
    def label(self) -> str:
        """The name of the failure in a sentence."""
        return self.failure.replace("-", " ")


@dataclass(frozen=True, slots=True)
class Limits:
    """The most outage seconds and lost commits that a failure may cost."""

    outage: float | None = None
    """With None, the program only has to recover."""
    lost: int = 0


@dataclass(frozen=True, slots=True)
class Plan:
    """The user's options for a drill, such as its failures and limits, except the program and Patroni's settings."""

    failures: tuple[Failure, ...] = DRILL_FAILURES
    via: Via = "direct"
    probe: Probe | None = None
    """If set, the program's outage is measured by the probe's answers instead of the writes."""
    schema: str = ""
    """SQL that runs before the program starts."""
    limits: Limits = Limits()
    setup: tuple[str, ...] = field(default=(), repr=False)
    """The command of `--setup`, such as a migration. It runs once before the trials, in the program's environment."""
    check: str = ""
    """SQL that must return no row after a failure."""
    restarts: bool = False
    """The program is started again when it ends."""
    start_timeout: int = 90
    """The timeout in seconds for the program's first write or answer."""


@dataclass(frozen=True, slots=True)
class SettingsResult:
    """How the drill has used the user's Patroni settings. No text quotes a command, path or password of their file."""

    applied: tuple[str, ...] = ()
    """Such as `ttl: 20`."""
    changed: tuple[str, ...] = ()
    """What Patroni has changed by itself, each as a sentence."""
    ignored: tuple[str, ...] = ()
    """The names of settings that a lab cannot reproduce."""
    notes: tuple[str, ...] = ()
    """Where the drill can differ from the user's cluster, each as a sentence."""
    untested: tuple[str, ...] = ()
    """The applied settings on which no failure of the drill depends."""


@dataclass(frozen=True, slots=True)
class DrillResult:
    """The result of a drill, as far as it has got."""

    program: str
    """The program's name; empty if only the cluster was tested."""
    via: Via
    probed: bool
    """A probe was used, so the program's outage is the longest time without a successful request."""
    limits: Limits
    outcomes: tuple[Outcome, ...]
    usual_pause: float
    """The longest time between two of the program's writes before a failure. Outages can be off by this much."""
    settings: SettingsResult | None
    """None if the user has given no file with Patroni settings."""
    effective: Mapping[str, object]
    """The settings that decide outage and loss, as the cluster had them: `ttl`, `synchronous_mode`, and so on."""
    versions: Mapping[str, str]
    not_tested: tuple[Failure, ...] = ()
    """The failures of the plan that have no outcome."""
    error: str = ""
    """Why the drill has ended early; empty if it has not."""
    output_file: str = ""
    """The path of the program's whole output; empty if it has not been started."""

    @property
    def reads_only(self) -> bool:
        """Whether the program came back, but had no regular writes to compare."""
        compared = [outcome.work for outcome in self.outcomes if outcome.work]
        return bool(compared) and all(work.reads_only for work in compared)

    @property
    def replication(self) -> str:
        """The replication mode of all measured failures, or `mixed`; empty if none was measured."""
        modes = {outcome.replication for outcome in self.outcomes}
        return "mixed" if len(modes) > 1 else "".join(modes)

    @classmethod
    def begin(cls, plan: Plan, program: str) -> DrillResult:
        """Return the result before anything is measured."""
        return cls(
            program=program,
            via=plan.via,
            probed=bool(plan.probe),
            limits=plan.limits,
            outcomes=(),
            usual_pause=0.0,
            settings=None,
            effective={},
            versions={},
            not_tested=plan.failures,
        )
