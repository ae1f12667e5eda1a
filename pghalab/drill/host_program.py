"""Run the user's program for a drill as a child process on this Linux machine."""

from __future__ import annotations

import asyncio
import logging
import os
import secrets
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from pghalab import codec
from pghalab.drill.models import ConnectionTarget, Probe, Socket
from pghalab.drill.output_file import OutputFile
from pghalab.drill.probe import build_shell_command, parse_shell_output, request, run_on_host
from pghalab.drill.process_tree import MARKER_VARIABLE, ProcessTree
from pghalab.drill.program_output import BUFFER_BYTES, ProgramOutput
from pghalab.drill.program_spec import ProgramSpec, expand
from pghalab.drill.sockets import TABLES, parse_sockets
from pghalab.lab.docker.client import finish_uncancelled
from pghalab.lab.host import environment, files, paths
from pghalab.lab.types import LabError

log = logging.getLogger(__name__)

RECORD_VERSION = 1
RECORD_NAME = "drill-program.json"
"""The file in the lab's state directory that identifies the program's processes.

If pghalab is killed, the next drill reads it and ends them.
"""


class HostProgram:
    """A program on this machine. It implements the `Program` protocol."""

    def __init__(self, spec: ProgramSpec, lab: str, address: str, file: OutputFile) -> None:
        self.name = spec.name
        self.address = address
        self._spec = spec
        self._lab = lab
        self._file = file
        self._output = ProgramOutput()
        self._variables: dict[str, str] = {}
        self._running: tuple[subprocess.Popen[bytes], ProcessTree, ConnectionTarget] | None = None
        self._pipe: int | None = None
        self._exit_status: int | None = None

    async def start(self, target: ConnectionTarget, title: str, command: Sequence[str] = ()) -> None:
        """Start the program in a new session (setsid), so that it neither reads the terminal nor gets its signals."""
        await self.stop()
        self._output = ProgramOutput(target.password)
        await self._start(target, title, command)

    async def restart(self) -> None:
        """End the program's remaining processes, and start the program again."""
        if self._running:
            _, _, target = self._running
            await self.stop()
            await self._start(target, "restart")

    async def stop(self) -> None:
        """End all processes of the program, even if the caller is cancelled."""
        await finish_uncancelled(self._stop())

    async def fetch_exit_status(self) -> int | None:
        """Return the program's exit status (128 plus the signal number if it was killed); None while it runs."""
        if self._running:
            process, _, _ = self._running
            self._exit_status = _peek_exit_status(process.pid)
        return self._exit_status

    async def read_output(self) -> Sequence[str]:
        """Return the last lines of the program's output."""
        self._read_pipe()
        return self._output.read_lines()

    async def list_sockets(self) -> Sequence[Socket]:
        """Return the connections of all of the program's processes to its database."""
        if not self._running:
            return []
        _, tree, target = self._running
        return await asyncio.to_thread(_read_sockets, tree, target)

    async def probe(self, probe: Probe) -> str:
        """Test whether the program works by requesting the URL or running the shell command in `probe`.

        Return why that failed; empty if it succeeded.
        """
        if probe.url:
            return await request(probe.url, probe.timeout)
        if not self._running:
            return "the program is not running"
        _, _, target = self._running
        # The command inherits the program's marker variable, so it is ended with the program.
        output = await run_on_host(build_shell_command(expand(probe.command, target), probe.timeout), self._variables)
        return parse_shell_output(output, probe.timeout, target.password)

    async def describe(self) -> str:
        """Return lines with the program's command, its connection settings and its loaded libraries."""
        libraries: set[str] = set()
        if self._running:
            _, tree, _ = self._running
            libraries = await asyncio.to_thread(tree.list_libraries)
        return "\n".join([*self._spec.describe(self._variables), *libraries])

    async def _start(self, target: ConnectionTarget, title: str, command: Sequence[str] = ()) -> None:
        record = paths.state_dir(self._lab) / RECORD_NAME
        marker = secrets.token_hex(16)
        self._variables = self._spec.build_environment(target, environment.for_user_program())
        self._variables[MARKER_VARIABLE] = marker
        self._exit_status = None
        self._file.begin(title, target.password)
        process = self._spawn(self._spec.build_command(target, command), self._variables)
        tree = ProcessTree.from_child(process.pid, marker)
        self._running = process, tree, target
        try:
            files.write_atomic(record, files.format_versioned(RECORD_VERSION, asdict(tree)))
        except OSError as error:
            await self.stop()
            raise files.unusable_file(record, error) from error

    def _spawn(self, command: list[str], variables: dict[str, str]) -> subprocess.Popen[bytes]:
        reader, writer = os.pipe()
        try:
            process = subprocess.Popen(
                command, env=variables, stdin=subprocess.DEVNULL, stdout=writer, stderr=writer, start_new_session=True
            )
        except OSError as error:
            os.close(reader)
            fix = "Check that the command runs in this folder without pghalab."
            raise LabError(f"Cannot start {command[0]}: {error.strerror}.", fix=fix) from error
        finally:
            os.close(writer)
        os.set_blocking(reader, False)
        self._pipe = reader
        asyncio.get_running_loop().add_reader(reader, self._read_pipe)
        return process

    async def _stop(self) -> None:
        if not self._running:
            return
        process, tree, _ = self._running
        await tree.end()
        await self.fetch_exit_status()
        self._running = None
        process.poll()
        self._read_pipe()
        self._close_pipe()
        _remove_record(paths.lab_folder(self._lab) / RECORD_NAME)
        self._file.end()

    def _read_pipe(self) -> None:
        if self._pipe is None:
            return
        try:
            chunk = os.read(self._pipe, BUFFER_BYTES)
        except BlockingIOError:
            return
        self._output.add(chunk)
        self._file.add(chunk)
        if not chunk:
            self._close_pipe()

    def _close_pipe(self) -> None:
        if self._pipe is not None:
            asyncio.get_running_loop().remove_reader(self._pipe)
            os.close(self._pipe)
            self._pipe = None


async def end_leftover(lab: str) -> None:
    """End the program that an earlier drill left running when pghalab was killed; raises LabError."""
    record = paths.lab_folder(lab) / RECORD_NAME
    try:
        tree: ProcessTree = codec.from_json(ProcessTree, files.read_versioned(record, RECORD_VERSION))
    except FileNotFoundError:
        return
    except OSError as error:
        raise files.unusable_file(record, error) from error
    except ValueError as error:
        log.warning("%s is damaged, so an earlier program may still run: %s", record, error)
    else:
        await tree.end()
    _remove_record(record)


def _peek_exit_status(pid: int) -> int | None:
    # On macOS, Python has `os.waitid` only from 3.13.
    if sys.platform != "linux":
        raise NotImplementedError("programs run on the host only on Linux")
    # The child stays a zombie, so no other process can get the ID of its session.
    result = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    if result is None:
        return None
    if result.si_code == os.CLD_EXITED:
        return result.si_status
    return 128 + result.si_status


def _remove_record(record: Path) -> None:
    try:
        record.unlink(missing_ok=True)
    except OSError as error:
        raise files.unusable_file(record, error) from error


def _read_sockets(tree: ProcessTree, target: ConnectionTarget) -> list[Socket]:
    tables = "".join(table.read_text(encoding="ascii") for table in map(Path, TABLES) if table.exists())
    return parse_sockets(tables, target, tree.list_socket_inodes())
