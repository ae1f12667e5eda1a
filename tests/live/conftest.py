"""Fixtures of the live tests: the engine, the image, and labs that are removed afterwards."""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import random
import secrets
from pathlib import Path

import pytest

from pghalab.lab.docker.client import Engine
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import DEFAULT_IMAGE, LabSettings, load_settings
from pghalab.lab.types import LabError
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.suggested_commands import DEFAULT_LAB
from tests.support.live.engine_proxy import Gate
from tests.support.live.labs import (
    free_settings,
    remove_lab,
    restore_cluster,
)
from tests.support.live.limits import MAX_PROOF_SECONDS, MAX_SOAK_SECONDS
from tests.support.live.node_logs import LABS, read_node_logs
from tests.support.live.production import ProductionCluster, add_production_features
from tests.support.live.setup_retry import retry_set_up
from tests.support.live.snapshot_source import SnapshotSource

# Each of these builds images and lists the builds of the engine, so they run one after the other.
BUILDING = ("test_crash_recovery", "test_console_faults", "test_image")
# The longest tests begin first, or the last of them would run on alone. The others follow in their order.
LONGEST = (
    *BUILDING,
    "test_typed_tutorial",
    "test_answers",
    "test_drill",
    "test_undo",
    "test_diagnoses",
    "test_tutorial",
    "test_lessons",
    "test_released_commands",
    "test_exercises",
    "test_own_cluster",
    "test_early_failover",
    "test_production_row_rescue",
    "test_drill_workloads",
    "test_first_start",  # Short, but in the core, xdist queues the proof in this place behind the long drill.
    "test_nights",
    "test_podman",
    "test_data_loss_advice",
    "test_upgrade_with_backups",
    "test_recommended_commands",
    "test_clone",
    "test_lessons_in_terminal",
    "test_cluster_monitor",
    "test_example_courses",
    "test_takeover",
    "test_etcd_rebuilt",
    "test_restart",
)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Mark the tests in this folder, limit their time, and order them."""
    here = Path(__file__).parent
    for item in items:
        if here in item.path.parents:
            item.add_marker(pytest.mark.live)
            seconds = MAX_SOAK_SECONDS if item.get_closest_marker("soak") else MAX_PROOF_SECONDS
            item.add_marker(pytest.mark.timeout(seconds))
            if item.path.stem in BUILDING:
                item.add_marker(pytest.mark.xdist_group("images"))
    items.sort(key=lambda item: LONGEST.index(item.path.stem) if item.path.stem in LONGEST else len(LONGEST))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Add the nodes' logs to the report of a failed proof, before its labs are removed."""
    report = yield
    if report.failed and call.when != "teardown" and hasattr(report.longrepr, "addsection"):
        for settings in item.stash.get(LABS, ()):
            logs = read_node_logs(item.funcargs["engine"], load_settings(settings.name, read_only=True))
            report.longrepr.addsection(f"Logs of the lab {settings.name}", logs)
    return report


@pytest.fixture(scope="session")
def engine():
    """The engine; without one the test is skipped, or fails when PGHALAB_REQUIRE_ENGINE is set."""
    try:
        connected = Engine.connect()
    except LabError as error:
        message = f"{error.what} To see what to install: .venv/bin/pghalab doctor"
        if os.environ.get("PGHALAB_REQUIRE_ENGINE"):
            pytest.fail(message, pytrace=False)
        pytest.skip(message)
    yield connected
    connected.close()


@pytest.fixture(scope="session")
def shared_folder(tmp_path_factory):
    """A folder of all processes that test side by side."""
    own = tmp_path_factory.getbasetemp()
    return own.parent if "PYTEST_XDIST_WORKER" in os.environ else own


@pytest.fixture(scope="session")
def image(engine, shared_folder):
    """The tag of the nodes' image, built from these files (at once if they did not change), or PGHALAB_TEST_IMAGE."""
    from pghalab.lab.image.build import build_image

    if named := os.environ.get("PGHALAB_TEST_IMAGE"):
        return named

    # Tests that run side by side have one engine; the first of them builds.
    with (shared_folder / "image.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        asyncio.run(retry_set_up(build_image, engine, DEFAULT_IMAGE, lambda line: print(line, end="")))
    return DEFAULT_IMAGE


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    """Use a state folder for each test, without automatic snapshots. The default lab is the user's."""
    folder = tmp_path / "state"
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(folder))
    yield folder
    assert load_settings(DEFAULT_LAB).origin != "file", f"the test has created the lab {DEFAULT_LAB}"


@pytest.fixture
def chance():
    """A random generator with a printed seed."""
    seed = int(os.environ.get("PGHALAB_SOAK_SEED", "0")) or secrets.randbelow(1_000_000) + 1
    print(f"PGHALAB_SOAK_SEED={seed}")
    return random.Random(seed)


@pytest.fixture
async def make_settings(engine, image, request):
    """Return a function that creates settings of a new lab on a free subnet. The lab is removed afterwards."""
    made: list[LabSettings] = []
    request.node.stash[LABS] = made

    async def make(nodes=1):
        made.append(await free_settings(engine, image, nodes, made))
        return made[-1]

    yield make
    for settings in made:
        await remove_lab(engine, settings)


@pytest.fixture(scope="session")
def cluster_snapshot(engine, image, shared_folder):
    """A snapshot of the cluster that the tutorial builds. The first process takes it, and the last one removes it."""
    folder = shared_folder / "cluster"
    with (shared_folder / "cluster.lock").open("w") as lock, (shared_folder / "cluster.users").open("w") as users:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fcntl.flock(users, fcntl.LOCK_SH)
        source = SnapshotSource(engine, folder)
        if not folder.exists():
            asyncio.run(retry_set_up(create_snapshot, source, engine, image))
        fcntl.flock(lock, fcntl.LOCK_UN)
        yield source.read_snapshot()
        fcntl.flock(lock, fcntl.LOCK_EX)
        fcntl.flock(users, fcntl.LOCK_UN)
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(users, fcntl.LOCK_EX | fcntl.LOCK_NB)
            source.remove()


async def create_snapshot(source, engine, image):
    source.create(await free_settings(engine, image, 5))


@pytest.fixture
async def cluster(cluster_snapshot, make_settings, engine):
    """A lab with the cluster that the tutorial builds, and with the progress of these lessons."""
    return await restore_cluster(engine, await make_settings(5), cluster_snapshot)


@pytest.fixture
async def runner(cluster):
    """A runner of the course on that lab."""
    async with cluster.open_runner() as opened:
        yield opened


@pytest.fixture
async def production(runner):
    """The tutorial's cluster with production features; see `tests.support.live.production`."""
    cluster = ProductionCluster(runner)
    await add_production_features(cluster)
    return cluster


@pytest.fixture
async def lab(make_settings, request):
    """An open lab without containers, with one node or the number in the mark `nodes`."""
    mark = request.node.get_closest_marker("nodes")
    opened = LocalLab(await (make_settings(*mark.args) if mark else make_settings()))
    await opened.open()
    yield opened
    await opened.close()


@pytest.fixture
async def gate(engine, tmp_path, monkeypatch):
    """A proxy of the engine's socket for all new connections."""
    socket = engine.address.socket
    if not socket.is_socket():
        pytest.skip("the engine is not reached over a local socket")
    made = Gate(str(socket), tmp_path / "engine.sock")
    await made.open()
    monkeypatch.setenv("DOCKER_HOST", f"unix://{made.path}")
    yield made
    with contextlib.suppress(AssertionError):
        await made.shut()
