"""Convert cluster states and events to the JSON of `pghalab status`.

The JSON of a reading is `{"value": …, "error": …, "at": Unix time, "age": seconds}`. The value of etcd also has some
derived fields (`majority`, `has_quorum`, …).
"""

from __future__ import annotations

from typing import Any

from pghalab.cluster.models import Change, ClusterEvent, ClusterState, EtcdView, Reading
from pghalab.codec import to_json


def reading_to_json(reading: Reading[Any]) -> dict[str, Any]:
    """Convert a reading to values for `json.dumps`."""
    view = reading.value
    value = to_json(view)
    if isinstance(view, EtcdView):
        value |= {
            "majority": view.majority,
            "has_quorum": view.has_quorum,
            "can_lose": view.can_lose,
            "waits": view.waits,
            "unsure": view.unsure,
        }
    return {"value": value, "error": reading.error, "at": round(reading.at, 3), "age": round(reading.age, 3)}


def change_to_json(cluster: ClusterState, change: Change) -> dict[str, Any]:
    """Convert one update: `{"event": …}` for an event, or the reading of the polled source, such as `{"nodes": …}`."""
    if isinstance(change, ClusterEvent):
        return {"event": to_json(change)}
    return {name: reading_to_json(reading) for name, reading in cluster.readings.items() if name == change}
