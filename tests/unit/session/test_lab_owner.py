"""Every command wipes only the data that it has created, on an engine in memory."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from pghalab import cli
from pghalab.commands.course import TEST_OWNER
from pghalab.commands.lab_access import open_lab
from pghalab.commands.try_lesson import TRY_OWNER
from pghalab.drill.lab import DRILL
from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import LAB_LABEL
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import DEFAULT_IMAGE, default_settings, load_settings, save_settings
from pghalab.lab.snapshots.store import RESTORE_LABEL, restore_volume
from pghalab.lab.types import LabError
from pghalab.night.lab import NIGHT_OWNER
from pghalab.session.scratch_lab import PLAY
from tests.fake_lab.engine import FakeDocker

OWNERS = {owner.purpose: owner for owner in (NIGHT_OWNER, DRILL.owner, PLAY.owner, TRY_OWNER, TEST_OWNER)}


@pytest.fixture
def docker(own_state, monkeypatch):
    made = FakeDocker(DEFAULT_IMAGE)
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    monkeypatch.setattr(LocalLab, "data_created", AsyncMock(return_value="Monday"))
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
        if "has data that is not from" not in error.what:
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


@pytest.mark.parametrize(
    ("purpose", "name", "files", "snapshot", "is_own"),
    [
        ("drill", "pgdr", {"drill": "", "prepared": "Monday"}, "", True),
        ("drill", "pgdr", {"drill": "", "prepared": "Sunday"}, "drill-after", False),
        ("drill", "pgdr", {"drill": "running"}, "drill-after", True),
        ("drill", "pgdr", {"drill": "running"}, "mine", False),
        ("play", "pgif", {"drill": "", "prepared": "Monday"}, "drill-after", False),
        ("night", "pgon", {"nights.json": "{}"}, "night-gitlab", True),
        ("night", "pgon", {"nights.json": "{}", "prepared": "Sunday"}, "", False),
        ("try", "pgtr", {}, "try-one", True),
        ("try", "pgtr", {}, "", False),
        ("try", "mine", {"prepared": "Monday"}, "try-one", True),
        ("try", "mine", {}, "try-one", False),
    ],
)
async def test_lab_of_an_earlier_release_needs_evidence(docker, monkeypatch, purpose, name, files, snapshot, is_own):
    monkeypatch.setattr(LocalLab, "snapshots", AsyncMock(return_value=[SimpleNamespace(name=snapshot)]))
    create_data(docker, replace(default_settings(name), purpose=""))
    for file, text in files.items():
        (state_dir(name) / file).write_text(text)
    before = dict(docker.vols)
    assert await is_accepted(purpose, name) is is_own
    assert docker.vols == ({} if is_own else before)
