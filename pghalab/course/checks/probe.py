"""Query the lab's nodes and services for checks and diagnoses, with timeouts and a cache of the responses."""

from __future__ import annotations

import asyncio
import json
import logging
import secrets
import shlex
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from pghalab.cluster import services
from pghalab.cluster.http import ServiceNotRunning
from pghalab.cluster.models import ClusterState, EtcdEndpoint, EtcdMember, EtcdView, build_etcd_view, select_own_cluster
from pghalab.cluster.patroni import PREFIX
from pghalab.course.checks.addresses import Address
from pghalab.course.checks.sources import ProbeSources
from pghalab.image.node_programs import discovery
from pghalab.image.node_programs.discovery import NodeServices
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.speed import MAX_TIMEOUT_FACTOR, Deadline, SpeedMeter
from pghalab.lab.types import CommandOutput, Container, ErrorKind, Lab, LabError, Node, User

INCONCLUSIVE: frozenset[ErrorKind] = frozenset(
    (
        "no-engine",
        "no-permission",
        "engine-settings",
        "engine-refused",
        "engine-timeout",
        "paused",
        "no-network",
        "no-port",
        "connecting",
        "unreachable",
        "refused",
        "busy",
        "timeout",
        "no-answer",
    )
)
"""Errors that leave the state unknown, because the node or the engine could not be asked."""


def is_conclusive(*errors: object) -> bool:
    """Return False if any argument is an error that leaves the state unknown, which makes a check inconclusive."""
    return not any(isinstance(error, LabError) and error.kind in INCONCLUSIVE for error in errors)


MAX_FILE_BYTES = 262144
"""The largest part of a file that is read, in bytes."""

# Starting programs is slow on a node, so bash does all but `stat`. Only regular files are read: a pipe may block.
_CONTENT = f"""if [ -d "$p" ]; then set -- "$p"/*; echo $#
  else
    echo 0
    [ ! -f "$p" ] || {{ LC_ALL=C IFS= read -r -N {MAX_FILE_BYTES} text < "$p"; printf %s "$text"; }}
  fi"""


@dataclass(frozen=True, slots=True)
class File:
    """A file or directory on a node; `mode` is octal without a leading zero."""

    type: str
    owner: str
    mode: str
    entries: int
    """The number of entries of a directory."""
    text: str
    """The first 256 KiB of a file."""


def build_file_command(path: str) -> str:
    """Return the command that prints a file for `parse_file`."""
    return f"""p={shlex.quote(path)}
shopt -s dotglob nullglob
if [ -e "$p" ]; then
  stat -L -c '%F|%U|%a' "$p"
  {_CONTENT}
fi"""


def build_files_command(files: Sequence[str], paths: Sequence[str], separator: str) -> str:
    """Return the command that prints several files, each after a line `separator`, and then which of `paths` exist."""
    return f"""shopt -s dotglob nullglob
declare -A stats
found=()
for p in {shlex.join(files)}; do [ ! -e "$p" ] || found+=("$p"); done
[ ${{#found[@]}} = 0 ] || while IFS= read -r line; do stats[${{line%%|*}}]=${{line#*|}}; done < <(
  stat -L -c '%n|%F|%U|%a' "${{found[@]}}")
for p in {shlex.join(files)}; do
  echo {shlex.quote(separator)}
  [ -n "${{stats[$p]}}" ] || continue
  echo "${{stats[$p]}}"
  {_CONTENT}
done
echo {shlex.quote(separator)}
for p in {shlex.join(paths)}; do [ ! -e "$p" ] || echo "$p"; done"""


def parse_file(output: str) -> File | None:
    """Parse the output of `build_file_command`; None if the file does not exist."""
    if not output:
        return None
    head, _, rest = output.partition("\n")
    count, _, text = rest.partition("\n")
    kind, owner, mode = head.split("|")
    return File("file" if kind.startswith("regular") else kind, owner, mode, int(count), text)


FIRST_TIMEOUT_SECONDS = 2.0
"""The timeout of the first command on a node, which lists its processes."""
FIRST_FILES_TIMEOUT_SECONDS = 3.0
"""The timeout of the first command on a node if it also reads files."""
TIMEOUT_SECONDS = 4.0
"""The timeout of every other request to a node."""
SLOW_TIMEOUT_SECONDS = 10.0
"""The timeout of each command on a node that timed out in the previous probe."""
MAX_COMMANDS = 4
"""The limit of parallel commands on a node. sshd allows ten sessions, and the user's shells need some of them."""
ENGINE_TIMEOUT_SECONDS = 6.0
"""The timeout of a request to the container engine."""

LABELS = {"etcd": "etcd", "patroni": "Patroni", "postgres": "PostgreSQL"}
"""The display names of the services, by their process names."""
_PROCESSES = "ps -eo pid,etimes,user:32,args ww"

_CONTAINERS: Mapping[str, tuple[str, ErrorKind]] = {
    "absent": ("has no container", "not-running"),
    "created": ("was never started", "not-running"),
    "exited": ("is stopped", "not-running"),
    "paused": ("is paused", "paused"),
    "foreign": ("is a container that does not belong to this lab", "taken"),
}
"""The error for an unreachable node by the state of its container."""

T = TypeVar("T")
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Process:
    """A process on a node; `name` is the base name of its program, or of the script for Python."""

    user: str
    name: str
    pid: int = 0
    age: int = 0
    """Seconds since its start."""
    line: str = ""
    """Its command line."""


class ClusterProbe:
    """Queries the lab and caches every answer, so create a new probe for each run of the checks, and close it."""

    def __init__(
        self,
        lab: Lab,
        sources: ProbeSources | None = None,
        on_processes: Callable[[str, Mapping[str, int]], object] | None = None,
        data_nodes: int = DATA_NODES,
        slow_nodes: set[str] | None = None,
    ) -> None:
        """The first `data_nodes` nodes run PostgreSQL.

        `slow_nodes` are those that did not answer the last probe in time. Pass the same set to the next probe.
        """
        self.lab = lab
        self._data_nodes = data_nodes
        self._on_processes = on_processes
        """Called with each list of processes: the node's name, and for each program the age of its oldest process in
        seconds."""
        self._slow_nodes = set() if slow_nodes is None else slow_nodes
        self._sources = sources or ProbeSources()
        self._answers: dict[tuple[Any, ...], asyncio.Task[Any]] = {}
        self._files: dict[tuple[str, str], str] = {}
        """Files that `inspect` has read, by node and path."""
        self._path_exists: dict[tuple[str, str], bool] = {}
        """Paths whose existence `inspect` has checked."""
        self._sessions = {name: asyncio.Semaphore(MAX_COMMANDS) for name in lab.nodes}
        self._closed = False
        self.failures: dict[tuple[str, str], LabError] = {}
        """The error of the first failed request, by node and service. For shell commands, the service is `shell`."""

    def data_nodes(self) -> list[Node]:
        """Return the nodes that run PostgreSQL."""
        return list(self.lab.nodes.values())[: self._data_nodes]

    def list_hosts(self, node: Node) -> tuple[str, ...]:
        """Return the three ways to address a node: its name, its etcd alias such as `etcd1`, and its IP address."""
        return node.name, f"etcd{list(self.lab.nodes).index(node.name) + 1}", node.address

    def is_node_address(self, node: Node, address: Address) -> bool:
        """Return whether an address leads to a node, also if its name has a domain."""
        return not {address.host, address.host.partition(".")[0]}.isdisjoint(self.list_hosts(node))

    async def _cached(self, key: tuple[Any, ...], ask: Callable[[], Awaitable[T]]) -> T:
        task = self._answers.get(key)
        if task is None:
            if self._closed:
                raise asyncio.CancelledError("the probe is closed")

            async def run() -> T:
                return await ask()

            task = asyncio.ensure_future(run())
            self._answers[key] = task
        return cast(T, await asyncio.shield(task))

    async def aclose(self) -> None:
        """Cancel the running requests, wait for them to end, refuse new ones, and close the connections."""
        # Code that gathers several answers may send more requests after the first ones are cancelled.
        self._closed = True
        tasks = list(self._answers.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._sources.aclose()

    async def containers(self) -> Sequence[Container]:
        """Return the lab's containers; raises LabError without an engine."""
        return await self._cached(("containers",), lambda: _ask_engine(self.lab.containers(), self.lab.speed))

    async def image(self) -> Mapping[str, str] | None:
        """Return the versions in the lab's image, or None if it is not built."""
        return await self._cached(("image",), lambda: _ask_engine(self.lab.image_versions(), self.lab.speed))

    async def processes(self, node: Node) -> Sequence[Process]:
        """Return the processes on a node; every other request to the node waits for this answer."""
        return await self.inspect(node)

    async def inspect(self, node: Node, files: Sequence[str] = (), paths: Sequence[str] = ()) -> Sequence[Process]:
        """Return the processes on a node, and read `files` and the existence of `paths` with one command.

        This prefetches for `file` and `find_existing`, but only if it is the probe's first request to the node.
        """
        # The separator is random, so that no file can contain it.
        separator = f"--- {secrets.token_hex(8)}"

        async def ask() -> Sequence[Process]:
            if node.link in ("down", "refused"):
                kind: ErrorKind = "refused" if node.link == "refused" else "unreachable"
                raise await self._describe_unreachable(node, node.link_reason, kind)
            command = _PROCESSES
            limit = FIRST_TIMEOUT_SECONDS
            if files or paths:
                command = f"{_PROCESSES}\n{build_files_command(files, paths, separator)}"
                limit = FIRST_FILES_TIMEOUT_SECONDS
            began = time.monotonic()
            deadline = self._create_deadline(self._extend_timeout(node, limit))
            try:
                answer = await _wait_for(node.run(command, timeout=MAX_TIMEOUT_FACTOR * deadline.seconds), deadline)
                if answer.exit_status:
                    # An empty list would mean that nothing runs.
                    raise LabError("its processes cannot be listed", kind="no-answer")
                listing, *parts = answer.stdout.split(f"{separator}\n")
            except TimeoutError as error:
                self._slow_nodes.add(node.name)
                if node.link == "connecting":
                    raise await self._describe_unreachable(
                        node, "the console is connecting to it", "connecting"
                    ) from error
                raise await self._describe_container(node) or _create_timeout_error(node, deadline) from error
            except LabError as error:
                if error.kind in ("busy", "timeout", "no-answer"):
                    late = LabError(f"{node.name}: {error.what}", kind=error.kind)
                    raise await self._describe_container(node) or late from error
                raise await self._describe_unreachable(node, error.what, error.kind) from error
            if time.monotonic() - began < limit:
                self._slow_nodes.discard(node.name)
            if len(parts) == len(files) + 1:
                self._files |= {(node.name, path): text for path, text in zip(files, parts[:-1], strict=True)}
                self._path_exists |= {(node.name, path): path in parts[-1].splitlines() for path in paths}
            processes = parse_processes(listing)
            if self._on_processes is not None:
                ages = sorted((process.age, process.name) for process in processes)
                self._on_processes(node.name, {name: age for age, name in ages})
            return processes

        return await self._cached(("processes", node.name), ask)

    def _create_deadline(self, seconds: float) -> Deadline:
        return Deadline(seconds, self.lab.speed)

    def _extend_timeout(self, node: Node, seconds: float) -> float:
        """Return the timeout for a command, which is longer on a slow node."""
        return max(seconds, SLOW_TIMEOUT_SECONDS) if node.name in self._slow_nodes else seconds

    async def _describe_unreachable(self, node: Node, why: str, kind: ErrorKind) -> LabError:
        """Return the error for an unreachable node: the state of its container if that explains it, else `why`.

        Only the first sentence of `why` is used, because the check of the containers shows how to fix it.
        """
        reason = why.split(". ")[0].rstrip(".")
        return await self._describe_container(node) or LabError(f"{node.name} is unreachable: {reason}", kind=kind)

    async def _describe_container(self, node: Node) -> LabError | None:
        """Return an error if the node's container is known not to be running."""
        try:
            states = {container.name: container.state for container in await self.containers()}
        except LabError:
            states = {}
        state = states.get(node.name, "running")
        if state not in _CONTAINERS:
            return None
        problem, kind = _CONTAINERS[state]
        return LabError(f"{node.name} {problem}", kind=kind)

    async def command(
        self, node: Node, command: str, *, user: User = "root", timeout: float = TIMEOUT_SECONDS
    ) -> tuple[int, str]:
        """Run a read-only command and return its exit status and output."""
        result = await self.run(node, command, user=user, timeout=timeout)
        return result.exit_status, result.stdout

    async def run(
        self, node: Node, command: str, *, user: User = "root", timeout: float = TIMEOUT_SECONDS
    ) -> CommandOutput:
        """Run a read-only command and return its whole result."""

        async def ask() -> CommandOutput:
            await self.processes(node)
            # Waiting for a free session does not count toward the timeout.
            async with self._sessions[node.name]:
                deadline = self._create_deadline(self._extend_timeout(node, timeout))
                with self._record_failure(node, "shell"):
                    answer = node.run(command, user=user, timeout=MAX_TIMEOUT_FACTOR * deadline.seconds)
                    return await _ask_node(node, answer, deadline)

        return await self._cached(("command", node.name, command, user), ask)

    @contextmanager
    def _record_failure(self, node: Node, program: str) -> Iterator[None]:
        try:
            yield
        except LabError as error:
            self.failures.setdefault((node.name, program), error)
            raise

    async def read(self, node: Node, command: str) -> str:
        """Return the output of a read-only command.

        Raises LabError if the command fails, so that callers do not mistake its empty output for a result.
        """
        status, output = await self.command(node, command)
        if status:
            with self._record_failure(node, "shell"):
                problem = f"a command that reads its state failed with status {status}"
                raise LabError(problem, node=node.name, kind="no-answer")
        return output

    async def services(self, node: Node) -> NodeServices:
        """Return the addresses, data directories, logs and logins of a node's etcd, Patroni and PostgreSQL."""
        return services.parse_output(node, await self.read(node, discovery.COMMAND))

    async def file(self, node: Node, path: str) -> File | None:
        """Return a file or directory, or None if it does not exist."""
        output = self._files.get((node.name, path))
        if output is None:
            output = await self.read(node, build_file_command(path))
        return parse_file(output)

    async def find_existing(self, node: Node, paths: Sequence[str]) -> set[str]:
        """Return which of these paths exist."""
        cached = {path: self._path_exists.get((node.name, path)) for path in paths}
        if None in cached.values():
            listing = await self.read(node, f"ls -d {' '.join(paths)} 2> /dev/null; true")
            return set(listing.splitlines())
        return {path for path, exists in cached.items() if exists}

    async def _require_service(self, node: Node, service: str) -> None:
        """Raise LabError if a service is not running, which is faster and clearer than its refused connection."""
        if not any(running.name == service for running in await self.processes(node)):
            raise LabError(f"{LABELS[service]} is not running on {node.name}")

    async def _ask_service(
        self, service: str, node: Node, request: Callable[[], Awaitable[T]], *key: str, via: Node | None = None
    ) -> T:
        """Return the answer of a service, cached under `key`; raises LabError if the service is not running."""

        async def ask() -> T:
            if via is not None:
                await self.processes(via)
            await self._require_service(node, service)
            with self._record_failure(node, service):
                try:
                    return await _ask_node(node, request(), self._create_deadline(TIMEOUT_SECONDS))
                except ServiceNotRunning as error:
                    raise ServiceNotRunning(f"{LABELS[service]} on {node.name} is not listening on its port") from error

        return await self._cached((service, node.name, *key), ask)

    async def cluster_state(self) -> ClusterState:
        """Return the state from which the cluster's health is judged. This polls every service of every node."""
        return await self._cached(("cluster",), lambda: self._sources.cluster_state(self.lab, self._data_nodes))

    async def endpoint(self, node: Node) -> EtcdEndpoint:
        """Return the status of a node's etcd member. Its flag `waits` is set until the cluster has had a quorum."""
        return await self._ask_service("etcd", node, lambda: self._sources.endpoint(node), "endpoint")

    async def is_healthy(self, node: Node) -> bool:
        """Return whether a node's etcd member can commit."""
        return await self._ask_service("etcd", node, lambda: self._sources.health(node), "health")

    async def _ask_any_etcd(self, ask: Callable[[Node], Awaitable[T]]) -> T:
        """Return the first answer from a node that runs etcd."""

        errors: list[LabError] = []
        silent: list[str] = []

        async def check_etcd(node: Node) -> Node | None:
            try:
                await self._require_service(node, "etcd")
            except LabError as error:
                errors.append(error)
                return None
            return node

        # In the order of their answers, so that an unreachable node does not delay the others.
        waiting = [asyncio.ensure_future(check_etcd(node)) for node in self.lab.nodes.values()]
        try:
            for answer in asyncio.as_completed(waiting):
                node = await answer
                if node is not None:
                    try:
                        return await _ask_node(node, ask(node), self._create_deadline(FIRST_TIMEOUT_SECONDS))
                    except LabError as error:
                        silent.append(error.what)
        finally:
            for task in waiting:
                task.cancel()
            # `aclose` waits for this method, so waiting here ends these tasks before the event loop closes.
            await asyncio.gather(*waiting, return_exceptions=True)
        # If a node could not be checked, etcd may be running there.
        unknown = [error for error in errors if not is_conclusive(error)]
        if silent:
            reasons = "; ".join(dict.fromkeys(silent))
            unknown.insert(0, LabError(f"no etcd member answers ({reasons})", kind="no-answer"))
        if unknown:
            raise LabError("; ".join(dict.fromkeys(error.what for error in unknown)), kind=unknown[0].kind)
        raise LabError("etcd is not running on any node")

    async def etcd_members(self, node: Node) -> Sequence[EtcdMember]:
        """Return the member list of the etcd member on a node."""
        return await self._ask_service("etcd", node, lambda: self._sources.members(node), "members")

    async def etcd_view(self) -> EtcdView:
        """Return the etcd cluster's members and quorum.

        If too many cannot be reached, the view is marked as `unsure`.
        """
        nodes = self.lab.nodes.values()
        answers = await asyncio.gather(*(self.endpoint(node) for node in nodes), return_exceptions=True)
        rows: list[EtcdEndpoint] = []
        for node, answer in zip(nodes, answers, strict=True):
            if isinstance(answer, EtcdEndpoint):
                rows.append(answer)
            elif isinstance(answer, LabError):
                rows.append(
                    EtcdEndpoint(node.name, f"{node.name}:2379", errors=answer.what, refused=is_conclusive(answer))
                )
            else:
                raise answer
        cluster = select_own_cluster(rows, None)
        first = next((row.node for row in rows if row.runs and row.cluster_id == cluster), None)
        listed = await self.etcd_members(self.lab.nodes[first]) if first else ()
        return build_etcd_view(rows, listed, cluster)

    async def local_keys(self, node: Node, prefix: str) -> Mapping[str, str]:
        """Return the keys below a prefix with a serializable read from this node's member, which needs no quorum."""
        return await self._ask_service("etcd", node, lambda: self._sources.local_keys(node, prefix), "own keys", prefix)

    async def dcs(self) -> Mapping[str, str]:
        """Return Patroni's keys in etcd without their common prefix."""

        async def ask() -> Mapping[str, str]:
            keys = await self._ask_any_etcd(lambda node: self._sources.keys(node, PREFIX))
            return {key.removeprefix(PREFIX): value for key, value in keys.items()}

        return await self._cached(("dcs",), ask)

    async def leader(self) -> Node:
        """Return the node that has the leader key; raises LabError if the cluster has no leader."""
        name = (await self.dcs()).get("leader", "")
        if not name:
            raise LabError("the cluster has no leader")
        node = self.lab.nodes.get(name)
        if node is None:
            raise LabError(f"the leader key is held by {name}, which is not a node of this lab")
        return node

    async def patroni(self, node: Node) -> Mapping[str, Any]:
        """Return the answer to `GET /patroni` of a node."""
        return await self._ask_service("patroni", node, lambda: self._sources.patroni(node))

    async def streaming(self) -> list[Node]:
        """Return the replicas whose Patroni reports that they are streaming."""
        nodes = self.data_nodes()
        answers = await asyncio.gather(*(self.patroni(node) for node in nodes), return_exceptions=True)
        return [
            node
            for node, answer in zip(nodes, answers, strict=True)
            if isinstance(answer, Mapping) and answer.get("replication_state") == "streaming"
        ]

    async def config(self) -> Mapping[str, Any]:
        """Return Patroni's dynamic configuration from etcd."""
        text = (await self.dcs()).get("config")
        if not text:
            raise LabError("etcd has no dynamic configuration of Patroni yet")
        config = json.loads(text)
        if not isinstance(config, Mapping):
            raise LabError("Patroni's dynamic configuration in etcd is not a JSON object")
        return config

    async def query(self, node: Node, sql: str, database: str = "postgres") -> Sequence[tuple[Any, ...]]:
        """Run a query on a node and return its rows."""
        return await self._ask_service(
            "postgres", node, lambda: self._sources.query(self.lab, node, sql, database), "query", database, sql
        )

    async def login(
        self, via: Node, to: Node, user: str, database: str, password: str | None = None
    ) -> tuple[bool, str]:
        """Return whether PostgreSQL on `to` accepts a login from the node `via`, and the server's error if not.

        The password defaults to the lab's.
        """
        secret = self.lab.password if password is None else password

        def request() -> Awaitable[tuple[bool, str]]:
            return self._sources.login(self.lab, via=via, to=to, user=user, database=database, password=secret)

        return await self._ask_service("postgres", to, request, "login", via.name, user, database, secret, via=via)


_abandoned: set[asyncio.Future[Any]] = set()


async def _wait_for(answer: Awaitable[T], deadline: Deadline) -> T:
    """Like `asyncio.wait_for`, but does not wait for a cancelled call to clean up; raises TimeoutError.

    Cancelling a command on a paused node takes seconds.
    """
    task = asyncio.ensure_future(answer)
    limit = asyncio.create_task(deadline.wait())
    try:
        await asyncio.wait({task, limit}, return_when=asyncio.FIRST_COMPLETED)
        if task.done():
            return task.result()
        limit.result()
        raise TimeoutError
    finally:
        limit.cancel()
        if not task.done():
            _abandoned.add(task)
            task.add_done_callback(_forget)
            task.cancel()


def _forget(task: asyncio.Future[Any]) -> None:
    _abandoned.discard(task)
    if not task.cancelled() and task.exception() is not None:
        _log.debug("a request failed after its timeout: %s", task.exception())


async def _ask_engine(answer: Awaitable[T], speed: SpeedMeter) -> T:
    """Return an answer of the container engine; raises LabError after a timeout."""
    deadline = Deadline(ENGINE_TIMEOUT_SECONDS, speed)
    try:
        return await _wait_for(answer, deadline)
    except TimeoutError as error:
        raise LabError(
            f"the container engine did not answer {deadline.describe()}",
            fix="To find the cause: pghalab doctor",
            kind="engine-timeout",
        ) from error


async def _ask_node(node: Node, answer: Awaitable[T], deadline: Deadline) -> T:
    """Return an answer of a node; raises LabError after a timeout."""
    try:
        return await _wait_for(answer, deadline)
    except TimeoutError as error:
        raise _create_timeout_error(node, deadline) from error


def _create_timeout_error(node: Node, deadline: Deadline) -> LabError:
    return LabError(f"{node.name} did not answer {deadline.describe()}", kind="no-answer")


def parse_processes(listing: str) -> list[Process]:
    """Parse the output of `ps`, without kernel threads."""
    processes: list[Process] = []
    for line in listing.splitlines()[1:]:
        fields = line.split()
        if len(fields) < 4:
            continue
        pid, age, user, *words = fields
        if not pid.isdigit() or words[0].startswith("["):
            continue
        program = _base_name(words[0])
        if program.startswith("python"):
            script = next((word for word in words[1:] if not word.startswith("-")), "")
            program = _base_name(script) or program
        command = " ".join(words)
        processes.append(Process(user, program, int(pid), int(age) if age.isdigit() else 0, command))
    return processes


def _base_name(path: str) -> str:
    return path.rstrip(":").rsplit("/", 1)[-1]
