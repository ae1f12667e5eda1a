"""When nodes are polled, and what their answers say about a service."""

import asyncio
import time
from collections import Counter
from contextlib import asynccontextmanager

import pytest

from pghalab.cluster import polling
from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning, TimedOut
from pghalab.cluster.polling import NodePoller, ServiceTracker
from pghalab.lab.types import LabError
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.services import MARK, format_services


class Polls:
    """Polls of three nodes, which succeed, fail or wait as a test demands."""

    def __init__(self, every=60.0):
        self.count = Counter()
        self.done = 0
        self.failing = set()
        self.broken = set()
        self.holding = {}
        self.at_once = self.most = 0
        self._news = asyncio.Event()
        self.poller = NodePoller(("a", "b", "c"), self.poll, self.shown, every)

    async def poll(self, name):
        self.count[name] += 1
        self.at_once += 1
        self.most = max(self.most, self.at_once)
        self._news.set()
        try:
            await (self.holding[name].wait() if name in self.holding else asyncio.sleep(0))
        finally:
            self.at_once -= 1
        if name in self.broken:
            raise RuntimeError("a defect")
        return name not in self.failing

    def shown(self):
        self.done += 1
        self._news.set()

    async def until(self, holds):
        async with asyncio.timeout(10):
            while not holds():
                self._news.clear()
                await self._news.wait()

    @asynccontextmanager
    async def running(self):
        task = asyncio.create_task(self.poller.run())
        try:
            await self.until(lambda: self.done >= 1)
            yield
        finally:
            task.cancel()
            await asyncio.wait({task})


async def test_round_polls_all_nodes_at_once():
    polls = Polls()
    async with polls.running():
        assert polls.count == {"a": 1, "b": 1, "c": 1} and polls.done == 1
        assert polls.most == 3


async def test_poll_once():
    polls = Polls()
    await polls.poller.poll_once()
    await polls.poller.poll_once("b")
    assert polls.count == {"a": 1, "b": 2, "c": 1}
    assert polls.done == 0


async def test_refresh_polls_now():
    polls = Polls()
    async with polls.running():
        polls.poller.refresh("b")
        await polls.until(lambda: polls.done == 2)
        assert polls.count == {"a": 1, "b": 2, "c": 1}
        polls.poller.refresh()
        await polls.until(lambda: polls.done == 3)
        assert polls.count == {"a": 2, "b": 3, "c": 2}


async def test_failed_poll_repeats_soon_and_then_less_often(monkeypatch):
    monkeypatch.setattr(polling, "FIRST_RETRY_SECONDS", 0.02)
    polls = Polls(every=60.0)
    polls.failing = {"b"}
    async with polls.running():
        await polls.until(lambda: polls.count["b"] == 2)
        await polls.until(lambda: polls.done == 2)
        # The next poll is due in about a minute, so only requested polls run now.
        polls.poller.refresh("a")
        await polls.until(lambda: polls.done == 3)
        assert polls.count == {"a": 2, "b": 2, "c": 1}
        polls.failing = set()
        polls.poller.refresh("b")
        await polls.until(lambda: polls.done == 4)
        polls.failing = {"b"}
        polls.poller.refresh("b")
        # One that was well meanwhile is a first failure again.
        await polls.until(lambda: polls.count["b"] == 5)


async def test_defect_counts_as_a_failed_poll(monkeypatch):
    monkeypatch.setattr(polling, "FIRST_RETRY_SECONDS", 0.02)
    polls = Polls()
    polls.broken = {"c"}
    async with polls.running():
        await polls.until(lambda: polls.count["c"] == 2)
        assert polls.count["a"] == 1


async def test_slow_node_does_not_delay_the_others(monkeypatch):
    monkeypatch.setattr(polling, "ROUND_TIMEOUT_SECONDS", 0.02)
    polls = Polls()
    polls.holding["a"] = asyncio.Event()
    async with polls.running():
        assert polls.done == 1 and polls.at_once == 1
        polls.poller.refresh()
        await polls.until(lambda: polls.done == 2)
        assert polls.count == {"a": 1, "b": 2, "c": 2}, "never twice at the same time"
        polls.holding["a"].set()
        del polls.holding["a"]
        await polls.until(lambda: polls.count["a"] == 2 or polls.done >= 3)
        assert polls.done >= 3


async def test_pause():
    polls = Polls()
    async with polls.running():
        polls.poller.pause(True)
        polls.poller.pause(True)
        polls.poller.refresh()
        # A due poll would run within a few turns of the loop.
        for _ in range(50):
            await asyncio.sleep(0)
        assert polls.count == {"a": 1, "b": 1, "c": 1}
        polls.poller.pause(False)
        await polls.until(lambda: polls.done == 2)
        assert polls.count == {"a": 2, "b": 2, "c": 2}


SILENT = NoAnswer("silent")
REFUSED = ServiceNotRunning("refused")
AWAY = NodeUnreachable("away")


@pytest.fixture
def nodes():
    return {f"pgha{n}": FakeNode(f"pgha{n}") for n in range(1, 6)}


def test_only_a_refused_connection_means_stopped(nodes):
    one = ServiceTracker(nodes)
    assert one.state("etcd", "pgha1") == "unknown"
    for error, word in ((REFUSED, "stopped"), (AWAY, "unknown"), (LabError("it refused"), "running")):
        assert one.mark_failed("etcd", "pgha1", error)
        assert one.state("etcd", "pgha1") == word
    one.mark_answered("etcd", "pgha1")
    assert not one.mark_failed("etcd", "pgha1", SILENT)
    assert one.state("etcd", "pgha1") == "running"
    assert one.mark_failed("etcd", "pgha1", SILENT)
    assert one.state("etcd", "pgha1") == "no answer"


def test_service_that_never_ran_is_none(nodes):
    one = ServiceTracker(nodes)
    for name in nodes:
        for service in ("etcd", "patroni", "postgres"):
            one.mark_failed(service, name, REFUSED)
    assert [one.state("postgres", name) for name in nodes] == ["stopped"] * 3 + ["none"] * 2
    assert [one.state("etcd", name) for name in nodes] == ["stopped"] * 5
    for _ in range(3):
        one.mark_failed("postgres", "pgha4", SILENT)
    assert one.state("postgres", "pgha4") == "none", "a tunnel accepts every connection"
    one.mark_answered("patroni", "pgha4")
    one.mark_failed("patroni", "pgha4", REFUSED)
    assert [one.state("patroni", name) for name in ("pgha4", "pgha5")] == ["stopped", "none"]


def test_stopped_server_beside_the_data_nodes_is_forgotten(nodes, monkeypatch):
    monkeypatch.setattr(polling, "FORGET_SECONDS", -1.0)
    services = ServiceTracker(nodes)
    for name in ("pgha1", "pgha4"):
        services.mark_answered("postgres", name)
        services.mark_failed("postgres", name, REFUSED)
    assert [services.state("postgres", name) for name in ("pgha1", "pgha4")] == ["stopped", "none"]


def test_server_without_patroni_does_not_miss_it(nodes):
    one = ServiceTracker(nodes)
    one.mark_answered("postgres", "pgha4")
    assert one.state("patroni", "pgha4") == "unknown"
    one.mark_failed("patroni", "pgha4", ServiceNotRunning("Patroni is not running"))
    assert one.state("patroni", "pgha4") == "none"


def test_new_process_is_starting(nodes, monkeypatch):
    now = 100.0
    monkeypatch.setattr(time, "monotonic", lambda: now)
    one = ServiceTracker(nodes)
    one.mark_failed("etcd", "pgha1", REFUSED)
    assert one.report_process("etcd", "pgha1", runs=True)
    assert one.state("etcd", "pgha1") == "starting"
    one.mark_failed("etcd", "pgha1", REFUSED)
    assert one.state("etcd", "pgha1") == "starting"
    now += polling.STARTUP_SECONDS + 0.1
    assert one.state("etcd", "pgha1") == "starting", "it was not polled since"
    one.mark_failed("etcd", "pgha1", REFUSED)
    assert one.state("etcd", "pgha1") == "stopped"
    one.mark_answered("etcd", "pgha1")
    assert not one.report_process("etcd", "pgha1", runs=True), "that is no news"
    assert one.report_process("etcd", "pgha1", runs=False)
    assert one.state("etcd", "pgha1") == "stopped"
    assert not one.report_process("patroni", "pgha4", runs=False)
    assert one.state("patroni", "pgha4") == "none"


def test_process_that_answered_before_is_stopping(nodes, monkeypatch):
    now = 100.0
    monkeypatch.setattr(time, "monotonic", lambda: now)
    one = ServiceTracker(nodes)
    one.mark_answered("etcd", "pgha1")
    now += 2
    one.report_process("etcd", "pgha1", runs=True, age=30)
    one.mark_failed("etcd", "pgha1", REFUSED)
    assert one.state("etcd", "pgha1") == "stopped"
    assert not one.report_process("etcd", "pgha1", runs=True, age=31), "it is still the same one"
    assert one.state("etcd", "pgha1") == "stopped"
    assert one.report_process("etcd", "pgha1", runs=True, age=1)
    one.mark_failed("etcd", "pgha1", REFUSED)
    assert one.state("etcd", "pgha1") == "starting", "another one was begun"


def test_known_nodes_answered_or_timed_out_twice(nodes):
    one = ServiceTracker(nodes)
    one.mark_answered("etcd", "pgha1")
    one.mark_failed("etcd", "pgha2", SILENT)
    one.mark_failed("etcd", "pgha3", SILENT)
    one.mark_failed("etcd", "pgha3", SILENT)
    one.mark_answered("etcd", "pgha4")
    nodes["pgha4"].link = "down"
    one.mark_failed("etcd", "pgha4", AWAY)
    assert one.known_nodes("etcd", ()) == ["pgha1", "pgha3"]
    assert one.known_nodes("etcd", ("pgha4",)) == ["pgha1", "pgha3", "pgha4"]


@pytest.mark.parametrize("word", ["running", "starting", "waiting", "no answer"])
def test_missing_process_means_stopped(nodes, word):
    one = ServiceTracker(nodes)
    one.mark_answered("etcd", "pgha1", word)
    assert one.state("etcd", "pgha1") == word
    assert one.report_process("etcd", "pgha1", runs=False)
    assert one.state("etcd", "pgha1") == "stopped"
    assert not one.report_process("etcd", "pgha1", runs=False)
    # An unknown state stays unknown.
    assert not one.report_process("etcd", "pgha2", runs=False)
    assert one.state("etcd", "pgha2") == "unknown"


@pytest.mark.parametrize("service", polling.SERVICES)
def test_silence_of_a_stopped_service_is_unknown_until_it_has_started(nodes, service):
    services = ServiceTracker(nodes)
    for error in (REFUSED, SILENT, AWAY, SILENT, SILENT):
        services.mark_failed(service, "pgha1", error)
        assert services.state(service, "pgha1") == ("stopped" if error is REFUSED else "unknown")
    services.report_process(service, "pgha1", runs=True)
    services.mark_failed(service, "pgha1", SILENT)
    assert services.state(service, "pgha1") == "no answer"


@pytest.mark.parametrize(
    ("service", "process", "state"),
    [
        ("etcd", "", "stopped"),
        ("etcd", "7 2", "starting"),
        ("etcd", "7 60", "no answer"),
        ("patroni", "7 60", "no answer"),
        ("postgres", "7 60", "unknown"),
    ],
)
async def test_refusal_of_a_running_process_does_not_mean_stopped(nodes, service, process, state):
    nodes["pgha1"].answers[MARK] = format_services({service: process}, listening=[("127.0.0.2", 5432)])
    services = ServiceTracker(nodes)
    for _ in range(3):
        services.mark_failed(service, "pgha1", await services.verify_refusal(service, "pgha1", ServiceNotRunning("")))
        assert services.state(service, "pgha1") == state
    assert len(nodes["pgha1"].ran) == 1


@pytest.mark.parametrize(("process", "state"), [("", "stopped"), ("7 60", "no answer")])
async def test_silent_server_hangs_only_if_it_has_a_process(nodes, process, state):
    nodes["pgha1"].answers[MARK] = format_services({"postgres": process})
    services = ServiceTracker(nodes)
    for _ in range(2):
        services.mark_failed("postgres", "pgha1", await services.verify_server_timeout("pgha1", TimedOut("")))
    assert services.state("postgres", "pgha1") == state
