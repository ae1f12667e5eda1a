"""An asyncio wrapper of the Docker SDK. Calls run in threads and have timeouts."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from pghalab.lab.docker import resources
from pghalab.lab.docker.resources import LAB_LABEL, FoundContainer, FoundNetwork, FoundVolume
from pghalab.lab.host import engine_address, install
from pghalab.lab.host.engine_address import EngineAddress, config_folder
from pghalab.lab.speed import Deadline, SpeedMeter, sample_load
from pghalab.lab.types import ErrorKind, LabError

if TYPE_CHECKING:
    from docker import DockerClient

P = ParamSpec("P")
T = TypeVar("T")
log = logging.getLogger(__name__)

CALL_TIMEOUT_SECONDS = 60
"""Timeout of a single call in seconds."""
CONNECT_TIMEOUT_SECONDS = 10
ANY_API = "1.41"
"""The API version for the request that asks for the engine's version."""
MAX_PAUSE_ATTEMPTS = 5
"""Attempts to pause a container."""
MAX_REMOVE_ATTEMPTS = 4
"""Attempts to remove a container."""
REMOVE_DELAY_SECONDS = 0.5
"""Seconds between attempts to remove a container."""
MAX_THREADS = 16
CHANGES = ("create", "start", "die", "pause", "unpause", "destroy", "remove", "rename")
"""Container events that change the lab; `remove` is Podman's name for `destroy`."""
DOCTOR = "Run `pghalab doctor` to see how to install and start one on this system."


class ContainerCommandFailed(LabError):
    """A command in a container exited with a status other than 0."""

    def __init__(self, program: str, status: int, output: str) -> None:
        message = f"{program} exited with status {status} in the container: {output.strip()}"
        super().__init__(message, kind="engine-refused")
        self.status = status


def explain_unreachable(error: BaseException, address: EngineAddress) -> LabError:
    """Convert an exception of the SDK or the socket to an error with the cause and a fix."""
    import docker.errors
    import requests.exceptions

    chain = tuple(_walk_causes(error))

    def is_caused_by(*kinds: type[BaseException]) -> bool:
        return any(isinstance(cause, kinds) for cause in chain)

    if is_caused_by(docker.errors.TLSParameterError, ssl.SSLError, requests.exceptions.SSLError):
        return _tls_error(address)
    if is_caused_by(PermissionError):
        fix = str(install.suggest_socket_access(address.socket))
        return LabError(f"Permission denied by the container engine at {address}.", fix=fix, kind="no-permission")
    if is_caused_by(requests.exceptions.Timeout, TimeoutError):
        fix = "It may be overloaded or still starting. Try again, then check the engine's log."
        return LabError(f"The container engine at {address} did not answer in time.", fix=fix, kind="engine-timeout")
    if not is_caused_by(OSError):
        # The client failed before it tried to connect.
        has_bad_settings = is_caused_by(AttributeError, TypeError, ValueError, docker.errors.InvalidConfigFile)
        if has_bad_settings and (file := _settings_file()):
            what = f"Cannot use the docker client's settings in {file}: {_describe_root_cause(chain)}."
            return LabError(what, fix=f"Fix the file, or rename it: mv {file} {file}.old", kind="engine-settings")
        if address.setting:
            fix = f"To use this machine's engine: {address.reset_command}"
            return LabError(f"Not a valid engine address: {address}.", fix=fix, kind="engine-settings")
    return LabError(f"No container engine answers at {address}.", fix=DOCTOR, kind="no-engine")


def _tls_error(address: EngineAddress) -> LabError:
    names = [name for name in ("DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH") if name in os.environ]
    reset_command = address.reset_command
    if names and not address.context:
        reset_command = f"env {' '.join(f'-u {name}' for name in names)} pghalab doctor"
    what = f"The TLS connection to the engine at {address} failed."
    needs = f"It needs ca.pem, cert.pem and key.pem in {address.certificates}."
    return LabError(what, fix=f"{needs} To use this machine's engine: {reset_command}", kind="engine-settings")


def _walk_causes(error: BaseException) -> Iterator[BaseException]:
    """Yield the error and its causes, which libraries put into the cause, the context or the arguments."""
    seen: list[BaseException] = []
    pending = [error]
    while pending:
        current = pending.pop()
        if not any(current is other for other in seen):
            seen.append(current)
            pending += [
                cause
                for cause in (current.__cause__, current.__context__, *current.args)
                if isinstance(cause, BaseException)
            ]
            yield current


def _describe_root_cause(chain: tuple[BaseException, ...]) -> str:
    return " ".join(str(chain[-1]).split()).rstrip(".")


def _settings_file() -> Path | None:
    file = config_folder() / "config.json"
    return file if file.exists() else None


async def finish_uncancelled(work: Awaitable[T]) -> T:
    """Await `work` to its end even if the caller is cancelled, then raise the cancellation."""
    future = asyncio.ensure_future(work)
    cancelled: asyncio.CancelledError | None = None
    while not future.done():
        try:
            await asyncio.wait({future})
        except asyncio.CancelledError as error:
            cancelled = error
    if cancelled is None:
        return future.result()
    if not future.cancelled() and future.exception():
        log.warning("cancelled, and the awaited work failed: %r", future.exception())
    raise cancelled


class Engine:
    """A connection to the engine. `client` is the SDK's client, for calls without a method here."""

    def __init__(self, client: DockerClient, address: EngineAddress, speed: SpeedMeter | None = None) -> None:
        self.client = client
        self.address = address
        self.speed = speed or SpeedMeter()
        """Detects from the load average whether this machine is overloaded, so that timeouts can be extended."""
        self._threads = ThreadPoolExecutor(MAX_THREADS, thread_name_prefix="engine")

    @classmethod
    def connect(cls) -> Engine:
        """Connect to the engine; blocks for at most `CONNECT_TIMEOUT_SECONDS`; raises LabError."""
        address = engine_address.resolve()
        try:
            api_version = _client(address, ANY_API).version(api_version=False)["ApiVersion"]
            client = _client(address, api_version)
            client.ping()
        except Exception as error:
            log.info("no engine: %r", error)
            raise explain_unreachable(error, address) from error
        client.api.timeout = CALL_TIMEOUT_SECONDS
        return cls(client, address, SpeedMeter(sample_load))

    def close(self) -> None:
        """Close the connection; running calls end at their timeouts."""
        self._threads.shutdown(wait=False, cancel_futures=True)
        self.client.close()

    @property
    def api(self) -> Any:
        """The SDK's low-level client. Its methods block, so pass them to `call` or `query`."""
        return self.client.api

    async def call(self, doing: str, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run a blocking SDK call that changes something; raises LabError.

        `doing` describes the call for the error message, such as `Stopping pgha1`.

        If the caller is cancelled, it still waits for the end of the call, because the engine completes it anyway.
        """
        return await finish_uncancelled(self.query(doing, function, *args, **kwargs))

    async def query(self, doing: str, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run a blocking SDK call that only reads; raises LabError.

        `doing` describes the call for the error message, such as `Listing volumes`.
        """
        # The timeout of a socket cannot be extended later, so the load is measured first.
        await self.speed.is_slow()
        self.api.timeout = self.speed.stretch_timeout(CALL_TIMEOUT_SECONDS)
        try:
            return await self._run_in_thread(partial(function, *args, **kwargs))
        except LabError:
            raise
        except Exception as error:
            raise to_lab_error(doing, error, self.address) from error

    async def start_node(self, container: str) -> None:
        """Start the container of a node; raises LabError.

        Starting nodes can overload the machine. The request is idempotent, so a timeout under overload is retried.
        """
        deadline = Deadline(CALL_TIMEOUT_SECONDS, self.speed)
        while True:
            try:
                await self.call("Starting the container", self.api.start, container)
            except LabError as error:
                is_late = error.kind == "engine-timeout" and await self.speed.is_slow()
                if not is_late or await deadline.is_over():
                    raise
            else:
                return

    async def remove(self, what: str, function: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> None:
        """Run a blocking SDK call that removes `what`, which may already be missing; raises LabError."""
        try:
            await self.call(f"Removing {what}", function, *args, **kwargs)
        except LabError as error:
            if error.kind not in ("not-found", "no-network"):
                raise

    def remove_container(self, container: str) -> None:
        """Remove a container and its anonymous volumes, even if it is running; blocks, and raises the SDK's exceptions.

        A busy engine may fail with "directory not empty", and succeed on the next attempt.
        """
        import docker.errors

        for tries_left in reversed(range(MAX_REMOVE_ATTEMPTS)):
            try:
                self.api.remove_container(container, force=True, v=True)
                return
            except docker.errors.APIError as error:
                if error.status_code != HTTPStatus.INTERNAL_SERVER_ERROR or not tries_left:
                    raise
                log.info("removing %s again: %r", container, error)
            time.sleep(REMOVE_DELAY_SECONDS)

    def pause_container(self, container: str) -> None:
        """Pause a container; blocks, and raises the SDK's exceptions.

        With cgroups v1 this can fail while processes start in the container, so it is tried several times
        (opencontainers/runc#2791).
        """
        import docker.errors

        for tries_left in reversed(range(MAX_PAUSE_ATTEMPTS)):
            try:
                self.api.pause(container)
                return
            except docker.errors.APIError as error:
                if "unable to freeze" not in str(error) or not tries_left:
                    raise
                log.info("pausing %s again: %r", container, error)

    def _run_in_thread(self, function: Callable[[], T]) -> asyncio.Future[T]:
        try:
            return asyncio.get_running_loop().run_in_executor(self._threads, function)
        except RuntimeError as error:
            raise LabError("The connection to the container engine is closed.", kind="no-engine") from error

    async def containers(self) -> tuple[FoundContainer, ...]:
        """Return all containers of the engine, running or not; raises LabError."""
        return await self.query("Listing containers", resources.list_containers, self.client)

    async def lab_containers(self, lab: str) -> tuple[FoundContainer, ...]:
        """Return the containers with the lab's label; raises LabError."""
        return await self.query("Listing containers", resources.list_containers, self.client, lab)

    async def networks(self) -> tuple[FoundNetwork, ...]:
        """Return all networks of the engine; raises LabError."""
        return await self.query("Listing networks", resources.list_networks, self.client)

    async def volumes(self) -> tuple[FoundVolume, ...]:
        """Return all volumes of the engine; raises LabError."""
        return await self.query("Listing volumes", resources.list_volumes, self.client)

    async def info(self) -> Mapping[str, Any]:
        """Return the engine's information about itself and its host; raises LabError."""
        return await self.query("Reading the engine's information", self.client.info)

    async def environment(self, container: str) -> dict[str, str]:
        """Return the environment with which a container was created; raises LabError."""
        return await self.query("Inspecting a container", resources.read_environment, self.client, container)

    async def read_file(self, container: str, path: str) -> str:
        """Return the text of a small file in a container; raises LabError, also if it does not exist."""
        return await self.query(f"Reading {path}", resources.read_file, self.api, container, path)

    async def last_log(self, container: str, lines: int = 5) -> str:
        """Return the last lines of a container's log; raises LabError."""
        raw = await self.query("Reading a log", self.api.logs, container, tail=lines)
        return bytes(raw).decode(errors="replace").strip()

    async def run_in(self, container: str, command: list[str], environment: Mapping[str, str] | None = None) -> str:
        """Run a short command as root in a container and return its output; raises LabError unless it exits with 0."""

        def run() -> str:
            api = self.api
            execution = api.exec_create(container, command, environment=dict(environment or {}))
            printed = bytes(api.exec_start(execution["Id"])).decode(errors="replace")
            status = api.exec_inspect(execution["Id"])["ExitCode"]
            if status != 0:
                raise ContainerCommandFailed(command[0], status, printed)
            return printed

        return await self.call(f"Running {command[0]} in a container", run)

    def watch(self, lab: str, changed: Callable[[str], None], lost: Callable[[], None]) -> Callable[[], None]:
        """Call `changed` after each change of the lab's containers; the returned function stops this.

        `lost` is called once, when the engine ends the stream. Both callbacks run in a separate thread. Raises LabError
        if the stream cannot be opened.
        """
        # The engine does not filter by action, because Podman's filter names differ from those in its events.
        filters = {"type": "container", "label": [f"{LAB_LABEL}={lab}"]}
        try:
            stream = self.api.events(decode=True, filters=filters)
        except Exception as error:
            raise to_lab_error("Following the engine's events", error, self.address) from error
        stopping = threading.Event()

        def follow() -> None:
            try:
                for event in stream:
                    if event["Action"] in CHANGES:
                        self._wait_until_listed(event["Actor"]["ID"])
                        changed(event["Action"])
            except Exception:
                if not stopping.is_set():
                    log.info("the engine's event stream ended with an error", exc_info=True)
            if not stopping.is_set():
                lost()

        def stop() -> None:
            stopping.set()
            try:
                stream.close()
            except Exception:
                log.info("closing the event stream", exc_info=True)

        threading.Thread(target=follow, name=f"events-{lab}", daemon=True).start()
        return stop

    def _wait_until_listed(self, container: str) -> None:
        """Wait until the engine's container list includes the last event.

        The engine sends the event before it updates the list, both under the container's lock (moby, daemon/pause.go
        and monitor.go). Inspecting the container waits for that lock.
        """
        import docker.errors

        with contextlib.suppress(docker.errors.NotFound):
            self.api.inspect_container(container)


def _client(address: EngineAddress, api: str) -> DockerClient:
    """Return a Docker SDK client for the API version `api`, without connecting.

    The SDK could detect the version, but would then use the host's proxy even for a local address.
    """
    import docker

    client = docker.DockerClient(
        base_url=address.url,
        version=api,
        timeout=CONNECT_TIMEOUT_SECONDS,
        tls=address.tls(),
        max_pool_size=2 * MAX_THREADS,
    )
    client.api.trust_env = False
    return client


def to_lab_error(doing: str, error: BaseException, address: EngineAddress) -> LabError:
    """Convert an exception of the SDK to an error for the user."""
    import docker.errors
    import requests.exceptions

    log.info("%s: %r", doing, error)
    if isinstance(error, docker.errors.APIError):
        explanation = str(error.explanation or error).strip()
        return LabError(
            f"{doing}: the engine reported an error: {explanation}", kind=_classify(explanation, error.status_code)
        )
    if isinstance(error, requests.exceptions.RequestException | OSError | docker.errors.DockerException):
        cause = explain_unreachable(error, address)
        return LabError(f"{doing}: {cause.what[0].lower()}{cause.what[1:]}", fix=cause.fix, kind=cause.kind)
    log.error("%s failed unexpectedly", doing, exc_info=error)
    return LabError(f"{doing} failed: {error!r}", fix="See the log file for details.")


def _classify(explanation: str, status: int | None) -> ErrorKind:
    """Return the kind of an engine error; the only function that parses the engine's (untranslated) messages."""
    text = explanation.lower()
    if "address already in use" in text:
        return "taken"
    # Docker and Podman
    if "pool overlaps" in text or "already used on the host" in text:
        return "subnet-taken"
    if "network" in text and "not found" in text:
        return "no-network"
    # runc reports "error setting rlimit", and crun "setrlimit".
    if "rlimit" in text:
        return "ulimit-refused"
    # "already in progress": the object is being removed by another process.
    if status == HTTPStatus.NOT_FOUND or "already in progress" in text:
        return "not-found"
    return "engine-refused"
