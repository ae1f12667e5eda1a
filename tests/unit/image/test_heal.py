"""The program `heal` of the image ends in time, and prints what it did."""

import os
import subprocess

import pytest

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.substitution import substitute

pytestmark = pytest.mark.linux_only("the scripts of the nodes")
HEALTHY = """case "$*" in *2379*) echo '{"health":"true","reason":""}' ;; esac"""
PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/heal"


def run_heal(folder, min_slowdown=1_000_000, **programs):
    """Run it for three nodes, with these shell scripts instead of the programs that it calls."""
    for name in ("curl", "jq", "ssh", "sudo"):
        (folder / name).write_text(f"#!/bin/sh\n{programs.get(name, HEALTHY)}\n")
        (folder / name).chmod(0o755)
    nodes = folder / "node.env"
    nodes.write_text('NODELIST="db1:10.0.0.1 db2:10.0.0.2 db3:10.0.0.3"\n')
    text = substitute(
        PROGRAM.read_text(),
        {
            "/etc/pghalab/node.env": str(nodes),
            "LIMIT=120": "LIMIT=1",
            "MIN_SLOWDOWN=4": f"MIN_SLOWDOWN={min_slowdown}",
            "timeout -k 1 30": "timeout 1",
        },
    )
    environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
    return subprocess.run(["bash", "-c", text, "heal"], env=environment, capture_output=True, text=True, timeout=120)


def test_each_repair_is_printed(tmp_path):
    ssh = 'case "$*" in *db2*"started Patroni"*) echo started Patroni ;; *resume*) echo resumed ;; esac'
    done = run_heal(tmp_path, ssh=ssh)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines() == [
        "heal: db2: started Patroni",
        "heal: db1: resumed",
        "heal: both replicas stream",
    ]


def test_node_that_hangs_does_not_stop_it(tmp_path):
    # Without its option -m, curl waits for ever.
    curl = f'case "$1" in -*m) ;; *) exec sleep 1000 ;; esac; case "$*" in *8008*) exit 28 ;; esac; {HEALTHY}'
    done = run_heal(tmp_path, ssh="exec sleep 1000", curl=curl)
    assert done.returncode == 1
    assert "heal: db3: a repair failed or took too long" in done.stdout
    reason, advice = done.stderr.splitlines()
    assert reason.startswith("heal: gave up after ")
    assert reason.endswith(" seconds: Patroni on db1 does not answer; 3 of 3 etcd members are healthy")
    assert advice.endswith("pghalab doctor --lab")


def test_replicas_that_stream_are_not_enough_without_etcd(tmp_path):
    curl = f'case "$*" in *db[12]:2379*) echo "{{}}"; exit ;; esac; {HEALTHY}'
    done = run_heal(tmp_path, ssh="exit 0", curl=curl)
    assert done.returncode == 1 and "replicas stream" not in done.stdout
    assert ": etcd has no majority; 1 of 3 etcd members are healthy" in done.stderr


def test_firewall_rules_are_removed_here_first_and_then_everywhere(tmp_path):
    ssh = 'case "$*" in *db3*"firewall-rules remove"*) echo removed there ;; esac'
    first, second, *_ = run_heal(tmp_path, ssh=ssh, sudo="echo removed here").stdout.splitlines()
    assert first.endswith(": removed here")
    assert second == "heal: db3: removed there"


def test_slow_machine_gets_five_times_the_limit(tmp_path):
    done = run_heal(tmp_path, min_slowdown=0, curl="exit 7")
    assert done.returncode == 1
    assert done.stdout.count("this machine is slow, and etcd has no majority") == 4
