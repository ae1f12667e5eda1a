"""Every command wipes only the data that it has created, on an engine in memory."""

import asyncio
import json
import shutil
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pghalab import cli
from pghalab.commands.course import TEST_OWNER
from pghalab.commands.lab_context import open_lab
from pghalab.commands.try_lesson import TRY_OWNER
from pghalab.drill.drill import DRILL
from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import LAB_LABEL
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.node_pool import NodePool
from pghalab.lab.settings import DEFAULT_IMAGE, default_settings, load_settings, save_settings
from pghalab.lab.snapshots import scripts
from pghalab.lab.snapshots.store import METADATA_LABEL, RESTORE_LABEL, CoursePosition, metadata_volume, restore_volume
from pghalab.lab.types import LabError
from pghalab.oncall.lab import NIGHT_OWNER
from pghalab.session.scratch_lab import PLAY
from tests.support.fake_lab.engine import FakeDocker

OWNERS = {owner.purpose: owner for owner in (NIGHT_OWNER, DRILL.owner, PLAY.owner, TRY_OWNER, TEST_OWNER)}


@pytest.fixture
def docker(own_state, monkeypatch):
    made = FakeDocker(DEFAULT_IMAGE)
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    monkeypatch.setattr(LocalLab, "data_created", AsyncMock(return_value="Monday"))
    monkeypatch.setattr(LocalLab, "image_versions", AsyncMock(return_value={}))
    monkeypatch.setattr(NodePool, "can_log_in", AsyncMock(return_value=True))
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "0")
    outputs = {scripts.MEASURE: "1000 10000000000", scripts.KEEP: "1000"}
    made.answers = lambda node, command: (0, outputs.get(command[2], ""))
    return made


def create_data(docker, settings):
    save_settings(settings)
    for volume in planning.plan_deployment(settings, "").volumes:
        docker.create_volume(volume.name, labels=dict(volume.labels))


async def is_accepted(purpose, name):
    try:
        async with open_lab(name, claim=OWNERS[purpose].claim):
            return True
    except LabError as error:
        if "would delete" not in error.what:
            raise
        return False


@pytest.mark.parametrize("purpose", OWNERS)
async def test_only_the_creator_may_wipe_even_after_an_interrupted_restore(docker, purpose):
    async with open_lab("some", claim=OWNERS[purpose].claim) as lab:
        create_data(docker, lab.settings)
    docker.create_volume(restore_volume("some"), labels={LAB_LABEL: "some", RESTORE_LABEL: "start"})
    assert [other for other in OWNERS if await is_accepted(other, "some")] == [purpose]


@pytest.mark.parametrize("purpose", OWNERS)
async def test_later_lab_of_the_same_name_is_refused(docker, purpose):
    async with open_lab("some", claim=OWNERS[purpose].claim) as lab:
        save_settings(lab.settings)
    create_data(docker, load_settings("some"))
    assert not await is_accepted(purpose, "some")


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("night gitlab --prove", "pgon"),
        ("drill", "pgdr"),
        ("course try failover", "pgtr"),
        ("course test acme", "pgct"),
    ],
)
def test_command_leaves_the_users_data_in_its_lab(docker, line, name, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert cli.main(["course", "new", "acme"]) == 0
    create_data(docker, default_settings(name))
    (state_dir(name) / "nights.json").write_text("{}")
    before = dict(docker.vols)
    assert cli.main(line.split()) == 1
    assert f"The lab {name} has data that is not from" in capsys.readouterr().err
    assert docker.vols == before


START = "night-gitlab-0123abcd"


async def create_lab(docker, purpose, name):
    """Create a lab as a command does, with the snapshot of its start."""
    async with open_lab(name, claim=OWNERS[purpose].claim) as lab:
        create_data(docker, lab.settings)
        await lab.snapshot(START)


def forget_purpose(docker, name, snapshot):
    """Make a snapshot look like one of pghalab 0.7."""
    labels = docker.vols[metadata_volume(name, snapshot)]
    about = json.loads(labels[METADATA_LABEL])
    about.pop("purpose", None)
    labels[METADATA_LABEL] = json.dumps(about)


@pytest.mark.parametrize("is_earlier", [False, True])
@pytest.mark.parametrize("purpose", OWNERS)
async def test_restoring_the_users_snapshot_makes_the_data_the_users(docker, purpose, is_earlier):
    await create_lab(docker, purpose, "some")
    async with open_lab("some") as lab:
        await lab.snapshot(f"{purpose}-1")
        if is_earlier:
            forget_purpose(docker, "some", f"{purpose}-1")
        await lab.restore(f"{purpose}-1")
        await lab.snapshot(f"{purpose}-1", remove=True)
    assert not await is_accepted(purpose, "some")


@pytest.mark.parametrize("snapshot", [START, "before-failover"])
@pytest.mark.parametrize("purpose", OWNERS)
async def test_restoring_a_commands_start_or_a_lesson_keeps_the_owner(docker, purpose, snapshot):
    await create_lab(docker, purpose, "some")
    async with open_lab("some") as lab:
        await lab.snapshot(place=CoursePosition("failover"))
        await lab.restore(snapshot)
    assert await is_accepted(purpose, "some")


async def test_start_that_an_earlier_release_saved_is_still_the_commands(docker):
    await create_lab(docker, "night", "some")
    forget_purpose(docker, "some", START)
    async with open_lab("some", claim=NIGHT_OWNER.claim) as lab:
        await lab.restore(START)
    assert await is_accepted("night", "some")


async def test_refused_restore_keeps_the_data_and_its_owner(docker):
    await create_lab(docker, "try", "some")
    async with open_lab("some") as lab:
        await lab.snapshot("mine")
        docker.answers = lambda node, command: (0, "0 0")
        with pytest.raises(LabError, match="GiB free"):
            await lab.restore("mine")
        assert await lab.data_purposes() == {"try"}


async def test_interrupted_restore_gives_the_data_to_the_user_whoever_completes_it(docker):
    await create_lab(docker, "try", "some")
    async with open_lab("some") as lab:
        await lab.snapshot("mine")
        docker.fails["remove_volume", "some1-pgdata"] = OSError("the engine is gone")
        with pytest.raises(LabError):
            await lab.restore("mine")
    docker.fails.clear()
    async with open_lab("some", claim=TRY_OWNER.claim) as lab:
        await lab.up()
        assert await lab.data_purposes() == {"user"}


@pytest.mark.parametrize("has_data", [False, True])
@pytest.mark.parametrize("has_folder", [False, True])
def test_course_test_leaves_the_users_snapshot(docker, tmp_path, monkeypatch, capsys, has_data, has_folder):
    async def save():
        await create_lab(docker, "test", "pgct")
        async with open_lab("pgct") as lab:
            await lab.snapshot("test-1")
            if not has_data:
                await lab.rmvolumes()

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(LocalLab, "build", AsyncMock(side_effect=LabError("The test has begun.")))
    assert cli.main(["course", "new", "acme"]) == 0
    asyncio.run(save())
    if not has_folder:
        shutil.rmtree(state_dir("pgct"))
    before = dict(docker.vols)
    assert cli.main(["course", "test", "acme"]) == 1
    assert docker.vols == before
    assert "The lab pgct has your snapshot test-1, and a test would delete it." in capsys.readouterr().err


async def test_users_snapshot_does_not_stop_a_command_that_keeps_it(docker):
    await create_lab(docker, "night", "some")
    async with open_lab("some") as lab:
        await lab.snapshot("mine")
    assert await is_accepted("night", "some")


async def test_refusal_does_not_claim_to_know_who_created_unlabelled_data(docker):
    create_data(docker, replace(default_settings("pgct"), purpose=""))
    with pytest.raises(LabError, match=r"does not record who created it.*0\.6") as raised:
        async with open_lab("pgct", claim=TEST_OWNER.claim):
            pass
    assert "not from a test" not in raised.value.what and "down -f" in raised.value.fix
