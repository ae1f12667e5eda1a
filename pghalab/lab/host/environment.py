"""Set the environment variables that libraries need, and remove those that would interfere with connections.

Examples of interfering variables are `PGHOST`, `SSH_AUTH_SOCK` and `https_proxy`.
"""

from __future__ import annotations

import logging
import os
import shutil
import subprocess
import sys
import warnings
from collections.abc import Mapping

log = logging.getLogger(__name__)

TOOL_TIMEOUT_SECONDS = 5
PROXIES = ("http_proxy", "https_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
"""The host's proxies, which only the image build needs."""
SBIN_FOLDERS = ("/usr/local/sbin", "/usr/sbin", "/sbin")
"""Debian leaves these out of an ordinary user's PATH, and `su` does not add them."""

# Libraries read these in addition to their arguments: libpq and psycopg, asyncssh, gRPC and protobuf, HTTP clients. The
# lab needs none of them, because it is reached through 127.0.0.1 and SSH, with its own keys and passwords.
_BEGINNINGS = ("PG", "PSYCOPG_", "SSH_A", "SSH_SK_", "GRPC_", "PROTOCOL_BUFFERS_", "DOCKER_")
_NAMES = {
    *PROXIES,
    "all_proxy",
    "ALL_PROXY",
    "ftp_proxy",
    "FTP_PROXY",
    "NETRC",
    "REQUESTS_CA_BUNDLE",
    "CURL_CA_BUNDLE",
    "SSLKEYLOGFILE",
}
_ENGINE = {"DOCKER_HOST", "DOCKER_CONFIG", "DOCKER_CONTEXT"}
_ENGINE_TLS = {"DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"}

_GRPC = {
    # The generated code of etcd3 is of 2019 and fails with protobuf's faster implementation.
    "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "python",
    # gRPC would write its messages to the terminal, over the console.
    "GRPC_VERBOSITY": "NONE",
    # Its handlers for fork can block or end the child process.
    "GRPC_ENABLE_FORK_SUPPORT": "0",
}

_removed: dict[str, str] = {}


def remove_interfering() -> None:
    """Remove interfering variables from this process's environment.

    Call it once at startup, before other libraries are imported. `for_tools` restores the proxies for subprocesses.
    """
    _removed.update({name: os.environ.pop(name) for name in find_interfering(os.environ)})
    if in_gnu_screen(os.environ):
        # GNU screen misreads 24-bit colours, and passes on the COLORTERM of the terminal that it runs in.
        os.environ.pop("COLORTERM", None)
        os.environ.setdefault("TEXTUAL_COLOR_SYSTEM", "256")
    if sys.warnoptions:
        # With warnings as errors, some older libraries could not be imported.
        warnings.resetwarnings()
        warnings.simplefilter("ignore")


def in_gnu_screen(environment: Mapping[str, str]) -> bool:
    """Whether the terminal is GNU screen; tmux may also set TERM to `screen`."""
    # Over SSH, only a name with a dot, such as `screen.xterm-256color`, identifies GNU screen.
    name = environment.get("TERM", "")
    return name.startswith("screen.") or (name.startswith("screen") and "STY" in environment)


def describe_intercepted_keys(environment: Mapping[str, str]) -> str:
    """Return a message about the keys that the terminal intercepts, with the fix; empty if none are known."""
    if environment.get("TERM_PROGRAM") != "vscode":
        return ""
    return (
        "VS Code uses F1, F3, F5, F6, Ctrl+P and Ctrl+PgUp/PgDn itself. "
        "To use them in pghalab, turn on its setting terminal.integrated.sendKeybindingsToShell."
    )


def prepare_textual() -> None:
    """Double Textual's frame rate, unless the user has set one. Call it before Textual is imported.

    After a repaint, Textual can wait for two frames until the next one. At its default rate, a key that follows a
    command's output would wait for up to 33 ms. A screen that does not change has no frames.
    """
    os.environ.setdefault("TEXTUAL_FPS", "120")


def prepare_grpc() -> None:
    """Set the variables that gRPC and etcd3 need. Call it before they are imported."""
    os.environ.update(_GRPC)


def find_interfering(environment: Mapping[str, str]) -> list[str]:
    """Return the names of the interfering variables."""
    remote_engine = environment.get("DOCKER_HOST", "").startswith(("tcp://", "http://", "https://"))
    kept = set(_ENGINE)
    if remote_engine:
        kept |= _ENGINE_TLS
    return [
        name
        for name in environment
        if name in _NAMES or (name.startswith(_BEGINNINGS) and name not in kept and not name.startswith("PGHALAB_"))
    ]


def proxies() -> dict[str, str]:
    """Return the host's proxies, for the image build."""
    variables = {**_removed, **os.environ}
    return {name: variables[name] for name in PROXIES if variables.get(name)}


def for_user_program() -> dict[str, str]:
    """Return the environment for the user's application: with the removed variables, without our gRPC settings."""
    return {name: value for name, value in os.environ.items() if name not in _GRPC} | _removed


def for_tools() -> dict[str, str]:
    """Return the environment for a system tool such as `ip`: with the proxies, the C locale and `SBIN_FOLDERS`."""
    return {**os.environ, **proxies(), "LC_ALL": "C", "PATH": _build_tool_path()}


def read_tool_output(command: list[str]) -> str:
    """Run a system tool and return its output; empty if it fails, which is logged."""
    try:
        result = subprocess.run(command, capture_output=True, timeout=TOOL_TIMEOUT_SECONDS, check=True, env=for_tools())
    except (OSError, subprocess.SubprocessError):
        log.warning("cannot run %s", command[0], exc_info=True)
        return ""
    return result.stdout.decode(errors="replace")


def has_tool(name: str) -> bool:
    """Whether a program is installed on the host, in PATH or in `SBIN_FOLDERS`."""
    return shutil.which(name, path=_build_tool_path()) is not None


def _build_tool_path() -> str:
    return os.pathsep.join([*os.get_exec_path(), *SBIN_FOLDERS])
