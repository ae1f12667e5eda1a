"""Build the shell commands that start, find and kill processes on a node over SSH, and buffer their output.

All processes of a run inherit its ID in an environment variable, so that they can be killed later, even by another
pghalab process.
"""

from __future__ import annotations

import asyncio
import codecs
import shlex
import signal
from collections import deque
from collections.abc import Iterator
from typing import TYPE_CHECKING

from pghalab.lab.polling import wait_for_event
from pghalab.lab.ssh.flow_control import FlowControl
from pghalab.lab.types import Output, User

if TYPE_CHECKING:
    import asyncssh

WINDOW_BYTES = 256 * 1024
"""SSH window size in bytes."""
MAX_BUFFERED_BYTES = 256 * 1024
"""Buffered bytes at which reading from the channel pauses."""
MAX_PIECE_BYTES = 64 * 1024
"""Largest number of bytes in one `Output`."""
QUIET_SECONDS = 1.0
"""Seconds without output after which an exited command counts as finished, despite running background processes."""

RUN_VARIABLE = "PGHALAB_RUN"
"""The environment variable with a process's run ID. A new console uses it to find the orphans of a killed console."""
COMMAND_VARIABLE = "PGHALAB_COMMAND"
"""The environment variable with the PID of a run's main process, to distinguish that from background processes."""

_TO_POSTGRES = "setpriv --reuid postgres --regid postgres --init-groups"
END_RUN = "/usr/local/sbin/end-run"
CLIENTS = ("psql", "pgbench", "vacuumdb", "reindexdb", "clusterdb")
"""Clients that cancel their query on the server when they get SIGINT."""

# First SIGINT for PostgreSQL's clients, which then cancel their query on the server (fe_utils/cancel.c). Otherwise the
# query would keep running. The image's script stops the other processes.
# Zombies are ignored, because their environ is empty.
_END = """
ask='n=0
while found=$(for path in $(grep -lszxF {variable}={run} /proc/[0-9]*/environ); do
        case $(cat ${{path%environ}}comm 2>/dev/null) in
            {clients}) path=${{path%/environ}}; echo ${{path#/proc/}} ;;
        esac
    done); [ -n "$found" ] && [ $n -lt 10 ]; do
    [ $n -gt 0 ] || kill -INT $found
    sleep 0.1; n=$((n+1))
done 2>/dev/null'
sh -c "$ask"; setpriv --reuid postgres --regid postgres --clear-groups sh -c "$ask" 2>/dev/null
exec {script} {run}
"""

# Without ptrace permission, each user can only read the environment of its own processes, so both users are checked.
_IS_RUNNING = """
look='for path in $(grep -lszxF {variable}={run} /proc/[0-9]*/environ); do
    grep -hszx "{command}=[0-9]*" $path | tr "\\0" "\\n"
done'
for found in $(sh -c "$look"; setpriv --reuid postgres --regid postgres --clear-groups sh -c "$look" 2>/dev/null); do
    [ -d /proc/"${{found#*=}}" ] && exit 0
done
exit 1
"""

# Background processes of a command, such as a server, are no longer its descendants and keep running. A process that
# ends during the check has no environment and is ignored.
_LIST_ORPHANS = """
look='for path in $(grep -lsza "^{variable}={consoles}" /proc/[0-9]*/environ); do
    run=$(grep -hsza "^{variable}=" $path | tr "\\0" "\\n" | sed -n "1s/^{variable}=//p")
    command=$(grep -hsza "^{command}=" $path | tr "\\0" "\\n" | sed -n "1s/^{command}=//p")
    case $run in {run_prefix}.*) continue ;; {consoles}*) ;; *) continue ;; esac
    case $command in ""|*[!0-9]*) continue ;; esac
    pid=${{path%/environ}}; pid=${{pid#/proc/}}; above=$pid
    while [ "${{above:-0}}" -gt 1 ] && [ "$above" != "$command" ]; do
        above=$(sed -n "s/^PPid:[^0-9]*//p" /proc/$above/status)
    done
    [ "$above" != "$command" ] || echo "$run $(tr "\\0\\n" "  " </proc/$pid/cmdline | cut -c 1-300)"
done 2>/dev/null'
sh -c "$look"; setpriv --reuid postgres --regid postgres --clear-groups sh -c "$look" 2>/dev/null; true
"""

# Perl starts several times as fast as Python, and needs a fraction of its memory.
_SOCKET_RELAY = """
socket(SERVER, AF_UNIX, SOCK_STREAM, 0) && connect(SERVER, pack_sockaddr_un($ARGV[0])) or exit 1;
select SERVER; $| = 1; select STDOUT; $| = 1;
print "+";
vec($open, $_, 1) = 1 for 0, fileno SERVER;
while (select($ready = $open, undef, undef, undef) > 0) {
    if (vec $ready, 0, 1) { sysread(STDIN, $data, 65536) or last; print SERVER $data }
    if (vec $ready, fileno SERVER, 1) { sysread(SERVER, $data, 65536) or last; print $data }
}
"""


def command_line(command: str, user: User, run: str) -> str:
    """Return a command for root's shell that runs `command` as `user` and tags its processes with the run ID."""
    # Set by the shell and not with `env`, because each program start takes milliseconds.
    mark = f"{RUN_VARIABLE}={run} {COMMAND_VARIABLE}=$$"
    login = f"/bin/bash -lc {shlex.quote(command)}"
    if user == "root":
        return f"{mark} exec {login}"
    # Equivalent to `sudo -E -u postgres`, but five times as fast: it keeps root's environment with NODELIST. `cd /`,
    # because psql and other programs warn if they cannot access the current folder.
    return f"cd / && HOME=~postgres USER=postgres LOGNAME=postgres {mark} exec {_TO_POSTGRES} {login}"


def build_kill_on_disconnect_command(command: str) -> str:
    """Wrap `command` so that it is killed when the SSH session's stdin closes. It must `exec` its last program."""
    # sshd sends no signal to a command without a terminal, but it closes the input when the session ends.
    return f"exec 3<&0; {{ read -r _ <&3; kill $$; }} >/dev/null 2>&1 & {command}"


def build_socket_relay_command(path: str) -> str:
    """Return a command that connects to a Unix socket as postgres, prints one byte, and then relays stdin and stdout.

    sshd could forward to the socket itself, but as root, whom PostgreSQL's peer authentication rejects.
    """
    return f"cd / && exec {_TO_POSTGRES} perl -MSocket -e {shlex.quote(_SOCKET_RELAY)} {shlex.quote(path)}"


def build_login_shell_command(user: User) -> str:
    """Return the command that starts an interactive login shell of `user`.

    As with `su -`, the shell of postgres gets a fresh environment without root's variable NODELIST (the names and
    addresses of the nodes). Lesson 7 describes this behaviour.
    """
    if user == "root":
        return "exec /bin/bash -l"
    # Like `su -`, but without a process between the terminal and the shell, so that the shell gets SIGHUP.
    return f"cd / && exec {_TO_POSTGRES} --reset-env /bin/bash -l"


def build_is_running_command(run: str) -> str:
    """Return a shell command that succeeds if a run's main process is still running."""
    return _IS_RUNNING.format(variable=RUN_VARIABLE, run=run, command=COMMAND_VARIABLE)


def build_kill_command(run: str) -> str:
    """Return a shell command that kills a run's processes (SIGTERM, SIGKILL after 2 s), and fails if any remain."""
    return _END.format(variable=RUN_VARIABLE, run=run, script=END_RUN, clients="|".join(CLIENTS))


def controller_run_prefix(lab: str, token: str) -> str:
    """Return the prefix of all run IDs of the console (the interactive pghalab process) that controls the lab.

    The random `token` tells this console apart from earlier ones.
    """
    return f"d.{lab}.{token}"


def build_list_orphans_command(run_prefix: str) -> str:
    """Return a shell command that prints the run ID and command line of each running command of an earlier console.

    `run_prefix` is this console's `controller_run_prefix`.
    """
    consoles = run_prefix[: run_prefix.rindex(".") + 1]
    return _LIST_ORPHANS.format(
        variable=RUN_VARIABLE, command=COMMAND_VARIABLE, run_prefix=run_prefix, consoles=consoles
    )


class CommandSession:
    """The asyncssh session of a command. It buffers about `MAX_BUFFERED_BYTES` of output, then applies backpressure."""

    def __init__(self) -> None:
        self.exit_status: int | None = None
        """The exit status as in a shell: 128 + n for signal n."""
        self.closed = asyncio.Event()
        self.buffered = 0
        """Number of buffered bytes."""
        self._pieces: deque[tuple[bool, bytes]] = deque()
        self._after_exit = 0
        self._eof = False
        self._discard = False
        self._changed = asyncio.Event()
        self._channel: asyncssh.SSHClientChannel[bytes] | None = None
        self._flow: FlowControl | None = None
        decoder_class = codecs.getincrementaldecoder("utf-8")
        self._stdout_decoder = decoder_class(errors="replace")
        self._stderr_decoder = decoder_class(errors="replace")

    async def readable(self) -> bool:
        """Wait until there is output to read and return True, or return False once the output has ended."""
        while not self._pieces:
            if self.closed.is_set() or (self._eof and self.exit_status is not None):
                return False
            if (
                self._after_exit > WINDOW_BYTES + MAX_BUFFERED_BYTES
            ):  # More than was in transit, so a background process is printing.
                return False
            self._changed.clear()
            if not await wait_for_event(self._changed, QUIET_SECONDS if self.exit_status is not None else None):
                return False
        return True

    def read(self) -> Iterator[Output]:
        """Yield the next chunk of the buffered output, if it contains complete characters."""
        if not self._pieces:
            return
        is_error, data = self._pieces.popleft()
        parts = [data]
        size = len(data)
        while self._pieces and self._pieces[0][0] is is_error and size < MAX_PIECE_BYTES:
            parts.append(self._pieces.popleft()[1])
            size += len(parts[-1])
        self.buffered -= size
        if self.exit_status is not None:
            self._after_exit += size
        if self._flow and self._flow.paused and self.buffered < MAX_BUFFERED_BYTES // 2:
            self._flow.resume()
        yield from self._decode(is_error, b"".join(parts))

    def read_rest(self) -> Iterator[Output]:
        """Flush the UTF-8 decoders at the end of the output, and yield replacements for incomplete characters."""
        for is_error in (False, True):
            yield from self._decode(is_error, b"", final=True)

    def feed(self, stdin: str | None) -> None:
        """Send the complete input and the end of file."""
        if self._channel and not self._channel.is_closing():
            if stdin:
                self._channel.write(stdin.encode())
            self._channel.write_eof()

    def discard(self) -> None:
        """Discard all further output."""
        self._discard = True
        self._pieces.clear()
        self.buffered = 0
        if self._flow and self._flow.paused:
            self._flow.resume()

    def close(self) -> None:
        """Close the channel, even if processes on the node keep it open."""
        if self._channel:
            self._channel.abort()

    def _decode(self, is_error: bool, data: bytes, final: bool = False) -> Iterator[Output]:
        decoder = self._stderr_decoder if is_error else self._stdout_decoder
        text = decoder.decode(data, final)
        if text:
            yield Output("stderr" if is_error else "stdout", text)

    # Callbacks of asyncssh.

    def connection_made(self, chan: asyncssh.SSHClientChannel[bytes]) -> None:
        """Store the channel."""
        self._channel = chan
        self._flow = FlowControl(chan)

    def session_started(self) -> None:
        """Called when the command has started."""

    def data_received(self, data: bytes, datatype: int | None) -> None:
        """Buffer output, and pause reading if the buffer is full."""
        if self._discard:
            return
        self._pieces.append((datatype is not None, data))
        self.buffered += len(data)
        self._changed.set()
        if self.buffered >= MAX_BUFFERED_BYTES and self._flow:
            self._flow.pause()

    def exit_status_received(self, status: int) -> None:
        """Store the exit status."""
        self.exit_status = status
        self._changed.set()

    # asyncssh names its parameters `signal` and so on, and passes them by position.
    def exit_signal_received(self, name: str, _core_dumped: bool, _message: str, _lang: str) -> None:
        """Store the signal as an exit status, as a shell does."""
        number = signal.Signals.__members__.get(f"SIG{name}", 0)
        self.exit_status_received(128 + number)

    def eof_received(self) -> bool:
        """Note the end of the output; the channel stays open for the exit status."""
        self._eof = True
        self._changed.set()
        return True

    def pause_writing(self) -> None:
        """Ignored, because the input is sent in one piece."""

    def resume_writing(self) -> None:
        """See pause_writing."""

    def connection_lost(self, _error: Exception | None) -> None:
        """Note that the channel is closed."""
        self.closed.set()
        self._changed.set()
