"""A playground on a lab in memory. The test shows it recorded states, and sets its clock."""

import asyncio
import json
import time
from dataclasses import replace
from types import SimpleNamespace

from pghalab.cluster.models import Reading, WriterStatus
from pghalab.play import playground, repair, shop
from pghalab.play.observation import find_leader
from pghalab.play.settings import Settings
from tests.support.cluster.map_states import load_state
from tests.support.fake_lab.lab import FakeLab


class FakeWorld:
    """Replaces the monitor, the settings in etcd, and the time."""

    def __init__(self, monkeypatch):
        self.lab = FakeLab()
        self.lab.put("running")
        self.client = self.lab.nodes["pgha4"]
        self.now = time.time()
        self.settings = Settings()
        self.pending = set()
        self.state = "healthy"
        self.leader = find_leader(load_state("healthy"))
        self.publish = None
        self.set_figures(lost=0)
        clock = SimpleNamespace(time=lambda: self.now)
        monkeypatch.setattr(playground, "time", clock)
        monkeypatch.setattr(shop, "time", clock)
        monkeypatch.setattr(playground, "Monitor", self._create_monitor)
        monkeypatch.setattr(playground, "fetch_settings", self._fetch_settings)
        monkeypatch.setattr(playground, "CHECK_SECONDS", 0.01)
        monkeypatch.setattr(playground, "INSPECT_SECONDS", 0.01)
        monkeypatch.setattr(playground, "REMEASURE_SECONDS", 0.01)
        monkeypatch.setattr(repair, "STEADY_SECONDS", 0.05)
        monkeypatch.setattr(repair, "POLL_SECONDS", 0.01)
        # The recorded states have only the facts that the map draws.
        for module in (playground, repair):
            monkeypatch.setattr(module, "is_healthy", lambda _: self.state == "healthy")

    def _create_monitor(self, lab, publish):
        self.publish = publish
        return SimpleNamespace(run=asyncio.Event().wait, refresh=lambda: self.show(self.state))

    async def _fetch_settings(self, lab):
        return self.settings, set(self.pending)

    def show(self, state):
        """Publish a recorded state, with a shop that is down during a crash."""
        self.state = state
        writer = WriterStatus("writer", True, 0.0, 20, server=self.leader, silent=9.0 if state == "crash" else 0.0)
        self.publish(replace(load_state(state), writes=Reading((writer,), None, time.monotonic())), None)

    def set_figures(self, *, lost, outage=0):
        """Set the answer of `writer measure`, on a node whose clock differs from this machine's."""
        self.client.answers["EPOCHREALTIME"] = "940.0\n"
        gaps = [{"begin": 990.0 - outage, "end": 990.0, "new_server": self.leader}] if outage else []
        self.client.answers["writer measure"] = json.dumps({"gaps": gaps, "lost": lost, "last_row": 9, "now": 1000.0})

    def set_processes(self, node, *lines):
        """Set the answer of an inspection, which is unknown until then."""
        self.lab.nodes[node].answers["-S OUTPUT"] = "\n".join(["-P OUTPUT ACCEPT", *lines])

    def list_commands(self):
        """Return the commands on all nodes, except those of the shop and of inspections."""
        commands = [command for node in self.lab.nodes.values() for command in node.ran]
        return [command for command in commands if not command.startswith(("writer", "echo", "iptables -w -S"))]
