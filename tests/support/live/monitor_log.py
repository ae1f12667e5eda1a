"""Collect the updates of a monitor on a real cluster, and wait for them."""

import asyncio
import json
import os
from pathlib import Path
from typing import Any

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.models import ClusterState
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.patroni import build_patroni_table
from pghalab.cluster.serialization import reading_to_json
from pghalab.cluster.tables import format_cell, format_table
from pghalab.codec import to_json
from tests.support.fake_lab.updates import to_update


class MonitorLog:
    """The updates of a monitor."""

    def __init__(self):
        self.updates: list[Any] = []
        self.cluster = ClusterState()
        self._changed = asyncio.Event()

    def publish(self, cluster, change):
        self.updates.append(to_update(cluster, change))
        self.cluster = cluster
        self._changed.set()

    def last(self, kind):
        return next((value for what, value in reversed(self.updates) if what == kind), None)

    def value(self, kind):
        last = self.last(kind)
        return last.value if last is not None else None

    def error(self, kind):
        last = self.last(kind)
        return last.error if last is not None else "nothing was published yet"

    def events(self, since=0):
        return [value.text for what, value in self.updates[since:] if what == "event"]

    def waiting(self, members):
        """Return whether this number of etcd members is waiting for a majority."""
        view = self.value("etcd")
        return bool(view) and view.waits and view.alive == members

    def etcd_is(self, number, word):
        """Return whether etcd on a node, counted from 1, has this state."""
        return bool(self.value("nodes")[number - 1].etcd == word)

    def alerts(self):
        return find_alerts(self.cluster)

    def headline(self):
        return "".join(format_cell(cell) for cell in build_headline("x", self.cluster))

    def screen(self):
        """Return the text of the Patroni pane and the headline."""
        return "\n".join([*format_table(build_patroni_table(self.cluster)), self.headline()])

    def keep(self, name, about):
        """Record this moment for the tests of the screen, if PGHALAB_RECORD names a folder."""
        folder = os.environ.get("PGHALAB_RECORD")
        if folder:
            kept = {kind: reading_to_json(self.last(kind)) for kind in ("nodes", "etcd", "patroni")}
            kept |= {
                "about": about,
                "events": [to_json(v) for kind, v in self.updates if kind == "event"][-20:],
            }
            (Path(folder) / f"seen-{name}.json").write_text(json.dumps(kept, indent=1) + "\n")

    async def until(self, holds, limit=60.0):
        try:
            async with asyncio.timeout(limit):
                while not holds():
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            raise AssertionError(f"not seen within {limit:g} s; events: {self.events()}") from None

    async def event(self, text, since=0, limit=60.0):
        def found():
            return [value for what, value in self.updates[since:] if what == "event" and text in value.text]

        await self.until(found, limit)
        return found()[0]
