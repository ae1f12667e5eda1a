"""The scripts that wait for etcd and Patroni, run against a server on this machine."""

import asyncio
import json
import os

import pytest

from pghalab.lab.snapshots import scripts
from tests.support.substitution import substitute


def patroni(state, role):
    return f"HTTP/1.0 200 OK\r\n\r\n{json.dumps({'state': state, 'role': role})}"


def etcd(health):
    return f'HTTP/1.0 200 OK\r\n\r\n{{"health":"{health}","reason":""}}'


async def run_script(script, port, answers, *, seconds=60):
    """Return the exit status. Each request takes one of the answers."""

    async def answer(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(answers.pop(0).encode())
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        own_port = server.sockets[0].getsockname()[1]
        script = substitute(script, {str(port): str(own_port), "SECONDS < 2": f"SECONDS < {seconds}"})
        process = await asyncio.create_subprocess_exec("bash", "-c", script)
        return await process.wait()


@pytest.mark.parametrize(
    ("name", "port", "answers"),
    [
        ("ETCD_ANSWERS", 2379, [etcd("false"), etcd("true")]),
        ("LEADS", 8008, [patroni("starting", "primary"), patroni("running", "replica"), patroni("running", "primary")]),
        ("HEALTHY", 8008, [patroni("starting", "replica"), patroni("running", "replica")]),
    ],
)
async def test_script_waits_until_the_service_is_ready(name, port, answers):
    unsent = list(answers)
    assert await run_script(getattr(scripts, name), port, unsent) == 0
    assert unsent == []


async def test_script_fails_when_its_time_is_over():
    assert await run_script(scripts.LEADS, 8008, [patroni("stopped", "primary")], seconds=0) == 1


async def test_port_with_tls_is_asked_with_curl(tmp_path, monkeypatch):
    curl = tmp_path / "curl"
    curl.write_text(f"#!/bin/sh\ncase $* in *https://*) echo '{patroni('running', 'primary')}' ;; esac\n")
    curl.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    assert await run_script(scripts.LEADS, 8008, [""], seconds=0) == 0
