"""Names and addresses of a lab: conflicts are reported, and free ones are suggested."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Network

import pytest

from pghalab.lab.deploy import planning
from pghalab.lab.settings import default_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret", image="pghalab-pg17:latest")


@pytest.fixture
def routes(monkeypatch):
    found: list[tuple[IPv4Network, str]] = []
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "0")
    monkeypatch.setattr(planning, "read_host_routes", lambda: tuple(found))
    return found


@pytest.fixture
def docker(routes):
    return FakeDocker(SETTINGS.image)


async def check(docker, settings=SETTINGS, *, auto=False):
    return (await planning.check_plan(docker.engine(), settings, auto=auto))[0]


async def refused(docker, settings=SETTINGS, *, auto=False):
    with pytest.raises(LabError) as caught:
        await check(docker, settings, auto=auto)
    return caught.value


async def test_resources_are_sorted_by_lab_and_node(docker):
    docker.deploy(replace(SETTINGS, name="b", prefix="b", network="bnet", subnet="10.9.9"))
    docker.deploy(SETTINGS)
    docker.add("pgha-other")
    docker.held = dict(reversed(docker.held.items()))
    world = await planning.survey_engine(docker.engine())
    assert [(number, one.name) for number, one in world.nodes("pgha").items()] == [
        (1, "pgha1"),
        (2, "pgha2"),
        (3, "pgha3"),
    ]
    network = world.network("b")
    assert (network.name, network.subnets) == ("bnet", ("10.9.9.0/24",))


async def test_disk_space_is_checked_first(docker, monkeypatch):
    monkeypatch.setenv("PGHALAB_MIN_FREE_GB", "900000")
    docker.images.clear()
    assert "GiB are free" in (await refused(docker)).what


@pytest.mark.parametrize(
    ("image", "command"), [("pghalab-pg17:latest", "pghalab build"), ("mine:2", "pghalab build -i mine:2")]
)
async def test_missing_image_names_the_build_command(docker, image, command):
    docker.images.clear()
    error = await refused(docker, replace(SETTINGS, image=image))
    assert error.what == f"Image {image} does not exist yet."
    assert error.fix == f"Build it: {command}"


async def test_foreign_image_is_refused(docker):
    docker.images[SETTINGS.image] = {"Config": {"Labels": None}}
    error = await refused(docker)
    assert error.kind == "taken" and "did not build" in error.what


async def test_failed_image_query_is_not_a_missing_image(docker):
    docker.fails["inspect_image", SETTINGS.image] = OSError("broken pipe")
    error = await refused(docker)
    assert error.kind != "not-found"
    assert "does not exist" not in error.what


async def test_used_name_suggests_a_free_one(docker):
    docker.add("pgha2")
    error = await refused(docker)
    assert error.kind == "taken"
    assert error.what == (
        "The name pgha2 is in use by a container that pghalab did not create. "
        "It is not part of lab pgha and was not changed."
    )
    assert error.fix == "Use free names: -c pghab -w pghabnet (or --auto)."


async def test_used_network_and_volume_are_named(docker):
    docker.create_volume("pgha3-pgdata", labels={"pghalab.lab": "b"})
    error = await refused(docker)
    assert error.what.startswith("The name pgha3-pgdata is in use by a volume of lab b.")
    docker.create_network("pghanet", ipam={"Config": [{}]}, labels={})
    error = await refused(docker)
    assert error.what.startswith("The name pghanet is in use by a network that pghalab did not create.")


async def test_similar_names_do_not_conflict(docker):
    docker.add("pgha4")
    docker.create_volume("pgha4-pgdata", labels={})
    docker.create_network("pghanet2", ipam={"Config": [{"Subnet": "10.1.1.0/24"}]}, labels={})
    assert await check(docker) == SETTINGS


async def test_auto_uses_free_names(docker):
    docker.add("pgha1")
    docker.add("pghab3")
    docker.create_network("pghacnet", ipam={"Config": [{}]}, labels={})
    assert await check(docker, auto=True) == replace(SETTINGS, prefix="pghad", network="pghadnet")


async def test_existing_lab_keeps_its_names(docker):
    docker.deploy(SETTINGS)
    docker.named("pgha2").labels = {}
    assert (await refused(docker, auto=True)).kind == "taken"


async def test_used_subnet_suggests_the_next_free_one(docker, routes):
    routes.append((IPv4Network("192.168.50.0/24"), "eth7"))
    error = await refused(docker)
    assert error.kind == "taken"
    assert error.what.startswith("The lab needs 192.168.50.10 to .12 in 192.168.50.0/24, which is in use by ")
    assert "eth7" in error.what
    assert error.fix == "Use the next free subnet: -s 192.168.51 (or --auto)."
    assert await check(docker, auto=True) == replace(SETTINGS, subnet="192.168.51")


async def test_existing_lab_keeps_its_subnet(docker):
    docker.deploy(SETTINGS)
    docker.add("web", network="pghanet", address="192.168.50.11")
    error = await refused(docker, auto=True)
    assert error.kind == "taken" and "web" in error.what
    assert "-s" not in error.fix


@pytest.mark.parametrize("down", [False, True])
async def test_new_route_does_not_move_a_lab_with_data(docker, routes, down):
    docker.deploy(SETTINGS)
    if down:
        for name in SETTINGS.node_names:
            docker.remove_container(docker.named(name).id, force=True, v=True)
        docker.nets.clear()
    routes.append((IPv4Network("192.168.50.0/25"), "tun0"))
    assert await check(docker, auto=True) == SETTINGS


async def test_route_that_a_new_lab_cuts_is_named(docker, routes):
    routes.append((IPv4Network("192.168.0.0/16"), "tun0"))
    settings, world = await planning.check_plan(docker.engine(), SETTINGS, auto=False)
    assert "192.168.50.0/24 is part of a route of this host through tun0" in planning.describe_wider_route(
        settings, world
    )


async def test_missing_nodes_are_added(docker):
    docker.deploy(SETTINGS)
    docker.named("pgha1").image = "sha256:77"
    docker.named("pgha2").image = "0f3c77"
    docker.remove_container(docker.named("pgha3").id, force=True, v=True)
    assert await check(docker) == SETTINGS


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"subnet": "192.168.60"}, "on network pghanet (192.168.50.0/24)"),
        ({"network": "other"}, "on network pghanet (192.168.50.0/24)"),
        ({"nodes": 2}, "with other nodes (pgha1:192.168.50.10 pgha2:192.168.50.11 pgha3:192.168.50.12)"),
        ({"password": "another"}, "with a different password"),
        ({"auth_method": "md5"}, "with password method scram-sha-256"),
    ],
)
async def test_other_settings_are_refused(docker, change, words):
    docker.deploy(SETTINGS)
    error = await refused(docker, replace(SETTINGS, **change))
    assert error.what == f"Lab pgha already exists {words}."
    assert error.fix.startswith("Run `pghalab up` with the original options.")


async def test_nodes_of_another_image_are_refused(docker):
    docker.deploy(SETTINGS)
    docker.images["mine:2"] = docker.images[SETTINGS.image] | {"Id": "sha256:2"}
    docker.named("pgha1").image = "mine:2"
    error = await refused(docker, replace(SETTINGS, image="mine:2"))
    assert error.what == "pgha2 already exists with image pghalab-pg17:latest."


async def test_long_image_name_of_podman_is_the_same_image(docker):
    docker.deploy(SETTINGS)
    long = f"docker.io/library/{SETTINGS.image}"
    docker.images[long] = docker.images[SETTINGS.image]
    docker.named("pgha1").image = long
    assert await check(docker) == SETTINGS


async def test_volumes_of_other_settings_are_refused(docker):
    docker.deploy(SETTINGS)
    docker.held.clear()
    error = await refused(docker, replace(SETTINGS, password="another"))
    assert "were created with other settings" in error.what


async def test_clone_has_own_containers_and_the_same_nodes(docker):
    docker.deploy(SETTINGS)
    clone = replace(SETTINGS, name="a1", network="a1net", containers="a1-", subnet="192.168.51")
    assert await check(docker, clone) == clone
    plan = planning.plan_deployment(clone, "")
    assert [(node.name, node.container) for node in plan.nodes][:2] == [("pgha1", "a1-1"), ("pgha2", "a1-2")]
    assert {volume.name.partition("-")[0] for volume in plan.volumes} == {"a1"}
    docker.add("a1-2")
    assert (await check(docker, clone, auto=True)).containers == "a1-b"
