"""The user's program of a drill on a real lab of one node."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import replace

import pytest

from pghalab.drill.models import ConnectionTarget, Probe, Socket
from pghalab.drill.output_file import OutputFile
from pghalab.drill.packet_filter import allow_address
from pghalab.drill.program import check_program, find_obstacle, open_program, remove_leftovers
from pghalab.drill.program_spec import ProgramSpec
from pghalab.lab.types import LabError
from tests.support.live.labs import objects

ADMITTED = 5432
OTHER = 8008
CLIENT = f"""
import http.server, os, signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
connections, reached = [], []
for port in ({ADMITTED}, {OTHER}):
    try:
        connections.append(socket.create_connection((os.environ["PGHOST"], port)))
        connections[-1].setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        reached.append(port)
    except ConnectionRefusedError:
        pass
server = http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), http.server.SimpleHTTPRequestHandler)
print(reached, os.environ["PGPASSWORD"], flush=True)
server.serve_forever() if int(sys.argv[1]) else signal.pause()
"""
ON_HOST = ProgramSpec(command=(sys.executable, "-c", CLIENT, "0"))


async def start_node(lab):
    """Start the lab with two listening ports, and return the target."""
    await lab.up()
    (node,) = lab.nodes.values()
    for port in (ADMITTED, OTHER):
        await node.run(f"setsid -f python3 -m http.server {port} -d /var/empty </dev/null >/dev/null 2>&1")
        await node.run(f"until ss -Hltn 'sport = {port}' | grep -q .; do sleep 0.1; done")
    return ConnectionTarget(tuple(lab.settings.addresses.values()), ADMITTED, "shop", "app", "Xk29fjq81LmZ")


async def run_client(program, target):
    """Start the client, and return the line with the ports that it has reached."""
    await program.start(target, "test")
    async with asyncio.timeout(60):
        while not (output := await program.read_output()):
            await asyncio.sleep(0.1)
    return output[0]


def in_container(image):
    return ProgramSpec(image, ("python3", "-c", CLIENT, "8000"))


@pytest.fixture
def file(tmp_path):
    return OutputFile(tmp_path / "output")


@pytest.fixture
def client_image(engine, image):
    """The nodes' image without its entry point."""
    container = engine.api.create_container(image)["Id"]
    try:
        client = engine.api.commit(container, changes=['ENTRYPOINT ["env"]'])["Id"]
    finally:
        engine.remove_container(container)
    yield client
    engine.api.remove_image(client, force=True, noprune=True)


async def test_container_is_admitted_observed_and_removed(client_image, lab, engine, file):
    target = await start_node(lab)
    before = await objects(engine, lab.name)
    await check_program(in_container(client_image), engine)
    async with open_program(in_container(client_image), lab, file) as program:
        await allow_address(lab, program.address, dict.fromkeys(lab.nodes, (ADMITTED, 6432)))
        assert await run_client(program, target) == f"[{ADMITTED}] (removed)"
        (socket,) = await program.list_sockets()
        assert socket.keepalive
        assert socket == Socket(target.hosts[0], False, 0, socket.keepalive, socket.local_port)
        assert await program.probe(Probe("http://localhost:8000/")) == ""
        assert await program.probe(Probe("http://localhost:8000/missing")) == "HTTP status 404"
        assert "connect" in await program.probe(Probe("http://localhost:8001/"))
        assert await program.probe(Probe(command='test "$PGUSER" = {user} && curl --fail localhost:8000')) == ""
        assert await program.probe(Probe(command="echo {password}; exit 3")) == "status 3: (removed)"
        assert "python3 -c" in await program.describe()
        assert await program.fetch_exit_status() is None
        assert [container.state for container in await lab.containers()] == ["running"]
        await program.stop()
        assert await program.fetch_exit_status() == 7
        assert file.path.read_text().startswith(f"--- pghalab: test ---\n[{ADMITTED}] (removed)\n")
        assert await objects(engine, lab.name) == before

        await program.start(target, "test")
        await remove_leftovers(lab)
        assert await objects(engine, lab.name) == before

        await program.start(target, "test")
        await lab.down(volumes=True)
        assert await objects(engine, lab.name) == set()


@pytest.fixture
def service(engine, client_image, lab):
    """The name of a network, as Compose creates one, with a web server whose name is `cache`."""
    api = engine.api
    name = f"{lab.name}_default"
    network = api.create_network(name)["Id"]
    endpoints = api.create_networking_config({name: api.create_endpoint_config(aliases=["cache"])})
    options = {"host_config": api.create_host_config(network_mode=name), "networking_config": endpoints}
    container = api.create_container(client_image, ["python3", "-m", "http.server", "80"], **options)["Id"]
    api.start(container)
    yield name
    engine.remove_container(container)
    api.remove_network(network)


async def test_container_reaches_other_services_and_is_restarted(service, client_image, lab, engine, file):
    target = await start_node(lab)
    fetch = "curl -sf -o /dev/null --retry 20 --retry-all-errors http://cache/ && echo fetched"
    spec = ProgramSpec(client_image, ("sh", "-c", fetch), networks=(service,))
    with pytest.raises(LabError, match="cannot join a network"):
        await check_program(replace(spec, networks=(lab.settings.network,)), engine)
    await check_program(spec, engine)
    async with open_program(spec, lab, file) as program, asyncio.timeout(120):
        await program.start(target, "test")
        while await program.fetch_exit_status() is None:
            await asyncio.sleep(0.1)
        await program.restart()
        while await program.read_output() != ["fetched", "fetched"]:
            await asyncio.sleep(0.1)
    assert len(engine.api.inspect_network(service)["Containers"]) == 1


@pytest.mark.parametrize("backend", ["default", "legacy"])
async def test_host_program_reaches_only_admitted_ports(lab, engine, file, backend):
    if obstacle := find_obstacle(sys.platform, engine.address.url, await engine.info()):
        pytest.skip(obstacle)
    target = await start_node(lab)
    (node,) = lab.nodes.values()
    if backend == "legacy":
        await node.run("nft delete table inet pghalab; ln -s /bin/false /usr/local/sbin/nft")
        if (await node.run("node-filter")).stdout.strip() != "closed":
            pytest.skip("the kernel has no legacy packet filter")
    async with open_program(ON_HOST, lab, file) as program:
        await allow_address(lab, f"{lab.subnet}.9", {node.name: [ADMITTED]})
        assert await run_client(program, target) == "[] (removed)"
        await allow_address(lab, program.address, {node.name: [6432, ADMITTED]})
        assert await run_client(program, target) == f"[{ADMITTED}] (removed)"
        assert len(await program.list_sockets()) == 1
        await remove_leftovers(lab)
        assert await program.fetch_exit_status() == 7
        await node.run("node-filter")
        assert await run_client(program, target) == "[] (removed)"


async def test_missing_program_and_network_are_reported(lab, engine, file):
    with pytest.raises(LabError, match="has no image"):
        await check_program(in_container("pghalab-missing:none"), engine)
    with pytest.raises(LabError, match="--image"):
        async with open_program(ON_HOST, lab, file):
            pass
    if not find_obstacle(sys.platform, engine.address.url, await engine.info()):
        with pytest.raises(LabError, match="was not found"):
            await check_program(ProgramSpec(command=("pghalab-missing",)), engine)
