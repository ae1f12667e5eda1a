"""The failures that a node's firewall and processes show."""

import pytest

from pghalab.lab.types import LabError
from pghalab.play.inspection import INSPECT, fetch_failures
from tests.support.fake_lab.lab import FakeLab


@pytest.mark.parametrize(
    ("node", "output", "failures"),
    [
        ("pgha1", "S etcd\nS patroni", []),
        ("pgha1", "S etcd\nZ patroni\nZ postgres", ["crash"]),
        ("pgha1", "S etcd\nT postgres", ["kill-patroni", "freeze"]),
        ("pgha1", "-A OUTPUT ! -o lo -p tcp -m tcp ! --sport 22 -j DROP", ["power-cut"]),
        ("pgha1", "-A OUTPUT -p tcp -m tcp --dport 2379 -j DROP\nS patroni", ["cut-etcd", "stop-etcd"]),
        ("pgha5", "S etcd", []),
    ],
)
async def test_failures_are_recognised(node, output, failures):
    lab = FakeLab()
    lab.nodes[node].answers[INSPECT] = f"-P OUTPUT ACCEPT\n{output}\n"
    assert await fetch_failures(lab, node) == failures


async def test_empty_answer_is_not_a_crash():
    with pytest.raises(LabError):
        await fetch_failures(FakeLab(), "pgha1")
