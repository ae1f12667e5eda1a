"""The live log runs its real command here, on files of the test."""

import asyncio
import os
import signal
from contextlib import suppress

import pytest

from pghalab.cluster import log_watch
from pghalab.lab.background import run_in_background
from pghalab.redact import Secrets
from pghalab.session import live_log
from pghalab.session.live_log import LiveLog
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.services import MARK, format_services
from tests.support.waiting import until

pytestmark = pytest.mark.linux_only("tail -s", gnu=True)


async def follow_in_bash(command):
    process = await asyncio.create_subprocess_exec(
        "bash", "-c", command, stdout=asyncio.subprocess.PIPE, start_new_session=True
    )
    try:
        while piece := await process.stdout.read(4096):
            yield piece.decode()
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.communicate()


@pytest.fixture
def node(monkeypatch):
    monkeypatch.setattr(live_log, "RETRY_SECONDS", 0.02)
    monkeypatch.setattr(log_watch, "RETRY_SECONDS", 0.02)
    node = FakeLab().nodes["pgha1"]
    monkeypatch.setattr(node, "follow", follow_in_bash)
    return node


def run_etcd(node, output):
    node.answers[MARK] = format_services({"etcd": f"7 1\ncwd /\n2 {output}"})


async def test_log_grows_without_secrets_and_follows_a_restart(node, tmp_path):
    first = tmp_path / "it's $(a) log"
    first.write_text("old line\n")
    run_etcd(node, first)
    log = LiveLog(node, "etcd", Secrets(["Xk29-pQ7z"]))
    async with run_in_background(log.run()):
        await until(lambda: log.buffer.lines == ["old line"])
        assert log.path == str(first)
        with first.open("a") as file:
            file.write("login with Xk29-pQ7z\n")
        await until(lambda: log.buffer.lines == ["old line", "login with (removed)"])

        second = tmp_path / "second.log"
        second.write_text("started again\n")
        run_etcd(node, second)
        await until(lambda: log.buffer.lines == ["started again"])
        assert log.path == str(second)


async def test_stopped_server_shows_its_newest_log(node, tmp_path, monkeypatch):
    monkeypatch.setattr(live_log, "SERVER_LOGS", f"{tmp_path}/postgresql-*.log")
    log = LiveLog(node, "postgres", Secrets())
    async with run_in_background(log.run()):
        await until(lambda: log.path == "")
        for age, day in enumerate(("Mon", "Sun")):
            path = tmp_path / f"postgresql-{day}.log"
            path.write_text(f"{day}\n")
            os.utime(path, (1000 - age, 1000 - age))
        await until(lambda: log.buffer.lines == ["Mon"])


async def test_service_in_a_terminal_has_no_log(node):
    node.answers[MARK] = format_services({"patroni": "7 1\ncwd /"})
    log = LiveLog(node, "patroni", Secrets())
    async with run_in_background(log.run()):
        await until(lambda: log.path == "")
