"""The baselines: the lab's cluster with plain `docker` commands, without lessons, checks or SSH."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from pghalab.lab.deploy.planning import CAPABILITIES, plan_deployment
from pghalab.lab.settings import load_settings

MAX_COMMAND_SECONDS = 300
WAIT_FOR_NODE = "until pgrep -x sshd; do sleep 0.2; done"
CONFIGURE = "/etcdSetup.sh -y && cp /createRoles.sh /pgha/config/ && /patroniSetup.sh && rm -rf /pgdata/17/data"
START_ETCD = """
nohup etcd --config-file /pgha/config/etcd.yaml >/var/log/etcd/etcd.log 2>&1 &
until curl -sf -m 1 localhost:2379/health; do sleep 0.2; done
"""
START_PATRONI = "nohup patroni /pgha/config/patroni.yaml >/var/log/patroni/patroni.out 2>&1 &\n"
WAIT_FOR_WRITES = "until curl -sf localhost:8008/read-write && psql -c 'create temp table t ()'; do sleep 0.2; done"
WAIT_FOR_STREAMING = "until psql -c 'table pg_stat_wal_receiver' | grep streaming; do sleep 0.2; done"
WATCH_SECONDS = 30
# Prints the nanoseconds of processor time, first when the table has appeared twice, and then at the end.
WATCH = f"""
PYTHONUNBUFFERED=1 patronictl -c /pgha/config/patroni.yaml list -W >/tmp/watch &
until [ "$(grep -c Leader /tmp/watch)" -ge 2 ]; do sleep 0.2; done
cut -d ' ' -f 1 /proc/$!/schedstat
sleep {WATCH_SECONDS}
cut -d ' ' -f 1 /proc/$!/schedstat
kill $!
"""


class Baselines(NamedTuple):
    creation_seconds: float
    snapshot_seconds: float
    restore_seconds: float
    removal_seconds: float
    watch_core_share: float
    """What `patronictl list -W` needs."""


def measure_baselines(lab):
    """Return the baselines. The containers and volumes have the labels of this lab, so they are removed with it."""
    cluster = PlainCluster(plan_deployment(load_settings(lab.name), "unused"))
    creation_seconds = _time(cluster.create)
    before, after = map(int, _run_on(cluster.leader, WATCH).split())
    watch_core_share = (after - before) / 1e9 / WATCH_SECONDS
    snapshot_seconds = _time(cluster.save)
    restore_seconds = _time(cluster.restore)
    return Baselines(creation_seconds, snapshot_seconds, restore_seconds, _time(cluster.remove), watch_core_share)


class PlainCluster:
    """Five members of etcd, a leader and two replicas."""

    def __init__(self, plan):
        self._plan = plan
        self._labels = _format_options("label", plan.network.labels)
        self._saved = f"{plan.lab}-saved"
        self.leader, *self._replicas = plan.nodes[:3]

    def create(self):
        """Build the cluster from the image, until the replicas are streaming."""
        network = self._plan.network
        _docker("network", "create", *self._labels, f"--subnet={network.subnet}", network.name)
        for volume in self._plan.volumes:
            _docker("volume", "create", *_format_options("label", volume.labels), volume.name)
        _run_parallel(_start_node, self._plan.nodes)
        _run_on_all(self._plan.nodes, CONFIGURE)
        self._start_services()
        _run_on_all(self._replicas, WAIT_FOR_STREAMING)

    def save(self):
        """Copy the volumes while the nodes are frozen."""
        containers = [node.container for node in self._plan.nodes]
        _docker("volume", "create", *self._labels, self._saved)
        _docker("pause", *containers)
        self._run_with_volumes("cp -a /live/. /saved")
        _docker("unpause", *containers)

    def restore(self):
        """Replace the containers and their data, until the leader accepts writes and the replicas are starting."""
        self._remove_containers()
        self._run_with_volumes("find /live -mindepth 2 -delete && cp -a /saved/. /live && rm /live/*/17/data/*.pid")
        _run_parallel(_start_node, self._plan.nodes)
        self._start_services()

    def remove(self):
        """Remove the containers, the volumes with their copy, and the network."""
        self._remove_containers()
        _docker("volume", "rm", self._saved, *(volume.name for volume in self._plan.volumes))
        _docker("network", "rm", self._plan.network.name)

    def _remove_containers(self):
        # Docker 20.10 can hang if two containers leave a network at the same moment.
        for node in self._plan.nodes:
            _docker("rm", "--force", node.container)

    def _start_services(self):
        _run_on_all(self._plan.nodes, START_ETCD)
        _run_on(self.leader, START_PATRONI + WAIT_FOR_WRITES)
        _run_on_all(self._replicas, START_PATRONI)

    def _run_with_volumes(self, script):
        mounts = [f"--volume={volume.name}:/live/{volume.name}" for volume in self._plan.volumes]
        options = ["--rm", "--network=none", "--entrypoint=sh", f"--volume={self._saved}:/saved", *mounts]
        _docker("run", *options, *self._labels, self.leader.image, "-c", script)


def _start_node(node):
    options = [f"--name={node.container}", f"--hostname={node.name}", f"--network={node.network}"]
    options += [f"--ip={node.address}", *(f"--network-alias={alias}" for alias in node.aliases)]
    options += [f"--volume={volume}:{path}" for volume, path in node.mounts]
    options += [f"--cap-add={capability}" for capability in CAPABILITIES]
    options += _format_options("env", node.environment) + _format_options("label", node.labels)
    _docker("run", "--detach", *options, node.image)
    _run_on(node, WAIT_FOR_NODE)


def _format_options(option, pairs):
    return [f"--{option}={name}={value}" for name, value in pairs]


def _run_on(node, script):
    return _docker("exec", "--user=postgres", node.container, "bash", "-lc", script)


def _run_on_all(nodes, script):
    _run_parallel(lambda node: _run_on(node, script), nodes)


def _run_parallel(function, nodes):
    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(function, nodes))


def _docker(*words):
    done = subprocess.run(["docker", *words], capture_output=True, text=True, timeout=MAX_COMMAND_SECONDS, check=False)
    if done.returncode:
        raise RuntimeError(f"docker {words[0]} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def _time(function):
    began = time.perf_counter()
    function()
    return time.perf_counter() - began
