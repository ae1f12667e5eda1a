"""The program `alerts` of the image compares each value with its limit."""

import os
import subprocess

import pytest

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.substitution import substitute

pytestmark = pytest.mark.linux_only("the scripts of the nodes")
PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/alerts"


def run_alerts(folder, *arguments, **programs):
    """Run it with these shell scripts instead of the programs that ask the cluster; return its rows by value."""
    programs["timeout"] = 'export TIME_LIMIT=$1; shift; exec "$@"'
    for name in ("curl", "psql", "etcdctl", "jq", "ssh", "timeout"):
        (folder / name).write_text(f"#!/bin/sh\n{programs.get(name, 'exit 1')}\n")
        (folder / name).chmod(0o755)
    nodes = folder / "node.env"
    nodes.write_text('NODELIST="db1:10.0.0.1 db2:10.0.0.2 db3:10.0.0.3 db4:10.0.0.4 db5:10.0.0.5"\n')
    text = substitute(PROGRAM.read_text(), {"/etc/pghalab/node.env": str(nodes)})
    environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
    done = subprocess.run(
        ["bash", "-c", text, "alerts", *arguments], env=environment, capture_output=True, text=True, timeout=60
    )
    return done, {line[:30].strip(): line[30:].split() for line in done.stdout.splitlines()[1:]}


def test_values_are_compared_with_their_limits(tmp_path):
    done, rows = run_alerts(
        tmp_path,
        curl="echo 200 OK",
        psql='case "$*" in *"select 1"*) [ "$2" != db2 ] || echo 1 ;; *) echo 11 ;; esac',
        etcdctl="for n in 1 2 3 4; do echo db$n is healthy; done",
        jq="cat",
    )
    assert done.returncode == 0 and len(rows) == 11
    assert rows["leaders"] == ["1", "!=", "1", "ok"]
    assert rows["replicas within 1 MB"] == ["1", "<", "2", "ALERT"]
    assert rows["replay delay, seconds"] == ["11", ">", "10", "ALERT"]
    assert rows["WAL of inactive slots, MB"] == ["11", ">", "1000", "ok"]
    assert rows["healthy etcd members"] == ["4", "<", "5", "ALERT"]


def test_missing_answer_is_an_alert(tmp_path):
    _, rows = run_alerts(tmp_path)
    assert rows["failed WAL archives"] == ["?", ">", "0", "ALERT"]
    assert rows["leaders"] == ["0", "!=", "1", "ALERT"]


def test_one_late_answer_is_no_alert(tmp_path):
    late_once = f'[ "$2" = db1 ] && ! mkdir {tmp_path}/asked && echo 1'
    _, rows = run_alerts(tmp_path, psql=late_once)
    assert rows["leaders"] == ["1", "!=", "1", "ok"]


def test_each_request_to_a_server_has_a_time_limit(tmp_path):
    """A dead or frozen server would keep these programs waiting. They answer only if something can end them."""
    limited = '[ -n "$TIME_LIMIT" ] && echo 1'
    etcd = 'case "$*" in *--command-timeout*) echo 1 is healthy ;; esac'
    _, rows = run_alerts(tmp_path, psql=limited, ssh=limited, etcdctl=etcd, jq="cut -c 1")
    assert rows["leaders"][0] == "3"
    for name in ("replay delay, seconds", "failed WAL archives", "WAL of inactive slots, MB", "fullest disk, %"):
        assert rows[name][0] == "1", name
    assert rows["healthy etcd members"][0] == rows["etcd database, MB"][0] == "1"


def test_unknown_option_is_refused(tmp_path):
    done, _ = run_alerts(tmp_path, "--all")
    assert done.returncode == 2 and "usage: alerts [-q]" in done.stderr
