"""The texts of the empty etcd and Patroni panes."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from pghalab.cluster import monitor, patroni, polling
from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR, PATRONI_MARKER_PATH
from pghalab.cluster.models import NOT_READ, NodeHealth, OtherCluster, PatroniMember, Reading
from pghalab.cluster.monitor import Monitor
from pghalab.cluster.render.notes import explain_no_cluster, explain_no_etcd
from pghalab.commands import status
from pghalab.lab.types import CommandOutput, LinkChanged
from tests.support.fake_lab.sources import cluster_of_three
from tests.support.fake_lab.wired import Wired

ETCD_NEVER_RAN = "etcd is not running yet. You start it in the course."
START_ETCD = " You start etcd in the course."
START_MEMBERS = ": start the members again."
NO_CLUSTER_YET = "There is no Patroni cluster yet. You create it in the course."
NO_CLUSTER_FOUND = "No Patroni cluster found. You create it in the course."
IN_OTHER_CLUSTER = "Patroni is running on pgha2, but no member was found in etcd under /pgha/pgha_patroni_cluster/."
START_PATRONI = ": start Patroni again."


def nodes(*changes, error=None):
    rows = [NodeHealth(f"pgha{n}", "running", "", "up", "stopped", "stopped", "stopped") for n in (1, 2)]
    rows.append(NodeHealth("pgha3", "running", "", "up", "stopped", "none", "none"))
    found = [replace(row, **(changes[at] if at < len(changes) else {})) for at, row in enumerate(rows)]
    return Reading(tuple(found), error, 0.0)


NONE = {"member": False, "managed": False}
BOTH = {"member": True, "managed": True}
ETCD: dict[str, Any] = {"member": True, "managed": False}


@pytest.mark.parametrize(
    ("seen", "words"),
    [
        (NOT_READ, "No etcd member answers." + START_ETCD),
        (nodes(NONE, NONE, NONE), ETCD_NEVER_RAN),
        (nodes(NONE, NONE), "etcd is not running." + START_ETCD),
        (nodes(BOTH, BOTH, ETCD), "etcd is not running. Its data is on every node" + START_MEMBERS),
        (nodes(BOTH, NONE, ETCD), "etcd is not running. Its data is on pgha1 and pgha3" + START_MEMBERS),
        (nodes(BOTH), "etcd is not running. Its data is on pgha1" + START_MEMBERS),
        (nodes({**BOTH, "etcd": "no answer"}), "Unknown: no answer from pgha1."),
        (nodes(NONE, NONE, {**NONE, "etcd": "unknown"}), "Unknown: no answer from pgha3."),
        (nodes(NONE, NONE, {"container": "exited", "etcd": "unknown"}), "etcd is not running." + START_ETCD),
        (nodes(NONE, NONE, {"container": "paused", "etcd": "unknown"}), "Unknown: no answer from pgha3."),
        (nodes(NONE, NONE, NONE, error="no engine"), "No etcd member answers." + START_ETCD),
    ],
)
def test_empty_etcd_pane_explains_itself(seen, words):
    assert explain_no_etcd(seen) == words


@pytest.mark.parametrize(
    ("seen", "words"),
    [
        (NOT_READ, NO_CLUSTER_FOUND),
        (nodes(NONE, NONE), NO_CLUSTER_YET),
        (nodes(NONE), NO_CLUSTER_FOUND),
        (nodes(BOTH, ETCD), "Patroni is not running. Its data is on pgha1" + START_PATRONI),
        (nodes({**BOTH, "patroni": "unknown"}), "Unknown: no answer from pgha1."),
        (nodes(NONE, {**BOTH, "patroni": "running"}), IN_OTHER_CLUSTER),
    ],
)
def test_empty_patroni_pane_explains_itself(seen, words):
    assert explain_no_cluster(seen) == words


def test_course_without_patroni_is_not_named():
    seen = [NOT_READ, nodes(NONE, NONE, NONE), nodes(NONE, NONE), nodes(NONE)]
    texts = [explain(each, taught=False) for each in seen for explain in (explain_no_etcd, explain_no_cluster)]
    assert texts[2:4] == ["etcd is not running.", "Patroni is not running."]
    assert not [text for text in texts if "course" in text]


class At:
    """A lab in memory under a real monitor."""

    def __init__(self, lab, sources, monkeypatch):
        cluster_of_three(lab, sources)
        Wired(lab, sources, monkeypatch)
        self.lab = lab

    def stop(self):
        for node in self.lab.nodes.values():
            node.processes.clear()

    def set_paths(self, name, *paths):
        self.lab.nodes[name].answers["for path in"] = "".join(f"{path}\n" for path in (*paths, "checked"))

    async def texts(self):
        text = status.format_tables(await Monitor(self.lab).poll_once())
        return [line for line in text.splitlines() if line.endswith((" in the course.", " again."))]

    @property
    def searches(self):
        return sum("for path in" in command for node in self.lab.nodes.values() for command in node.ran)


@pytest.fixture
def at(lab, sources, monkeypatch):
    return At(lab, sources, monkeypatch)


async def test_stopped_cluster_is_found_by_its_data(at):
    assert await at.texts() == [] and at.searches == 0, "a running cluster needs no search for data"
    at.stop()
    for name in at.lab.nodes:
        paths = [ETCD_MEMBER_DIR]
        if name in ("pgha1", "pgha2", "pgha3"):
            paths.append(PATRONI_MARKER_PATH)
        at.set_paths(name, *paths)
    assert await at.texts() == [
        "etcd is not running. Its data is on every node" + START_MEMBERS,
        "Patroni is not running. Its data is on pgha1, pgha2 and pgha3" + START_PATRONI,
    ]
    assert at.searches == len(at.lab.nodes)


async def test_stopped_server_of_another_cluster_is_found_by_its_data(at, monkeypatch):
    other = OtherCluster("billing", "7", (PatroniMember("pgha5", "pgha5", "Replica", "running"),))
    monkeypatch.setattr(patroni, "_build_other_clusters", lambda *_: (other,))
    at.set_paths("pgha4", ETCD_MEMBER_DIR, "scope: billing")
    cluster = await Monitor(at.lab).poll_once()
    lines = [" ".join(line.split()) for line in status.format_tables(cluster).splitlines()]
    heading = lines.index("billing, a separate cluster (7)")
    assert lines[heading + 1] == "pgha4 pgha4 – ○ stopped"
    assert (cluster.nodes.value[3].patroni, cluster.nodes.value[3].postgres) == ("stopped", "stopped")
    assert find_alerts(cluster) == ()


async def test_missing_cluster_is_confirmed_by_every_node(at):
    at.stop()
    for name in at.lab.nodes:
        at.set_paths(name)
    assert await at.texts() == [ETCD_NEVER_RAN, NO_CLUSTER_YET]
    at.lab.nodes["pgha2"].answers["for path in"] = CommandOutput(
        127, "", "bash: fork: Resource temporarily unavailable", 0.0
    )
    assert await at.texts() == ["etcd is not running." + START_ETCD, NO_CLUSTER_FOUND]


async def test_panes_follow_the_data_on_the_nodes(at, monkeypatch):
    monkeypatch.setattr(monitor, "ETCD_EVERY", 0.02)
    monkeypatch.setattr(polling, "FIRST_RETRY_SECONDS", 0.02)
    at.stop()
    for name in at.lab.nodes:
        at.set_paths(name)
    said = []
    changed = asyncio.Event()

    def hear(cluster, _):
        said.append(explain_no_etcd(cluster.nodes))
        changed.set()

    async def until(begin):
        async with asyncio.timeout(20):
            while not (said and said[-1].startswith(begin)):
                changed.clear()
                await changed.wait()

    watching = Monitor(at.lab, hear)
    task = asyncio.create_task(watching.run())
    try:
        await until(ETCD_NEVER_RAN)
        at.set_paths("pgha1", ETCD_MEMBER_DIR)
        watching.refresh()
        await until("etcd is not running. Its data is on pgha1:")
        # Without a connection it is unknown whether the data still exists.
        at.lab.nodes["pgha1"].link = "down"
        at.lab.tell(LinkChanged("pgha1", "down", "up"))
        await until("Unknown: no answer from pgha1.")
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
