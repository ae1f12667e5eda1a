"""Requests of `--probe`, from this machine and with curl."""

from __future__ import annotations

import asyncio
import os
import shutil

import pytest

from pghalab.drill import probe
from pghalab.lab.types import LabError


async def request_with_curl(url, timeout):
    if not shutil.which("curl"):
        pytest.skip("curl is not installed")
    process = await asyncio.create_subprocess_exec(
        *probe.build_curl_command(url, timeout), stdout=asyncio.subprocess.PIPE
    )
    return probe.parse_curl_output((await process.communicate())[0].decode(), timeout)


@pytest.fixture
async def server():
    """The URL of a server that answers with the status in the path. The body of /201 never ends."""

    async def answer(reader, writer):
        status = (await reader.readuntil(b"\r\n\r\n")).split()[1][1:]
        writer.write(b"HTTP/1.1 %b X\r\nLocation: /500\r\nContent-Length: %d\r\n\r\n" % (status, status == b"201"))
        await reader.read()
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as listening:
        yield f"http://127.0.0.1:{listening.sockets[0].getsockname()[1]}"


@pytest.mark.parametrize("send", [probe.request, request_with_curl])
@pytest.mark.parametrize(
    ("status", "error"), [(200, ""), (302, ""), (400, "HTTP status 400"), (201, "no answer within 1 s")]
)
async def test_request_succeeds_with_a_complete_answer_below_400(server, monkeypatch, send, status, error):
    monkeypatch.setenv("http_proxy", server)
    assert await send(f"{server}/{status}", 1 if status == 201 else 30) == error


@pytest.mark.linux_only("programs that a drill runs on the host")
@pytest.mark.parametrize(
    ("command", "timeout", "error"),
    [
        ("cat; echo fine", 30, ""),
        ("echo first; echo $PGPASSWORD >&2; exit 22", 30, "status 22: (removed)"),
        ("sleep 300 | cat", 0.1, "no answer within 0.1 s"),
    ],
)
async def test_command_succeeds_with_status_0_in_time(command, timeout, error):
    variables = {"PATH": os.environ["PATH"], "PGPASSWORD": "Xk29fjq81LmZ"}
    output = await probe.run_on_host(probe.build_shell_command(command, timeout), variables)
    assert probe.parse_shell_output(output, timeout, "Xk29fjq81LmZ") == error


@pytest.mark.parametrize("url", ["localhost:8000", "ftp://localhost/", "http://", "http://localhost:port/"])
def test_other_urls_are_refused(url):
    with pytest.raises(LabError, match="not an HTTP URL"):
        probe.check_url(url)


@pytest.mark.parametrize(("output", "fix"), [("sh: 1: curl: not found", "pghalab build"), ("", "pghalab doctor")])
def test_failure_to_run_curl_is_not_the_fault_of_the_program(output, fix):
    with pytest.raises(LabError, match="Cannot run curl") as caught:
        probe.parse_curl_output(output, 10)
    assert caught.value.fix.endswith(fix)
