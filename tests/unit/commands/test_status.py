"""`pghalab status` as text and as JSON."""

import json
import time
from dataclasses import replace
from typing import Any

import pytest

from pghalab import cli
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.models import (
    ClusterEvent,
    ClusterState,
    EtcdEndpoint,
    EtcdView,
    NodeHealth,
    Nodes,
    PatroniMember,
    PatroniView,
    Reading,
)
from pghalab.commands import doctor as doctor_command
from pghalab.commands import lab_context, status
from pghalab.lab import doctor
from pghalab.lab.types import LabError
from tests.support.cluster.healthy import HEALTHY_ETCD, HEALTHY_NODES, HEALTHY_PATRONI
from tests.support.cluster.recorded_states import parse_readings
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.recording import recording

NODES: Nodes = Reading(
    (NodeHealth("pgha1", "running", "192.168.50.10", "up", "running", "stopped", "stopped"),), None, 0.0
)
ETCD = Reading(
    EtcdView((EtcdEndpoint("pgha1", "pgha1:2379", "ff", "3.5.16", 20480, True, False, 2, 9, 9),), 5, 2), None, 0.0
)
PATRONI = Reading(
    PatroniView(
        "pgha_patroni_cluster",
        "75",
        "pgha1",
        (
            PatroniMember("pgha1", "pgha1", "Leader", "running", 1),
            PatroniMember("pgha2", "pgha2", "Replica", "streaming", 1, 0x1_0600_0060, 0, 0x600_0000, 96, True, False),
        ),
    ),
    None,
    0.0,
)


def test_tables_and_alerts():
    text = status.format_tables(ClusterState(nodes=NODES, etcd=ETCD, patroni=PATRONI))
    assert "members 5, majority 3, alive 2, ✗ NO QUORUM, 1 more needed" in text
    assert "pgha1:2379  ff  3.5.16     20 kB  ● true" in text
    assert "pgha_patroni_cluster (75)" in text
    row = next(line for line in text.splitlines() if line.startswith("pgha2"))
    assert " ".join(row.split()) == (
        "pgha2 pgha2 ● Replica ✗ no answer 1 1/6000060 0 0/6000000 96 B pending restart, does not answer"
    )
    assert "critical: etcd has no quorum: 2 of 5 members alive, 3 needed" in text.splitlines()


def test_empty_lab():
    text = status.format_tables(
        ClusterState(nodes=Reading((), None, 0.0), etcd=Reading(None, None, 0.0), patroni=Reading(None, None, 0.0))
    )
    assert [line.split(".")[0] for line in text.splitlines() if line] == [
        "Nodes",
        "No nodes yet",
        "etcd",
        "No etcd member answers",
        "Patroni",
        "No Patroni cluster found",
    ]


def test_outdated_state_shows_its_age_and_the_reason(monkeypatch):
    monkeypatch.setattr(time, "monotonic", lambda: 1042.0)
    old = Reading(PATRONI.value, "etcd has no quorum", 1000.0)
    text = status.format_tables(ClusterState(nodes=NODES, etcd=ETCD, patroni=old))
    assert "Patroni (42 s old)" in text
    assert "! etcd has no quorum" in text
    assert "? pgha1 held the leader key 42 s ago" in text
    assert "★ Leader" not in text


UNKNOWN: Reading[Any] = Reading(None, None, 0.0)


def _nodes(**changes):
    assert HEALTHY_NODES.value is not None
    first, *others = HEALTHY_NODES.value
    return replace(HEALTHY_NODES, value=(replace(first, **changes), *others))


@pytest.mark.parametrize(
    ("nodes", "etcd", "patroni", "expected"),
    [
        (HEALTHY_NODES, HEALTHY_ETCD, HEALTHY_PATRONI, 0),
        (_nodes(ssh="down"), HEALTHY_ETCD, HEALTHY_PATRONI, status.DEGRADED),
        (_nodes(archive_problem="every attempt fails"), HEALTHY_ETCD, HEALTHY_PATRONI, status.DEGRADED),
        (HEALTHY_NODES, ETCD, HEALTHY_PATRONI, status.BROKEN),
        (_nodes(writes=False), HEALTHY_ETCD, HEALTHY_PATRONI, status.BROKEN),
        (replace(HEALTHY_NODES, error="no engine"), HEALTHY_ETCD, HEALTHY_PATRONI, status.UNKNOWN),
        (
            HEALTHY_NODES,
            HEALTHY_ETCD,
            replace(HEALTHY_PATRONI, error="cannot read Patroni's keys in etcd"),
            status.UNKNOWN,
        ),
        (HEALTHY_NODES, UNKNOWN, UNKNOWN, status.EMPTY),
        (Reading((), None, 0.0), UNKNOWN, UNKNOWN, status.EMPTY),
    ],
)
def test_exit_status(nodes, etcd, patroni, expected):
    assert status.exit_status(ClusterState(nodes=nodes, etcd=etcd, patroni=patroni)) == expected


class FakeMonitor:
    """Sees one update, and then fails."""

    def __init__(self, lab, publish=None, cluster=None):
        self.publish = publish

    async def poll_once(self):
        return ClusterState(HEALTHY_NODES, HEALTHY_ETCD, HEALTHY_PATRONI, Reading((), None, 0.0))

    async def run(self):
        self.publish(ClusterState(NODES), "nodes")
        raise RuntimeError("the monitor is broken")


class OpenedLab(FakeLab):
    """A lab that was found with damaged settings; etcd has stopped on pgha2, pgha3 is stopped, pgha5 silent."""

    def __init__(self, settings, *, read_only, force=False):
        assert read_only
        super().__init__(name=settings.name)
        self.notices = ["settings.json was damaged"]
        for node in self.nodes.values():
            known = recording("three").commands[node.name]
            kept = {one: told for one, told in known.items() if "/member\n" not in one and "dynamic.json" not in one}
            node.recorded = kept
        self.nodes["pgha2"].answers[f"p={ETCD_MEMBER_DIR}\n"] = "directory|postgres|700\n2\n"
        self.nodes["pgha2"].traces = (ETCD_MEMBER_DIR,)
        self.nodes["pgha1"].processes["etcd"] = "postgres"
        self.put("exited", "pgha3")
        self.nodes["pgha5"].link = "down"
        self.nodes["pgha5"].link_reason = "no answer"

    async def wait_for_connections(self):
        """Nothing is to be waited for."""


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setattr(lab_context, "LocalLab", OpenedLab)
    monkeypatch.setattr(doctor_command, "LocalLab", OpenedLab)
    monkeypatch.setattr(status, "Monitor", FakeMonitor)


@pytest.mark.parametrize("as_json", [False, True])
@pytest.mark.usefixtures("no_garbage")
def test_status_with_diagnoses(lab, as_json, capsys, tmp_path):
    options = ["--json"] if as_json else []
    assert cli.main(["status", "--lab", "demo", *options]) == 0
    assert not (tmp_path / "state").exists()
    shown = capsys.readouterr()
    assert shown.err == "settings.json was damaged\n"
    if as_json:
        told = json.loads(shown.out)
        assert (told["lab"], told["status"], told["troubles"]) == ("demo", 0, [])
        assert (told["etcd"]["value"]["majority"], told["etcd"]["value"]["can_lose"]) == (3, 2)
        assert parse_readings(told)["patroni"].value == HEALTHY_PATRONI.value
        stopped, found = told["why"]["found"]
        assert (stopped["name"], stopped["nodes"]) == ("node-stopped", ["pgha3"])
        assert (found["name"], found["nodes"], found["severity"]) == ("etcd-ended", ["pgha2"], "warning")
        assert found["says"].startswith("etcd is not running on pgha2") and "Press `B`" in found["todo"]
        assert told["why"]["unseen"] == ["pgha5 is unreachable: no answer"]
    else:
        assert "★ Leader" in shown.out
        assert shown.out.splitlines()[-3:] == [
            "why: Not running: pgha3 (stopped).",
            "why: etcd is not running on pgha2.",
            "not checked: pgha5 is unreachable: no answer",
        ]


def test_doctor_diagnoses_the_lab_on_request(lab, monkeypatch, capsys):
    async def examine(settings):
        return [doctor.DoctorFinding("engine", True, f"answers for {settings.name}")]

    monkeypatch.setattr(doctor_command, "check_machine", examine)
    assert cli.main(["--lab", "demo", "doctor"]) == 0
    assert capsys.readouterr().out == "ok  engine  answers for demo\n"
    for words in (["--lab", "demo", "doctor", "--lab"], ["doctor", "--lab", "demo"]):
        assert cli.main(words) == 1
        printed = capsys.readouterr().out.splitlines()
        assert printed[0] == "ok  engine  answers for demo"
        assert printed[1].startswith("NO  lab     Not running: pgha3 (stopped)")
        assert printed[2].startswith("NO  lab     etcd is not running on pgha2") and "Press `B`" in printed[3]
        assert printed[4] == "NO  lab     not checked: pgha5 is unreachable: no answer"
    monkeypatch.setattr(OpenedLab, "wait_for_connections", _fails)
    assert cli.main(["doctor", "--lab", "demo", "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["facts"][-1]["found"] == "not checked: no engine answers"


async def _fails(_):
    raise LabError("no engine answers")


@pytest.mark.parametrize("as_json", [False, True])
def test_watch_ends_with_a_failed_monitor(lab, as_json, capsys):
    options = ["--json"] if as_json else []
    assert cli.main(["status", "--watch", *options]) == 70
    shown = capsys.readouterr()
    assert "the monitor is broken" in shown.err
    if as_json:
        assert "nodes" in json.loads(shown.out)


def test_watch_gives_no_decision_away(lab, monkeypatch, capsys):
    decision = ClusterEvent(0.0, "decision", "stepped down", False)
    change = ClusterEvent(0.0, "leader", "leader changed", True)

    async def run(monitor):
        for event in (decision, change):
            monitor.publish(ClusterState(NODES, events=(decision, change)), event)

    monkeypatch.setattr(FakeMonitor, "run", run)
    cli.main(["status", "--watch", "--json"])
    printed = capsys.readouterr().out
    assert change.text in printed
    assert decision.text not in printed
