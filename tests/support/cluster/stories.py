"""Play the failures that `tests.recorders.story` has recorded on a real lab through the narrators."""

import gzip
import json
import time
from dataclasses import replace
from functools import cache

from pghalab.cluster.models import ClusterEvent, ClusterState, EtcdView, NodeHealth, PatroniView, Reading
from pghalab.cluster.story.log_lines import LogLine
from pghalab.cluster.story.narrator import Narrator
from pghalab.codec import from_json
from pghalab.redact import Secrets
from tests.support.paths import RECORDINGS

FOLDER = RECORDINGS / "stories"
FAILURES = sorted(path.name.removesuffix(".json.gz") for path in FOLDER.iterdir())
_TYPES_BY_SOURCE = {"nodes": tuple[NodeHealth, ...], "etcd": EtcdView, "patroni": PatroniView}


@cache
def play_failure(name):
    """Return the state of the cluster after each recorded reading and log line."""
    events = []
    narrators = {node: Narrator(Secrets(), events.append) for node in ("pgha1", "pgha2", "pgha3")}
    cluster = ClusterState()
    states = []
    for entry in json.loads(gzip.decompress((FOLDER / f"{name}.json.gz").read_bytes())):
        if "line" in entry:
            line = from_json(LogLine, entry["line"])
            narrators[line.node].read(line, cluster)
        if "event" in entry:
            events.append(from_json(ClusterEvent, entry["event"]))
        for source in entry.keys() & _TYPES_BY_SOURCE.keys():
            value = from_json(_TYPES_BY_SOURCE[source] | None, entry[source]["value"])
            cluster = replace(cluster, **{source: Reading(value, entry[source]["error"], 0.0, entry["at"])})
        cluster = replace(cluster, events=tuple(events))
        if cluster.patroni.value is not None:
            states.append(cluster)
    return states


def find_state(name, decision):
    """Return the first state of a failure after all events with this decision."""
    states = play_failure(name)
    last = [event for event in states[-1].events if event.decision == decision][-1]
    return next(state for state in states if last in state.events)


def list_updates(cluster):
    """Return the updates with which a monitor in memory publishes a state, as if its last event had just happened."""
    now = time.time()
    shift = now - cluster.events[-1].at
    readings = [(source, Reading(old.value, old.error, time.monotonic())) for source, old in cluster.readings.items()]
    return [*readings, *(("event", replace(event, at=event.at + shift)) for event in cluster.events)]
