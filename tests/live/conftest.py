"""Fixtures of the live tests: the engine, the image, and labs that are removed afterwards."""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import random
import secrets
from dataclasses import replace
from pathlib import Path
from typing import get_args

import pytest

from pghalab.classroom.labs import clones
from pghalab.lab.deploy import lifecycle, planning, subnets
from pghalab.lab.docker.client import Engine
from pghalab.lab.lab_lock import RIGHT_LABEL, Right
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import DEFAULT_IMAGE, LabSettings, default_settings, load_settings, save_settings
from pghalab.lab.types import LabError
from pghalab.session.snapshots import DISABLE_VARIABLE
from pghalab.suggested_commands import DEFAULT_LAB
from tests.support.live.course_lab import CourseLab
from tests.support.live.engine_proxy import Gate
from tests.support.live.production import Past, add_past
from tests.support.live.setup_retry import retry_set_up
from tests.support.live.snapshot_source import SnapshotSource

# Of the processes that test side by side: which one this is, and how many there are.
WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
WORKERS = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))

MAX_PROOF_SECONDS = 30 * 60
"""This includes the fixtures, and the first proof also builds the image and the snapshot of the cluster."""
MAX_SOAK_SECONDS = 6 * 3600

# Each of these builds images and lists the builds of the engine, so they run one after the other.
BUILDING = ("test_recovery", "test_faults_console", "test_image")
# The longest tests begin first, or the last of them would run on alone. The others follow in their order.
LONGEST = (
    *BUILDING,
    "test_typed_tutorial",
    "test_answers",
    "test_drill",
    "test_diagnoses",
    "test_tutorial",
    "test_lessons",
    "test_released_commands",
    "test_exercises",
    "test_early_failover",
    "test_past_rescue",
    "test_drill_workloads",
    "test_first_start",  # Short, but in the core, xdist queues the proof in this place behind the long drill.
    "test_nights",
    "test_podman",
    "test_advice",
    "test_upgrade_with_backups",
    "test_prose",
    "test_clone",
    "test_terminal",
    "test_cluster",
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


async def free_settings(engine, image, nodes, others=()):
    """The settings of a lab with a name of its own, on a subnet that is free now and not for one of the others.

    Each of the processes that test side by side has subnets of its own.
    """
    name = f"t{secrets.token_hex(4)}x"
    world = await planning.survey_engine(engine)
    start = replace(default_settings(name), nodes=nodes, image=image, subnet="192.168.90")
    holders = subnets.find_address_holders(name, world.containers, world.networks, world.routes)
    taken = {one.subnet for one in others}
    subnet = next(
        candidate
        for candidate in (f"192.168.{90 + WORKERS * secrets.randbelow(160 // WORKERS) + WORKER}" for _ in range(1000))
        if subnets.find_conflict(replace(start, subnet=candidate), holders) is None and candidate not in taken
    )
    return replace(start, subnet=subnet)


@pytest.fixture
def chance():
    """A random generator with a printed seed."""
    seed = int(os.environ.get("PGHALAB_SOAK_SEED", "0")) or secrets.randbelow(1_000_000) + 1
    print(f"PGHALAB_SOAK_SEED={seed}")
    return random.Random(seed)


@pytest.fixture
async def make_settings(engine, image):
    """Return a function that creates settings of a new lab on a free subnet. The lab is removed afterwards."""
    made: list[LabSettings] = []

    async def make(nodes=1):
        made.append(await free_settings(engine, image, nodes, made))
        return made[-1]

    yield make
    for settings in made:
        await remove_lab(engine, settings)


async def remove_lab(engine, settings):
    """Remove a lab with its data and its locks."""
    await lifecycle.down(engine, settings, print, volumes=True)
    await asyncio.to_thread(_remove_claims, engine, settings.name)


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


async def restore_cluster(engine, settings, snapshot):
    """Return a new lab with the cluster of another lab's snapshot."""
    # The nodes keep the names that they have in the snapshot.
    save_settings(replace(settings, containers=settings.prefix))
    async with clones.open_lab(settings.name) as opened:
        await retry_set_up(clones.restore_lab, opened, snapshot, print)
    return CourseLab(load_settings(settings.name), engine)


@pytest.fixture
async def runner(cluster):
    """A runner of the course on that lab."""
    async with cluster.open_runner() as opened:
        yield opened


@pytest.fixture
async def past(runner):
    """The tutorial's cluster with a past; see `tests.support.live.production`."""
    cluster = Past(runner)
    await add_past(cluster)
    return cluster


def _remove_claims(engine, lab):
    # The next console would remove the locks of a killed one, but there is no next one.
    for right in get_args(Right):
        found = engine.api.volumes(filters={"label": f"{RIGHT_LABEL}={lab}/{right}"})["Volumes"] or []
        for volume in found:
            engine.api.remove_volume(volume["Name"])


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


async def objects(engine, lab):
    """Return the names of all objects with the lab's label."""
    world = await planning.survey_engine(engine)
    names = {one.name for one in world.containers if one.lab == lab}
    names |= {one.name for one in world.networks if one.lab == lab}
    return names | {one.name for one in world.volumes if one.lab == lab}


async def ids(engine, settings):
    """Return the IDs of the lab's containers by node name."""
    return {name: found.id for name, found in (await lifecycle.fetch_nodes(engine, settings)).items()}
