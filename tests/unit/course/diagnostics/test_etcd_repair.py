"""The user gets one fix for each etcd member."""

import pytest

from pghalab.cluster.models import EtcdMember
from tests.support.fake_lab.files import put_logs
from tests.support.fake_lab.services import MARK, format_services

REMOVED = '{"level":"warn","msg":"server error","error":"the member has been permanently removed from the cluster"}'
UNLISTED = '{"level":"fatal","msg":"discovery failed","error":"error validating peerURLs {ClusterID:dd65b995d3dac4ac'


@pytest.fixture
def replace_fifth_member(lab, sources, monkeypatch):
    def replace_member(*entries):
        read_members = sources.members

        async def members(node):
            return [*(member for member in await read_members(node) if member.name != "pgha5"), *entries]

        monkeypatch.setattr(sources, "members", members)
        del lab.nodes["pgha5"].processes["etcd"]

    return replace_member


async def test_member_with_a_fix_of_its_own_is_not_removed(lab, doctor, unhealthy, replace_fifth_member):
    replace_fifth_member(EtcdMember("d0be77abe46b45bf", "", ("http://192.168.50.14:2380",), ()))
    lab.nodes["pgha5"].answers["tail -q"] = REMOVED
    found = await doctor()
    assert "etcd-unstarted" in [diagnosis.name for diagnosis in found.all_diagnoses]
    assert [diagnosis.name for diagnosis in found.diagnoses] == ["etcd-removed"]


async def test_member_that_is_not_listed_is_added(lab, doctor, replace_fifth_member):
    replace_fifth_member()
    put_logs(lab.nodes["pgha5"], "etcd", (0, f'{UNLISTED}"}}'))
    (diagnosis,) = (await doctor()).diagnoses
    assert "etcdctl member add pgha5" in diagnosis.fix


async def test_etcdctl_gets_an_endpoint_without_a_member_on_loopback(lab, doctor, replace_fifth_member):
    replace_fifth_member()
    put_logs(lab.nodes["pgha5"], "etcd", (0, f'{UNLISTED}"}}'))
    lab.nodes["pgha1"].answers[MARK] = format_services({"etcd": "7 9"}, listening=[("192.168.50.10", 2379)])
    (diagnosis,) = (await doctor()).diagnoses
    assert "ssh pgha1 etcdctl --endpoints=pgha1:2379 member add pgha5" in diagnosis.fix
