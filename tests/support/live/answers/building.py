"""Build the exported cluster for the tests of the answers."""

import asyncio
from contextlib import contextmanager

import pytest

from tests.support.live.answers.cluster import OFFICE, SERVERS, ExportedCluster
from tests.support.live.answers.machines import ReaderMachines
from tests.support.live.labs import free_settings


@contextmanager
def build_cluster(engine, image, folder):
    """Yield a new cluster, and remove its machines afterwards."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PGHALAB_STATE_DIR", str(folder / "state"))
        settings = asyncio.run(free_settings(engine, image, 1))
        addresses = {name: f"{settings.subnet}.{number}" for number, name in enumerate((*SERVERS, OFFICE), 11)}
        cluster = ExportedCluster(ReaderMachines(engine, settings, addresses))
        try:
            cluster.build(folder / "cluster")
            yield cluster
        finally:
            cluster.machines.remove()
