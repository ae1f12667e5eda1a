"""A lab whose consoles are killed at any moment, and whose snapshots are restored while rows are written."""

import contextlib
import json
import signal
import subprocess
import threading
from dataclasses import dataclass, field

import pytest

from pghalab.lab.snapshots.store import SnapshotInfo
from tests.support.live.course_lab import course_lab, wait

EVERY = 0.4
"""Seconds between two polls that start programs on nodes."""


@pytest.fixture
async def lab(make_settings, engine):
    with course_lab(await make_settings(5), engine) as made:
        yield made


async def test_lab_survives_kills_and_returns_to_its_snapshot(lab):
    _kill_while_deploying(lab)
    _kill_while_bootstrapping(lab)
    cluster, was = _make_snapshots(lab, 1)
    _restore_removed(cluster, "s0", was)
    _kill_snapshot(cluster)
    _kill_restore(cluster, "s0", was, "the nodes run again")


@pytest.mark.soak
async def test_many_snapshots_are_restored(lab):
    cluster, was = _make_snapshots(lab, 20)
    for name in was.rows:
        _restore(cluster, name, was)
    _restore_removed(cluster, "s0", was)
    for moment in ("the restore is recorded", "no node is left", "the nodes run again"):
        _kill_restore(cluster, "s0", was, moment)


# Kills


def _kill_while_deploying(lab):
    lab.pghalab("run", "--to", "image-build")
    with lab.console("deploy-up") as terminal:
        wait(lab.containers, "the first container", work=lambda: terminal.read(0.01))
        lab.end(terminal, signal.SIGKILL)
    assert lab.events("deploy-up")[-1] == "CommandStarted"
    half = lab.containers()
    assert half
    lab.pghalab("run", "--to", "deploy-up")
    whole = lab.containers()
    assert set(whole) == set(lab.settings.node_names)
    assert {name: whole[name] for name in half} == half


def _kill_while_bootstrapping(lab):
    first = lab.settings.node_names[0]

    def has_data():
        api = lab.engine.api
        asked = api.exec_create(first, ["test", "-e", "/pgdata/17/data"])["Id"]
        api.exec_start(asked)
        return api.exec_inspect(asked)["ExitCode"] == 0

    lab.pghalab("goto", "leader-start")
    with lab.console("leader-start") as terminal:
        wait(has_data, "the data directory", work=lambda: terminal.read(0.01))
        lab.end(terminal, signal.SIGKILL)
    before = len(lab.events("leader-start"))
    with lab.killed("run", "--lesson", "leader") as run:
        wait(lambda: len(lab.events("leader-start")) > before or run.poll() is not None, "leader-start", 120)
    assert run.returncode == -signal.SIGKILL
    lab.check_files()

    lab.pghalab("goto", "replicas-pgha2-start")
    with lab.console("replicas-pgha2-start") as terminal:
        wait(
            lambda: "CommandStarted" in lab.events("replicas-pgha2-start"),
            "the start of Patroni",
            work=lambda: terminal.read(0.01),
        )
        lab.end(terminal, signal.SIGTERM)


# Snapshots

WRITER = """
while n=$((n + 1)); do
    psql -qXAt -U bubba -h $HOST -d postgres -c "insert into written values ($n)" >/dev/null 2>&1 || printf '!'
    echo $n
done
"""


class Cluster:
    """The cluster as its own programs report it, without pghalab."""

    def __init__(self, lab):
        self.lab = lab
        self.nodes = lab.settings.node_names
        self.data = self.nodes[:3]

    def run(self, node, command, user="postgres"):
        """Run a command, which has to succeed, and return its output."""
        with self.start(node, command, user) as program:
            printed, errors = program.communicate(timeout=60)
        assert program.returncode == 0, f"{node}: {command}: {printed}{errors}"
        return printed

    def start(self, node, command, user="postgres", **environment):
        variables = [word for name, value in environment.items() for word in ("-e", f"{name}={value}")]
        return subprocess.Popen(
            ["docker", "exec", *variables, "-u", user, node, "bash", "-lc", command],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def ask_each(self, command):
        """Return a line for each data node, `$node` in the command; empty where it fails."""
        # Starting a program through the engine costs more than the program.
        printed = self.run(self.nodes[4], f'for node in {" ".join(self.data)}; do echo "$({command} || true)"; done')
        return dict(zip(self.data, printed.split("\n")[:-1], strict=True))

    def members(self):
        """Role, state and timeline of each member as it reports them itself.

        After a restore `patronictl list` shows the values of the snapshot until each member has updated them.
        """
        members = {}
        for name, line in self.ask_each("curl -s http://$node:8008/patroni").items():
            status = json.loads(line or "{}")
            state = status.get("replication_state") or status.get("state", "")
            members[name] = status.get("role", ""), state, status.get("timeline") or 0
        return members

    def leader(self):
        """The only leader, and its timeline."""
        ((name, timeline),) = [(name, line) for name, (role, _, line) in self.members().items() if role == "primary"]
        return name, timeline

    def streams(self):
        """Whether both replicas stream on the leader's timeline."""
        members = sorted(self.members().values())
        timeline = members[0][2]
        primary = ("primary", "running", timeline)
        replica = ("replica", "streaming", timeline)
        return timeline > 0 and members == [primary, replica, replica]

    def etcd_ids(self):
        """Cluster and member ID of each etcd member."""
        ask = f"etcdctl endpoint status -w json --endpoints={','.join(f'{node}:2379' for node in self.nodes)}"
        answers = []

        def all_answer():
            with self.start(self.nodes[0], ask) as program:
                printed, _ = program.communicate(timeout=60)
            answers[:] = json.loads(printed) if program.returncode == 0 else []
            return answers

        wait(all_answer, "an answer of every etcd member", every=EVERY)
        headers = {one["Endpoint"]: one["Status"]["header"] for one in answers}
        return {endpoint: (header["cluster_id"], header["member_id"]) for endpoint, header in headers.items()}

    def rows(self):
        """The numbers in the table of each member."""
        select = "select string_agg(n::text, ' ' order by n) from written"
        asked = self.ask_each(f'psql -qXAt -U bubba -h $node -d postgres -c "{select}"')
        return {name: [int(number) for number in line.split()] for name, line in asked.items()}


@contextlib.contextmanager
def writing(cluster):
    """Write the numbers from 1 on, a login and a transaction each; yield those that were acknowledged."""
    leader, _ = cluster.leader()
    cluster.run(leader, "psql -qXc 'drop table if exists written; create table written (n int primary key)'")
    writer = cluster.start(cluster.nodes[4], WRITER, HOST=leader)
    acknowledged = []
    failed = []

    def read():
        for line in writer.stdout:
            (failed if line.startswith("!") else acknowledged).append(int(line.strip().strip("!")))

    reader = threading.Thread(target=read)
    reader.start()
    try:
        wait(lambda: len(acknowledged) > 5, "the first rows")
        yield acknowledged
        assert failed == []
    finally:
        # `docker exec` leaves the program on its node.
        cluster.run(cluster.nodes[4], "pkill -f '[i]nsert into written'", user="root")
        writer.wait(timeout=60)
        reader.join()


@dataclass(frozen=True)
class Before:
    """The state of the cluster when the snapshots were taken."""

    leader: str
    timeline: int
    etcd: dict
    rows: dict = field(default_factory=dict)
    """By snapshot: the fewest and the most rows that it may hold."""


def _make_snapshots(lab, count):
    lab.pghalab("goto", "pg-hba")
    cluster = Cluster(lab)
    # Files outside the volumes belong to a snapshot, too.
    node = cluster.nodes[1]
    cluster.run(node, "echo 'export MARK=here' >>~/.profile")
    cluster.run(node, "echo 192.0.2.7 elsewhere >>/etc/hosts; echo mine >/root/mine", user="root")
    was = Before(*cluster.leader(), cluster.etcd_ids())
    with writing(cluster) as acknowledged:
        for number in range(count):
            fewest = acknowledged[-1]
            lab.pghalab("snapshot", f"s{number}")
            # One more may have been written than was acknowledged.
            was.rows[f"s{number}"] = fewest, acknowledged[-1] + 1
            newest = acknowledged[-1]
            wait(lambda newest=newest: acknowledged[-1] > newest, "rows after the snapshot")
            assert cluster.leader() == (was.leader, was.timeline)
    listed = [SnapshotInfo.from_json(json.dumps(one)) for one in json.loads(lab.pghalab("snapshots", "--json"))]
    assert {one.name: (one.leader, len(one.etcd), len(one.patroni)) for one in listed if not one.undo} == {
        name: (was.leader, 5, 3) for name in was.rows
    }
    assert max(one.frozen for one in listed) < 5
    return cluster, was


def _restore(cluster, name, was):
    cluster.lab.pghalab("restore", name)
    _check_restored(cluster, name, was)


def _check_restored(cluster, name, was):
    wait(cluster.streams, "the replicas", every=EVERY)
    leader, timeline = cluster.leader()
    # A leader that crashed starts as a replica and is promoted, which begins a new timeline.
    assert leader == was.leader and timeline - was.timeline in (0, 1)
    assert cluster.etcd_ids() == was.etcd
    rows = cluster.rows()[leader]
    assert rows == list(range(1, len(rows) + 1))
    fewest, most = was.rows[name]
    assert fewest <= len(rows) <= most
    was.rows[name] = len(rows), len(rows)
    rows.append(len(rows) + 1)
    cluster.run(leader, f"psql -qXc 'insert into written values ({rows[-1]})'")
    wait(lambda: list(cluster.rows().values()) == [rows] * 3, "the new row on every member", every=EVERY)
    assert "snapshot" not in cluster.run(cluster.nodes[0], "ls -A /etc/pghalab/keys; ls -A /pgha", user="root")


def _restore_removed(cluster, name, was):
    """Remove the nodes and their data, and restore them."""
    lab = cluster.lab
    node = cluster.nodes[1]
    log = cluster.run(node, "head -n 1 /var/log/etcd/etcd-standalone.log")
    before = lab.containers()
    lab.pghalab("down")
    lab.pghalab("rmvolumes", "--yes")
    assert lab.containers() == {}
    _restore(cluster, name, was)
    assert not set(lab.containers().values()) & set(before.values())
    assert cluster.run(node, "getent hosts 192.0.2.7; echo $MARK").split() == ["192.0.2.7", "elsewhere", "here"]
    assert cluster.run(node, "cat /root/mine", user="root") == "mine\n"
    assert cluster.run(node, "head -n 1 /var/log/etcd/etcd-standalone.log") == log


def _states(lab):
    label = [f"pghalab.lab={lab.name}", "pghalab.node"]
    return [one["State"] for one in lab.engine.api.containers(all=True, filters={"label": label})]


def _snapshot_volumes(lab):
    found = lab.engine.api.volumes(filters={"label": f"pghalab.lab={lab.name}"})["Volumes"]
    return {one["Name"] for one in found if one["Name"].startswith("pghalab.")}


def _kill_snapshot(cluster):
    lab = cluster.lab
    leader = cluster.leader()
    before = _snapshot_volumes(lab)
    with lab.killed("snapshot", "half") as program:
        wait(lambda: "paused" in _states(lab) or program.poll() is not None, "paused nodes")
    assert "paused" in _states(lab) and _snapshot_volumes(lab) > before
    lab.pghalab("start")
    assert (_states(lab), _snapshot_volumes(lab)) == (["running"] * 5, before)
    assert cluster.leader() == leader


def _kill_restore(cluster, name, was, moment):
    lab = cluster.lab
    before = _snapshot_volumes(lab)
    # test_undo.py kills a restore that saves the lab first.
    with lab.killed("restore", name, "--no-undo") as program:
        wait(lambda: len(_snapshot_volumes(lab)) > len(before), "the record of the restore")
        if moment != "the restore is recorded":
            wait(lambda: _states(lab) == [], "the removed nodes")
        if moment == "the nodes run again":
            wait(lambda: _states(lab) == ["running"] * 5, moment)
    assert program.returncode == -signal.SIGKILL, moment
    assert f"interrupted restore of snapshot {name}" in lab.pghalab("start"), moment
    _check_restored(cluster, name, was)
    assert _snapshot_volumes(lab) == before
