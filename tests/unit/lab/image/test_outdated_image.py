"""Images and nodes of another release."""

import argparse
import io
import sys
from dataclasses import replace

import pytest

from pghalab.commands import up
from pghalab.lab import doctor
from pghalab.lab.deploy import create
from pghalab.lab.docker.client import Engine
from pghalab.lab.docker.resources import RELEASE_LABEL
from pghalab.lab.image import build
from pghalab.lab.image.build import image_files
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import default_settings
from tests.fake_lab.engine import FakeDocker

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret")
OLDER = "0.1.0+000000000000"


@pytest.fixture
def docker(own_state):
    return FakeDocker(SETTINGS.image)


@pytest.mark.parametrize("built_by", [OLDER, None])
async def test_image_of_another_release_should_be_built(docker, built_by):
    engine = docker.engine()
    assert not await create.should_build(engine, SETTINGS)
    docker.images[SETTINGS.image]["Config"]["Labels"] = {RELEASE_LABEL: built_by} if built_by else {}
    assert await create.should_build(engine, SETTINGS)
    # A new image beside nodes of an older one would divide the lab.
    docker.deploy(SETTINGS)
    assert not await create.should_build(engine, SETTINGS)


async def test_nodes_of_another_release_are_named(docker):
    docker.deploy(SETTINGS)
    engine = docker.engine()
    assert create.outdated_warnings(await engine.lab_containers("pgha")) == []
    docker.named("pgha3").labels[RELEASE_LABEL] = OLDER
    del docker.named("pgha2").labels[RELEASE_LABEL]
    (warning,) = create.outdated_warnings(await engine.lab_containers("pgha"))
    assert warning.startswith("pgha2 and pgha3:") and "pghalab build, pghalab rm, pghalab up" in warning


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
    for text in (notice, f"{finding.found} {finding.todo}"):
        assert text.startswith("pgha3: created by another") and "pghalab build, pghalab rm, pghalab up" in text
    assert not finding.ok


def test_release_changes_with_the_files_of_the_image(monkeypatch):
    now = build.current_release()
    version, _, files = now.partition("+")
    assert build.is_current(f"9.9.9+{files}") and not build.is_current(version)
    changed = image_files() | {"Dockerfile": b"FROM scratch"}
    monkeypatch.setattr(build, "image_files", lambda: changed)
    assert not build.is_current(build.current_release.__wrapped__())


class Typed(io.StringIO):
    def isatty(self):
        return True


@pytest.mark.parametrize(("typed", "builds"), [("\n", True), ("y\n", True), ("n\n", False), ("", False)])
def test_up_offers_to_rebuild_an_outdated_image(docker, monkeypatch, capsys, typed, builds):
    monkeypatch.setattr(Engine, "connect", docker.engine)
    monkeypatch.setattr(up, "is_terminal", lambda: True)
    monkeypatch.setattr(sys, "stdin", Typed(typed))
    arguments = argparse.Namespace(lab="pgha")
    assert not up.wants_build(arguments)
    assert capsys.readouterr().out == ""
    docker.images[SETTINGS.image]["Config"]["Labels"][RELEASE_LABEL] = OLDER
    assert up.wants_build(arguments) == builds
    assert "Rebuild it first?" in capsys.readouterr().out
