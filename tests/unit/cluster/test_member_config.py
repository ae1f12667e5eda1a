"""The addresses in a member's files."""

import pytest

from pghalab.cluster.member_config import MemberConfigReader
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.services import MARK, format_services


async def read(config):
    lab = FakeLab()
    lab.nodes["pgha2"].answers[MARK] = format_services({"patroni.yaml": config})
    reader = MemberConfigReader(lab.nodes)
    assert await reader.poll("pgha2")
    return reader


@pytest.mark.parametrize(
    ("config", "nodes"),
    [
        ("etcd3:\r\n  hosts:\r\n    - PGHA1:2379\r\n    - etcd5:2379\r\n", ("pgha1", "pgha5")),
        ("\ufeffetcd3: {hosts: '192.168.50.12:2379, other'}", ("other", "pgha3")),
        ("etcd3: {host: 'localhost:2379'}", ("pgha2",)),
        ("etcd3: {url: 'https://pgha4:2379'}", ("pgha4",)),
        ("etcd3: {hosts: [1]}", ()),
        ("etcd3: [", ()),
        ("", ()),
    ],
)
async def test_hosts_of_etcd_become_nodes(config, nodes):
    assert (await read(config=config)).list_etcd_nodes(["pgha1", "pgha2"]) == nodes
