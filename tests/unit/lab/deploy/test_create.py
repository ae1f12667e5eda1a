"""Creating a lab, and the rollback after a failure."""

import asyncio
import threading
from dataclasses import replace

import pytest

from pghalab.lab.deploy import create, lifecycle, planning
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.settings import NodeLimits, default_settings
from pghalab.lab.types import LabError, ProgressLine
from tests.support.fake_lab.engine import FakeDocker, refusal
from tests.support.reported import collect_text

SETTINGS = replace(default_settings("pgha"), nodes=2, password="secret")
KEY = "ssh-ed25519 AAAA console"


@pytest.fixture
def docker(monkeypatch):
    monkeypatch.setattr(planning, "read_host_routes", tuple)
    monkeypatch.setattr(lifecycle, "POLL_SECONDS", 0.001)
    return FakeDocker(SETTINGS.image)


@pytest.fixture
def output():
    return []


async def reached(name, found):
    return found.state == "running"


async def up(docker, output, settings=SETTINGS, can_log_in=reached, parts=None):
    engine = docker.engine()
    world = await planning.survey_engine(engine)

    def report(line):
        if parts is not None and isinstance(line, ProgressLine):
            parts.append(line)
        # That a part of the work begins need not be printed.
        if text := str(line):
            output.append(text)

    return await create.create(engine, settings, plan_deployment(settings, KEY), world, report, can_log_in)


def everything(docker):
    return ({one.name for one in docker.held.values()}, {net.name for net in docker.nets.values()}, set(docker.vols))


async def test_new_lab_gets_network_volumes_and_nodes(docker, output):
    ready = await up(docker, output)
    assert {name: found.ssh_port for name, found in ready.items()} == {
        name: docker.named(name).port for name in ("pgha1", "pgha2")
    }
    assert everything(docker) == (
        {"pgha1", "pgha2"},
        {"pghanet"},
        {"pgha-keys", "pgha1-pgha", "pgha1-pgdata", "pgha2-pgha", "pgha2-pgdata"},
    )
    assert output[0] == "network pghanet 192.168.50.0/24\n"
    assert sorted(output[1:]) == [
        "pgha1 192.168.50.10 created and started\n",
        "pgha2 192.168.50.11 created and started\n",
    ]


async def test_node_container_configuration(docker, output):
    await up(docker, output)
    node = docker.named("pgha2")
    assert node.image == SETTINGS.image
    assert node.labels.items() >= {"pghalab.lab": "pgha", "pghalab.node": "2"}.items()
    assert node.environment == {
        "NODELIST": "pgha1:192.168.50.10 pgha2:192.168.50.11",
        "PGHALAB_AUTHORIZED_KEY": KEY,
        "PGHALAB_PASSWORD": "secret",
        "PGHALAB_AUTH": "scram-sha-256",
        "PGHALAB_OPEN": "0",
    }
    assert node.networks == {"pghanet": "192.168.50.11"}
    assert node.aliases == {"pghanet": ["pgha2", "etcd2"]}
    assert sorted(node.host["Binds"]) == [
        "pgha-keys:/etc/pghalab/keys:rw,z",
        "pgha2-pgdata:/pgdata:rw,z",
        "pgha2-pgha:/pgha:rw,z",
    ]
    assert node.host["NetworkMode"] == "pghanet"
    assert node.host["CapAdd"] == ["NET_ADMIN", "NET_RAW", "SYS_CHROOT"]
    assert node.host["RestartPolicy"] == {"Name": "no"}


async def test_nodes_on_podman_search_a_domain_with_one_alias_each(docker, output, monkeypatch):
    monkeypatch.setattr(docker, "info", lambda: {"BuildahVersion": "1.43.2"})
    await up(docker, output)
    node = docker.named("pgha1")
    assert node.aliases == {"pghanet": ["pgha1", "etcd1", "pgha1.lab"]}
    assert node.host["DnsSearch"][0] == "lab.dns.podman"


async def test_node_is_local_and_has_resource_limits(docker, output):
    await up(docker, output)
    host = docker.named("pgha1").host
    (bound,) = host["PortBindings"].values()
    assert bound == [{"HostIp": "127.0.0.1", "HostPort": ""}]
    assert host["PidsLimit"] == 1024
    assert host["Memory"] == host["MemorySwap"] == 1024**3


async def test_second_up_changes_nothing(docker, output):
    await up(docker, output)
    before = (everything(docker), set(docker.held))
    output.clear()
    assert sorted(await up(docker, output)) == ["pgha1", "pgha2"]
    assert (everything(docker), set(docker.held)) == before
    assert output == []


async def test_up_completes_an_incomplete_lab(docker, output):
    await up(docker, output)
    docker.remove_container(docker.named("pgha2").id, force=True, v=True)
    docker.named("pgha1").state = "exited"
    docker.remove_volume("pgha2-pgdata")
    kept = docker.named("pgha1").id
    output.clear()
    await up(docker, output)
    assert docker.named("pgha1").id == kept and docker.named("pgha1").state == "running"
    assert docker.named("pgha2").state == "running" and "pgha2-pgdata" in docker.vols
    assert sorted(output) == ["pgha1 started\n", "pgha2 192.168.50.11 created and started\n"]


async def test_unused_network_with_other_options_is_replaced(docker, output):
    docker.create_network("old", ipam={"Config": [{"Subnet": "10.1.1.0/24"}]}, labels={"pghalab.lab": "pgha"})
    await up(docker, output)
    assert [net.name for net in docker.nets.values()] == ["pghanet"]


async def test_nodes_are_reconnected_to_a_recreated_network(docker, output):
    await up(docker, output)
    docker.nets.clear()
    kept = set(docker.held)
    output.clear()
    await up(docker, output)
    assert set(docker.held) == kept
    assert docker.named("pgha2").aliases == {"pghanet": ["pgha2", "etcd2"]}
    assert "pgha2 was not connected to pghanet; reconnected with 192.168.50.11\n" in output


# Taking back


@pytest.mark.parametrize(
    ("call", "name", "doing"),
    [
        ("start", "pgha2", "Starting the container"),
        ("create_container", "pgha2", "Creating the container"),
        ("create_volume", "pgha2-pgdata", "Creating volume pgha2-pgdata"),
    ],
)
async def test_failure_rolls_back(docker, output, call, name, doing):
    docker.fails[call, name] = refusal(500, "it does not want to")
    with pytest.raises(LabError) as caught:
        await up(docker, output)
    assert caught.value.what == f"{doing}: the engine reported an error: it does not want to"
    assert caught.value.node == ("pgha2" if call != "create_volume" else None)
    assert everything(docker) == (set(), set(), set())
    (back,) = [line for line in output if line.startswith("rolling back: ")]
    assert "pghanet" in back and "pgha-keys" in back and ("pgha1," in back) is (call != "create_volume")


async def test_rollback_keeps_existing_objects(docker, output):
    await up(docker, output)
    docker.remove_container(docker.named("pgha2").id, force=True, v=True)
    before = everything(docker)
    docker.fails["start", "pgha2"] = refusal(500, "no")
    output.clear()
    with pytest.raises(LabError):
        await up(docker, output)
    assert everything(docker) == before
    assert docker.named("pgha1").state == "running"
    assert output == ["rolling back: removing pgha2\n"]


async def test_rollback_keeps_volumes_created_by_others(docker, output):
    engine = docker.engine()
    world = await planning.survey_engine(engine)
    docker.create_volume("pgha1-pgdata", labels={"of": "another"})
    docker.fails["start", "pgha1"] = refusal(500, "no")
    with pytest.raises(LabError):
        await create.create(engine, SETTINGS, plan_deployment(SETTINGS, KEY), world, collect_text(output), reached)
    assert docker.vols == {"pgha1-pgdata": {"of": "another"}}


async def test_failed_rollback_suggests_down(docker, output):
    docker.fails["start", "pgha1"] = refusal(500, "first")
    docker.fails["remove_volume", "pgha-keys"] = refusal(409, "second")
    with pytest.raises(LabError) as caught:
        await up(docker, output)
    error = caught.value
    assert error.node == "pgha1" and error.kind == "engine-refused"
    assert error.what == (
        "Starting the container: the engine reported an error: first "
        "Also: Removing volume pgha-keys: the engine reported an error: second"
    )
    assert error.fix == "Remove the rest: pghalab down -f"
    assert error.kind == "engine-refused"
    assert everything(docker) == (set(), set(), {"pgha-keys"})


async def test_rollback_ignores_missing_objects(docker, output):
    docker.fails["start", "pgha1"] = refusal(500, "first")
    docker.fails["remove_volume", "pgha-keys"] = refusal(404, "no such volume")
    with pytest.raises(LabError) as caught:
        await up(docker, output)
    assert caught.value.what == "Starting the container: the engine reported an error: first"


async def test_unreachable_new_nodes_are_rolled_back(docker, output, monkeypatch):
    monkeypatch.setattr(lifecycle, "READY_SECONDS", 0.05)
    monkeypatch.setattr(lifecycle, "READY_PER_NODE", 0.0)

    async def never(name, found):
        return False

    with pytest.raises(LabError) as caught:
        await up(docker, output, can_log_in=never)
    assert caught.value.kind == "timeout" and "pgha1, pgha2" in caught.value.what
    assert caught.value.fix == "Check this machine: pghalab doctor. Then try again: pghalab up"
    assert everything(docker) == (set(), set(), set())


async def test_new_node_without_a_port_is_restarted(docker, output, monkeypatch):
    monkeypatch.setattr(lifecycle, "PORT_SECONDS", 0.01)
    docker.starts_without_port["pgha2"] = 3
    ready = await up(docker, output)
    assert all(container.ssh_port for container in ready.values())
    assert [line for line in output if "restarting" in line] == [
        f"pgha2 has no published SSH port; restarting it ({attempt} of 3)\n" for attempt in (1, 2, 3)
    ]


async def test_port_that_stays_missing_is_named(docker, output, monkeypatch):
    monkeypatch.setattr(lifecycle, "PORT_SECONDS", 0.01)
    docker.starts_without_port["pgha2"] = 4
    with pytest.raises(LabError) as caught:
        await up(docker, output)
    assert caught.value.kind == "no-port"
    assert caught.value.what == (
        "The container engine has not published the SSH port of pgha2 on 127.0.0.1, even after 3 restarts."
    )
    assert "build" not in caught.value.fix
    assert everything(docker) == (set(), set(), set())


async def test_unreachable_existing_nodes_are_kept(docker, output):
    docker.deploy(SETTINGS)

    async def refuses(name, found):
        raise LabError("It lets nobody in.", node=name, fix="See: docker logs", kind="refused")

    with pytest.raises(LabError) as caught:
        await up(docker, output, can_log_in=refuses)
    assert (caught.value.kind, caught.value.fix) == ("refused", "See: docker logs")
    assert everything(docker)[0] == {"pgha1", "pgha2"}


async def test_conflicting_address_names_its_container(docker, output):
    docker.add("guest", network="pghanet", address="192.168.50.11")
    with pytest.raises(LabError) as caught:
        await up(docker, output)
    assert (caught.value.node, caught.value.kind) == ("pgha2", "taken")
    assert "in use by container guest" in caught.value.what
    assert everything(docker)[0] == {"guest"}


async def test_cancelled_creation_rolls_back(docker, output):
    waits = asyncio.Event()

    async def for_ever(name, found):
        waits.set()
        await asyncio.Event().wait()
        return True

    task = asyncio.create_task(up(docker, output, can_log_in=for_ever))
    await waits.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert everything(docker) == (set(), set(), set())


@pytest.mark.parametrize(
    ("call", "refused"),
    [("create_network", False), ("start", False), ("remove_container", True), ("remove_volume", True)],
)
async def test_repeated_cancellation_does_not_stop_the_rollback(docker, output, monkeypatch, call, refused):
    began = threading.Event()
    go_on = threading.Event()
    really = getattr(docker, call)

    def slow(*args, **kwargs):
        began.set()
        assert go_on.wait(10)
        return really(*args, **kwargs)

    monkeypatch.setattr(docker, call, slow)
    if refused:
        docker.fails["start", "pgha2"] = refusal(500, "no")
    task = asyncio.create_task(up(docker, output))
    assert await asyncio.to_thread(began.wait, 10)
    await cancelled_again_and_again(task)
    go_on.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert everything(docker) == (set(), set(), set())


async def cancelled_again_and_again(task):
    for _ in range(4):
        task.cancel()
        # Each has come as far as it goes before the next one.
        for _ in range(10):
            await asyncio.sleep(0)
    assert not task.done()


async def test_nodes_start_in_parallel(docker, output, monkeypatch):
    both = threading.Barrier(2)
    start = docker.start

    def together(container):
        both.wait(10)
        start(container)

    monkeypatch.setattr(docker, "start", together)
    await up(docker, output)
    assert not both.broken


async def test_progress_is_reported_for_each_part(docker, output):
    for started in ("was started", "is running"):
        parts = []
        await up(docker, output, parts=parts)
        assert [(part.number, part.of) for part in parts] == [(1, 4), (2, 4), (3, 4), (4, 4)]
        assert (
            parts[0].words == "creating the network and the volumes" and parts[-1].words == "logging in on every node"
        )
        assert {part.words for part in parts[1:3]} == {f"pgha1 {started}", f"pgha2 {started}"}


async def test_network_name_taken_meanwhile_is_an_error(docker, output):
    engine = docker.engine()
    world = await planning.survey_engine(engine)
    docker.create_network("pghanet", ipam={"Config": [{"Subnet": "10.1.1.0/24"}]}, labels={})
    with pytest.raises(LabError, match="network with name pghanet already exists"):
        await create.create(engine, SETTINGS, plan_deployment(SETTINGS, KEY), world, collect_text(output), reached)
    assert everything(docker) == (set(), {"pghanet"}, set())
    assert [net.labels for net in docker.nets.values()] == [{}]


async def test_containers_have_the_limits_of_their_lab(docker, output):
    limits = NodeLimits(memory=1000, processes=10, processors=0.5, file_size=500)
    options = []
    make = docker.create_host_config
    docker.create_host_config = lambda **chosen: options.append(chosen) or make(**chosen)
    await up(docker, output, replace(SETTINGS, containers="a1-", limits=limits))
    assert {one.name for one in docker.held.values()} == {"a1-1", "a1-2"}
    (first, _) = options
    assert (first["mem_limit"], first["memswap_limit"], first["pids_limit"]) == (1000, 1000, 10)
    assert first["nano_cpus"] == 500_000_000 and first["ulimits"][0].hard == 500


def read_ulimits(container):
    return {limit["Name"]: (limit["Soft"], limit["Hard"]) for limit in container.host.get("Ulimits", ())}


@pytest.mark.parametrize("info", [{"SecurityOptions": ["name=rootless"]}, {"BuildahVersion": "1.39"}])
async def test_every_user_may_ping_on_rootless_docker_and_podman(docker, output, monkeypatch, info):
    monkeypatch.setattr(docker, "info", lambda: info)
    await up(docker, output)
    assert docker.named("pgha1").host.get("Sysctls") == {"net.ipv4.ping_group_range": "0 65534"}


async def test_nodes_do_not_inherit_the_engines_limit_of_open_files(docker, output):
    await up(docker, output)
    assert read_ulimits(docker.named("pgha1")) == {"nofile": (16384, 16384)}


@pytest.mark.parametrize(
    "message",
    [
        "runc create failed: unable to start container process: error during container init: "
        "error setting rlimits for ready process: error setting rlimit type 7: operation not permitted: unknown",
        "crun: setrlimit `RLIMIT_NOFILE`: Operation not permitted: OCI permission denied",
    ],
    ids=["runc", "crun"],
)
async def test_nodes_start_on_an_engine_with_a_lower_hard_limit(docker, output, monkeypatch, message):
    start = docker.start
    refused = []

    def start_within_limit(container):
        if "nofile" in read_ulimits(docker.held[container]):
            refused.append(container)
            raise refusal(500, message)
        start(container)

    monkeypatch.setattr(docker, "start", start_within_limit)
    await up(docker, output, replace(SETTINGS, limits=NodeLimits(file_size=500)))
    assert len(refused) == 2
    assert [(node.state, read_ulimits(node)) for node in docker.held.values()] == [
        ("running", {"fsize": (500, 500)})
    ] * 2


async def test_other_refused_limit_is_reported_and_rolled_back(docker, output):
    docker.fails["start", "pgha2"] = refusal(500, "error setting rlimit type 1: operation not permitted")
    with pytest.raises(LabError, match="rlimit type 1"):
        await up(docker, output)
    assert everything(docker) == (set(), set(), set())


async def test_nodes_without_a_limit_of_open_files_are_kept(docker, output):
    docker.deploy(SETTINGS, state="exited")
    before = set(docker.held)
    await planning.check_plan(docker.engine(), SETTINGS, auto=False)
    ready = await up(docker, output)
    assert set(docker.held) == before and create.find_outdated(ready) == []
