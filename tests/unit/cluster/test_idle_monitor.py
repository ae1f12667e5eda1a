"""The monitor leaves an idle cluster alone, and still shows a change at once."""

import asyncio
import time

import pytest

from pghalab.cluster import monitor
from pghalab.cluster.health import judge_health
from pghalab.cluster.models import ClusterState
from pghalab.lab.polling import IDLE_AFTER_SECONDS
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.fake_lab.wired import Wired
from tests.support.waiting import until

WAKE_UPS = 200
"""The pollers ask for the user's activity in each interval, so this many questions take several intervals."""


class IdleConsole:
    """A monitor of a healthy cluster, whose user does nothing unless a test says so."""

    def __init__(self, lab, sources, monkeypatch):
        cluster_of_three(lab, sources)
        self.wired = Wired(lab, sources, monkeypatch)
        self.cluster = ClusterState()
        self.is_active = False
        self._sources = sources
        self._skipped_seconds = 0.0
        self._wake_ups = 0
        lab.speed.clock = lambda: time.monotonic() + self._skipped_seconds
        self.monitor = monitor.Monitor(lab, self._publish, None, self._is_user_active)

    def _publish(self, cluster, _):
        self.cluster = cluster

    def _is_user_active(self):
        self._wake_ups += 1
        return self.is_active

    async def count_polls(self):
        """Return how often etcd is asked within several intervals."""
        self._sources.asked.clear()
        end = self._wake_ups + WAKE_UPS
        await until(lambda: self._wake_ups >= end)
        return len(self._sources.asked)

    async def become_idle(self):
        async with asyncio.timeout(30):
            while await self.count_polls():
                self._skipped_seconds += IDLE_AFTER_SECONDS


@pytest.fixture
async def console(lab, sources, monkeypatch):
    for name in ("ETCD_EVERY", "PATRONI_EVERY", "POSTGRES_EVERY"):
        monkeypatch.setattr(monitor, name, 0.02)
    monkeypatch.setattr(monitor, "IDLE_FACTOR", 1e6)
    console = IdleConsole(lab, sources, monkeypatch)
    task = asyncio.create_task(console.monitor.run())
    await until(lambda: judge_health(console.cluster) == "healthy")
    await console.become_idle()
    yield console
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_polls_continue_when_the_user_returns(console):
    console.is_active = True
    assert await console.count_polls()


async def test_polls_continue_after_a_refresh(console):
    console.monitor.refresh()
    await console.count_polls()
    assert await console.count_polls()


async def test_new_leader_shows_without_a_poll(console):
    console.wired.put("leader", "pgha2")
    await until(lambda: console.cluster.patroni.value.leader == "pgha2")
    assert await console.count_polls()
