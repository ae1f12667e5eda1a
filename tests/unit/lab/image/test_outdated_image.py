"""Images and nodes of another release or architecture."""

from dataclasses import replace

import pytest

from pghalab.lab import doctor
from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import RELEASE_LABEL
from pghalab.lab.image import build
from pghalab.lab.image.build import image_files
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import default_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker
from tests.support.reported import output_of

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret")
OLDER = "0.1.0+000000000000"


@pytest.fixture
def docker(own_state):
    return FakeDocker(SETTINGS.image)


@pytest.fixture
def loaded_image(docker, monkeypatch):
    """A finished image on a machine that cannot build."""

    def fail(*_):
        raise LabError("There is no network.")

    monkeypatch.setattr(build, "ensure_base", fail)
    monkeypatch.setattr(build, "_remove_abandoned_containers", lambda api: None)
    image = docker.images[SETTINGS.image]
    image["Config"]["Labels"][build.VERSIONS_LABEL] = '{"postgresql": "17.12"}'
    return image


async def test_loaded_image_is_built_only_for_other_or_newer_packages(docker, loaded_image, monkeypatch):
    engine = docker.engine()
    assert "is ready" in await output_of(build.build_image, engine, SETTINGS.image)
    with pytest.raises(LabError, match="no network"):
        await output_of(build.build_image, engine, SETTINGS.image, packages=["htop"])
    monkeypatch.setenv(build.NO_CACHE, "1")
    with pytest.raises(LabError, match="no network"):
        await output_of(build.build_image, engine, SETTINGS.image)


async def test_loaded_image_of_another_release_is_named(docker, loaded_image):
    loaded_image["Config"]["Labels"][RELEASE_LABEL] = OLDER
    with pytest.raises(LabError, match=r"another release of pghalab: 0\.1\.0, not"):
        await output_of(build.build_image, docker.engine(), SETTINGS.image)


async def test_loaded_image_of_another_architecture_is_refused(docker, loaded_image):
    loaded_image["Architecture"] = "arm64"
    message = "is for arm64, but this machine needs amd64"
    with pytest.raises(LabError, match=message):
        await planning.check_plan(docker.engine(), SETTINGS, auto=False)
    finding = await doctor._check_image(docker.engine(), SETTINGS)
    assert not finding.ok and message in finding.found


async def test_lab_and_doctor_report_nodes_of_another_release(docker, monkeypatch):
    monkeypatch.setattr(Engine, "connect", docker.engine)
    docker.deploy(SETTINGS, state="exited")
    lab = LocalLab(replace(SETTINGS, origin="file"), read_only=True)
    await lab.open(link=False)
    await lab.wait_for_connections()
    assert lab.notices == []
    assert await doctor._check_releases(await lab.engine(), SETTINGS) == []
    docker.named("pgha3").labels[RELEASE_LABEL] = OLDER
    await lab.wait_for_connections()
    (notice,) = lab.notices
    (finding,) = await doctor._check_releases(await lab.engine(), SETTINGS)
    await lab.close()
    for text in (notice, f"{finding.found} {finding.command}"):
        assert text.startswith("pgha3: created by another") and text.endswith("pghalab up")
    assert not finding.ok


def test_release_changes_with_the_files_of_the_image(monkeypatch):
    now = build.current_release()
    version, _, files = now.partition("+")
    assert build.is_current(f"9.9.9+{files}") and not build.is_current(version)
    changed = image_files() | {"Dockerfile": b"FROM scratch"}
    monkeypatch.setattr(build, "image_files", lambda: changed)
    assert not build.is_current(build.current_release.__wrapped__())
