"""Settings are recorded in the labels of volumes, and recovered from nodes, networks and volumes."""

from dataclasses import replace

import pytest

from pghalab.lab.deploy import planning, recorded_settings
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.deploy.recorded_settings import from_environment, recover_settings
from pghalab.lab.docker.resources import FoundVolume
from pghalab.lab.settings import default_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker

WAS = replace(default_settings("demo"), subnet="10.9.8", nodes=3, password="old", auth_method="md5")


def volumes(settings, *, labelled=True):
    return tuple(
        FoundVolume(volume.name, settings.name, dict(volume.labels) if labelled else {})
        for volume in plan_deployment(settings, "").volumes
    )


def test_same_settings_are_accepted():
    recorded_settings.require_same_settings(WAS, volumes(WAS))
    recorded_settings.require_same_settings(WAS, volumes(WAS, labelled=False))
    recorded_settings.require_same_settings(WAS, ())
    recorded_settings.require_same_settings(replace(WAS, name="other"), volumes(WAS))


@pytest.mark.parametrize(
    ("changes", "message", "option"),
    [
        ({"subnet": "10.9.9"}, "subnet 10.9.8 (now 10.9.9)", "-s 10.9.8"),
        ({"prefix": "dm"}, "node names demo1, … (now dm1, …)", "-c demo"),
        ({"nodes": 5}, "3 nodes (now 5)", "-n 3"),
        ({"auth_method": "scram-sha-256"}, "password method md5", "-m"),
        ({"password": "new"}, "a different password", "-p -"),
    ],
)
def test_each_difference_is_reported_with_fixes(changes, message, option):
    with pytest.raises(LabError) as caught:
        recorded_settings.require_same_settings(replace(WAS, **changes), volumes(WAS))
    assert message in caught.value.what
    assert f"up {option}" in caught.value.fix and "pghalab down -f" in caught.value.fix


def test_old_volumes_are_checked_by_name():
    old = volumes(WAS, labelled=False)
    recorded_settings.require_same_settings(replace(WAS, subnet="10.9.9", password="new"), old)
    for changes in ({"prefix": "dm"}, {"nodes": 5}):
        with pytest.raises(LabError):
            recorded_settings.require_same_settings(replace(WAS, **changes), old)


def test_labels_contain_no_password():
    labels = [
        label for volume in plan_deployment(replace(WAS, password="s3cret!"), "").volumes for label in volume.labels
    ]
    assert not [value for _, value in labels if "s3cret!" in value]
    assert recorded_settings.fingerprint("demo", "s3cret!") in {value for _, value in labels}
    assert recorded_settings.fingerprint("demo", "s3cret!") != recorded_settings.fingerprint("other", "s3cret!")


DEFAULTS = replace(default_settings("pgha"), password="new")
MADE = replace(
    DEFAULTS,
    prefix="db-",
    network="dbnet",
    subnet="10.7.7",
    image="mine:2",
    nodes=3,
    password="old",
    auth_method="md5",
    open_network=True,
)


@pytest.fixture
def docker(monkeypatch):
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    made = FakeDocker()
    made.deploy(replace(default_settings("b"), nodes=1, subnet="10.9.9"))
    return made


async def recover(docker):
    engine = docker.engine()
    return await recover_settings(engine, await planning.survey_engine(engine), DEFAULTS)


async def test_unknown_lab_has_no_settings_to_recover(docker):
    assert await recover(docker) is None


async def test_all_settings_are_recovered_from_nodes(docker):
    docker.deploy(MADE)
    found = await recover(docker)
    assert found == MADE
    assert found is not None and found.origin == "engine"
    assert found.notices == ("Recovered the settings of lab pgha from its nodes.",)


@pytest.mark.parametrize("image", ["sha256:77aa", "77aa"])
async def test_untagged_image_is_replaced_by_the_default(docker, image):
    docker.deploy(MADE)
    docker.named("db-1").image = image
    assert await recover(docker) == replace(MADE, image=DEFAULTS.image)


async def test_disconnected_node_leaves_the_default_network(docker):
    docker.deploy(MADE)
    docker.named("db-1").networks.clear()
    assert await recover(docker) == replace(MADE, network=DEFAULTS.network)


async def test_volumes_recover_all_but_the_password(docker):
    docker.deploy(MADE)
    docker.held.clear()
    found = await recover(docker)
    assert found == replace(MADE, password="new", image=DEFAULTS.image, open_network=False)
    assert found is not None and "password could not be recovered" in found.notices[-1]


@pytest.mark.parametrize(
    "environment",
    [
        {},
        {"NODELIST": ""},
        {"NODELIST": "pgha1:nowhere"},
        {"NODELIST": "pgha1:10.7.7.10 pgha2:nowhere"},
        {"NODELIST": "pgha1:10.7.7.10", "PGHALAB_PASSWORD": "x", "PGHALAB_AUTH": "plain"},
        {"NODELIST": "pgha1:10.7.7.99", "PGHALAB_PASSWORD": "x", "PGHALAB_AUTH": "md5"},
    ],
)
def test_invalid_environment_recovers_nothing(environment):
    assert from_environment(DEFAULTS, environment, network="net", image="mine:2") is None


async def test_names_of_a_clones_containers_are_recovered(docker):
    made = replace(MADE, containers="a1-")
    docker.deploy(made)
    assert await recover(docker) == made
    docker.held.clear()
    found = await recover(docker)
    assert found is not None and (found.prefix, found.containers) == (MADE.prefix, "a1-")
