"""Send the probe: the request with which a drill checks that the user's program answers.

A probe is either an HTTP GET, which uses no proxy and follows no redirects, or a shell command.
"""

from __future__ import annotations

import asyncio
import base64
import http.client
import string
import subprocess
import time
from collections.abc import Mapping
from http import HTTPStatus
from urllib.parse import quote, unquote, urlsplit

from pghalab.drill.program_output import ProgramOutput
from pghalab.lab.types import LabError
from pghalab.text import one_line

_CURL_TIMED_OUT = "28"
_COMMAND_TIMED_OUT = "124"
# `timeout` ends the children of the command, too.
_RUN_COMMAND = """{ timeout -k 1 "$1" sh -c "$2" 2>&1; printf '\\n%s' $?; } < /dev/null | tail -c 65536"""


def check_url(url: str) -> None:
    """Raise LabError unless this is an HTTP URL. The message does not repeat it, because it can contain a token."""
    try:
        parts = urlsplit(url)
        valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and " " not in url
    except ValueError:
        valid = False
    if not valid:
        fix = "Example: --probe http://localhost:8000/orders"
        raise LabError("The value of `--probe` is not an HTTP URL.", fix=fix)


async def request(url: str, timeout: float) -> str:
    """Request a URL from this machine, and return why that failed; empty if it succeeded."""
    check_url(url)
    try:
        status = await asyncio.wait_for(asyncio.to_thread(_fetch_status, url, timeout), timeout)
        return _describe_status(status)
    except TimeoutError:
        return _describe_timeout(timeout)
    except (OSError, UnicodeError, http.client.HTTPException) as error:
        return one_line(getattr(error, "strerror", None) or str(error)) or type(error).__name__


def build_curl_command(url: str, timeout: float) -> list[str]:
    """Return a command that requests a URL, prints a line for `parse_curl_output`, and exits with 0."""
    check_url(url)
    options = f"--silent --globoff --noproxy '*' --max-time {timeout:g} --output /dev/null"
    result = "--write-out '%{exitcode} %{http_code} %{errormsg}'"
    return ["sh", "-c", f'curl --disable {options} {result} --url "$1" || true', "sh", url]


def parse_curl_output(output: str, timeout: float) -> str:
    """Return why the request failed; empty if it succeeded. Raises LabError if curl did not run."""
    match output.split():
        case ["0", status]:
            return _describe_status(int(status))
        case [code, *_] if code == _CURL_TIMED_OUT:
            return _describe_timeout(timeout)
        case [code, _, *message] if code.isdigit():
            return one_line(" ".join(message)) or f"curl error {code}"
    fix = "Rebuild the image: pghalab build" if "curl: not found" in output else "Check this machine: pghalab doctor"
    raise LabError(f"Cannot run curl for `--probe`: {one_line(output)}", fix=fix)


def build_shell_command(command: str, timeout: float) -> list[str]:
    """Return a wrapper that runs the user's command with a timeout, and always exits with 0.

    It prints the command's output and exit status, for `parse_shell_output`.
    """
    return ["sh", "-c", _RUN_COMMAND, "sh", f"{timeout:g}", command]


def parse_shell_output(text: str, timeout: float, password: str) -> str:
    """Return why the command failed, with its last line; empty if it succeeded."""
    printed, _, status = text.rpartition("\n")
    if status == "0":
        return ""
    if status == _COMMAND_TIMED_OUT:
        return _describe_timeout(timeout)
    output = ProgramOutput(password)
    output.add(printed.encode())
    return ": ".join([f"status {status}", *output.read_lines()[-1:]])


async def run_on_host(command: list[str], variables: Mapping[str, str]) -> str:
    """Run a command on this machine, and return its output."""
    process = await asyncio.to_thread(
        subprocess.run, command, env=variables, capture_output=True, start_new_session=True, check=False
    )
    return process.stdout.decode(errors="replace")


def _describe_timeout(timeout: float) -> str:
    return f"no answer within {timeout:g} s"


def _describe_status(status: int) -> str:
    return "" if status < HTTPStatus.BAD_REQUEST else f"HTTP status {status}"


def _fetch_status(url: str, timeout: float) -> int:
    deadline = time.monotonic() + timeout
    parts = urlsplit(url)
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    headers = {}
    if parts.username:
        login = unquote(f"{parts.username}:{parts.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    path = parts.path or "/"
    if parts.query:
        path += f"?{parts.query}"
    connection = connect(parts.netloc.rpartition("@")[2], timeout=timeout)
    try:
        connection.request("GET", quote(path, safe=string.punctuation), headers=headers)
        with connection.getresponse() as response:
            # A program can send its status first, and then wait for the database.
            while response.read1(65_536):
                if time.monotonic() > deadline:
                    raise TimeoutError
            return response.status
    finally:
        connection.close()
