"""The addresses in a member's files."""

import pytest

from pghalab.cluster.member_config import MemberConfigReader
from pghalab.cluster.postgres import Listener
from tests.support.fake_lab.lab import FakeLab

PID_FILE = "486\n/pgdata/17/data\n1798697577\n5433\n/var/run/postgresql\n0.0.0.0\n  1234   0\nready   \n"


async def read(pid_file="", config=""):
    lab = FakeLab()
    lab.nodes["pgha2"].answers["postmaster.pid"] = f"{pid_file}--- patroni.yaml\n{config}"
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


@pytest.mark.parametrize(("pid_file", "listener"), [(PID_FILE, Listener("0.0.0.0", 5433)), ("486\n", Listener())])
async def test_server_is_asked_where_it_listens(pid_file, listener):
    assert (await read(pid_file)).listeners == {"pgha2": listener}
