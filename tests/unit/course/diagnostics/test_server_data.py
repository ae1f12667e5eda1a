"""Lost data and a data directory of root are named, with the least harmful fix."""

from types import SimpleNamespace

import pytest

from pghalab.course.diagnostics.fixes import GIVE_TO_POSTGRES
from pghalab.image.node_programs.paths import PGDATA
from pghalab.lab.types import CommandOutput
from tests.support.fake_lab.files import edit_patroni_yaml

NO_DATA = CommandOutput(3, "", "", 0.0)


@pytest.fixture
def wiped(lab, sources, doctor):
    del sources.dcs["leader"]
    for name in ("pgha1", "pgha2", "pgha3"):
        node = lab.nodes[name]
        del node.processes["postgres"]
        node.answers |= {"pg_control": NO_DATA, f"p={PGDATA}/PG_VERSION\n": ""}
        sources.patronis[name] = {"state": "stopped", "role": "uninitialized"}


async def test_snapshot_comes_before_a_new_cluster(lab, doctor, wiped):
    lab.kept = [
        SimpleNamespace(name="no-cluster", leader="", undo=""),
        SimpleNamespace(name="undo", leader="pgha1", undo="Undo"),
    ]
    (diagnosis,) = (await doctor()).diagnoses
    assert diagnosis.problem.startswith("etcd remembers a cluster, but no server has its data")
    assert "etcdctl del --prefix" in diagnosis.fix and "restore" not in diagnosis.fix
    lab.kept.insert(0, SimpleNamespace(name="good", leader="pgha1", undo=""))
    (diagnosis,) = (await doctor()).diagnoses
    assert diagnosis.fix.endswith("pghalab restore good") and "etcdctl" not in diagnosis.fix


@pytest.mark.parametrize("doubt", ["unreadable", "unreachable", "restoring", "elsewhere"])
async def test_data_is_not_called_lost_if_a_server_may_have_it(lab, doctor, wiped, doubt):
    node = lab.nodes["pgha3"]
    if doubt == "unreadable":
        node.answers["pg_control"] = CommandOutput(4, "", "", 0.0)
    elif doubt == "unreachable":
        node.link = "down"
    elif doubt == "restoring":
        node.processes["pg_basebackup"] = "postgres"
    else:
        edit_patroni_yaml(lab, "pgha3", PGDATA, "/pgdata/other")
    assert "cluster-data-lost" not in [diagnosis.name for diagnosis in (await doctor()).all_diagnoses]


async def test_data_directory_of_root_gets_its_owner_and_mode(lab, sources, doctor):
    node = lab.nodes["pgha3"]
    del node.processes["postgres"]
    sources.patronis["pgha3"] = {"state": "stopped", "role": "uninitialized"}
    node.answers["p=/pgdata/17\n"] = "directory|root|755\n1\n"
    node.answers["test -w"] = CommandOutput(1, "", "", 0.0)
    node.answers[f"p={PGDATA}\n"] = "directory|postgres|700\n0\n"
    assert (await doctor()).diagnoses == ()
    node.answers[f"p={PGDATA}\n"] = "directory|root|755\n0\n"
    (diagnosis,) = (await doctor()).diagnoses
    assert diagnosis.problem.endswith(f"of another user: {PGDATA} (root).")
    assert diagnosis.fix.splitlines()[1:] == [f"  {GIVE_TO_POSTGRES}", f"  chmod 700 {PGDATA}"]
    node.answers["test -w"] = ""
    assert (await doctor()).diagnoses == (), "postgres may write it"
