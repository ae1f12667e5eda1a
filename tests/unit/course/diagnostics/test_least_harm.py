"""The user gets one fix for each subject, and never first the one that turns off a protection."""

import json
from dataclasses import replace

import pytest

from pghalab.cluster.alert_kind import AlertKind
from pghalab.cluster.models import ClusterAlert, EtcdMember
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from tests.support.fake_lab.files import edit_patroni_yaml, put_logs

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


@pytest.mark.parametrize(
    ("address", "names"), [("192.168.50.14", ["etcd-removed"]), ("192.0.2.1", ["etcd-removed", "etcd-unstarted"])]
)
async def test_member_with_a_fix_of_its_own_is_not_removed(lab, doctor, replace_fifth_member, address, names):
    replace_fifth_member(EtcdMember("d0be77abe46b45bf", "", (f"http://{address}:2380",), ()))
    lab.nodes["pgha5"].answers["tail -q"] = REMOVED
    assert [diagnosis.name for diagnosis in (await doctor()).diagnoses] == names


async def test_member_that_is_not_listed_is_added(lab, doctor, replace_fifth_member):
    replace_fifth_member()
    put_logs(lab.nodes["pgha5"], "etcd", (0, f'{UNLISTED}"}}'))
    (diagnosis,) = (await doctor()).diagnoses
    assert "etcdctl member add pgha5" in diagnosis.fix


async def test_protection_stays_on_while_anything_else_is_wrong(lab, sources, doctor):
    sources.dcs["config"] = json.dumps({"synchronous_mode": True})
    found = await doctor()
    (finding,) = to_findings(found, ())
    assert finding.fix.startswith("Keep it") and "synchronous_mode=null" in finding.fix
    assert not any(finding.fix for finding in to_findings(found, [ClusterAlert("replica", "warning", "stopped")]))
    lab.nodes["pgha4"].processes["etcd"] = "root"
    assert (await doctor()).diagnoses[-1] == replace(found.diagnoses[0], fix="")


@pytest.mark.parametrize("is_synchronous", [True, False])
async def test_tag_nosync_matters_in_synchronous_mode(lab, sources, doctor, is_synchronous):
    sources.dcs["config"] = json.dumps({"synchronous_mode": is_synchronous})
    for name in ("pgha2", "pgha3"):
        edit_patroni_yaml(lab, name, "nosync: false", "nosync: true")
    alert = ClusterAlert(AlertKind.NO_CANDIDATE, "warning", "no replica can take over", ("pgha2", "pgha3"))
    first, *_ = to_findings(await doctor(), [alert])
    assert first.fix.startswith("Set `nosync: false`") is is_synchronous
