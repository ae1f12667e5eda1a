"""The installed wheel works for an ordinary user, on the newest Docker and Podman that Debian has."""

import os
import shutil
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.support.live.debian_host import HOME, Laptop, install_debian, install_wheel, remove_cgroups
from tests.support.live.subjects import TUTORIAL
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.soak,
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("debootstrap"), reason="needs root and debootstrap"),
]

ON_NODE = "docker exec --user postgres pgha1"
PSQL = f"{ON_NODE} psql 'host=pgha1,pgha2,pgha3 target_session_attrs=read-write' -qAtc"
NEIGHBOUR = "192.0.2.2"
# Another machine in the laptop's local network. Like a real one, it has no route to the labs' subnets.
START_NEIGHBOUR = f"""
ip netns add neighbour
ip link add lan type veth peer name eth0 netns neighbour
ip address add 192.0.2.1/24 dev lan
ip link set lan up
ip -n neighbour address add {NEIGHBOUR}/24 dev eth0
ip -n neighbour link set eth0 up
setsid --fork ip netns exec neighbour python3 -m http.server --directory /srv 80 >/dev/null 2>&1
"""
CURL_TIMED_OUT = 28


def describe_own_engine(engine):
    """Return the objects and the packet filter of this machine's engine."""
    return {
        "containers": {container["Id"]: container["State"] for container in engine.api.containers(all=True)},
        "networks": {network["Id"] for network in engine.api.networks()},
        "volumes": {volume["Name"] for volume in engine.api.volumes()["Volumes"] or ()},
        "images": set(engine.api.images(quiet=True)),
        "rules": [subprocess.check_output(["iptables", "-t", table, "-S"]) for table in ("filter", "nat")],
    }


@pytest.fixture(scope="module")
def system(engine, image):
    """The folder with the laptop's system."""
    before = describe_own_engine(engine)
    with TemporaryDirectory(prefix="pghalab-laptop-", dir="/var/tmp") as folder:
        root = Path(folder) / "root"
        install_debian(root)
        install_wheel(root, ROOT)
        yield root
    remove_cgroups()
    assert describe_own_engine(engine) == before


@pytest.fixture(params=["docker", "podman"])
def laptop(request, system, image):
    """A running laptop with the nodes' image and without a lab."""
    machine = Laptop(system, request.param)
    try:
        machine.boot()
        machine.load_image(image)
        print(machine.run(f"{machine.engine} --version; python --version; id"))
        yield machine
        machine.run("docker ps -aq | xargs -r docker rm -f")
        machine.run("docker volume ls -q | xargs -r docker volume rm")
        machine.run(f"docker network prune -f; rm -rf {HOME}/.local/state")
    finally:
        machine.power_off()


def open_console(laptop, session, text):
    """Open the console in a terminal, and wait until it shows this text."""
    laptop.run(f"tmux new-session -d -s {session} -x 120 -y 40 pghalab")
    laptop.wait_until(f"tmux capture-pane -p -t {session} | grep -i '{text}'")


def test_learner_takes_the_course(laptop):
    laptop.run("pghalab doctor")
    laptop.run(f"pghalab run --to {TUTORIAL[-1].steps[-1].id}")
    laptop.run(f"{PSQL} 'create table saved as select 1'")
    laptop.run("pghalab snapshot one")
    laptop.run(f"{PSQL} 'insert into saved values (2)'")
    for lesson in (18, 25):
        assert " 0 already done, 0 failed" in laptop.run(f"pghalab run --lesson {lesson}")
    laptop.run("pghalab restore one")
    laptop.wait_until("pghalab status")
    assert laptop.run(f"{PSQL} 'table saved'") == "1\n"
    laptop.run("pghalab down -f --yes")
    assert laptop.run("docker ps -aq; docker volume ls -q; docker network ls -q -f label=pghalab.lab") == ""


def test_nodes_have_their_network_tools(laptop):
    laptop.run("pghalab up -n 1")
    assert " 0% packet loss" in laptop.run(f"{ON_NODE} ping -c 1 pgha1")
    assert "-P INPUT" in laptop.run("docker exec pgha1 iptables-legacy -S")


def test_name_resolves_to_one_record_also_after_a_reconnection(laptop):
    for change in ("true", "docker network disconnect pghanet pgha2"):
        laptop.run(f"{change}; pghalab up -n 2")
        records = laptop.run(f"{ON_NODE} getent hosts pgha2 etcd2").splitlines()
        assert [record.split()[0] for record in records] == ["192.168.50.11", "192.168.50.11"]


def test_course_continues_after_a_power_cut_with_an_open_console(laptop):
    laptop.run("pghalab goto switchover")
    laptop.run(f"{PSQL} 'create table saved as select 1'")
    open_console(laptop, "first", "5 of 5 nodes up")
    laptop.reboot()
    assert "pghalab.pgha.driver" in laptop.run("docker volume ls -q")
    laptop.run("pghalab run --lesson switchover")
    assert laptop.run(f"{PSQL} 'table saved'") == "1\n"
    open_console(laptop, "first", "5 of 5 nodes up")
    open_console(laptop, "second", "read-only")
    assert "Another console controls" in laptop.run("PGHALAB_STATE_DIR=/tmp/other pghalab stop", status=1)


def test_printed_command_removes_a_lock_that_cannot_be_checked(laptop):
    laptop.run("tmux new-session -d 'PGHALAB_STATE_DIR=/tmp/other pghalab'")
    laptop.wait_until("docker volume ls -q | grep pghalab.pgha.driver")
    laptop.reboot()
    _, _, command = laptop.run("pghalab up -n 1", status=1).partition("remove its lock:")
    laptop.run(command)
    laptop.run("pghalab up -n 1")


def test_class_is_cut_off_unless_its_start_needs_an_option(laptop):
    laptop.run_as_root(START_NEIGHBOUR)
    fetch = f"curl --silent --fail --max-time 5 http://{NEIGHBOUR}/"
    laptop.run("pghalab up -n 1")
    # An ordinary lab shows that the neighbour answers.
    laptop.wait_until(f"{ON_NODE} {fetch}")
    start = "pghalab class start 1 --lesson names --listen 127.0.0.1"
    is_podman = laptop.engine == "podman"
    if is_podman:
        assert "Podman cannot cut off the labs" in laptop.run(start, status=1)
        start += " --allow-no-isolation"
    laptop.run(start)
    node = laptop.run("docker ps -q -f label=pghalab.lab=class-a1").split()[0]
    laptop.run(f"docker exec {node} {fetch}", status=0 if is_podman else CURL_TIMED_OUT)
    laptop.run("pghalab class stop --yes")
