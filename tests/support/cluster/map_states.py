"""The states of a real cluster that the map must draw. `tests/recorders/map_states.py` takes them from a recording."""

import json
import time
from typing import get_args, get_type_hints

from pghalab.cluster.models import ClusterState, Reading
from pghalab.codec import from_json, to_json
from tests.support.paths import RECORDINGS

FOLDER = RECORDINGS / "map"
TITLES = {
    "no-lab": "No lab",
    "no-majority": "etcd without a majority",
    "second-site": "A second site",
    "copying": "A replica is being copied",
    "healthy": "Healthy",
    "crash": "A crash: the key runs out",
    "split-brain": "A split brain",
    "cut-off": "A leader that is cut off",
    "frozen": "A frozen leader",
    "synchronous": "Synchronous mode",
    "chain": "A chain",
}
NAMES = tuple(TITLES)


def save_state(name, cluster):
    readings = {
        source: {"value": to_json(reading.value), "error": reading.error}
        for source, reading in cluster.readings.items()
    }
    (FOLDER / f"{name}.json").write_text(json.dumps(readings) + "\n")


def load_state(name):
    """Return a state whose readings were taken just now."""
    kinds = get_type_hints(ClusterState)
    return ClusterState(
        **{
            source: Reading(
                from_json(get_args(kinds[source])[0] | None, saved["value"]), saved["error"], time.monotonic()
            )
            for source, saved in json.loads((FOLDER / f"{name}.json").read_text()).items()
        }
    )
