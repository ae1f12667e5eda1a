"""Run the user's application for a drill in a container on the lab's network.

A second container, the holder, owns the network namespace. It lists the application's sockets and sends the probe.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from pghalab.drill.models import ConnectionTarget, Probe, Socket
from pghalab.drill.output_file import OutputFile
from pghalab.drill.probe import build_curl_command, build_shell_command, parse_curl_output, parse_shell_output
from pghalab.drill.process_tree import STOP_SECONDS
from pghalab.drill.program_output import ProgramOutput
from pghalab.drill.program_spec import ProgramSpec, expand
from pghalab.drill.sockets import TABLES, parse_sockets
from pghalab.lab.docker import drill_containers
from pghalab.lab.docker.client import Engine, finish_uncancelled
from pghalab.lab.host import environment
from pghalab.lab.settings import FIRST_HOST, LabSettings
from pghalab.lab.types import LabError

LOG_LINES = 200
MAX_ENGINE_LOG_BYTES = 100_000_000
"""The size at which the engine rotates a container's log."""
ENGINE_LINE_BYTES = 70
"""What the engine adds to each line of that log: the stream's name and a timestamp, as JSON."""


def may_be_rotated(log: bytes) -> bool:
    """Return whether a container's output is so long that its beginning can be missing. No engine reports that."""
    # The factor allows for JSON's escapes.
    return 2 * len(log) + ENGINE_LINE_BYTES * log.count(b"\n") >= MAX_ENGINE_LOG_BYTES


@dataclass(frozen=True, slots=True)
class _Run:
    """One start of the program: the IDs of its two containers, its database address and its environment variables."""

    holder: str
    container: str
    target: ConnectionTarget
    variables: Mapping[str, str] = field(repr=False)


class ContainerProgram:
    """A program in a container. It implements the `Program` protocol.

    Its containers exist only between `start` and `stop`, so a snapshot can be restored between two runs.
    """

    def __init__(self, spec: ProgramSpec, engine: Engine, settings: LabSettings, file: OutputFile) -> None:
        self.name = spec.name
        self.address = f"{settings.subnet}.{FIRST_HOST - 1}"
        self._spec = spec
        self._engine = engine
        self._settings = settings
        self._file = file
        self._run: _Run | None = None
        self._output: Sequence[str] = ()
        self._exit_status: int | None = None

    async def start(self, target: ConnectionTarget, title: str, command: Sequence[str] = ()) -> None:
        """Start the program, or `command` instead, in a new container. `title` heads its output in the output file."""
        await self.stop()
        self._output = ()
        self._exit_status = None
        spec = self._spec
        engine = self._engine
        settings = self._settings
        command = spec.build_command(target, command)
        variables = spec.build_environment(target, environment.for_user_program())
        self._file.begin(title, target.password)
        holder = await drill_containers.start_holder(engine, settings, self.address, spec.networks)
        container = await drill_containers.start_program(engine, settings, holder, spec.image, command, variables)
        self._run = _Run(holder, container, target, variables)

    async def restart(self) -> None:
        """Start the program's container again."""
        if self._run:
            await self._engine.call("Restarting your program", self._engine.api.start, self._run.container)

    async def stop(self) -> None:
        """Stop the program and remove its containers, even if the caller is cancelled."""
        await finish_uncancelled(self._stop())

    async def fetch_exit_status(self) -> int | None:
        """Return the program's exit status; None while it runs."""
        if self._run:
            self._exit_status = await drill_containers.fetch_exit_status(self._engine, self._run.container)
        return self._exit_status

    async def read_output(self) -> Sequence[str]:
        """Return the last lines of the program's output."""
        if self._run:
            output = ProgramOutput(self._run.target.password)
            output.add((await self._engine.last_log(self._run.container, LOG_LINES)).encode())
            self._output = output.read_lines()
        return self._output

    async def list_sockets(self) -> Sequence[Socket]:
        """Return the program's connections to its database."""
        if not (run := self._run):
            return []
        ipv4, ipv6 = TABLES
        command = ["sh", "-c", f"cat {ipv4} && if [ -e {ipv6} ]; then cat {ipv6}; fi"]
        return parse_sockets(await self._engine.run_in(run.holder, command), run.target)

    async def probe(self, probe: Probe) -> str:
        """Send the probe's request from the program's network namespace; return why it failed, or an empty string."""
        if not (run := self._run):
            return "the program is not running"
        if probe.url:
            output = await self._engine.run_in(run.holder, build_curl_command(probe.url, probe.timeout))
            return parse_curl_output(output, probe.timeout)
        command = build_shell_command(expand(probe.command, run.target), probe.timeout)
        output = await self._engine.run_in(run.holder, command, run.variables)
        return parse_shell_output(output, probe.timeout, run.target.password)

    async def describe(self) -> str:
        """Return lines with the container's command and connection settings, including those from its image."""
        if not (run := self._run):
            return ""
        command, variables = await drill_containers.read_command(self._engine, run.container)
        return "\n".join([" ".join(command), *self._spec.describe(variables)])

    async def _stop(self) -> None:
        try:
            if self._run:
                await drill_containers.stop(self._engine, self._run.container, STOP_SECONDS)
                await self.fetch_exit_status()
                await self.read_output()
                log = await drill_containers.read_log(self._engine, self._run.container)
                if may_be_rotated(log):
                    self._file.add(b"--- pghalab: the container engine may have dropped earlier output ---\n")
                # Redacting a large log takes many seconds.
                await asyncio.to_thread(self._file.add, log)
                self._file.end()
        except LabError as error:
            # Removing or restoring the lab removes these containers, too.
            if error.kind != "not-found":
                raise
        finally:
            self._run = None
            await drill_containers.remove_all(self._engine, self._settings.name)
