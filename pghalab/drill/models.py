"""The values of a drill: what is tested, what was observed, and the result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

from pghalab.failures import DEFAULT_DRILL_FAILURES, Failure

Via = Literal["direct", "haproxy", "pgbouncer"]
PROXY_NAMES: Mapping[Via, str] = {"haproxy": "HAProxy", "pgbouncer": "PgBouncer"}
WRITES = "writes"
ANSWERS = "answers"
"""Kinds of work. The writes to each table are one, too, and so are its inserts, updates and deletes."""
SLOW_AFTER_SECONDS = 2.0
"""Seconds after which an answer is late."""
SLOW_SHARE = 0.6
"""A share of an earlier rate. Less than this is slow, and fails if a connection hangs."""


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
    """It tells a connection from the next one to the same node."""


@dataclass(frozen=True, slots=True)
class Probe:
    """A request that the program has to answer: a URL or a shell command. Both can contain secrets."""

    url: str = field(default="", repr=False)
    command: str = field(default="", repr=False)
    timeout: int = 10
    """Seconds after which a request is given up."""


class Program(Protocol):
    """The user's program. It is started again for each failure. Methods raise LabError."""

    @property
    def name(self) -> str:
        """The image or the first word of the command. Arguments can contain secrets."""

    @property
    def address(self) -> str:
        """The address from which it connects to the nodes."""

    async def start(self, target: ConnectionTarget, title: str, command: Sequence[str] = ()) -> None:
        """Start it, or another command in its place, without waiting. `title` heads its output in the file."""

    async def restart(self) -> None:
        """Start it again after it has ended, as a supervisor does."""

    async def stop(self) -> None:
        """End it and all its processes, if it runs."""

    async def fetch_exit_status(self) -> int | None:
        """Return its exit status; None while it runs."""

    async def read_output(self) -> Sequence[str]:
        """Return the last lines of its output since its start, as clean text without passwords."""

    async def list_sockets(self) -> Sequence[Socket]:
        """Return its connections to the target."""

    async def probe(self, probe: Probe) -> str:
        """Send a request as from the program's own machine, and return why it failed; empty if it succeeded."""

    async def describe(self) -> str:
        """Return lines with its command, its settings and the libraries that it has loaded. They contain secrets."""


@dataclass(frozen=True, slots=True)
class Rate:
    """How often a second the program did one kind of work."""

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
    """The program's work at the end of a trial, beside its work before the failure."""

    rates: tuple[Rate, ...]
    refused_by: tuple[str, ...] = ()
    """The replicas that still refuse its writes."""
    failed_requests: int = 0
    """The probe's failed requests in the last seconds, if they are more than before."""
    answer_time: float | None = None
    """The median seconds of the last requests; None without a probe."""
    connections: tuple[int, int] = (0, 0)
    """Before and after."""
    irregular_tables: tuple[str, ...] = ()
    """Those that it wrote too rarely for a comparison."""
    irregular_operations: tuple[str, ...] = ()
    """The operations on the other tables that were too rare, such as `deletes from orders`."""

    @property
    def is_back(self) -> bool:
        """Whether the program does all its work again, without new errors."""
        return all(rate.is_back for rate in self.rates) and not self.refused_by and not self.failed_requests

    @property
    def is_slow(self) -> bool:
        """Whether its answers are late, or some work is much rarer than before."""
        return any(rate.has_fallen for rate in self.rates) or (self.answer_time or 0) > SLOW_AFTER_SECONDS

    @property
    def reads_only(self) -> bool:
        """Whether only the answers of the probe were compared."""
        return all(rate.work == ANSWERS for rate in self.rates)


@dataclass(frozen=True, slots=True)
class Check:
    """The rows that the file of `--check` has returned."""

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
    """The address of the server that led before the failure."""
    leader: str
    """The address of the server that leads now."""
    names: Mapping[str, str]
    """The names of the nodes by address."""
    sockets: Sequence[Socket]
    exit_status: int | None
    output: Sequence[str]
    server_errors: Mapping[str, Sequence[str]]
    """By node: the last errors that its server or proxy has logged for the program since the failure."""
    probe_error: str = ""
    description: str = field(default="", repr=False)
    """From `Program.describe`."""


@dataclass(frozen=True, slots=True)
class DelayCause:
    """Why the program was not back in time."""

    code: str
    """For programs, such as `waits-for-dead-server`."""
    text: str
    quotes: tuple[str, ...] = ()
    """Lines of the program's output or of a server's log."""
    remedies: tuple[tuple[str, str], ...] = ()
    """A driver or a setup, and what a test has proven for it."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The measurements of one failure. An outage is the longest time without a write, in seconds."""

    failure: Failure
    cluster_outage: float | None
    """None if no server accepted writes at the end."""
    program_outage: float | None
    """None if the program was not back at the end, or if there is none."""
    waited: float
    """Seconds from the start of the outage to the end of the measurement."""
    lost: int | None
    """Commits that only the old leader has: the program's, or without one the drill's own. None if unknown."""
    leader: str
    """The name of the server that leads afterwards; empty if none does."""
    unconfirmed: int = 0
    """Commits that only the old leader has, but that probably waited for a synchronous replica. They are not lost."""
    cause: DelayCause | None = None
    """Set if the program was not back, was back much later than the cluster, or has connections that still wait."""
    work: WorkloadComparison | None = None
    """None if `program_outage` is."""
    restarts: int = 0
    """The restarts of the program since the failure."""
    check: Check | None = None

    @property
    def label(self) -> str:
        """The name of the failure in a sentence."""
        return self.failure.replace("-", " ")


@dataclass(frozen=True, slots=True)
class Limits:
    """What a failure may cost. Without limits, the program only has to come back."""

    outage: float | None = None
    lost: int | None = None


@dataclass(frozen=True, slots=True)
class Plan:
    """What the user has asked for, besides the program and the settings."""

    failures: tuple[Failure, ...] = DEFAULT_DRILL_FAILURES
    via: Via = "direct"
    probe: Probe | None = None
    """Its answers decide the program's outage, instead of the writes."""
    schema: str = ""
    """SQL that runs before the program starts."""
    limits: Limits = Limits()
    setup: tuple[str, ...] = field(default=(), repr=False)
    """A command that runs once in place of the program."""
    check: str = ""
    """SQL that must return no row after a failure."""
    restarts: bool = False
    """The program is started again when it ends."""
    start_timeout: int = 90
    """Seconds until the program's first write or answer."""


@dataclass(frozen=True, slots=True)
class SettingsResult:
    """What became of the user's settings. No text has a command, path or password of their file."""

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
    """Its name; empty if only the cluster was tested."""
    via: Via
    probed: bool
    """The program's outage is the longest time without a successful request."""
    limits: Limits
    outcomes: tuple[Outcome, ...]
    usual_pause: float
    """The longest time between two of the program's writes before a failure. Outages can be off by this much."""
    settings: SettingsResult | None
    """None without a file of the user."""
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
