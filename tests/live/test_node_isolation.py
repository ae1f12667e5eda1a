"""The packet filter of the nodes, and files of a node's user that its start must not follow."""

import asyncio
import socket
import sys
from dataclasses import replace

import pytest

from pghalab.lab import doctor
from pghalab.lab.deploy.access_control import FILTER, STATE_FILE
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from tests.support.live.labs import ids
from tests.support.reported import output_of
from tests.support.waiting import until

PORTS = (2379, 5432, 8008, 9999)
"""The ports of etcd, PostgreSQL and Patroni, and one on which nothing listens."""
ASK = """
import socket, sys
for port in map(int, sys.argv[2:]):
    try: print(port, socket.create_connection((sys.argv[1], port), 5).recv(4).decode())
    except OSError as error: print(port, type(error).__name__)
"""
LISTEN = f"""
import socket, threading
def serve(listener):
    connections = []
    while True:
        connections.append(listener.accept()[0])
        connections[-1].send(b'here')
for port in {PORTS[:3]}: threading.Thread(target=serve, args=[socket.create_server(('', port))]).start()
print('listening', flush=True)
"""
OPEN = [f"{port} here" for port in PORTS[:3]] + ["9999 ConnectionRefusedError"]
REFUSED = [f"{port} ConnectionRefusedError" for port in PORTS]


async def ask_from_node(node, address):
    return (await node.run(f'python3 -c "{ASK}" {address} {" ".join(map(str, PORTS))}')).stdout.splitlines()


def ask_from_container(engine, lab, address):
    """Ask from a container that is on the lab's network, but is no node."""
    command = ["python3", "-c", ASK, address, *map(str, PORTS)]
    config = engine.api.create_host_config(network_mode=lab.settings.network)
    guest = engine.api.create_container(lab.settings.image, entrypoint=command, host_config=config)["Id"]
    try:
        engine.api.start(guest)
        engine.api.wait(guest, timeout=60)
        return engine.api.logs(guest).decode().splitlines()
    finally:
        engine.api.remove_container(guest, force=True)


def ask_from_host(address):
    answers = []
    for port in PORTS:
        try:
            with socket.create_connection((address, port), 5) as connection:
                answers.append(f"{port} {connection.recv(4).decode()}")
        except OSError as error:
            answers.append(f"{port} {type(error).__name__}")
    return answers


async def reaches_nodes(engine):
    """Whether this machine has a route to the nodes; it has none if the engine runs in a virtual machine."""
    return sys.platform == "linux" and "Desktop" not in str((await engine.info()).get("OperatingSystem"))


async def ask_from_outside(engine, lab, address):
    answers = await asyncio.to_thread(ask_from_container, engine, lab, address)
    if await reaches_nodes(engine):
        assert await asyncio.to_thread(ask_from_host, address) == answers
    return answers


async def check_reach(lab, **changes):
    """Return the finding of `pghalab doctor` about the packet filter."""
    settings = replace(lab.settings, origin="file", **changes)
    (finding,) = [one for one in await doctor.check_machine(settings) if one.check == "reach"]
    return finding


@pytest.mark.nodes(2)
async def test_only_the_lab_reaches_its_nodes_unless_it_is_open(lab, engine):
    await lab.up()
    first, second = lab.nodes.values()
    started = await first.run(
        f'nohup python3 -c "{LISTEN}" > /tmp/listen 2>&1 & until grep -q listening /tmp/listen; do sleep 0.1; done'
    )
    assert started.exit_status == 0, started
    assert await ask_from_outside(engine, lab, first.address) == REFUSED
    assert await ask_from_node(second, first.name) == OPEN
    assert await ask_from_node(first, first.address) == OPEN
    reader, writer = await asyncio.open_unix_connection((await first.tunnel(2379)).socket)
    assert await reader.read(4) == b"here"
    writer.close()
    assert (await check_reach(lab)).ok and lab.notices == []
    await _open(lab, engine)
    await _use_another_filter(lab, engine)
    await _require_filter_or_open(lab, engine)
    await _follow_no_links_of_a_user(lab)
    await _remove_nothing_through_links(lab, engine)


async def _open(lab, engine):
    first, second = lab.nodes.values()
    await lab.configure(replace(lab.settings, open_network=True))
    assert "the lab is open" in await output_of(lab.up)
    assert await ask_from_outside(engine, lab, first.address) == OPEN
    finding = await check_reach(lab)
    assert finding.ok and "pghalab up --no-open" in finding.found
    assert load_settings(lab.name).open_network
    # It remains open after a restart, and the next console reports it.
    engine.api.restart((await ids(engine, lab.settings))[second.name], timeout=5)
    later = LocalLab(load_settings(lab.name))
    await later.open()
    both = f"{first.name} and {second.name}, because the lab is open"
    await until(lambda: [both in notice for notice in later.notices] == [True])
    await later.close()
    await until(lambda: second.link == "up")
    assert "closed" not in (await second.run(f"cat {STATE_FILE}")).stdout
    assert not (await check_reach(lab, open_network=False)).ok

    connection = None
    if await reaches_nodes(engine):
        connection = await asyncio.open_connection(first.address, 8008)
        assert await connection[0].read(4) == b"here"
    await lab.configure(replace(lab.settings, open_network=False))
    assert "open" not in await output_of(lab.up)
    assert await ask_from_outside(engine, lab, first.address) == REFUSED
    if connection is not None:
        # Connections from the time when it was open are cut as well.
        with pytest.raises(OSError):
            async with asyncio.timeout(20):
                while True:
                    connection[1].write(b"more")
                    await connection[1].drain()
                    await asyncio.sleep(0.05)
    assert (await check_reach(lab)).ok


HIDE = "mv /usr/sbin/{0} /usr/sbin/{0}.hidden"


async def _use_another_filter(lab, engine):
    first, second = lab.nodes.values()
    changed = await first.run(f"{FILTER} open && {HIDE.format('nft')} && {FILTER} closed")
    assert changed.stdout.split() == ["open", "closed"]
    assert await ask_from_outside(engine, lab, first.address) == REFUSED
    assert await ask_from_node(second, first.address) == OPEN
    rules = (await first.run("iptables-legacy -S")).stdout
    assert (await first.run(f"{FILTER} closed && iptables-legacy -S")).stdout == f"closed\n{rules}"


async def _require_filter_or_open(lab, engine):
    first = next(iter(lab.nodes.values()))
    await first.run(f"{FILTER} open && {HIDE.format('xtables-legacy-multi')}")
    container = (await ids(engine, lab.settings))[first.name]
    engine.api.restart(container, timeout=5)
    await until(lambda: first.link == "up" and any("the lab is open" in notice for notice in lab.notices))
    with pytest.raises(LabError, match="cannot filter packets") as refused:
        await lab.up()
    assert "pghalab stop" in refused.value.fix and not (await check_reach(lab)).ok
    with pytest.raises(LabError, match="cannot filter packets") as refused:
        await lab.restart()
    assert refused.value.node == first.name and refused.value.fix.endswith("up --open")
    assert not engine.api.inspect_container(container)["State"]["Running"]
    await lab.configure(replace(lab.settings, open_network=True))
    await lab.up()
    assert (await first.run("cat /run/pghalab/filter")).stdout == "open\n"


async def _follow_no_links_of_a_user(lab):
    first, second = lab.nodes.values()
    keys = "/etc/pghalab/keys"
    # In volumes of older versions the folder belongs to postgres.
    await first.run(f"chown -R postgres:postgres {keys}; mkdir /root/data; echo kept > /root/data/file")
    state = (
        "for f in /root /root/.ssh /root/.ssh/* /root/data/* /etc /etc/shadow; do stat -c '%n %U %a' $f; done;"
        " md5sum /etc/shadow /root/.ssh/* /root/data/*; ls -A /root /etc"
    )
    before = (await first.run(state)).stdout
    assert "/etc/shadow root" in before
    planted = await first.run(
        f"""set -e
        cd {keys}
        rm -rf hosts id_ed25519.pub; mv id_ed25519 mine
        for name in lock .lock id_ed25519 id_ed25519.pub id_ed25519.new; do ln -sf /etc/shadow $name; done
        ln -s /root/.ssh hosts
        rm -rf ~/.ssh ~/.pgpass /pgha/data
        ln -s /root/.ssh ~/.ssh; ln -s /etc/shadow ~/.pgpass; ln -s /etc /pgha/data""",
        user="postgres",
    )
    assert planted.exit_status == 0, planted.stderr
    await lab.restart()
    assert (await first.run(state)).stdout == before
    await first.run("rm ~/.ssh", user="postgres")
    await lab.restart()
    reached = await first.run(f"ssh {second.name} hostname; ssh {first.name} hostname", user="postgres")
    assert reached.stdout == f"{second.name}\n{first.name}\n", reached.stderr
    changes = f"touch {keys}/x || rm {keys}/hosts/* || flock -n {keys}/lock true"
    assert (await first.run(changes, user="postgres")).exit_status


async def _remove_nothing_through_links(lab, engine):
    first = next(iter(lab.nodes.values()))
    await first.run(
        "cd /pgdata; rm -f .initialised; mv 17 17.was; ln -s /root 17; ln -s /etc/planted .initialised", user="postgres"
    )
    container = (await ids(engine, lab.settings))[first.name]
    engine.api.restart(container, timeout=5)
    await until(lambda: engine.api.inspect_container(container)["State"]["Status"] == "exited")
    assert "Permission denied" in await engine.last_log(container)
    assert await engine.read_file(container, "/root/data/file") == "kept\n"
    with pytest.raises(Exception, match="planted"):
        await engine.read_file(container, "/etc/planted")
