"""A lab on an engine in memory: its commands, lock and subscribers."""

import asyncio
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from unittest.mock import AsyncMock

import pytest

from pghalab.course.running.step_execution import stream_lab_command
from pghalab.lab.deploy import node_files, planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import RELEASE_LABEL
from pghalab.lab.image.build import current_release
from pghalab.lab.lab_lock import LOCK_LABEL
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import default_settings, load_settings
from pghalab.lab.types import Container, LabError, Output
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.reported import collect_text, output_of

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret", origin="file")


@pytest.fixture
def docker(monkeypatch, tmp_path):
    made = FakeDocker(SETTINGS.image)
    made.deploy(SETTINGS)
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    return made


@pytest.fixture
async def lab(docker):
    opened = LocalLab(SETTINGS)
    await opened.open(link=False)
    yield opened
    await opened.close()


async def sorted_lines(command, **options):
    return sorted((await output_of(command, **options)).splitlines(keepends=True))


def fails(change):
    raise ZeroDivisionError


def rights(docker):
    return [name for name, labels in docker.vols.items() if LOCK_LABEL in labels]


async def test_commands_report_their_progress(lab, docker):
    assert await sorted_lines(lab.stop) == ["pgha1 stopped\n", "pgha2 stopped\n", "pgha3 stopped\n"]
    assert {one.state for one in docker.held.values()} == {"exited"}
    assert await sorted_lines(lab.rm) == ["pgha1 removed\n", "pgha2 removed\n", "pgha3 removed\n"]
    node_volumes = [f"pgha{number}-{kind}" for number in (1, 2, 3) for kind in ("pgdata", "pgha")]
    assert await sorted_lines(lab.down, volumes=True) == [
        "network pghanet removed\n",
        "volume pgha-keys removed\n",
        *(f"volume {name} removed\n" for name in node_volumes),
    ]
    assert (docker.held, docker.nets, docker.vols) == ({}, {}, {})


@pytest.fixture
def older_lab(lab, docker, monkeypatch):
    """A lab whose image and nodes are of an earlier release, on an engine that builds at once."""
    image_labels = docker.images[SETTINGS.image]["Config"]["Labels"]
    for labels in (image_labels, *(container.labels for container in docker.held.values())):
        labels[RELEASE_LABEL] = "0.9.0+000000000000"

    async def build(report):
        image_labels[RELEASE_LABEL] = current_release()

    monkeypatch.setattr(lab, "build", build)
    monkeypatch.setattr(lab._nodes, "can_log_in", AsyncMock(return_value=True))
    return lab


@pytest.mark.parametrize("command", [LocalLab.up, LocalLab.start, LocalLab.restart])
async def test_nodes_of_another_release_are_recreated_with_their_data(older_lab, docker, command):
    old_nodes = set(docker.held)
    volumes = set(docker.vols)
    await older_lab.containers()
    assert older_lab.outdated_notice.startswith("pgha1, pgha2 and pgha3: created by another")
    await command(older_lab)
    assert len(docker.held) == 3 and not old_nodes & set(docker.held)
    assert volumes <= set(docker.vols) and older_lab.outdated_notice == ""
    scripts = [words[2] for _, words, _ in docker.ran if words[0] == "/bin/bash"]
    assert scripts == [node_files.SAVE] * 3 + [node_files.RESTORE] * 3


async def test_old_nodes_stay_if_the_image_cannot_be_built(older_lab, docker, monkeypatch):
    old_nodes = set(docker.held)
    monkeypatch.setattr(older_lab, "build", AsyncMock(side_effect=LabError("There is no network.")))
    for command in (older_lab.up, older_lab.restore):
        with pytest.raises(LabError, match="no network"):
            await command()
    assert set(docker.held) == old_nodes


async def test_older_state_of_the_containers_replaces_no_newer_one(lab, docker, monkeypatch):
    watcher = lab._containers
    listed = asyncio.Event()
    late = asyncio.Event()
    fetch = watcher.fetch

    async def fetch_slowly():
        found = await fetch()
        if not listed.is_set():
            listed.set()
            await late.wait()
        return found

    monkeypatch.setattr(watcher, "fetch", fetch_slowly)
    first = asyncio.create_task(watcher.publish())
    await listed.wait()
    docker.named("pgha1").state = "exited"
    second = asyncio.create_task(watcher.publish())
    await asyncio.wait({second}, timeout=0.2)
    late.set()
    await asyncio.gather(first, second)
    assert watcher.running == ["pgha2", "pgha3"]


async def test_failed_command_releases_the_lock(lab, docker):
    docker.fails["stop", "pgha2"] = refusal(500, "it does not want to")
    said = []
    with pytest.raises(LabError, match="it does not want to"):
        await lab.stop(collect_text(said))
    assert sum(line != "" for line in said) == 2
    assert rights(docker) == []


async def read_stream(command):
    async with aclosing(stream_lab_command(command)) as pieces:
        return [piece async for piece in pieces]


@pytest.mark.parametrize("run", [lambda command: command(print), read_stream], ids=["awaited", "in a step"])
async def test_cancelled_command_finishes_its_cleanup(lab, run):
    begun = asyncio.Event()
    taken_back = asyncio.Event()
    over = False

    async def work(report):
        nonlocal over
        try:
            begun.set()
            await asyncio.Event().wait()
        finally:
            await taken_back.wait()
            over = True

    reading = asyncio.create_task(run(partial(lab._run, "works", work)))
    await begun.wait()
    for _ in range(4):
        reading.cancel()
        for _ in range(10):
            await asyncio.sleep(0)
    assert not reading.done()
    taken_back.set()
    with pytest.raises(asyncio.CancelledError):
        await reading
    assert over


async def test_closed_stream_cancels_its_command(lab, docker):
    ended = []

    async def slow(report):
        report("begun\n")
        try:
            await asyncio.Event().wait()
        finally:
            ended.append("here")

    async with aclosing(stream_lab_command(partial(lab._run, "works", slow))) as pieces:
        assert await anext(pieces) == Output("stdout", "begun\n")
        assert len(rights(docker)) == 1
    assert ended == ["here"] and rights(docker) == []


async def test_failing_report_stops_the_command_but_not_its_cleanup(lab, docker):
    ended = []

    async def work(report):
        try:
            report("created\n")
            await asyncio.Event().wait()
        finally:
            report("removed\n")
            await asyncio.sleep(0)
            ended.append("here")

    with pytest.raises(ZeroDivisionError):
        await lab._run("works", work, fails)
    assert ended == ["here"] and rights(docker) == []


async def test_silent_node_is_reported_with_a_next_step(lab):
    with pytest.raises(LabError, match=r"pgha2: the host key is not known yet.\nTo see .*: pghalab status"):
        await lab.connect("pgha2", 0.5)


async def test_command_within_a_change_needs_no_second_lock(lab, docker):
    async with lab.changing("runs the course"):
        assert len(rights(docker)) == 1
        await lab.stop()
        assert len(rights(docker)) == 1
    assert rights(docker) == []


async def test_read_only_lab_changes_nothing(docker, tmp_path):
    looking = LocalLab(SETTINGS, read_only=True)
    await looking.open(link=False)
    for verb in (looking.stop(), looking.up(), looking.down(volumes=True)):
        with pytest.raises(LabError) as refused:
            await verb
        assert (refused.value.what, refused.value.fix) == ("This console is read-only.", "Press `T` to take control.")
    await looking.close()
    assert len(docker.held) == 3 and list(tmp_path.iterdir()) == []


async def test_lab_opens_without_an_engine(monkeypatch, tmp_path):
    def none(cls):
        raise LabError("No container engine answers.", kind="no-engine")

    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(Engine, "connect", classmethod(none))
    lab = LocalLab(SETTINGS)
    await lab.open(link=False)
    with pytest.raises(LabError, match="No container engine answers"):
        await lab.stop()
    with pytest.raises(LabError, match="No container engine answers"):
        await lab.containers()
    await lab.wait_for_connections()
    await lab.close()


async def test_containers_include_absent_and_foreign_ones(lab, docker):
    docker.named("pgha1").name = "renamed"
    docker.remove_container(docker.named("pgha2").id, force=True, v=True)
    docker.named("pgha3").labels = {}
    docker.named("pgha3").networks = {"pghanet": "192.168.50.99"}
    first = docker.named("renamed")
    assert list(await lab.containers()) == [
        Container("pgha1", "running", "192.168.50.10", first.port, first.id),
        Container("pgha2", "absent", "192.168.50.11", None),
        Container("pgha3", "foreign", "192.168.50.12", None),
    ]


async def test_subscribers_receive_changes_only(lab, docker):
    for one in docker.held.values():
        one.state = "exited"
    heard = []
    unsubscribe = lab.subscribe(heard.append)
    lab.subscribe(fails)
    also = []
    lab.subscribe(also.append)
    await lab.wait_for_connections()
    assert [one.name for one in heard if isinstance(one, Container)] == ["pgha1", "pgha2", "pgha3"]
    heard.clear()
    await lab.wait_for_connections()
    assert heard == []
    docker.named("pgha2").state = "paused"
    # A container that was made again is another one, however alike.
    again = docker.named("pgha3")
    docker.held = {(f"{id_}0" if one is again else id_): one for id_, one in docker.held.items()}
    again.id = f"{again.id}0"
    await lab.wait_for_connections()
    assert [(one.name, one.state) for one in heard if isinstance(one, Container)] == [
        ("pgha2", "paused"),
        ("pgha3", "exited"),
    ]
    unsubscribe()
    unsubscribe()
    docker.named("pgha1").state = "paused"
    await lab.wait_for_connections()
    assert len(heard) == 2 and len(also) == 6


async def test_new_addresses_replace_the_nodes(lab):
    before = dict(lab.nodes)
    await lab.configure(replace(SETTINGS, password="another"))
    assert dict(lab.nodes) == before and lab.password == "another"
    await lab.configure(replace(SETTINGS, prefix="node", nodes=2))
    assert {name: node.address for name, node in lab.nodes.items()} == {
        "node1": "192.168.50.10",
        "node2": "192.168.50.11",
    }


async def test_lost_settings_are_recovered_and_saved(docker):
    lost = LocalLab(default_settings("pgha"))
    await lost.open(link=False)
    assert lost.settings == SETTINGS
    assert lost.notices == ["Recovered the settings of lab pgha from its nodes."]
    assert load_settings("pgha") == SETTINGS
    await lost.close()


@pytest.mark.parametrize(
    ("state", "what", "fix"),
    [
        ("exited", "the container is not running.", "Start it with `pghalab start`."),
        ("paused", "the container is paused.", "Resume it with `pghalab start`."),
        ("absent", "the node does not exist.", "Create it with `pghalab up`."),
    ],
)
async def test_connecting_to_a_stopped_node_fails_at_once(lab, docker, state, what, fix):
    if state == "absent":
        docker.remove_container(docker.named("pgha1").id, force=True, v=True)
    else:
        docker.named("pgha1").state = state
    with pytest.raises(LabError) as refused:
        async with asyncio.timeout(30):
            await lab.connect("pgha1", 3600)
    assert (refused.value.node, refused.value.what, refused.value.fix) == ("pgha1", what, fix)


async def test_connecting_names_a_missing_port(lab, docker):
    docker.named("pgha1").port = 0
    with pytest.raises(LabError) as refused:
        async with asyncio.timeout(30):
            await lab.connect("pgha1", 3600)
    assert refused.value.what == "the container is running, but the engine has not published its SSH port."
    assert refused.value.fix == "Run `pghalab start`, which restarts this node."


@pytest.fixture
async def lost_race(docker, lab, monkeypatch):
    """An engine that gives the subnet to another network, and lists that one later."""
    await lab.down(volumes=True)
    create_network = docker.create_network

    def refuse(name, **options):
        monkeypatch.setattr(docker, "create_network", create_network)
        raise refusal(403, "Pool overlaps with other one on this address space")

    monkeypatch.setattr(docker, "create_network", refuse)


async def test_subnet_that_another_lab_takes_meanwhile_is_named(lab, lost_race):
    with pytest.raises(LabError) as refused:
        await lab.up()
    assert f"in {SETTINGS.subnet}.0/24, which is in use by another network." in refused.value.what
    assert "or --auto" in refused.value.fix


async def test_subnet_that_another_lab_takes_meanwhile_is_replaced(docker, lab, lost_race, monkeypatch):
    monkeypatch.setattr(lab._nodes, "can_log_in", AsyncMock(return_value=True))
    monkeypatch.setattr(lab._nodes, "wait_for_hooks", AsyncMock())
    await lab.up(auto=True)
    assert lab.settings.subnet != SETTINGS.subnet and len(docker.held) == 3
