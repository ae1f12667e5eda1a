"""Starting, stopping and removing the containers, networks and volumes of one lab."""

import asyncio
from collections import Counter
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest
import requests

from pghalab.lab.deploy import lifecycle
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.docker.client import CALL_TIMEOUT_SECONDS
from pghalab.lab.settings import default_settings
from pghalab.lab.speed import SpeedMeter
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.reported import collect_text

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret")
OTHER = replace(default_settings("b"), nodes=1, subnet="10.9.9")


@pytest.fixture
def docker():
    made = FakeDocker()
    made.deploy(SETTINGS)
    made.deploy(OTHER)
    made.add("web", network="bridge", address="172.17.0.2")
    return made


class Said(list[str]):
    def append(self, text):
        # That a part of the work begins need not be printed.
        if text:
            super().append(text)


@pytest.fixture
def output():
    return Said()


async def reached(name, found):
    return found.state == "running"


def quiet(_):
    """A port on which nothing listens."""


async def never(name, found):
    return False


def states(docker):
    return {one.name: one.state for one in docker.held.values()}


async def one(docker, name):
    return next(each for each in await docker.engine().containers() if each.name == name)


# Which containers are whose


async def test_nodes_are_identified_by_label(docker):
    docker.named("pgha2").name = "renamed"
    found = await lifecycle.fetch_nodes(docker.engine(), SETTINGS)
    assert {name: each.name for name, each in found.items()} == {"pgha1": "pgha1", "pgha2": "renamed", "pgha3": "pgha3"}
    fewer = lifecycle.by_node_name(found.values(), replace(SETTINGS, nodes=2))
    assert list(fewer) == ["pgha1", "pgha2", "pgha3"]


# Starting


async def test_start_starts_stopped_and_resumes_paused_nodes(docker, output):
    docker.named("pgha1").state = "exited"
    docker.named("pgha2").state = "paused"
    docker.named("b1").state = "exited"
    await lifecycle.start(docker.engine(), SETTINGS, collect_text(output), reached)
    assert states(docker) == {"pgha1": "running", "pgha2": "running", "pgha3": "running", "b1": "exited"} | {
        "web": "running"
    }
    assert sorted(output) == ["pgha1 started\n", "pgha2 resumed\n"]


async def test_start_reports_missing_nodes(docker, output):
    docker.remove_container(docker.named("pgha2").id, force=True, v=True)
    await lifecycle.start(docker.engine(), SETTINGS, collect_text(output), reached)
    assert output == ["pgha2 does not exist; create it with `pghalab up`\n"]


@pytest.mark.parametrize("verb", [lifecycle.start, lifecycle.restart])
async def test_lab_without_nodes_suggests_up(verb, output):
    with pytest.raises(LabError) as caught:
        await verb(FakeDocker().engine(), SETTINGS, collect_text(output), reached)
    assert (caught.value.kind, caught.value.what) == ("no-lab", "Lab pgha has no nodes.")
    assert caught.value.fix == "Create them: pghalab up"


async def test_start_continues_after_a_failure(docker, output):
    for name in ("pgha1", "pgha2", "pgha3"):
        docker.named(name).state = "exited"
    docker.fails["start", "pgha1"] = refusal(500, "no")
    with pytest.raises(LabError) as caught:
        await lifecycle.start(docker.engine(), SETTINGS, collect_text(output), reached)
    assert caught.value.node == "pgha1"
    assert (states(docker)["pgha2"], states(docker)["pgha3"]) == ("running", "running")


async def test_used_address_names_its_container(docker):
    docker.named("pgha2").state = "exited"
    docker.add("guest", network=SETTINGS.network, address="192.168.50.11")
    with pytest.raises(LabError) as caught:
        await lifecycle.start(docker.engine(), SETTINGS, quiet, reached)
    error = caught.value
    assert (error.node, error.kind) == ("pgha2", "taken")
    assert error.what == "its address 192.168.50.11 is in use by container guest (running)."
    assert error.fix == "Remove it: docker rm -f guest. Or move the lab: pghalab down, then pghalab up --auto"


async def test_renamed_node_gets_its_name_back(docker, output):
    docker.named("pgha2").name = "mine"
    docker.named("mine").state = "exited"
    await lifecycle.start(docker.engine(), SETTINGS, collect_text(output), reached)
    assert docker.named("pgha2").state == "running"
    assert output == ["mine renamed back to pgha2\n", "pgha2 started\n"]


async def test_renamed_node_reports_a_taken_name(docker):
    docker.named("pgha2").name = "mine"
    docker.add("pgha2")
    with pytest.raises(LabError) as caught:
        await lifecycle.start(docker.engine(), SETTINGS, quiet, reached)
    assert (caught.value.node, caught.value.kind) == ("pgha2", "taken")
    assert "was renamed to mine" in caught.value.what and "docker rm -f mine" in caught.value.fix


# Waiting until the nodes are reached


@pytest.fixture
def soon(monkeypatch):
    monkeypatch.setattr(lifecycle, "POLL_SECONDS", 0.001)


async def test_wait_ready_polls_each_node_until_login(docker, soon):
    asked = []

    async def slowly(name, found):
        asked.append(name)
        return asked.count(name) > (2 if name == "pgha2" else 0)

    ready = await lifecycle.wait_ready(docker.engine(), SETTINGS, ("pgha1", "pgha2"), quiet, slowly)
    assert {name: found.ssh_port for name, found in ready.items()} == {
        name: docker.named(name).port for name in ("pgha1", "pgha2")
    }
    # Who is reached is not asked again.
    assert (asked.count("pgha1"), asked.count("pgha2")) == (1, 3)


async def test_login_timeout_shows_last_log_lines(docker, soon, monkeypatch):
    monkeypatch.setattr(lifecycle, "READY_SECONDS", 0.1)
    monkeypatch.setattr(lifecycle, "READY_PER_NODE", 0.0)
    docker.named("pgha2").printed = "one\nsshd: no hostkeys available\n"

    async def all_but_two(name, found):
        return name not in ("pgha2", "pgha3")

    with pytest.raises(LabError) as caught:
        await lifecycle.wait_ready(docker.engine(), SETTINGS, SETTINGS.node_names, quiet, all_but_two)
    error = caught.value
    assert (error.kind, error.fix) == ("timeout", "Read the log: docker logs pgha2")
    assert error.what == (
        "Could not log in to pgha2, pgha3 within 0.1 s. Last log lines of pgha2: one\nsshd: no hostkeys available"
    )


async def test_wait_ready_fails_at_once_for_a_stopped_node(docker, soon):
    docker.named("pgha2").state = "exited"
    docker.named("pgha2").printed = "no such file\n"
    with pytest.raises(LabError) as caught:
        await lifecycle.wait_ready(docker.engine(), SETTINGS, ("pgha1", "pgha2"), quiet, never)
    assert (caught.value.node, caught.value.kind) == ("pgha2", "not-running")
    assert caught.value.what == "the container stopped right after its start. Last log lines: no such file"
    assert caught.value.fix == "Read the log: docker logs pgha2"
    docker.named("pgha2").printed = ""
    with pytest.raises(LabError, match=r"Last log lines: \(none\)"):
        await lifecycle.wait_ready(docker.engine(), SETTINGS, ("pgha2",), quiet, never)
    docker.remove_container(docker.named("pgha2").id, force=True, v=True)
    with pytest.raises(LabError) as caught:
        await lifecycle.wait_ready(docker.engine(), SETTINGS, ("pgha2",), quiet, never)
    assert (caught.value.node, caught.value.kind) == ("pgha2", "not-found")
    assert caught.value.what == "the container was removed while it started."
    assert caught.value.fix == "Create it again: pghalab up"


async def test_start_restarts_only_the_running_node_without_a_port(docker, output, soon, monkeypatch):
    monkeypatch.setattr(lifecycle, "PORT_SECONDS", 0.01)
    first_port = docker.named("pgha1").port
    docker.named("pgha2").port = 0
    await lifecycle.start(docker.engine(), SETTINGS, collect_text(output), reached)
    assert output == ["pgha2 has no published SSH port; restarting it (1 of 3)\n"]
    assert docker.named("pgha1").port == first_port
    assert docker.named("pgha2").port


async def test_port_that_is_published_late_needs_no_restart(docker, output, soon, monkeypatch):
    monkeypatch.setattr(lifecycle, "PORT_SECONDS", 3600)
    docker.named("pgha2").port = 0
    fetch_nodes = lifecycle.fetch_nodes

    async def publish_after_first_listing(engine, settings):
        containers = await fetch_nodes(engine, settings)
        docker.named("pgha2").port = 2200
        return containers

    monkeypatch.setattr(lifecycle, "fetch_nodes", publish_after_first_listing)
    ready = await lifecycle.wait_ready(docker.engine(), SETTINGS, ("pgha2",), collect_text(output), reached)
    assert ready["pgha2"].ssh_port == 2200
    assert output == []


async def test_wait_ready_fails_at_once_for_a_disconnected_node(docker, soon):
    docker.named("pgha2").networks.clear()
    with pytest.raises(LabError) as caught:
        await lifecycle.wait_ready(docker.engine(), SETTINGS, SETTINGS.node_names, quiet, never)
    assert (caught.value.node, caught.value.kind) == ("pgha2", "no-network")
    assert caught.value.what == "the container is not connected to the lab's network pghanet."
    lifecycle.require_connected(SETTINGS, "pgha1", await one(docker, "pgha1"))


# Stopping and restarting


async def test_stop_skips_nodes_that_are_not_running(docker, output):
    docker.named("pgha2").state = "paused"
    docker.named("pgha3").state = "created"
    await lifecycle.stop(docker.engine(), SETTINGS, collect_text(output))
    assert states(docker) == {"pgha1": "exited", "pgha2": "exited", "pgha3": "created", "b1": "running"} | {
        "web": "running"
    }
    assert sorted(output) == ["pgha1 stopped\n", "pgha2 stopped\n", "pgha3 is not running\n"]


async def test_restart_restarts_every_node(docker, output):
    docker.named("pgha1").state = "exited"
    docker.named("pgha2").state = "paused"
    before = {each.name: each.port for each in docker.held.values()}
    seen = []

    async def noted(name, found):
        seen.append(name)
        return True

    await lifecycle.restart(docker.engine(), SETTINGS, collect_text(output), noted)
    assert [name for name, port in before.items() if docker.named(name).port != port] == ["pgha1", "pgha2", "pgha3"]
    assert sorted(output) == [f"pgha{number} restarted\n" for number in (1, 2, 3)]
    assert sorted(seen) == ["pgha1", "pgha2", "pgha3"]


@pytest.mark.parametrize(("call", "doing"), [("stop", "Stopping pgha2"), ("restart", "Restarting pgha2")])
async def test_engine_error_names_the_node(docker, call, doing):
    docker.fails[call, "pgha2"] = refusal(500, "it does not want to")
    engine = docker.engine()
    verbs = {
        "stop": lambda: lifecycle.stop(engine, SETTINGS, quiet),
        "restart": lambda: lifecycle.restart(engine, SETTINGS, quiet, reached),
    }
    with pytest.raises(LabError, match=f"^{doing}.*it does not want to"):
        await verbs[call]()


@pytest.mark.parametrize("call", ["stop", "restart", "remove_container"])
async def test_containers_leave_their_network_one_at_a_time(docker, monkeypatch, call):
    engine = docker.engine()
    original = engine.call
    active = set()
    counts = []

    async def count(doing, *args, **kwargs):
        if doing.startswith(("Stopping", "Restarting", "Removing")):
            active.add(doing)
            counts.append(len(active))
        result = await original(doing, *args, **kwargs)
        active.discard(doing)
        return result

    monkeypatch.setattr(engine, "call", count)
    verbs = {
        "stop": lambda: lifecycle.stop(engine, SETTINGS, quiet, save=False),
        "restart": lambda: lifecycle.restart(engine, SETTINGS, quiet, reached),
        "remove_container": lambda: lifecycle.remove(engine, SETTINGS, quiet),
    }
    await verbs[call]()
    assert counts == [1, 1, 1]


# Removing


async def test_rm_removes_containers_of_this_lab_only(docker, output):
    docker.named("pgha2").name = "mine"
    volumes = set(docker.vols)
    await lifecycle.remove(docker.engine(), SETTINGS, collect_text(output))
    assert set(states(docker)) == {"b1", "web"}
    assert set(docker.vols) == volumes
    assert sorted(output) == ["mine removed\n", "pgha1 removed\n", "pgha3 removed\n"]


async def test_missing_objects_count_as_removed(docker, output):
    docker.fails["remove_container", "pgha1"] = refusal(409, "removal of container is already in progress")
    docker.fails["remove_network", "pghanet"] = refusal(404, "network pghanet not found")
    docker.fails["remove_volume", "pgha-keys"] = refusal(404, "no such volume")
    for each in ("pgha1", "pgha2", "pgha3"):
        docker.named(each).networks.clear()
    await lifecycle.remove(docker.engine(), SETTINGS, collect_text(output))
    docker.held = {id_: each for id_, each in docker.held.items() if each.name != "pgha1"}
    await lifecycle.down(docker.engine(), SETTINGS, collect_text(output), volumes=True)
    assert (
        "pgha1 removed\n" in output and "network pghanet removed\n" in output and "volume pgha-keys removed\n" in output
    )


async def test_removing_a_container_is_retried(docker, output, monkeypatch):
    monkeypatch.setattr("pghalab.lab.docker.client.REMOVE_DELAY_SECONDS", 0.0)
    remove = docker.remove_container
    asked = list[str]()

    def busy(container, **words):
        asked.append(docker.held[container].name)
        if asked[-1] == "pgha1" and asked.count("pgha1") < 3:
            raise refusal(500, "unable to remove filesystem: unlinkat: directory not empty")
        remove(container, **words)

    monkeypatch.setattr(docker, "remove_container", busy)
    await lifecycle.remove(docker.engine(), SETTINGS, collect_text(output))
    assert Counter(asked) == {"pgha1": 3, "pgha2": 1, "pgha3": 1} and set(states(docker)) == {"b1", "web"}


async def test_volumes_in_use_are_not_removed(docker, output):
    with pytest.raises(LabError) as caught:
        await lifecycle.remove_volumes(docker.engine(), SETTINGS, collect_text(output))
    assert caught.value.what == "The volumes are in use by pgha1, pgha2, pgha3."
    assert caught.value.fix == "Remove the containers first: pghalab rm"
    assert output == []
    await lifecycle.remove(docker.engine(), SETTINGS, quiet)
    await lifecycle.remove_volumes(docker.engine(), SETTINGS, collect_text(output))
    assert {name for name in docker.vols if not name.startswith("b")} == set()
    assert docker.vols and "volume pgha1-pgdata removed\n" in output


async def test_down_removes_network_and_optionally_data(docker, output):
    volumes = set(docker.vols)
    await lifecycle.down(docker.engine(), SETTINGS, collect_text(output), volumes=False)
    assert set(states(docker)) == {"b1", "web"}
    assert {net.name for net in docker.nets.values()} == {"bnet"}
    assert set(docker.vols) == volumes
    assert output[-1] == "network pghanet removed\n"
    await lifecycle.down(docker.engine(), SETTINGS, collect_text(output), volumes=True)
    assert all(labels["pghalab.lab"] == "b" for labels in docker.vols.values())


async def test_foreign_container_on_network_is_named(docker):
    docker.add("guest", network="pghanet", address="192.168.50.77")
    with pytest.raises(LabError) as caught:
        await lifecycle.down(docker.engine(), SETTINGS, quiet, volumes=True)
    assert caught.value.what == "Network pghanet is in use by containers outside the lab: guest."
    assert caught.value.fix == "Disconnect them: docker network disconnect pghanet guest. Then run: pghalab down"
    assert "pgha1-pgdata" in docker.vols


@pytest.mark.parametrize(
    ("networks", "new", "expected"),
    [
        ({"pghanet": "192.168.50.11"}, False, []),
        ({"pghanet": "192.168.50.11"}, True, ["pgha2 was not connected to pghanet; reconnected with 192.168.50.11\n"]),
        (
            {"pghanet": "192.168.50.99"},
            False,
            ["pgha2 had the address 192.168.50.99; reconnected with 192.168.50.11\n"],
        ),
        ({}, False, ["pgha2 was not connected to pghanet; reconnected with 192.168.50.11\n"]),
    ],
)
async def test_node_is_connected_with_its_own_address(docker, output, networks, new, expected):
    docker.named("pgha2").networks = {"bridge": "172.17.0.9", **networks}
    spec = plan_deployment(SETTINGS, "").nodes[1]
    await lifecycle.connect_to_network(
        docker.engine(), await one(docker, "pgha2"), spec, collect_text(output), new_network=new
    )
    assert docker.named("pgha2").networks == {"bridge": "172.17.0.9", "pghanet": "192.168.50.11"}
    assert output == expected
    assert docker.named("pgha2").aliases == ({"pghanet": ["pgha2", "etcd2"]} if expected else {})


async def test_run_all_finishes_before_raising():
    done = []

    async def work(number):
        await asyncio.sleep(0)
        if number < 2:
            raise LabError(f"failure {number}")
        done.append(number)

    with pytest.raises(LabError, match="failure 0"):
        await lifecycle.run_all(work(number) for number in range(4))
    assert done == [2, 3]


def create_engine(docker, load):
    engine = docker.engine()
    engine.speed = SpeedMeter(AsyncMock(return_value=load))
    return engine


async def test_late_start_is_retried_on_an_overloaded_machine(docker, monkeypatch):
    start = Mock(side_effect=[requests.exceptions.ReadTimeout(), None, None, None])
    monkeypatch.setattr(docker, "start", start)
    docker.named("pgha1").state = "exited"
    engine = create_engine(docker, load=20)
    node = (await lifecycle.fetch_nodes(engine, SETTINGS))["pgha1"]
    await lifecycle.start_node(engine, node, "pgha1", quiet, "", named="pgha1")
    assert start.call_count == 2
    assert docker.timeout == 5 * CALL_TIMEOUT_SECONDS


async def test_late_start_fails_on_an_idle_machine(docker):
    docker.fails["start", "pgha1"] = requests.exceptions.ReadTimeout()
    docker.named("pgha1").state = "exited"
    with pytest.raises(LabError, match="did not answer in time"):
        await lifecycle.start(create_engine(docker, load=1), SETTINGS, quiet, reached)
    assert docker.timeout == CALL_TIMEOUT_SECONDS


async def test_login_gets_more_time_on_an_overloaded_machine(docker, monkeypatch):
    monkeypatch.setattr(lifecycle, "READY_SECONDS", 0.02)
    with pytest.raises(LabError, match=r"within 0\.1 s on this slow machine"):
        await lifecycle.wait_ready(
            create_engine(docker, load=20), SETTINGS, ("pgha1",), quiet, AsyncMock(return_value=False)
        )
